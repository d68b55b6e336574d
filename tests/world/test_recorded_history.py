"""Decisions that rest on a topic's past: its restores, its namesakes, its growth and its compactions."""

import pytest
from sequence import Sequence


def test_a_transaction_with_a_replaced_topic_aborts():
    s = Sequence()
    s.create(topic='t2')
    s.produce_in_transaction(topic='t2')
    s.create()
    s.delete()
    s.create()
    s.produce_in_transaction()
    s.restore(replace=True)
    s.delete()
    s.end_transaction()
    assert 'commits in part' not in s.violation()


def test_erase_takes_no_marker_for_a_tombstone():
    s = Sequence(seeds=1)
    s.create(config={'cleanup.policy': 'compact'})
    s.produce_in_transaction()
    s.end_transaction(how='abort')
    s.produce()
    s.compact()
    s.erase()
    assert "'kind': 'tombstone'" not in s.violation()


@pytest.mark.parametrize('options', [{}, {'undo.ms': 0}], ids=['hidden', 'purged'])
def test_a_restart_forgets_no_replacement(options):
    with Sequence(seeds=1) as s:
        s.create(topic='t2')
        s.create()
        s.delete()
        s.create()
        s.produce_in_transaction(topic='t2')
        s.produce_in_transaction()
        s.restore(replace=True)
        s.restart(how='stop', options=options)
        s.delete()
        s.restart(how='stop')
        s.create()
        s.end_transaction()


@pytest.mark.parametrize('nodes', [1, 3])
def test_a_late_reader_is_refused_after_a_crash(nodes):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.create()
        s.commit()
        s.delete()
        s.fetch_positions()
        s.restart()
        s.restore()
        s.commit_missed()


@pytest.mark.parametrize('nodes', [1, 3])
def test_an_empty_queue_remembers_its_purged_topic(nodes):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.create()
        s.join_at_the_end()
        s.delete()
        s.purge()
        s.join_at_the_end()
        s.restart()
        s.create()
        s.join_at_the_end()


@pytest.mark.parametrize('days', [0, 30])
def test_a_retry_finds_its_old_partition(days):
    with Sequence(seeds=1, clock=True) as s:
        s.create()
        s.produce_once(via='http', count=3)
        for partitions in 2, 3, 4:
            s.grow(partitions=partitions)
        s.restart(how='stop')
        s.set_clock(days=days)
        s.retry(via='http')
