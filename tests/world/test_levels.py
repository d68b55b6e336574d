"""Producers, groups, transactions and topics come and go. Memory, descriptors and files level off."""

import pytest
from sequence import Sequence

SHORT = (
    'undo.ms',
    'log.retention.check.interval.ms',
    'offsets.retention.check.interval.ms',
    'producer.id.expiration.ms',
    'producer.id.expiration.check.interval.ms',
    'transactional.id.expiration.ms',
    'log.cleaner.delete.retention.ms',
    'log.roll.ms',
    'wal.rotation.ms',
)
OPTIONS = dict.fromkeys(SHORT, 20000) | {'offsets.retention.minutes': 1, 'wal.cache.bytes': '1MiB'}


@pytest.mark.parametrize('nodes', [1, 3])
def test_resources_level_off(nodes):
    found = Sequence(seeds=1, nodes=nodes, options=OPTIONS, scene='lives:hurry').violation()
    assert not found, found


def test_a_topic_a_shift_counts_as_growth():
    assert 'keeps growing' in Sequence(seeds=1, options=OPTIONS | {'undo.ms': '1d'}, scene='lives:hurry').violation()
