apiVersion: builtin
kind: PatchTransformer
metadata:
  name: leasehold-sidecar-first
target:
  group: apps|batch
  kind: Deployment|StatefulSet|DaemonSet|Job
  labelSelector: leasehold.dev/sidecar=true
patch: |-
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: any
  spec:
    template:
      spec:
        initContainers:
          - name: leasehold
---
apiVersion: builtin
kind: PatchTransformer
metadata:
  name: leasehold-sidecar-first-in-cronjobs
target:
  group: batch
  kind: CronJob
  labelSelector: leasehold.dev/sidecar=true
patch: |-
  apiVersion: batch/v1
  kind: CronJob
  metadata:
    name: any
  spec:
    jobTemplate:
      spec:
        template:
          spec:
            initContainers:
              - name: leasehold
