name: chronik
version: "@VERSION@"
summary: A durable broker that speaks Kafka's protocol
description: Runs chronikd as a service on 127.0.0.1:9092. Its options and data are in /var/snap/chronik/common.
license: Apache-2.0
architectures: ["@ARCH@"]
base: bare
confinement: strict
grade: stable
# SNAP_DATA would go back with `snap revert`, and take the records along.
environment:
  CHRONIK_CONFIG: $SNAP_COMMON/chronik.toml
  CHRONIK_DATA_DIR: $SNAP_COMMON/data
  TZDIR: $SNAP/usr/share/zoneinfo
apps:
  daemon:
    command: bin/sh $SNAP/start
    daemon: simple
    restart-condition: on-failure
    stop-timeout: 60s
    plugs: [network, network-bind]
  chronik:
    command: usr/bin/chronikd
    plugs: [network]
