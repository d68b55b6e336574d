{{- $name := .Release.Name }}
{{- /* A pod's label has the name and a hash of 10 characters, and holds 63. */}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) }}
  {{- fail "The release's name is part of host names and labels. Use a letter, then up to 51 letters, digits and dashes." }}
{{- end }}
{{- $labels := include "chronik.labels" . }}
{{- $cluster := gt (int .Values.replicas) 1 }}
{{- $service := ternary (print $name "-nodes") $name $cluster }}
{{- if ne $service (lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "serviceName" $service) }}
  {{- fail "replicas cannot change between one node and a cluster. To make a cluster of one node, uninstall and install again: the data stays." }}
{{- end }}
{{- if .Release.IsInstall }}
  {{- $kept := 0 }}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- if and (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name) (not .metadata.deletionTimestamp) }}
      {{- $kept = splitList "-" .metadata.name | last | atoi | add1 | max $kept }}
    {{- end }}
  {{- end }}
  {{- if gt (int $kept) (int .Values.replicas) }}
    {{- fail (printf "The claim data-%s-%d would get no pod, and may hold records. Install with replicas=%d, and lower it with an upgrade. Delete claims only if a shrink has removed their nodes: that deletes their records." $name (sub $kept 1) $kept) }}
  {{- end }}
{{- end }}
{{- $asks := include "chronik.asks" . }}
{{- if $asks }}{{ include "chronik.checkUpgrade" . }}{{ end }}
{{- $listeners := include "chronik.listeners" . | fromYaml }}
{{- $options := include "chronik.options" . | fromYaml }}
{{- if pick $options "admin.api.key" "cluster.secret" }}
  {{- fail "admin.api.key and cluster.secret come from a Secret. Take them out of config, and set existingSecret." }}
{{- end }}
{{- $secrets := dict }}
{{- with .Values.tls.secret }}{{ $_ := set $secrets "tls" . }}{{ end }}
{{- with .Values.objectStore.credentialsSecret }}{{ $_ := set $secrets "store" . }}{{ end }}
{{- range .Values.listeners }}{{ if .tlsSecret }}{{ $_ := set $secrets (print "tls-" .name) .tlsSecret }}{{ end }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations: {chronik.io/kept-anonymous: {{ join "," $listeners.kept | quote }}} # listeners of 0.1.6 that stay without a login
spec:
  serviceName: {{ $service }}
  replicas: {{ .Values.replicas }}
  {{- if $cluster }}
  podManagementPolicy: Parallel # the cluster begins when three nodes are there
  minReadySeconds: {{ .Values.minReadySeconds }} # for clients to find a restarted pod
  {{- end }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      {{- if hasKey .Values.podLabels "app" }}
        {{- fail "The Services find the pods by the label app. Take it out of podLabels." }}
      {{- else if .Values.podLabels }}
      labels:
        app: {{ quote $name }}
        {{- range $label, $value := .Values.podLabels }}
        {{ quote $label }}: {{ quote $value }}
        {{- end }}
      {{- else }}
      labels: {{ $labels }}
      {{- end }}
      {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .Values.ports.http) }}
      annotations: {{- mergeOverwrite $scrape .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "chronik.pod" . | nindent 6 }}
      {{- if $asks }}
      terminationGracePeriodSeconds: 604800 # a pod waits up to a week for one that is down
      {{- else }}
      terminationGracePeriodSeconds: 300 # longer than shutdown.timeout.ms
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- if and $cluster .Values.topologySpread }}
      topologySpreadConstraints:
        - maxSkew: 1
          {{- toYaml .Values.topologySpread | nindent 10 }}
          labelSelector:
            matchLabels: {{ $labels }}
      {{- end }}
      containers:
        - name: chronik
          {{- include "chronik.container" . | nindent 10 }}
          args: [start]
          {{- with .Values.objectStore.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            {{- if contains "$(HOST_IP)" (toJson $options) }}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
            {{- range $i, $user := $listeners.users }}
            - name: PASSWORD_{{ $i }}
              valueFrom: {secretKeyRef: {name: {{ include "chronik.secret" $ }}, key: password-{{ $user }}}}
            {{- end }}
            - name: CHRONIK_ADMIN_API_KEY
              valueFrom: {secretKeyRef: {{ include "chronik.adminKey" . }}}
            {{- if $cluster }}
            - name: CHRONIK_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "chronik.secret" . }}, key: cluster-secret}}
            {{- end }}
            {{- if not (hasKey $options "cluster.expect.id") }}
            - name: CHRONIK_CLUSTER_EXPECT_ID # with it, empty volumes never begin a new cluster
              valueFrom: {configMapKeyRef: {name: {{ $name }}-id, key: id, optional: true}}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
            {{- range $option, $value := $options }}
            - name: CHRONIK_{{ $option | upper | replace "." "_" }}
              value: {{ quote $value }}
            {{- end }}
          ports:
            {{- range .Values.listeners }}
            - {name: {{ quote .name }}, containerPort: {{ .port }}}
            {{- end }}
            - {name: http, containerPort: {{ .Values.ports.http }}}
            {{- if $cluster }}
            - {name: wal, containerPort: {{ .Values.ports.wal }}}
            - {name: raft, containerPort: {{ .Values.ports.raft }}}
            {{- end }}
          {{- if $asks }}
          lifecycle:
            preStop: # an update must not stop a node that the cluster needs
              exec:
                command:
                  - /bin/sh
                  - -c
                  - |
                    {{- include "chronik.preStop" . | nindent 20 }}
          {{- end }}
          {{- $grace := ternary ", terminationGracePeriodSeconds: 300" "" (ne $asks "") }}
          # A large log, or a restore from the object store, may take an hour.
          startupProbe: {httpGet: {path: /health, port: http}, periodSeconds: 1, failureThreshold: 3600{{ $grace }}}
          livenessProbe: {httpGet: {path: /health, port: http}, periodSeconds: 10, timeoutSeconds: 5{{ $grace }}}
          readinessProbe: {httpGet: {path: /ready/caught-up, port: http}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- range $volume, $_ := $secrets }}
            - {name: {{ $volume }}, mountPath: /etc/chronik/{{ $volume }}, readOnly: true}
            {{- end }}
      {{- with $secrets }}
      volumes:
        {{- range $volume, $secret := . }}
        - {name: {{ $volume }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{ $labels }}
      spec:
        accessModes: {{ toJson .Values.storage.accessModes }}
        {{- with .Values.storage.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
