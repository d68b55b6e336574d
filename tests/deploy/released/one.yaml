# One node. While it restarts, for an update or because its machine is drained, clients wait.
apiVersion: v1
kind: Service
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  selector: {app: chronik}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 6092}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  serviceName: chronik
  replicas: 1
  selector:
    matchLabels: {app: chronik}
  template:
    metadata:
      labels: {app: chronik}
      annotations: {prometheus.io/scrape: 'true', prometheus.io/port: '6092'}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: chronik
          image: chronik
          imagePullPolicy: IfNotPresent
          args: [start]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: CHRONIK_ADVERTISED_ADDR # where clients are told to come
              value: chronik.$(NAMESPACE).svc
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 6092}
          # A large log takes its time to recover.
          startupProbe: {httpGet: {path: /health, port: http}, periodSeconds: 2, failureThreshold: 900}
          livenessProbe: {httpGet: {path: /health, port: http}, periodSeconds: 10, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app: chronik}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
