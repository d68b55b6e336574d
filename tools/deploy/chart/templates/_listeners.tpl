{{/* Checks the listeners, and fills in their defaults. Gives {all: the listeners, tls: whether one has TLS}. */}}
{{- define "chronik.listeners" }}
  {{- $all := list }}
  {{- $tls := false }}
  {{- $taken := dict }}
  {{- range $name, $port := .Values.ports }}
    {{- $_ := set (set $taken $name true) (toString $port) true }}
  {{- end }}
  {{- range .Values.listeners }}
    {{- $certificate := or .tlsSecret $.Values.tls.secret }}
    {{- $l := dict "type" "internal" "tls" (not (empty $certificate)) "sasl" (not (empty $.Values.users)) }}
    {{- range $field, $value := . }}
      {{- $_ := set $l $field $value }}
    {{- end }}
    {{- if or (hasKey $taken .name) (hasKey $taken (toString .port)) }}
      {{- fail (printf "The name or the port of listener %s is in use. Choose another." .name) }}
    {{- else if and $l.tls (not $certificate) }}
      {{- fail (printf "Listener %s has TLS and no certificate. Set tls.secret, or its tlsSecret." .name) }}
    {{- else if not (or (eq $l.type "internal") $l.sasl .insecure) }}
      {{- fail (printf "Listener %s is external and has no logins. Name users, or give it insecure: true." .name) }}
    {{- else if and (eq $l.type "nodeport") (not .nodePortBase) }}
      {{- fail (printf "Listener %s needs a nodePortBase, such as 30092." .name) }}
    {{- else if and (eq $l.type "loadbalancer") (not (and .host (or (eq (int $.Values.replicas) 1) (contains "{n}" .host)))) }}
      {{- fail (printf "Listener %s needs a host for each pod, such as kafka-{n}.example.com." .name) }}
    {{- end }}
    {{- $_ := set (set $taken .name true) (toString .port) true }}
    {{- $_ = set $l "protocol" (print (ternary "SASL_" "" $l.sasl) (ternary "SSL" "PLAINTEXT" $l.tls)) }}
    {{- $all = append $all $l }}
    {{- $tls = or $tls $l.tls }}
  {{- end }}
  {{- toYaml (dict "all" $all "tls" $tls) }}
{{- end }}
