# One node. While it restarts, for an update or because its machine is drained, clients wait.
# Make the Secret first: see README.md. `tools/deploy/render-example one` prints this file.
---
# Clients begin here.
apiVersion: v1
kind: Service
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  publishNotReadyAddresses: true # the node advertises this Service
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
  annotations: {chronik.io/kept-anonymous: ""} # listeners of 0.1.6 that stay without a login
spec:
  serviceName: chronik
  replicas: 1
  selector:
    matchLabels: {app: chronik}
  template:
    metadata:
      labels: {app: chronik}
      annotations:
        prometheus.io/port: "6092"
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 300 # longer than shutdown.timeout.ms
      containers:
        - name: chronik
          image: chronik
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [start]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: PASSWORD_0
              valueFrom: {secretKeyRef: {name: chronik, key: password-admin}}
            - name: CHRONIK_ADMIN_API_KEY
              valueFrom: {secretKeyRef: {name: chronik, key: admin-key}}
            - name: CHRONIK_CLUSTER_EXPECT_ID # with it, empty volumes never begin a new cluster
              valueFrom: {configMapKeyRef: {name: chronik-id, key: id, optional: true}}
            - name: CHRONIK_ADVERTISED_LISTENERS
              value: "KAFKA://chronik.$(NAMESPACE).svc:9092"
            - name: CHRONIK_HTTP_PORT
              value: "6092"
            - name: CHRONIK_LISTENER_SECURITY_PROTOCOL_MAP
              value: "KAFKA:SASL_PLAINTEXT"
            - name: CHRONIK_LISTENERS
              value: "KAFKA://:9092"
            - name: CHRONIK_SASL_USERS
              value: "admin:$(PASSWORD_0)"
            - name: CHRONIK_SHUTDOWN_TIMEOUT_MS
              value: "280000"
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 6092}
          # A large log, or a restore from the object store, may take an hour.
          startupProbe: {httpGet: {path: /health, port: http}, periodSeconds: 1, failureThreshold: 3600}
          livenessProbe: {httpGet: {path: /health, port: http}, periodSeconds: 10, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /ready/caught-up, port: http}, periodSeconds: 2, timeoutSeconds: 5}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 512Mi
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app: chronik}
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: {storage: 20Gi}
