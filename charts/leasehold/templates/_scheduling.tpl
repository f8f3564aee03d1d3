{{/*
The tolerations of a Deployment, from its values. By default, Kubernetes replaces the Pods of a lost node only after five
minutes, and all replicas may be on that node.
*/}}
{{- define "leasehold.tolerations" -}}
{{- $all := .tolerations | default list }}
{{- range $taint := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
{{- $isSet := false }}
{{- range $all }}
{{- if and (eq (.key | default $taint) $taint) (eq (.effect | default "NoExecute") "NoExecute") }}
{{- $isSet = true }}
{{- end }}
{{- end }}
{{- if not $isSet }}
{{- $all = append $all (dict "key" $taint "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 10) }}
{{- end }}
{{- end }}
{{- toYaml $all }}
{{- end -}}

{{/*
The affinity of a Deployment, from the dict of `leasehold.deployment`. The scheduler ignores all spread constraints for a
node that lacks one of their labels, such as the zone. So an anti-affinity also keeps the replicas apart. It is only
preferred, so that they fit on a single node.
*/}}
{{- define "leasehold.affinity" -}}
{{- $affinity := deepCopy (.values.affinity | default dict) }}
{{- $key := "kubernetes.io/hostname" }}
{{- $isCustom := or .values.topologySpreadConstraints (hasKey $affinity "podAntiAffinity") (hasKey $affinity "podAffinity") }}
{{- if and (has $key (.values.spreadOver | default list)) (not $isCustom) }}
{{- $term := dict "topologyKey" $key "labelSelector" (dict "matchLabels" (fromYaml .selector)) }}
{{- if semverCompare ">=1.31-0" .root.Capabilities.KubeVersion.Version }}
{{- $_ := set $term "matchLabelKeys" (list "pod-template-hash") }}
{{- end }}
{{- $preferred := list (dict "weight" 100 "podAffinityTerm" $term) }}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" $preferred) }}
{{- end }}
{{- with $affinity }}{{ toYaml . }}{{ end }}
{{- end -}}
