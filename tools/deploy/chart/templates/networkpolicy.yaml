{{- if and .Values.networkPolicy (gt (int .Values.replicas) 1) }}
{{- $labels := include "chronik.labels" . -}}
# Only nodes may reach the ports between nodes. This takes a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{ $labels }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- range .Values.listeners }}
        - {port: {{ .port }}}
        {{- end }}
        - {port: {{ .Values.ports.http }}}
        {{- with get (include "chronik.options" . | fromYaml) "metrics.port" }}
        - {port: {{ . }}}
        {{- end }}
    - from:
        - podSelector:
            matchLabels: {{ $labels }}
      ports:
        - {port: {{ .Values.ports.wal }}}
        - {port: {{ .Values.ports.raft }}}
{{- end }}
