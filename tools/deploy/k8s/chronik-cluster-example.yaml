# Three nodes with logins, a topic, and a user of that topic. Apply crds.yaml and operator.yaml first; see chronik-operator(7).
apiVersion: chronik.io/v1alpha1
kind: ChronikCluster
metadata:
  name: chronik
spec:
  replicas: 3
  image: chronik
  storage: {size: 50Gi}
  listeners:
    - {name: kafka, port: 9092, type: internal, sasl: true}
---
apiVersion: chronik.io/v1alpha1
kind: ChronikTopic
metadata:
  name: orders
spec:
  clusterRef: {name: chronik}
  partitions: 6
  searchable: true
  config:
    retention.ms: "2592000000" # 30 days
---
# The Secret shop-credentials gets the password and the bootstrap address.
apiVersion: chronik.io/v1alpha1
kind: ChronikUser
metadata:
  name: shop
spec:
  clusterRef: {name: chronik}
  authentication: {type: sasl-scram-sha-256}
  authorization:
    acls:
      - resource: {type: topic, name: orders}
        operations: [Read, Write]
      - resource: {type: group, name: shop-, patternType: prefixed}
        operations: [Read]
