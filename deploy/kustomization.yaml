# Written by `npm run chart` from charts/leasehold.
# kubectl apply -k deploy
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: leasehold
resources:
  - namespace.yaml
  - priorityclass.yaml
  - networkpolicy.yaml
  - poddisruptionbudget.yaml
  - serviceaccount.yaml
  - rbac-operator.yaml
  - rbac-roles.yaml
  - service.yaml
  - deployment.yaml
  - election.yaml
images:
  # Where your nodes can pull the image that the Dockerfile builds: set newName to that.
  - name: leasehold
    newName: leasehold
    newTag: 0.12.0
