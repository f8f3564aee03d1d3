# Adds `leasehold sidecar` to all workloads without the label leasehold.dev/sidecar: 'false', and its Role.
# Prefer `opt-in` (docs/guides/sidecar.md#add-it-to-a-pod) if one of these limits matters:
# - Only one application per namespace can use this component.
# - It runs the sidecar as the user 65532, which OpenShift rejects.
# - With hostNetwork, its sidecar accepts requests without the Pod's UID in the URL, which may come from another Pod.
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
