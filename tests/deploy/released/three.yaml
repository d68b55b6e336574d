# Three nodes. A record is acknowledged once two of them have synced it, so any one may fail, or be drained.
#
# `chronik` is where clients begin. Then they go to the nodes themselves, chronik-0.chronik-nodes and so on.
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
# Nodes do not authenticate each other: only they may reach these ports. It takes a network plugin that enforces policies.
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
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: chronik
  labels: {app: chronik}
spec:
  serviceName: chronik-nodes
  replicas: 3
  podManagementPolicy: Parallel # the cluster begins when all nodes are there
  minReadySeconds: 30 # in which an updated node catches up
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
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule where there are three machines
          labelSelector:
            matchLabels: {app: chronik}
      containers:
        - name: chronik
          image: chronik
          imagePullPolicy: IfNotPresent
          args: [start]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # The same for all; each finds out which one it is. Clients are told these names.
            - name: CHRONIK_CLUSTER_PEERS
              value: chronik-0.chronik-nodes.$(NAMESPACE).svc,chronik-1.chronik-nodes.$(NAMESPACE).svc,chronik-2.chronik-nodes.$(NAMESPACE).svc
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 6092}
            - {name: wal, containerPort: 9291}
            - {name: raft, containerPort: 5001}
          # Nothing answers until the cluster has begun, or has let the node in: an hour is for whoever has to do that.
          startupProbe: {httpGet: {path: /health, port: http}, periodSeconds: 2, failureThreshold: 1800}
          livenessProbe: {httpGet: {path: /health, port: http}, periodSeconds: 10, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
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
          requests: {storage: 50Gi}
