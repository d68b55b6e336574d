{{- $users := (include "chronik.listeners" . | fromYaml).users }}
{{- if not .Values.existingSecret }}
{{- $old := lookup "v1" "Secret" .Release.Namespace .Release.Name | dig "data" dict }}
{{- $keys := list "admin-key" "cluster-secret" }}
{{- range $users }}{{ $keys = append $keys (print "password-" .) }}{{ end -}}
# Each key is drawn once. The Secret outlives the release, as the volumes do.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "chronik.labels" . }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range $keys }}
  {{ . }}: {{ get $old . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- else }}
  {{- $data := lookup "v1" "Secret" .Release.Namespace .Values.existingSecret | dig "data" dict }}
  {{- if and $data $users (not .Values.users) (not (get $data "password-admin")) }}
    {{- fail (printf "The Secret %s has no password-admin, which clients log in with. Add that key, name other users, or give each listener insecure: true." .Values.existingSecret) }}
  {{- end }}
  {{- range $users }}
    {{- if get $data (print "password-" .) | b64dec | hasSuffix "\n" }}
      {{- fail (printf "password-%s in the Secret %s ends with a newline. Write it without one, as `echo -n` does." . $.Values.existingSecret) }}
    {{- end }}
  {{- end }}
{{- end }}
