"""The set-up of CNK_TEST_SETUP is what tests/lib/README.md says. In each, records and a group's offset outlive kill -9."""

import os
import re
import signal
import urllib.request

from lib import Daemon, Failed, raw, setups, until

VALUES = [b'record %d' % n for n in range(20)]


def metric(b, name):
    with urllib.request.urlopen(f'http://{b.addresses["http"]}/metrics') as answer:
        return sum(map(float, re.findall(rf'^{name}(?:\{{.*\}})? (\S+)$', answer.read().decode(), re.MULTILINE)))


def is_single(b):
    assert len(raw.Connection(b.kafka).metadata()[0]) == 1


def is_cluster(b):
    nodes, topics = raw.Connection(b.kafka).metadata()
    assert (
        len(nodes) == 3
        and nodes[1] == b.kafka
        and {leader for topic in topics.values() for leader, _, _ in topic.values()} == {2, 3}
    ), topics


def is_bystander(b):
    nodes, topics = raw.Connection(b.kafka).metadata()
    assert len(nodes) == 4 and nodes[1] == b.kafka, nodes
    assert {tuple(sorted(replicas)) for topic in topics.values() for _, replicas, _ in topic.values()} == {(2, 3, 4)}, (
        topics
    )


def is_secure(b):
    """The broker's own port refuses plain text, and the test's user has its rights from ACLs."""
    try:
        raw.Connection(re.search(r'kafka=(\S+)', b.line)[1]).request(raw.METADATA, 0, bytes(4))
        raise Failed('the broker answers without TLS')
    except (ConnectionError, TimeoutError):
        pass
    describe_all_acls = b'\1\xff\xff\xff\xff\xff\xff\1\1'
    assert raw.Connection(b.kafka).request(29, 0, describe_all_acls).count(b'User:tester') == 4


def is_store(b):
    until(lambda: metric(b, 'chronik_store_evicted_bytes_total') > 0, 'no records leave the disk')


def is_shards(b):
    tasks = f'/proc/{b.process.pid}/task'
    assert (
        sum(bool(re.fullmatch(r'chronik-\d\n', open(f'{tasks}/{task}/comm').read())) for task in os.listdir(tasks)) >= 3
    )


def test_records_and_offsets_outlive_a_kill(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 2, -1) == 0
        assert [c.produce('t', raw.batch([value]), 1) for value in VALUES] == [(0, n) for n in range(len(VALUES))]
        c.commit('g', 't', 7, 1)
        globals()[f'is_{setups.NAME}'](b)
        b.kill()
        b.start()
        c = raw.Connection(b.kafka)
        assert c.read_all('t', 1) == VALUES
        assert until(lambda: c.committed('g', 't', 1)) == 7


def test_a_crash_fails_the_test(d):
    try:
        with Daemon(d) as b:
            b.process.send_signal(signal.SIGABRT)
            b.process.wait()
    except Failed as e:
        assert 'CRASHED by SIGABRT' in str(e), e
    else:
        raise AssertionError('nobody has noticed it')
