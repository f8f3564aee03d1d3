{{/*
A Deployment whose Pods run one command of leasehold. It takes a dict:

  root           the chart's
  values         how it runs: the fields that `operator` and `files/lock-server.yaml` share
  name, namespace, account, priorityClass, container
  labels         of the Deployment, as text
  selector       of its Pods, as text; it never changes
  args, env      lists; the values add more
  ports          a map of names to numbers; one of them is `metrics`, which serves the probes
  gracePeriod    in seconds; default: that of Kubernetes
*/}}
{{- define "leasehold.deployment" -}}
{{- $ready := `
httpGet:
  path: /readyz
  port: metrics
periodSeconds: 5
timeoutSeconds: 3
` }}
{{- $alive := `
httpGet:
  path: /healthz
  port: metrics
initialDelaySeconds: 10
periodSeconds: 10
timeoutSeconds: 5
failureThreshold: 6
` }}
{{- $root := .root }}
{{- $selector := .selector }}
{{- $env := concat .env (include "leasehold.commonEnv" $root | fromYamlArray) }}
{{- with .values -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.name | quote }}
  namespace: {{ $.namespace | quote }}
  labels:
    {{- $.labels | nindent 4 }}
  {{- include "leasehold.annotations" (list $root .deploymentAnnotations) }}
spec:
  {{- $replicas := .replicas }}
  {{- if kindIs "invalid" $replicas }}
  {{- /* An autoscaler decides. Without a number, an upgrade from a fixed one would begin with a single replica. */}}
  {{- $replicas = dig "spec" "replicas" nil (lookup "apps/v1" "Deployment" $.namespace $.name) }}
  {{- end }}
  {{- if not (kindIs "invalid" $replicas) }}
  replicas: {{ int64 $replicas }}
  {{- end }}
  {{- if not (kindIs "invalid" .revisionHistoryLimit) }}
  revisionHistoryLimit: {{ int64 .revisionHistoryLimit }}
  {{- end }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  strategy:
    {{- with .strategy }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    type: RollingUpdate
    rollingUpdate:
      # A new replica is ready to take over before an old one ends.
      maxSurge: 1
      maxUnavailable: 0
    {{- end }}
  template:
    metadata:
      labels:
        {{- $selector | nindent 8 }}
        app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
        {{- with include "leasehold.moreLabels" (list $root .podLabels) }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        kubectl.kubernetes.io/default-container: {{ $.container | quote }}
        {{- with include "leasehold.texts" (merge (dict) (.podAnnotations | default dict) ($root.Values.commonAnnotations | default dict)) }}
        {{- . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ $.account | quote }}
      {{- with include "leasehold.pullSecrets" $root }}
      imagePullSecrets:
        {{- . | nindent 8 }}
      {{- end }}
      {{- with $.priorityClass }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with $.gracePeriod }}
      terminationGracePeriodSeconds: {{ . }}
      {{- end }}
      securityContext:
        {{- include "leasehold.podSecurity" . | nindent 8 }}
      # The API server's address is in two variables; those of other Services are of no use.
      enableServiceLinks: false
      containers:
        - name: {{ $.container | quote }}
          image: {{ include "leasehold.image" $root | quote }}
          imagePullPolicy: {{ $root.Values.image.pullPolicy | quote }}
          args:
            {{- toYaml (concat $.args (.extraArgs | default list)) | nindent 12 }}
          {{- with concat $env (.extraEnv | default list) }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            {{- range $name, $port := $.ports }}
            - name: {{ $name | quote }}
              containerPort: {{ $port }}
            {{- end }}
          readinessProbe:
            {{- include "leasehold.override" (list $ready .readinessProbe) | nindent 12 }}
          livenessProbe:
            {{- include "leasehold.override" (list $alive .livenessProbe) | nindent 12 }}
          {{- with .resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- include "leasehold.containerSecurity" . | nindent 12 }}
          {{- with .extraVolumeMounts }}
          volumeMounts:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- with .extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .extraVolumes }}
      volumes:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml .topologySpreadConstraints | nindent 8 }}
      {{- else if .spreadOver }}
      topologySpreadConstraints:
        {{- range .spreadOver }}
        - topologyKey: {{ . | quote }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
          matchLabelKeys: [pod-template-hash]
        {{- end }}
      {{- end }}
      nodeSelector:
        {{- include "leasehold.nodeSelector" . | nindent 8 }}
      tolerations:
        {{- include "leasehold.tolerations" . | nindent 8 }}
      {{- with include "leasehold.affinity" $ }}
      affinity:
        {{- . | nindent 8 }}
      {{- end }}
      {{- with .podSpec }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end }}
{{- end -}}

{{/* The arguments of the operator as a JSON list, without `extraArgs`. */}}
{{- define "leasehold.operatorArgs" -}}
{{- $args := list "operator" "--port=8080" }}
{{- range .Values.operator.namespaces }}
{{- $args = append $args (printf "--namespace=%s" .) }}
{{- end }}
{{- if .Values.operator.leaderLabel }}
{{- $args = append $args "--leader-label" }}
{{- end }}
{{- if .Values.operator.podLocks }}
{{- $args = append $args "--pod-locks" }}
{{- end }}
{{- if and .Values.operator.podLocks .Values.operator.jobLocks }}
{{- $args = append $args "--job-locks" }}
{{- end }}
{{- range .Values.operator.holderPatterns }}
{{- $args = append $args (printf "--holder-pattern=%s" .) }}
{{- end }}
{{- if not (kindIs "invalid" .Values.operator.stuckAfter) }}
{{- $args = append $args (printf "--stuck-after=%s" (toJson .Values.operator.stuckAfter)) }}
{{- end }}
{{- if .Values.operator.verbose }}
{{- $args = append $args "--verbose" }}
{{- end }}
{{- toJson $args }}
{{- end -}}
