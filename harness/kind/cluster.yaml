# One node, because the end-to-end tests compare timestamps of different Pods.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
  - role: control-plane
