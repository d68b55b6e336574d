"""Rare states in which the model must know the manual's rule."""

import pytest
from sequence import Sequence


@pytest.mark.parametrize('added_again', [False, True])
def test_a_cursor_names_a_partition_that_a_restore_has_lost(added_again):
    with Sequence(seeds=1, store=True) as s:
        s.create()
        s.back_up()
        s.grow()
        s.produce()
        s.poll()
        s.recover()
        if added_again:
            s.grow()
        s.poll()


def test_a_worker_joins_its_group_to_get_an_added_partition():
    with Sequence(seeds=1) as s:
        s.produce(via='http')
        s.take()
        s.acknowledge()
        s.restart()
        s.grow()
        s.produce()
        s.work()


def test_a_recovered_node_does_not_know_that_its_clock_is_ahead():
    with Sequence(seeds=1, clock=True, store=True) as s:
        s.set_clock()
        s.produce(via='http')
        s.back_up()
        s.recover()
        s.create(topic='t2', config={'retention.ms': '172800000'}, optional=True)
        s.produce(topic='t2', optional=True)
        s.pause(seconds=2.2)
        s.pause(seconds=2.2)


def test_compaction_spares_records_that_were_tiered_before():
    with Sequence(seeds=1, ledger=1, store=True) as s:
        s.produce(via='http')
        s.restart(options={'object.store.local.bytes': 1, 'wal.rotation.ms': 1000})
        s.produce()
        s.disk_stalls()
        s.disk_stalls()
        s.configure(config={'cleanup.policy': 'compact,delete'})
        s.compact()


def test_equal_tombstones_of_two_topics_each_get_a_dead_letter():
    with Sequence(seeds=1) as s:
        for topic in 't2', 't3':
            s.create(topic=topic)
            s.take(topic=topic)
            s.produce(topic=topic, count=0)
            s.fail_for_good()
        s.take(topic='t3')
