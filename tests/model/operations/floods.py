"""Small batches of another topic fill the WAL file that has the latest records, so that it stays beside its pack."""

import contextlib
import functools

from steps import operation
from verdicts import Refused, given

from lib import raw

FLOOD = '_flood'  # a topic that the model leaves out
PARTITIONS = 2


@functools.cache
def small_batch():
    return raw.batch([bytes(10000)])


def leaders(s):
    return s.wait(lambda: s.api.leaders(FLOOD), 'the topic of floods has no leaders')


@operation('floods', weight=1, via=('kafka',))
def flood(s):
    given(s.brokers.large_files)
    with contextlib.suppress(Refused):
        s.api.create(FLOOD, PARTITIONS, {})

    for partition, leader in list(enumerate(leaders(s))) * 500:
        data = [{'Name': FLOOD, 'PartitionData': [{'Index': partition, 'Records': small_batch()}]}]
        send = functools.partial(s.api.call, 'Produce', 11, leader, Acks=-1, TimeoutMs=30000, TopicData=data)
        s.wait(send, 'a flood is refused')


@operation('floods', weight=1, via=('kafka',), keep=(0, 100))
def trim_flood(s, keep):
    """The packs are thinned out, at once or after a wait."""
    given('floods' in s.features)
    for partition, leader in enumerate(leaders(s)):
        asked = [{'Name': FLOOD, 'Partitions': [{'PartitionIndex': partition, 'Timestamp': -1}]}]
        ask = functools.partial(s.api.call, 'ListOffsets', 1, leader, ReplicaId=-1, Topics=asked)
        end = s.wait(ask, 'a flood has no end')['Topics'][0]['Partitions'][0]['Offset']
        s.wait(functools.partial(s.api.trim, FLOOD, partition, end - keep), 'a flood cannot be trimmed')
