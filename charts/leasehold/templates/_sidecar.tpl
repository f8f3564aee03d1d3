{{/*
The sidecar, as an entry of `initContainers`. A parent chart includes this and the next template with `.Subcharts.leasehold`:
see docs/guides/sidecar.md.
*/}}
{{- define "leasehold.sidecar" -}}
{{- $container := .Files.Get "files/sidecar.yaml" | fromYaml -}}
{{- $_ := set $container "image" (include "leasehold.image" .) -}}
{{- with .Values.image.pullPolicy }}{{ $_ := set $container "imagePullPolicy" . }}{{ end -}}
{{- /* The value is missing after `helm upgrade --reuse-values` from a version without it. */ -}}
{{- if kindIs "map" (.Values.sidecar).resources -}}
{{- $_ := set $container "resources" (include "leasehold.sidecarResources" .Values.sidecar.resources | fromJson) -}}
{{- end -}}
{{- /* OpenShift's SCC anyuid rejects every seccomp profile, and restricted-v2 sets RuntimeDefault itself. */ -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}{{ $_ := unset $container.securityContext "seccompProfile" }}{{ end -}}
{{- toYaml (list $container) -}}
{{- end -}}

{{/* These resources as JSON. Both maps exist, so that a patch can add to them. Nulls are removed: Kubernetes reads them as 0. */}}
{{- define "leasehold.sidecarResources" -}}
{{- $resources := dict "requests" (dict) "limits" (dict) -}}
{{- range $kind, $quantities := . -}}
{{- if not (hasKey $resources $kind) }}{{ fail (printf "sidecar.resources takes requests and limits, not %s" $kind) }}{{ end -}}
{{- range $name, $quantity := $quantities -}}
{{- if not (kindIs "invalid" $quantity) -}}
{{- $_ := set (get $resources $kind) $name $quantity -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $resources -}}
{{- end -}}

{{/* The variables for the annotations that override the sidecar's resources. They need `variables.annotations`. */}}
{{- define "leasehold.sidecarOverrides" -}}
- name: overrides
  expression: >-
    [{'key': 'leasehold.dev/sidecar-cpu-request', 'path': 'requests/cpu'},
    {'key': 'leasehold.dev/sidecar-cpu-limit', 'path': 'limits/cpu'},
    {'key': 'leasehold.dev/sidecar-memory-request', 'path': 'requests/memory'},
    {'key': 'leasehold.dev/sidecar-memory-limit', 'path': 'limits/memory'}]
    .filter(one, variables.annotations[?one.key].orValue('') != '')
- name: invalidOverrides
  expression: >-
    variables.overrides.map(one, string(one.key)).filter(key,
    !string(variables.annotations[key]).matches('^[.]?[0-9]') || !isQuantity(string(variables.annotations[key])))
{{- end -}}

{{/* CEL for the message about `variables.invalidOverrides`. */}}
{{- define "leasehold.sidecarOverridesMessage" -}}
'set the annotation ' + string(variables.invalidOverrides[0]) + ' to a quantity, such as 200m of CPU or 256Mi of memory'
{{- end -}}

{{/* The entries of `env` with which a program finds the sidecar of its own Pod, also with hostNetwork. It takes the port. */}}
{{- define "leasehold.sidecarEnv" -}}
- name: LEASEHOLD_POD_UID
  valueFrom: { fieldRef: { fieldPath: metadata.uid } }
- name: LEASEHOLD_URL
  value: http://127.0.0.1:{{ . }}/pods/$(LEASEHOLD_POD_UID)
{{- end -}}

{{/* `sidecar` is missing after `helm upgrade --reuse-values` from a version without it. */}}
{{- define "leasehold.injectsSidecar" -}}
{{- if ((.Values.sidecar).injection).enabled }}yes{{ end -}}
{{- end -}}

{{/* A value as a CEL literal. Kubernetes rejects maps and lists of mixed types, so each element is `dyn`. */}}
{{- define "leasehold.cel" -}}
{{- $items := list -}}
{{- if kindIs "map" . -}}
{{- range $key, $value := . }}{{ $items = append $items (printf "%s: %s" (toJson $key) (include "leasehold.cel" $value)) }}{{ end -}}
dyn({ {{- join ", " $items -}} })
{{- else if kindIs "slice" . -}}
{{- range . }}{{ $items = append $items (include "leasehold.cel" .) }}{{ end -}}
dyn([{{ join ", " $items }}])
{{- else -}}
dyn({{ toJson . }})
{{- end -}}
{{- end -}}

{{/* CEL for whether the Pod spec in this expression has a sidecar. One that was written by hand may have another name. */}}
{{- define "leasehold.hasSidecar" -}}
({{ . }}.?initContainers.orValue([]) + {{ . }}.containers).exists(one, one.name == 'leasehold' || [one.?command.orValue([]) + one.?args.orValue([])].exists(words, 'sidecar' in words && ('leasehold' in words || one.?image.orValue('').contains('leasehold'))))
{{- end -}}

{{/* CEL for whether the string in this expression is a port. */}}
{{- define "leasehold.isPort" -}}
({{ . }}.matches('^[1-9][0-9]{0,4}$') && int({{ . }}) <= 65535)
{{- end -}}

{{/*
The variables for the sidecar's ports. They need `variables.annotations`. `metricsPort` is empty if metrics are off. An empty
annotation counts as absent, as it does for the sidecar.
*/}}
{{- define "leasehold.sidecarPorts" -}}
- name: port
  expression: >-
    [string(variables.annotations[?'leasehold.dev/sidecar-port'].orValue(''))].map(value, value == '' ? '7117' : value)[0]
- name: metricsPort
  expression: string(variables.annotations[?'leasehold.dev/sidecar-metrics-port'].orValue(''))
- name: hasValidPorts
  expression: >-
    {{ include "leasehold.isPort" "variables.port" }} && variables.port != variables.metricsPort &&
    (variables.metricsPort == '' || {{ include "leasehold.isPort" "variables.metricsPort" }})
{{- end -}}

{{- define "leasehold.sidecarPortsMessage" -}}
the sidecar cannot listen: set the annotations leasehold.dev/sidecar-port and leasehold.dev/sidecar-metrics-port to different numbers from 1 to 65535, or remove them
{{- end -}}

{{- define "leasehold.sidecarTokenMessage" -}}
the sidecar needs the token of the Pod's ServiceAccount: set 'automountServiceAccountToken: true' in the Pod's spec
{{- end -}}

{{/* CEL for whether `variables.spec` names one of the release's pull Secrets. It takes their names. */}}
{{- define "leasehold.hasPullSecret" -}}
variables.spec.?imagePullSecrets.orValue([]).exists(secret, secret.?name.orValue('') in {{ toJson . }})
{{- end -}}

{{/* CEL for the message of that rule. */}}
{{- define "leasehold.pullSecretMessage" -}}
"the sidecar's image needs a pull Secret: create the Secret {{ first . }} in namespace " + request.namespace + ", and add 'imagePullSecrets: [{ name: {{ first . }} }]' to the Pod's spec, or to its ServiceAccount if the spec has no such list"
{{- end -}}
