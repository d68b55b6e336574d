"""A producer that runs beside a test, with librdkafka. At its end every record must be acknowledged, and is read back from its offset."""

import contextlib
import importlib
import itertools
import sys
import threading

import kube

from lib import PATIENCE_S, Failed

PAUSE_S = 0.1


def kafka(module=''):
    if kube.CLIENT_FOLDER not in sys.path:
        sys.path.insert(0, kube.CLIENT_FOLDER)
    return importlib.import_module(f'confluent_kafka{module}')


class Traffic:
    """options: librdkafka's, for logins and TLS. config: the topic's."""

    def __init__(self, bootstrap, options=None, topic='traffic', partitions=6, config=None):
        self.options = {
            'bootstrap.servers': bootstrap,
            'log_level': 0,
            'reconnect.backoff.max.ms': 1000,
            'socket.connection.setup.timeout.ms': 5000,
            'topic.metadata.refresh.interval.ms': 5000,
            **(options or {}),
        }
        self.topic, self.partitions, self.config = topic, partitions, config or {}
        self.numbers, self.acknowledged, self.errors, self.newest = itertools.count(), {}, [], [-1] * partitions
        self.stopped, self.thread = threading.Event(), threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        admin = kafka('.admin').AdminClient(self.options)
        kube.wait(
            lambda: (
                self.topic in admin.list_topics(timeout=10).topics
                or admin.create_topics([kafka('.admin').NewTopic(self.topic, self.partitions, config=self.config)])[
                    self.topic
                ].result()
            ),
            'no topic can be made',
        )
        self.producer = kafka().Producer(
            {**self.options, 'enable.idempotence': True, 'message.timeout.ms': 0, 'socket.timeout.ms': 10000}
        )
        self.thread.start()
        self.flows()
        return self

    def __exit__(self, failure, *_):
        self.stopped.set()
        self.thread.join()
        if not failure:
            for _ in range(self.partitions):
                self.send()
            assert self.producer.flush(2 * PATIENCE_S) == 0, 'STUCK records are not acknowledged'
            self.read_back()
        self.producer.purge()
        del self.producer

    def run(self):
        while not self.stopped.wait(PAUSE_S):
            self.send()
            self.producer.poll(0)

    def send(self, size=100):
        number = next(self.numbers)
        self.producer.produce(
            self.topic, (b'%d' % number).ljust(size), partition=number % self.partitions, on_delivery=self.delivered
        )
        return number

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.value()] = message.partition(), message.offset()
            self.newest[message.partition()] = int(message.value())

    def flows(self):
        """Waits until each partition has acknowledged a record that was sent after this call."""
        mark = self.send()
        kube.wait(
            lambda: min(self.newest) >= mark,
            lambda: f'the producer gets no acknowledgements: {self.newest} {self.errors[:1]}',
        )

    def read_back(self):
        expected, found, ended = dict(self.acknowledged), {}, set()
        options = {
            **self.options,
            'group.id': 'reader',
            'enable.auto.commit': False,
            'enable.partition.eof': True,
            'auto.offset.reset': 'earliest',
        }

        def read():
            for message in consumer.consume(10000, 0.1):
                place = message.partition(), message.offset()
                if not message.error():
                    if found.setdefault(message.value(), place) != place:
                        raise Failed(f'DOUBLED record {int(message.value())}')
                elif message.error().code() == kafka().KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
            return len(ended) == self.partitions

        with contextlib.closing(kafka().Consumer(options)) as consumer:
            consumer.assign([kafka().TopicPartition(self.topic, partition, 0) for partition in range(self.partitions)])
            kube.wait(read, lambda: f'only the partitions {ended} can be read')
        if lost := [(int(value), place) for value, place in expected.items() if found.get(value) != place]:
            raise Failed(f'LOST {len(lost)} of {len(expected)} records: {lost[:5]}')
        assert not self.errors, f'{len(self.errors)} records have failed: {self.errors[0]}'
        print(f'{len(expected)} acknowledged records are read back')
