"""chronik-ctl with three nodes: partitions and groups are wherever they are, any node is asked first, and one of them may be down."""

import contextlib
import os

import pytest

from lib import Cluster, Failed, until
from lib.ctl import CTL, ctl, listed
from lib.waiting import NotYet, check_settled


def shown(address, words, holds):
    """Waits for the listing: while the lead of a partition changes nobody lists its groups, and after an election it takes rounds to go home."""

    def look():
        try:
            found = listed(address, *words)
        except NotYet as e:  # the command must retry by itself
            raise Failed(e) from None
        check_settled(holds(found), found)
        return found

    return until(look, ' '.join(words))


def trial(cluster):
    cluster.start_all()
    ctl(cluster.address, 'topic', 'create', 't', '-p', '6', '-r', '3')
    ctl(cluster.address, 'produce', 't', '-K', ':', given=''.join(f'{i}:{i}\n' for i in range(100)).encode())
    groups = [f'g{i}' for i in range(6)]
    for node in cluster.ports:
        address = f'127.0.0.1:{cluster.ports[node][0]}'
        (topic,) = shown(
            address,
            ('topic', 'describe', 't'),
            lambda found: {p['leader'] for p in found[0]['partitions']} == {1, 2, 3},
        )
        assert sum(p['end'] for p in topic['partitions']) == 100, topic
        for g in groups:
            ctl(address, 'group', 'reset', g, '--topic', 't', '--to', 'start', '-y')
        assert [
            (g['group'], g['lag']) for g in shown(address, ('group', 'list'), lambda found: len(found) == len(groups))
        ] == [(g, 100) for g in groups]
        ctl(address, 'group', 'delete', *groups, '-y')
    cluster.kill(1)
    assert sorted(map(int, ctl(cluster.address, 'consume', 't', '-g', 'late').split())) == list(range(100))
    assert [g['lag'] for g in shown(cluster.address, ('group', 'list'), lambda found: len(found) == 1)] == [0]


def test_three_nodes(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        trial(cluster)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
