"""cluster.admit=auto: the nodes that it replaces, and those that it leaves to an operator."""

import time

import pytest
from pods import AUTO, ISOLATED, PATTERN, name_hosts, pods

from lib import until

LONGER_THAN_AN_ADMISSION_S = 6


def refused(c, reasons):
    def listed():
        waiting = {w['node_id']: w.get('reason', '') for w in c.status()['waiting']}
        return all(text in waiting[n] for n, text in reasons.items())

    until(listed, lambda: f'not refused for {reasons}: {c.status()["waiting"]}')
    time.sleep(LONGER_THAN_AN_ADMISSION_S)
    until(listed, 'the refusal does not last')


def test_an_only_replica_is_not_given_up(folder):
    with pods(folder, *AUTO) as c:
        c.begin()
        c.create('pairs', 2)
        with c.writing():
            c.unmount(2)
            c.settled(1, 2, 3)
        c.create('alone', 1)
        c.unmount(3)
        refused(c, {3: 'of alone has its only replica'})
        assert 'only replica' in c.run(1, 'status').stdout
        c.mount(3)
        c.settled(1, 2, 3)


def test_two_lost_disks_of_five(folder):
    """The metadata keeps its majority, but a partition does not."""
    with pods(folder, *AUTO) as c:
        c.begin(5)
        c.settled(1, 2, 3, 4, 5)
        c.create('wide', 3, 10)
        a, b, _ = next(p['replicas'] for p in c.status()['partitions'] if 1 not in p['replicas'])
        c.unmount(a, b)
        refused(c, {a: 'no majority without', b: 'no majority without'})
        c.mount(a)
        c.settled(1, 2, 3, 4, 5)


def test_another_host_does_not_take_an_id(folder):
    with pods(folder, *AUTO) as c:
        c.begin()
        c.place = ['--cluster-peers', 'pod-0,pod-1,pod-8']
        c.start(9)
        until(lambda: 'is up' in c.status()['waiting'][0]['reason'], 'the second node 3 is not refused')
        c.kill(3)
        refused(c, {3: 'another address'})
        c.place = PATTERN
        c.start(3)
        c.settled(1, 2, 3)


pytestmark = ISOLATED


@pytest.fixture(scope='module', autouse=True)
def prepared():
    name_hosts()
