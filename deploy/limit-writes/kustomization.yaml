# Written by `npm run chart` from charts/leasehold.
# kubectl apply -k deploy/limit-writes
# The policy names the ServiceAccount leasehold-operator in the namespace leasehold. It has no effect on another one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [operator-lease-policy.yaml]
