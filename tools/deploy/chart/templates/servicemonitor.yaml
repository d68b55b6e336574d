{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ merge (dict "app" .Release.Name) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{ include "chronik.labels" . }}
  endpoints:
    - {port: http, path: /metrics}
{{- end }}
