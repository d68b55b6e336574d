"""`fsck cut anyway` on node 1 cuts off the end of a partition whose only replica is there, or an entry of the metadata."""

import contextlib
import pathlib

import pytest

from lib import NODES, Cluster, messages, raw, run, until
from lib.ctl import ctl
from lib.leaders import at_leader, create, create_on
from lib.marked import holders
from lib.members import command
from lib.mixed import Mixed
from lib.waiting import check_code


def produce(cluster, value, topic='t'):
    def attempt(c):
        error, offset = c.produce(topic, raw.batch([value]))
        check_code(error)
        return offset

    return at_leader(cluster, topic, 0, attempt)


def marks(cluster):
    return [name for name in ('halted', 'older', 'wal/torn') if pathlib.Path(cluster.path(1, 'data'), name).exists()]


def lose_the_end(cluster):
    """Returns the lost offset."""
    cluster.start_all()
    assert create_on(cluster, 't', [1], 30000) == create_on(cluster, 'other', [1], 30000) == 0
    produce(cluster, b'kept')
    lost = produce(cluster, b'<lost>')
    for _ in range(3):
        produce(cluster, b'later', 'other')
    cluster.kill(*NODES)

    (path,) = holders(cluster.path(1, 'data'), 'wal/*.wal', b'<lost>')
    with path.open('r+b') as f:
        f.seek(f.read().index(b'<lost>') // 4096 * 4096)
        f.write(b'?' * 4096)
    assert run('fsck', '-d', cluster.path(1, 'data')).returncode == 1 and not marks(cluster)
    return lost


def repair(cluster):
    done = run('fsck', 'cut', 'anyway', '-d', cluster.path(1, 'data'))
    assert done.returncode == 0 and 'if no replica has their lost end' in done.stdout and len(marks(cluster)) == 3, done


@pytest.mark.parametrize('earlier', [(), (2, 3)], ids=['alike', 'mixed'])
def test_a_repair_in_a_cluster_reuses_no_offset(d, earlier):
    with contextlib.closing(Mixed(d)) as cluster:
        cluster.earlier = earlier
        lost = lose_the_end(cluster)
        repair(cluster)

        cluster.start_all()
        assert produce(cluster, b'new') > lost
        until(lambda: not marks(cluster))


def test_a_repaired_node_that_was_halted_waits_for_the_operator(d):
    with contextlib.closing(Mixed(d)) as cluster:
        cluster.earlier = ()
        lost = lose_the_end(cluster)
        pathlib.Path(cluster.path(1, 'data/halted')).touch()
        repair(cluster)

        cluster.start_all()
        cluster.said(1, 'cluster recover --accept-loss')
        assert command(cluster, 1, 'recover', '--accept-loss').returncode == 0
        until(lambda: not marks(cluster))
        assert produce(cluster, b'new') > lost


def test_a_repaired_node_gets_its_metadata_back(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        ctl(cluster.address_of(1), 'config', 'set', 't', 'retention.ms=987654321')
        create(cluster, 'later', 1, 3)
        cluster.kill(*NODES)

        (path,) = holders(cluster.path(1, 'data'), 'wal/*.wal', b'987654321')
        path.write_bytes(path.read_bytes().replace(b'987654321', b'?????????'))
        done = run('fsck', 'cut', 'anyway', '-d', cluster.path(1, 'data'))
        assert done.returncode == 0 and 'copy their metadata' in done.stdout

        cluster.start_all()
        asked = [{'ResourceType': 2, 'ResourceName': 't', 'ConfigurationKeys': ['retention.ms']}]
        c = raw.Connection(cluster.address_of(1))
        assert '987654321' in str(messages.call(c, 'DescribeConfigs', 1, Resources=asked))
