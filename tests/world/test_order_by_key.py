"""The model's ordered queue, on one node and on three."""

import pytest
import test_world
from sequence import Sequence

NODES = pytest.mark.parametrize('nodes', [1, 3])


@pytest.mark.parametrize('name', ['order', 'order-cluster'])
def test_example(name):
    test_world.hunt(1, '--shrink=0', name)


@NODES
def test_a_queue_keeps_its_order_before_its_first_worker(nodes):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.open_ordered()
        s.grow_ordered()
        s.add_jobs(count=2)
        s.trim_head()
        s.schedule_job()
        s.schedule_job()
        s.finish_keys()


@NODES
def test_a_stopped_key_goes_on_after_a_retry_a_skip_and_a_trim(nodes):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.open_ordered(partitions=2, group='pickers')
        s.add_jobs(count=3)
        for _ in range(3):
            s.take_heads()
            s.end_head(outcome='release')
        s.restart()

        for go_on in s.retry_keys, s.skip_head, s.trim_head:
            s.add_jobs(key='k2')
            s.work_off()
            go_on()
            s.take_heads()
            s.end_head(outcome='reject')
        s.finish_keys()


@NODES
@pytest.mark.parametrize('is_trimmed', [False, True])
def test_a_running_job_keeps_its_key_through_a_restart(nodes, is_trimmed):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.open_ordered()
        s.add_jobs(count=2)
        s.take_heads()
        if is_trimmed:
            s.trim_head(lists=False)
        s.restart()
        s.finish_keys()
