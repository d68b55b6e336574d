{{/*
The names of the running listeners that may stay anonymous without `insecure`, with commas. The StatefulSet's annotation records them.
A StatefulSet without the annotation is older than that rule, and its variables show them. The operator's objects/kept.go reads the same.
*/}}
{{- define "chronik.keptBefore" }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- $names := list }}
  {{- range dig "spec" "template" "spec" "containers" list $set }}
    {{- range .env }}
      {{- if eq .name "CHRONIK_LISTENER_SECURITY_PROTOCOL_MAP" }}
        {{- range .value | default "" | lower | nospace | splitList "," }}
          {{- if not (contains ":sasl_" .) }}{{ $names = append $names (splitList ":" . | first) }}{{ end }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- dig "metadata" "annotations" "chronik.io/kept-anonymous" (join "," $names) $set }}
{{- end }}

{{/*
Checks the listeners, and fills in their defaults.
Gives {all: the listeners, users: the names in sasl.users, kept: the listeners that stay anonymous without `insecure`}.
*/}}
{{- define "chronik.listeners" }}
  {{- $all := list }}
  {{- $users := .Values.users }}
  {{- $kept := list }}
  {{- $keptBefore := include "chronik.keptBefore" . | splitList "," }}
  {{- $taken := dict }}
  {{- range $name, $port := .Values.ports }}
    {{- $_ := set (set $taken $name true) (toString $port) true }}
  {{- end }}
  {{- range .Values.listeners }}
    {{- $certificate := or .tlsSecret $.Values.tls.secret }}
    {{- $mayKeep := and (has .name $keptBefore) (eq (.type | default "internal") "internal") }}
    {{- $mayBeOpen := or .insecure $mayKeep }}
    {{- $l := dict "type" "internal" "tls" (not (empty $certificate)) "sasl" (or (not $mayBeOpen) (not (empty $.Values.users))) }}
    {{- range $field, $value := . }}
      {{- $_ := set $l $field $value }}
    {{- end }}
    {{- if or (hasKey $taken .name) (hasKey $taken (toString .port)) }}
      {{- fail (printf "The name or the port of listener %s is in use. Choose another." .name) }}
    {{- else if and $l.tls (not $certificate) }}
      {{- fail (printf "Listener %s has TLS and no certificate. Set tls.secret, or its tlsSecret." .name) }}
    {{- else if not (or $l.sasl $mayBeOpen) }}
      {{- fail (printf "Listener %s would admit anonymous clients. Remove its sasl: false, or give it insecure: true." .name) }}
    {{- else if and (eq $l.type "nodeport") (not .nodePortBase) }}
      {{- fail (printf "Listener %s needs a nodePortBase, such as 30092." .name) }}
    {{- else if and (eq $l.type "loadbalancer") (not (and .host (or (eq (int $.Values.replicas) 1) (contains "{n}" .host)))) }}
      {{- fail (printf "Listener %s needs a host for each pod, such as kafka-{n}.example.com." .name) }}
    {{- end }}
    {{- $_ := set (set $taken .name true) (toString .port) true }}
    {{- $_ = set $l "protocol" (print (ternary "SASL_" "" $l.sasl) (ternary "SSL" "PLAINTEXT" $l.tls)) }}
    {{- $all = append $all $l }}
    {{- /* With an explicit sasl: true, the users may come from elsewhere, such as a provider of tokens. */}}
    {{- if and $l.sasl (not .sasl) (not $users) }}{{ $users = list "admin" }}{{ end }}
    {{- if not (or $l.sasl .insecure) }}{{ $kept = append $kept .name }}{{ end }}
  {{- end }}
  {{- toYaml (dict "all" $all "users" $users "kept" $kept) }}
{{- end }}
