# Adds `leasehold sidecar` to all workloads without the label leasehold.dev/sidecar: 'false', and its Role.
# For the differences to `opt-in`, see docs/guides/sidecar.md#add-it-to-a-pod.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac
patches:
  - path: container.yaml
    target:
      group: apps|batch
      kind: Deployment|StatefulSet|DaemonSet|Job
      labelSelector: leasehold.dev/sidecar!=false
  - path: cronjob.yaml
    target:
      group: batch
      kind: CronJob
      labelSelector: leasehold.dev/sidecar!=false
