apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migration
  annotations:
    # Helm's --timeout includes the wait for the lock.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 2
  # A quota, a missing node or an image pull can delay the migration until after Helm has given up. To prevent that, set
  # this deadline below Helm's --timeout. It also stops a migration that is still running.
  # activeDeadlineSeconds: 270
  template:
    metadata:
      labels:
        app: {{ .Release.Name }}
        # The operator takes the lock, so the migration needs no permissions.
        leasehold.dev/lock: database
      annotations:
        # Keeps the lock between retries, so that the application waits for the last attempt.
        leasehold.dev/scope: job
        # Fails the hook before Helm's --timeout of 5m if the lock stays taken. It counts from the Pod's creation.
        leasehold.dev/max-wait: 4m
    spec:
      # Optional on Kubernetes 1.36 and later, where leasehold's chart adds the gate.
      schedulingGates: [{ name: leasehold.dev/lock }]
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: migration
          image: {{ .Values.migration.image }}
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command: [sh, -c, {{ .Values.migration.command | quote }}]
