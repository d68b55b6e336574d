"""Producers of librdkafka that commit offsets in transactions, each for a group of its own."""

import contextlib
import signal
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from lib import Failed, raw, until
from lib.leaders import create

TOPIC, PARTITIONS = 'out', 3
TIMEOUT_S = 10  # of each call
PAUSE_S = 0.5  # between transactions


class Committer(threading.Thread):
    """commits: the transactions so far. sending_since: the start of a send_offsets_to_transaction that has not returned."""

    def __init__(self, address, name):
        super().__init__(name=name, daemon=True)
        self.producer = Producer({'bootstrap.servers': address, 'transactional.id': f'{name}-producer', 'log_level': 0})
        with contextlib.closing(Consumer({'group.id': name, 'log_level': 0})) as consumer:
            self.group = consumer.consumer_group_metadata()
        self.commits, self.sending_since, self.stopping = 0, None, threading.Event()
        self.start()

    def run(self):
        retried(self.producer.init_transactions)
        while not self.stopping.wait(PAUSE_S):
            try:
                self.transact()
            except KafkaException as e:
                if (
                    self.stopping.is_set()
                ):  # a producer that hung wakes when the node is back, and its transaction has expired
                    break
                if not e.args[0].txn_requires_abort():
                    raise
                retried(self.producer.abort_transaction)
        del self.producer

    def transact(self):
        self.producer.begin_transaction()
        for partition in range(PARTITIONS):
            self.producer.produce(TOPIC, b'record', partition=partition)
        retried(self.send_offsets)
        retried(self.producer.commit_transaction)
        self.commits += 1

    def send_offsets(self, timeout_s):
        self.sending_since = time.monotonic()
        try:
            self.producer.send_offsets_to_transaction([TopicPartition(TOPIC, 0, self.commits)], self.group, timeout_s)
        finally:
            self.sending_since = None

    def hangs(self):
        """The call has taken four times its timeout."""
        since = self.sending_since
        return since is not None and time.monotonic() - since > 4 * TIMEOUT_S


def retried(call):
    while True:
        try:
            return call(TIMEOUT_S)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def metadata(cluster, node, *topics):
    with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
        return c.metadata(*topics)


def is_settled(cluster):
    """Every replica is in sync, and each partition has its preferred leader."""
    return all(
        leader == replicas[0] and len(in_sync) == len(replicas)
        for topic in metadata(cluster, 1)[1].values()
        for leader, replicas, in_sync in topic.values()
    )


def go_on(committers):
    """Waits until each producer has committed twice more, or hangs. Returns the number that hang."""

    def done():
        if not all(c.is_alive() for c in committers):
            raise Failed('a producer has ended with an error')
        return all(c.commits >= goals[c] or c.hangs() for c in committers)

    goals = {c: c.commits + 2 for c in committers}
    until(done, 'a producer neither commits nor hangs in send_offsets_to_transaction')
    return sum(c.hangs() for c in committers)


def count_hangs(cluster, node, names, in_order=False):
    """Kills or stops the node under one producer for each name. Returns how many hang, and the seconds for which Metadata listed the dead node."""
    create(cluster, TOPIC, PARTITIONS, 3)
    committers = [Committer(cluster.address, name) for name in names]
    try:
        go_on(committers)
        until(lambda: is_settled(cluster), 'the partitions do not get their preferred leaders')
        assert go_on(committers) == 0, 'a producer hangs before the kill'
        killed = time.monotonic()
        if in_order:
            cluster.end(node, signal.SIGTERM)
        else:
            cluster.kill(node)
        until(
            lambda: any(node not in metadata(cluster, n, TOPIC)[0] for n in cluster.processes) or time.sleep(0.1),
            f'node {node} stays in Metadata',
        )
        listed_s = time.monotonic() - killed
        return go_on(committers), listed_s
    finally:
        for c in committers:
            c.stopping.set()
        for c in committers:
            c.join(0 if c.hangs() else TIMEOUT_S)
