# Adds `leasehold sidecar` to the workloads with the label leasehold.dev/sidecar: 'true'. See docs/guides/sidecar.md#add-it-to-a-pod.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  # Without the group, custom resources of the same kind would match and lose their init containers.
  - path: container.yaml
    target:
      group: apps|batch
      kind: Deployment|StatefulSet|DaemonSet|Job
      labelSelector: leasehold.dev/sidecar=true
  - path: cronjob.yaml
    target:
      group: batch
      kind: CronJob
      labelSelector: leasehold.dev/sidecar=true
