{{- if gt (int .Values.replicas) 1 }}
{{- $falling := lt (int .Values.replicas) (int (include "chronik.replicasBefore" .)) }}
{{- /* The HTTP port shows the certificate of tls.secret, or else that of the first listener with TLS. */}}
{{- $tls := "" }}
{{- range (include "chronik.listeners" . | fromYaml).all }}
  {{- if .tls }}{{ $tls = or $tls $.Values.tls.secret .tlsSecret }}{{ end }}
{{- end -}}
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
            {{- if and $tls .Values.tls.secret }}
            - {name: CHRONIK_TLS_CA_CERT, value: /etc/chronik/tls/ca.crt}
            {{- else if $tls }}
            # A listener's certificate need not name the Service, so the command accepts exactly this certificate.
            - {name: CHRONIK_TLS_CERT, value: /etc/chronik/tls/tls.crt}
            {{- end }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 64Mi}
      {{- if $tls }}
          volumeMounts:
            - {name: tls, mountPath: /etc/chronik/tls, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: {{ quote $tls }}, defaultMode: 0440}}
      {{- end }}
{{- end }}
