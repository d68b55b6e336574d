"""Starts the Kafka module of Testcontainers for Python in both of its modes. Prints each address, and goes on after a line of input."""

import sys

from testcontainers.community.kafka import KafkaContainer

for kafka in KafkaContainer(sys.argv[1]), KafkaContainer(sys.argv[1]).with_kraft():
    print(kafka.start(timeout=300).get_bootstrap_server(), flush=True)
    input()
    kafka.stop()
