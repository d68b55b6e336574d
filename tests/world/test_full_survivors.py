"""A node is down, and a majority needs a full one that lacks the newest records."""

import time

from membership import start_empty
from sequence import scene
from test_reclaiming import MB, OPTIONS, VALUE, Topics

from lib import messages, raw, until

SHORT, DOWN = 2, 3
NOT_LEADER, REQUEST_TIMED_OUT = 6, 7
cluster = scene(nodes=3, options=OPTIONS)


def fill_and_fail(s):
    """Node 1 has the longest logs. It stays in office for its own topics, and is elected for those of the failed node."""
    t = Topics(s, 3, 60)
    t.disks[SHORT - 1].resize(48 * MB)
    t.fill()
    s.brokers.kill(DOWN)
    time.sleep(20)
    return t


def leader_of(t, name):
    asked = messages.call(raw.Connection(t.brokers.address_of(SHORT)), 'Metadata', 1, Topics=[{'Name': name}])
    leader = asked['Topics'][0]['Partitions'][0]['LeaderId']
    assert leader not in (-1, DOWN), f'{name} has no leader'
    return raw.Connection(t.brokers.address_of(leader))


def trim(t, name, offset):
    topics = [{'Name': name, 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}]
    (topic,) = messages.call(leader_of(t, name), 'DeleteRecords', 1, Topics=topics, TimeoutMs=30000)['Topics']
    return topic['Partitions'][0]['ErrorCode']


def trim_at_leader(t, name, offset):
    """Once an earlier trim has freed the disk, a new leader still has to commit in its term. Returns the response's code."""
    (code,) = until(lambda: {trim(t, name, offset)} - {NOT_LEADER}, f'no leader takes a trim of {name}')
    return code


def trim_all(t):
    """The first trims may free too little. Returns the new starts."""
    ends = {name: leader_of(t, name).fetch(name, 0)[1] for name in t.names}
    for name, end in ends.items():
        code = trim_at_leader(t, name, end)
        assert code in (0, REQUEST_TIMED_OUT), (name, end, code)
    return ends


def assert_readable(t):
    for name in t.names:
        assert leader_of(t, name).read_all(name).count(VALUE) >= t.rounds


def assert_freed(t):
    time.sleep(30)
    assert t.used(1) < 20 * MB and t.used(SHORT) < 20 * MB


@cluster
def test_records_stay_readable_and_a_trim_frees_the_disks(s):
    t = fill_and_fail(s)
    assert_readable(t)

    assert trim(t, t.names[0], 1) == REQUEST_TIMED_OUT  # It frees nothing.
    assert_readable(t)

    ends = trim_all(t)
    assert_freed(t)
    assert [trim(t, name, end) for name, end in ends.items()] == [0, 0, 0]


@cluster
def test_a_leader_that_has_restarted_trims_no_further_than_it_knows(s):
    t = fill_and_fail(s)
    s.brokers.kill(1, loss='none')
    s.brokers.start(1)
    time.sleep(30)
    assert trim(t, t.names[0], t.rounds + 100) == NOT_LEADER  # It cannot tell whether that is out of range.

    trim_all(t)
    assert_freed(t)


@cluster
def test_a_shorter_retention_frees_the_disks(s):
    t = fill_and_fail(s)
    t.api = s.client('kafka', 1)
    t.empty(3)
    assert_freed(t)


@cluster
def test_the_lost_node_is_replaced(s):
    t = fill_and_fail(s)
    start_empty(s, DOWN)
    time.sleep(10)
    s.client('http', 1).ask('POST /admin/nodes', replace=DOWN)

    for disk in t.disks:
        disk.resize()
    time.sleep(60)
    assert t.write(1) and all(map(t.has_records, t.names))
