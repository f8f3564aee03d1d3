# kubectl apply -k examples/controller
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: leasehold-examples
resources:
  - ../base
  - crd.yaml
  - rbac.yaml
  - deployment.yaml
images:
  - name: leasehold-examples
    newName: registry.example.com/leasehold-examples
