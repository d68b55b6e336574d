{{- if gt (int .Values.replicas) 1 }}
{{- $falling := lt (int .Values.replicas) (int (include "chronik.replicasBefore" .)) }}
{{- $tls := and .Values.tls.secret (include "chronik.listeners" . | fromYaml).tls -}}
# Moves the partitions off the last nodes before their pods go. If the Job fails, Helm changes nothing.
# Helm does not render a rollback anew, so each rollback runs the Job.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-shrink
  labels: {{ include "chronik.labels" . }}
  annotations:
    helm.sh/hook: {{ if $falling }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 1
  template: # without the label app, which the Services select
    spec:
      {{- include "chronik.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: shrink
          {{- include "chronik.container" . | nindent 10 }}
          args: [cluster, shrink, {{ quote .Values.replicas }}, --wait]
          env:
            - {name: CHRONIK_BIND_ADDR, value: {{ .Release.Name }}.{{ .Release.Namespace }}.svc}
            - {name: CHRONIK_HTTP_PORT, value: {{ quote .Values.ports.http }}}
            - name: CHRONIK_ADMIN_API_KEY
              valueFrom: {secretKeyRef: {{ include "chronik.adminKey" . }}}
            {{- if $tls }}
            - {name: CHRONIK_TLS_CA_CERT, value: /etc/chronik/tls/ca.crt}
            {{- end }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 64Mi}
      {{- if $tls }}
          volumeMounts:
            - {name: tls, mountPath: /etc/chronik/tls, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: {{ quote .Values.tls.secret }}, defaultMode: 0440}}
      {{- end }}
{{- end }}
