{{- with .Values.flowControl }}
{{- if .enabled }}
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "") | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.labels" $ | nindent 4 }}
    app.kubernetes.io/component: flow-control
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: {{ int64 .concurrencyShares }}
    # What is not used is lent to others, and taken back when it is needed.
    lendablePercent: 75
    limitResponse:
      type: Queue
      queuing:
        queues: 64
        handSize: 6
        queueLengthLimit: 50
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: {{ include "leasehold.uniqueName" (list $ "") | quote }}
  {{- include "leasehold.annotations" (list $ nil) }}
  labels:
    {{- include "leasehold.labels" $ | nindent 4 }}
    app.kubernetes.io/component: flow-control
spec:
  matchingPrecedence: {{ int64 .matchingPrecedence }}
  priorityLevelConfiguration:
    name: {{ include "leasehold.uniqueName" (list $ "") | quote }}
  # One service account in a loop keeps itself waiting, not the others.
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: Group
          group:
            name: system:serviceaccounts
      resourceRules:
        # Neither list nor watch: these are big, and no lock waits for them.
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, update, patch, delete]
          namespaces: ['*']
{{- end }}
{{- end }}
