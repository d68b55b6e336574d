{{- $name := .Release.Name }}
{{- $labels := include "chronik.labels" . }}
{{- $cluster := gt (int .Values.replicas) 1 }}
{{- $listeners := (include "chronik.listeners" . | fromYaml).all -}}
# Clients begin here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  {{- if not $cluster }}
  publishNotReadyAddresses: true # the node advertises this Service
  {{- end }}
  selector: {{ $labels }}
  ports:
    {{- range $listeners }}
    {{- if eq .type "internal" }}
    - {name: {{ quote .name }}, port: {{ .port }}}
    {{- end }}
    {{- end }}
    - {name: http, port: {{ .Values.ports.http }}}
{{- if $cluster }}
---
# The nodes' own names, which they need before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports:
    {{- range $listeners }}
    - {name: {{ quote .name }}, port: {{ .port }}}
    {{- end }}
    - {name: wal, port: {{ .Values.ports.wal }}}
    - {name: raft, port: {{ .Values.ports.raft }}}
{{- end }}
{{- if include "chronik.asks" . }}
---
# This name exists while some pod is ready and is not being deleted. Without it, no pod waits before it stops.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ $labels }}
  ports:
    - {name: http, port: {{ .Values.ports.http }}}
{{- end }}
{{- range $l := $listeners }}
{{- if ne $l.type "internal" }}
{{- range $n := until (int $.Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $l.name }}-{{ $n }}
  labels: {{ $labels }}
  {{- with $l.annotations }}
  annotations: {{ toJson . | replace "{n}" (toString $n) }}
  {{- end }}
spec:
  type: {{ ternary "NodePort" "LoadBalancer" (eq $l.type "nodeport") }}
  publishNotReadyAddresses: true # a node may lead some partitions while it copies others
  selector: {statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $n }}}
  ports:
    - name: {{ quote $l.name }}
      port: {{ $l.port }}
      {{- with $l.nodePortBase }}
      nodePort: {{ add . $n }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
