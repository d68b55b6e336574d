apiVersion: v2
name: chronik
description: A durable broker that speaks Kafka's protocol. One node, or a cluster of 3 to 128.
version: 0.1.0
