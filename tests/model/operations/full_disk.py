"""The disk of a single node is full for a while."""

import contextlib
import functools
import shutil
import subprocess

from reference import KEYS
from steps import TOPICS, operation
from verdicts import Refused, given, require

from lib import raw
from lib.waiting import NotYet

from .writes import append

FILLER = '_filler'  # a topic that the model leaves out


@functools.cache
def large_batch():
    return raw.batch([bytes(100000)])


def produce_large(s):
    data = [{'Name': FILLER, 'PartitionData': [{'Index': 0, 'Records': large_batch()}]}]
    s.api.call('Produce', 11, Acks=-1, TimeoutMs=30000, TopicData=data)


def resize(s, size):
    subprocess.run(['mount', '-o', f'remount,size={size}', f'{s.brokers.folder}/disk'], check=True)


def fill(s):
    """Takes the free space away, and uses up what the node has reserved."""
    with contextlib.suppress(Refused):
        s.api.create(FILLER, 1, {})

    s.brokers.pause(1)
    resize(s, shutil.disk_usage(s.brokers.path(1, 'data')).used)
    s.brokers.resume(1)

    with contextlib.suppress(NotYet):
        for _ in range(5000):
            produce_large(s)
        require(False, 1, 'a full disk takes any amount')


@operation('disk', weight=1, via=('kafka',), topic=TOPICS, key=tuple(KEYS), then=(None, 'kill', 'stop'))
def produce_on_full_disk(s, topic, key, then):
    given(s.brokers.own_disk)
    t, values = s.live(topic), s.new_values(1)
    for deleted in s.model.deleted:
        deleted.expendable = True

    fill(s)
    try:
        s.result = s.api.produce(topic, key, values)
        append(s, t, key, values)
    except NotYet:  # then the record must never appear
        s.tolerates('disk_is_full')

    if then:
        s.brokers.stop(then)
    resize(s, '16g')
    s.start_nodes()

    # The log looks for space once a second. Until then, a few small records may still fit into its open file.
    s.wait(lambda: produce_large(s), 'the node takes no records after a full disk')
