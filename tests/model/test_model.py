"""The gate's fixed examples. `hunt --from SEED --seeds 1 SLICE` shrinks one that fails."""

import pytest
from session import Session
from tolerances import KNOWN

from examples import example

SEEDS = {
    'node': (1, 3),
    'derived': (2, 3),
    'added': (1,),
    'store': (1, 2),
    'cluster': (1,),
}


@pytest.mark.parametrize(('name', 'seed'), [(name, seed) for name in SEEDS for seed in SEEDS[name]])
def test_example(d, name, seed):
    setup, steps = example(name, seed)
    with Session(d, KNOWN, **setup) as s:
        s.play(steps)
        assert len(s.steps) > len(steps) / 3


def test_a_copy_of_a_running_node(d):
    with Session(d, program='library') as s:
        s.create(partitions=2)
        s.produce(count=3)
        s.commit()
        s.take()
        s.produce_in_transaction()
        s.go_on_in_a_copy()
        s.drain()


def test_scheduled_and_unique_jobs_through_each_interface(d):
    with Session(d, program='library') as s:
        for via, key in ('kafka', 'k1'), ('http', 'k2'), ('library', 'k3'):
            s.schedule(via=via, key=key, delay=600)
            s.reschedule(via=via, delay=0)
            s.schedule(via=via, key=key, delay=600)
            s.cancel(via=via)
            s.schedule(via=via, key=key, delay=600)
            for _ in 'waiting', 'cancelled':
                s.look_up(via=via.replace('kafka', 'http'), key=key)
                s.cancel_by_id(via=via.replace('kafka', 'http'), key=key)
            s.schedule(via=via, key=None, delay=600)

        for _ in 'before', 'after':
            s.enqueue_unique(via='library')
            s.enqueue_unique()
            s.trim_schedule()
            s.restart()
        s.await_schedule()


def test_an_ordered_queue_through_each_interface(d):
    with Session(d, program='library') as s:
        s.open_ordered()
        for via in 'kafka', 'http', 'library', 'ctl':
            s.grow_ordered(via=via)

        s.add_jobs(count=3)
        s.take_heads()
        s.end_head(outcome='reject')
        s.restart()
        s.skip_head()
        for via in 'kafka', 'library':
            s.work_head(via=via)
            s.list_keys()
        s.finish_keys()


def test_shared_handles_outlive_servers_and_forks(d):
    with Session(d, shared=True) as s:
        s.create(via='library')
        s.produce(via='library', count=3)
        s.read_on()
        s.copy_on()
        s.end_copy()
        s.copy_on()
        s.produce_in_a_child()
        s.restart()
        s.read_on()
        s.end_copy()
        s.copy_on()
        s.end_copy(kill_ms=1.5)
        s.copy_on()
        s.kill_client()
        s.read_on(count=1000)
        s.copy_on(count=1000)
        s.end_copy()
        assert len(s.copied) == 4


def test_a_failover_and_the_way_back(d):
    with Session(d, fast=True) as s:
        s.create(partitions=2)
        s.register()
        s.produce(count=3)
        s.commit(partition=1, lag=2)
        s.follow()
        s.standby_status()
        s.produce_in_transaction()
        s.interrupt()
        s.register()
        s.end_transaction()
        s.poll()
        s.promote(force=True)

        s.produce()
        s.poll()
        s.follow(sync='retention')
        s.promote()
        assert not s.link

        s.register()
        s.take()
        s.drain()


def test_forwarding_through_broken_connections(d):
    with Session(d, fast=True) as s:
        s.create()
        s.forward()
        s.cut_at(way='response')
        s.produce(count=3)
        s.forwarding_status()
        s.interrupt()
        s.produce_in_transaction()
        s.produce()
        s.end_transaction(how='abort')
        s.delete()
        s.restart()
        s.forwarding_status()
        s.reconnect()
        s.forwarding_status()
