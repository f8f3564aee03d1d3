# Moves the sidecar before all other init containers. Kustomize moves a patched init container to the front,
# where it would run without locks. Add this to `transformers`, which run after `patches`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - transformers.yaml
