# kubectl apply -k .
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: greetings
resources:
  - namespace.yaml
  - crd.yaml
  - rbac.yaml
  - deployment.yaml
images:
  - name: greetings
    newName: registry.example.com/greetings
