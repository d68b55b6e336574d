"""Producers, groups, transactions and topics come and go. Memory, descriptors and files level off."""

import pytest
from levels import check_levels, in_use
from lives import OPTIONS as LIFE_OPTIONS
from lives import Life, sleep_until
from operations.schedule import await_copies
from sequence import Sequence, scene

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


@scene(defaults=True, options=LIFE_OPTIONS)
def test_a_scheduled_record_waits_a_year_while_others_come_and_go(s):
    life, samples = Life(s), []
    life.connect()
    life.plan(365)

    for day in range(365):
        life.remind(str(day))
        sleep_until(day + 1, 0)
        life.connect()
        await_copies(s, life.agenda)
        samples.append(in_use(s) | {('disk space', 1): s.brokers.disk(1).used})

    assert life.agenda.entries[0].place
    check_levels(samples[60:])
