# Written by `npm run chart` from deploy/sidecar/opt-in/container.yaml.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: any
  labels:
    leasehold.dev/sidecar: 'true'
spec:
  jobTemplate:
    spec:
      template:
        spec:
          initContainers:
            - name: leasehold
              image: leasehold
              args:
                - sidecar
              restartPolicy: Always
              env:
                - name: LEASEHOLD_SIDECAR_PORT
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['leasehold.dev/sidecar-port']
                - name: LEASEHOLD_SIDECAR_METRICS_PORT
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['leasehold.dev/sidecar-metrics-port']
                - name: LEASEHOLD_SIDECAR_TTL
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['leasehold.dev/sidecar-ttl']
                - name: LEASEHOLD_LABELS
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['leasehold.dev/lease-labels']
                - name: LEASEHOLD_ANNOTATIONS
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['leasehold.dev/lease-annotations']
                - name: LEASEHOLD_POD_UID
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.uid
              startupProbe:
                exec:
                  command:
                    - leasehold
                    - probe
                periodSeconds: 1
                timeoutSeconds: 10
                failureThreshold: 60
              terminationMessagePolicy: FallbackToLogsOnError
              resources:
                requests:
                  cpu: 10m
                  memory: 128Mi
                limits:
                  memory: 256Mi
              securityContext:
                runAsNonRoot: true
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                    - ALL
                readOnlyRootFilesystem: true
                seccompProfile:
                  type: RuntimeDefault
                runAsUser: 65532
