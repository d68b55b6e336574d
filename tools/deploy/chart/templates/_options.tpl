{{/* chronikd's options by name. The size of a cluster changes none of them, so scaling restarts no pod. Kubernetes expands $(VARIABLE). */}}
{{- define "chronik.options" }}
  {{- $v := .Values }}
  {{- $cluster := gt (int $v.replicas) 1 }}
  {{- $o := dict "http.port" $v.ports.http "shutdown.timeout.ms" 280000 }}
  {{- $host := printf "%s.$(NAMESPACE).svc" .Release.Name }}
  {{- if $cluster }}
    {{- $host = printf "%s-{n}.%s-nodes.$(NAMESPACE).svc" .Release.Name .Release.Name }}
    {{- $_ := set $o "cluster.peers.pattern" (printf "%s:%v:%v:%v" $host (first $v.listeners).port $v.ports.wal $v.ports.raft) }}
    {{- $_ = set $o "cluster.admit" "auto" }}
  {{- end }}

  {{- $listeners := include "chronik.listeners" . | fromYaml }}
  {{- $bound := list }}
  {{- $advertised := list }}
  {{- $protocols := list }}
  {{- range $listeners.all }}
    {{- $address := printf "%s:%v" (.host | default $host) .port }}
    {{- if eq .type "nodeport" }}
      {{- $address = printf (ternary "%s:{%v+n}" "%s:%v" $cluster) (.host | default "$(HOST_IP)") .nodePortBase }}
    {{- end }}
    {{- $bound = append $bound (printf "%s://:%v" (upper .name) .port) }}
    {{- $advertised = append $advertised (printf "%s://%s" (upper .name) (ternary $address (replace "{n}" "0" $address) $cluster)) }}
    {{- $protocols = append $protocols (printf "%s:%s" (upper .name) .protocol) }}
    {{- if .tlsSecret }}
      {{- $_ := set $o (printf "listener.name.%s.ssl.keystore.location" .name) (printf "/etc/chronik/tls-%s/tls.crt" .name) }}
      {{- $_ = set $o (printf "listener.name.%s.tls.key" .name) (printf "/etc/chronik/tls-%s/tls.key" .name) }}
    {{- end }}
  {{- end }}
  {{- $_ := set $o "listeners" (join "," $bound) }}
  {{- $_ = set $o "advertised.listeners" (join "," $advertised) }}
  {{- $_ = set $o "listener.security.protocol.map" (join "," $protocols) }}

  {{- if $v.tls.secret }}
    {{- $_ = set $o "ssl.keystore.location" "/etc/chronik/tls/tls.crt" }}
    {{- $_ = set $o "tls.key" "/etc/chronik/tls/tls.key" }}
    {{- $_ = set $o "ssl.truststore.location" "/etc/chronik/tls/ca.crt" }}
    {{- if and $cluster $v.tls.betweenNodes }}
      {{- $_ = set $o "security.inter.broker.protocol" "SSL" }}
    {{- end }}
  {{- end }}

  {{- $logins := list }}
  {{- range $i, $user := $listeners.users }}
    {{- $logins = append $logins (printf "%s:$(PASSWORD_%d)" $user $i) }}
  {{- end }}
  {{- with $logins }}
    {{- $_ = set $o "sasl.users" (join "," .) }}
  {{- end }}
  {{- with $v.superUsers }}
    {{- $_ = set $o "super.users" (print "User:" (join ";User:" .)) }}
    {{- $_ = set $o "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }}
  {{- end }}
  {{- with $v.objectStore.url }}
    {{- $_ = set $o "object.store.url" . }}
  {{- end }}
  {{- if $v.serviceMonitor.enabled }}
    {{- $_ = set $o "metrics.open" true }}
  {{- end }}

  {{- range $name, $value := $v.config }}
    {{- if and (kindIs "float64" $value) (ge (float64 $value) 9007199254740992.0) }}
      {{- fail (printf "config: Helm rounds a number as large as that of %s. Put it in quotes." $name) }}
    {{- end }}
    {{- $_ = set $o ($name | lower | replace "_" "." | replace "-" ".") $value }}
  {{- end }}
  {{- /* As text: a template would print a large number as 1e+09. */}}
  {{- range $name, $value := $o }}
    {{- $_ = set $o $name (ternary $value (toJson $value) (kindIs "string" $value)) }}
  {{- end }}
  {{- toYaml $o }}
{{- end }}
