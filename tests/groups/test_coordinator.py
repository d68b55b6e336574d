"""A consumer of librdkafka asks a node for its offsets that has been its group's coordinator, and is it no more. With Apache Kafka's answer it
would never ask again (confluentinc/librdkafka, "OffsetFetch request-level NOT_COORDINATOR leaves partition in .queried")."""

from lib import client_python
from lib.waiting import accepted

client_python.need()
from confluent_kafka import Consumer, TopicPartition

from lib import NODES, Cluster, raw, until
from lib.client_python import common
from lib.leaders import at_leader, create, partitions


def test_a_consumer_begins_after_its_coordinator_has_moved(folder):
    cluster = Cluster(folder, relayed=False)

    def produced(c):
        assert accepted(c.produce('t', raw.batch([b'old', b'new'], producer=(7, 0, 0)))) == 0

    def coordinators(node):
        """Who leads the group's partition, as the node says, and who is to."""
        found = partitions(cluster, node, '__consumer_offsets')
        leader, replicas, _ = found[ord('g') % len(found)]
        return leader, replicas[0]

    def new_consumer():
        return Consumer({**common(cluster.address), 'group.id': 'g', 'enable.auto.commit': False})

    try:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        at_leader(cluster, 't', 0, produced)
        consumer = new_consumer()
        until(
            lambda: consumer.commit(offsets=[TopicPartition('t', 0, 1)], asynchronous=False)[0].error is None,
            'nothing is committed',
        )
        consumer.close()
        home = until(lambda: coordinators(1), 'the group has no coordinator')[1]
        cluster.kill(home)
        consumer = new_consumer()
        until(
            lambda: consumer.committed([TopicPartition('t', 0)], 5)[0].offset == 1, 'no other node is the coordinator'
        )
        cluster.start_all()
        until(lambda: all(coordinators(n) == (home, home) for n in NODES), f'node {home} is not the coordinator again')
        consumer.assign([TopicPartition('t', 0)])
        assert until(
            lambda: [m.value() for m in consumer.consume(1, 0.1) if not m.error()], 'the consumer does not begin'
        ) == [b'new']
        consumer.close()
    finally:
        cluster.close()
