{{- if and .Values.podDisruptionBudget (gt (int .Values.replicas) 1) -}}
# Machines are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "chronik.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "chronik.labels" . }}
{{- end }}
