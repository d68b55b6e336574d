# Three nodes. A record is acknowledged once two of them have synced it, so any one may fail, or be drained.
# Make the Secret first: see README.md. `tools/deploy/render-example three` prints this file.
---
# Only nodes may reach the ports between nodes. This takes a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  podSelector:
    matchLabels: {app: chronik}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 9092}
        - {port: 6092}
    - from:
        - podSelector:
            matchLabels: {app: chronik}
      ports:
        - {port: 9291}
        - {port: 5001}
---
# Machines are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: chronik}
---
# Clients begin here.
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
# The nodes' own names, which they need before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: chronik-nodes
  labels: {app: chronik}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: chronik}
  ports:
    - {name: kafka, port: 9092}
    - {name: wal, port: 9291}
    - {name: raft, port: 5001}
---
# This name exists while some pod is ready and is not being deleted. Without it, no pod waits before it stops.
apiVersion: v1
kind: Service
metadata:
  name: chronik-ready
  labels: {app: chronik}
spec:
  clusterIP: None
  selector: {app: chronik}
  ports:
    - {name: http, port: 6092}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronik
  labels: {app: chronik}
  annotations: {chronik.io/kept-anonymous: ""} # listeners of 0.1.6 that stay without a login
spec:
  serviceName: chronik-nodes
  replicas: 3
  podManagementPolicy: Parallel # the cluster begins when three nodes are there
  minReadySeconds: 30 # for clients to find a restarted pod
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
      terminationGracePeriodSeconds: 604800 # a pod waits up to a week for one that is down
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: chronik}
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
            - name: CHRONIK_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: chronik, key: cluster-secret}}
            - name: CHRONIK_CLUSTER_EXPECT_ID # with it, empty volumes never begin a new cluster
              valueFrom: {configMapKeyRef: {name: chronik-id, key: id, optional: true}}
            - name: CHRONIK_ADVERTISED_LISTENERS
              value: "KAFKA://chronik-{n}.chronik-nodes.$(NAMESPACE).svc:9092"
            - name: CHRONIK_CLUSTER_ADMIT
              value: "auto"
            - name: CHRONIK_CLUSTER_PEERS_PATTERN
              value: "chronik-{n}.chronik-nodes.$(NAMESPACE).svc:9092:9291:5001"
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
            - {name: wal, containerPort: 9291}
            - {name: raft, containerPort: 5001}
          lifecycle:
            preStop: # an update must not stop a node that the cluster needs
              exec:
                command:
                  - /bin/sh
                  - -c
                  - |
                    ask() { timeout 5 wget -Y off -qO- "http://$1:6092/ready/caught-up" 2>&1; }
                    waiting_helps() {
                      # This node serves, a node or a replica is missing, and some pod is meant to stay.
                      ask 127.0.0.1 >/dev/null &&
                        chronikd cluster status --json | grep -qE '"up":false|"unwell_count":[1-9]' &&
                        ! ask chronik-ready | grep -q 'bad address'
                    }
                    doubts=0
                    until reason=$(chronikd cluster may-stop 2>&1) || [ $doubts = 10 ]; do
                      if waiting_helps; then doubts=0; else doubts=$((doubts + 1)); fi
                      [ "$reason" = "$told" ] || echo "the pod waits before it stops: $reason" >>/proc/1/fd/2
                      told=$reason
                      sleep 1
                    done
          # A large log, or a restore from the object store, may take an hour.
          startupProbe: {httpGet: {path: /health, port: http}, periodSeconds: 1, failureThreshold: 3600, terminationGracePeriodSeconds: 300}
          livenessProbe: {httpGet: {path: /health, port: http}, periodSeconds: 10, timeoutSeconds: 5, terminationGracePeriodSeconds: 300}
          readinessProbe: {httpGet: {path: /ready/caught-up, port: http}, periodSeconds: 2, timeoutSeconds: 5}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {app: chronik}
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: {storage: 50Gi}
