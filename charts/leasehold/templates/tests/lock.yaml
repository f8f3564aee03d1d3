{{- /*
`helm test`: Pods with the permissions of an application take a lock, and give it back.
The only hooks, named like their Pods, and kept until the next test: `helm test --logs` of Helm 3 asks for the logs of a Pod
with the name of each hook, after it has deleted what `hook-succeeded` names.
*/}}
{{- if and .Values.test (include "leasehold.roles" .) }}
{{- $name := printf "%s-test" (include "leasehold.fullname" .) }}
{{- $lock := list "exec" $name "--timeout=60s" "--verbose" "--" "node" "--version" }}
{{- $pods := list (dict "name" $name "command" (dict "args" $lock)) }}
{{- range include "leasehold.lockServers" . | fromYamlArray }}
{{- /* Helm looks for logs in the namespace of the release only. */}}
{{- if eq .namespace $.Release.Namespace }}
{{- $script := printf `
import { connect } from 'leasehold';
const leasehold = await connect();
await leasehold.server('%s').lock('%s').run(({ fence }) => console.log('locked', fence), { timeout: '60s' });
await leasehold.close();
` .name $name }}
{{- $command := list "tini" "--" "node" "--input-type=module" "--eval" (trim $script) }}
{{- $pods = append $pods (dict "name" (printf "%s-%s" $name .name) "command" (dict "command" $command)) }}
{{- end }}
{{- end }}
{{- range $pods }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ .name | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "leasehold.chartLabels" $ | nindent 4 }}
    app.kubernetes.io/component: test
    {{- with include "leasehold.moreLabels" (list $ ($.Values.testPod).labels) }}
    {{- . | nindent 4 }}
    {{- end }}
  {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
  {{- include "leasehold.annotations" (list $ (merge (dict) (($.Values.testPod).annotations | default dict) $hook)) }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 120
  serviceAccountName: {{ include "leasehold.tester" $ | quote }}
  {{- with include "leasehold.pullSecrets" $ }}
  imagePullSecrets:
    {{- . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "leasehold.podSecurity" $.Values.operator | nindent 4 }}
  nodeSelector:
    {{- include "leasehold.nodeSelector" $.Values.operator | nindent 4 }}
  {{- with $.Values.operator.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: test
      image: {{ include "leasehold.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy | quote }}
      {{- toYaml .command | nindent 6 }}
      securityContext:
        {{- include "leasehold.containerSecurity" $.Values.operator | nindent 8 }}
      {{- with $.Values.operator.resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
