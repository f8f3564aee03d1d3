# Lets the ServiceAccount `default` use locks. Add it to `resources`, once per namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - rbac.yaml
