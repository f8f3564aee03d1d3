# The source of the sidecar's container. `npm run chart` copies it to the other patches and to the chart.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: any
spec:
  template:
    spec:
      initContainers:
        - name: leasehold
          image: leasehold
          args: [sidecar]
          # Makes it a sidecar: it starts before the program, and ends after it.
          restartPolicy: Always
          env:
            # Without the annotation, the value is empty and the port is 7117.
            - name: LEASEHOLD_SIDECAR_PORT
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['leasehold.dev/sidecar-port']" }
            # Without the annotation, the sidecar serves no metrics.
            - name: LEASEHOLD_SIDECAR_METRICS_PORT
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['leasehold.dev/sidecar-metrics-port']
            # Without the annotation, the TTL of locks and elections is 15s.
            - name: LEASEHOLD_SIDECAR_TTL
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['leasehold.dev/sidecar-ttl']" }
            # Added to the Leases that the sidecar creates.
            - name: LEASEHOLD_LABELS
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['leasehold.dev/lease-labels']" }
            - name: LEASEHOLD_ANNOTATIONS
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['leasehold.dev/lease-annotations']" }
            - name: LEASEHOLD_POD_UID
              valueFrom: { fieldRef: { fieldPath: metadata.uid } }
            # With hostNetwork these two are equal. The sidecar then requires the Pod's UID in each URL.
            - name: LEASEHOLD_POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: LEASEHOLD_HOST_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
          # Passes only if the sidecar of this Pod responds.
          startupProbe:
            exec:
              command: [leasehold, probe]
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 60
          # Lets `kubectl describe pod` show why the sidecar has exited, such as a missing role.
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: { cpu: 10m, memory: 128Mi }
            limits: { memory: 256Mi }
          # The user is that of the Pod, or else that of the image, 65532.
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
            readOnlyRootFilesystem: true
            seccompProfile: { type: RuntimeDefault }
