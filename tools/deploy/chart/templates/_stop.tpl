{{/* Not empty if pods wait until they may stop. */}}
{{- define "chronik.asks" -}}
{{ if and (gt (int .Values.replicas) 1) (not .Values.stopWithoutAsking) }}true{{ end }}
{{- end }}

{{/*
The preStop hook. A rolling update of a parallel StatefulSet ignores pods of lower numbers that are down, and the disruption budget.
A no of may-stop holds the pod as long as waiting can help. One failed look, such as a lost answer of DNS, does not release it.
*/}}
{{- define "chronik.preStop" -}}
ask() { timeout 5 wget -Y off -qO- "http://$1:{{ .Values.ports.http }}/ready/caught-up" 2>&1; }
waiting_helps() {
  # This node serves, a node or a replica is missing, and some pod is meant to stay.
  ask 127.0.0.1 >/dev/null &&
    chronikd cluster status --json | grep -qE '"up":false|"unwell_count":[1-9]' &&
    ! ask {{ .Release.Name }}-ready | grep -q 'bad address'
}
doubts=0
until reason=$(chronikd cluster may-stop 2>&1) || [ $doubts = 10 ]; do
  if waiting_helps; then doubts=0; else doubts=$((doubts + 1)); fi
  [ "$reason" = "$told" ] || echo "the pod waits before it stops: $reason" >>/proc/1/fd/2
  told=$reason
  sleep 1
done
{{- end }}

{{/* Refuses an upgrade that would stop a pod without that hook while another pod is down. */}}
{{- define "chronik.checkUpgrade" }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- $count := dig "spec" "replicas" 0 $set | int }}
  {{- if lt (dig "status" "readyReplicas" 0 $set | int) $count }}
    {{- $last := lookup "v1" "Pod" .Release.Namespace (printf "%s-%d" .Release.Name (sub $count 1)) }}
    {{- range dig "status" "conditions" list $last }}
      {{- if and (eq .type "Ready") (eq .status "True") (not (first $last.spec.containers).lifecycle) }}
        {{- fail (printf "A pod is not ready, and %s would stop without asking whether the cluster needs it. Upgrade once all pods are ready, or accept an outage with stopWithoutAsking=true." $last.metadata.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
