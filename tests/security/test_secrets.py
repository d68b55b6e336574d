"""Nodes prove who they are: with the secret that the founding draws, with one that is given, and in the cluster of an earlier release, which
gets one while it runs. Whoever has another one is refused, and both sides say so."""

import contextlib
import os
import signal

from lib import NODES, Cluster, Failed, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create
from lib.members import change, whole
from lib.unpacked import RECORDS, SMALL, unpack

FIRST, SECOND = 'the first secret of all', 'the second one: much better'


def identity(cluster, node):
    with open(cluster.path(node, 'data/identity')) as f:
        return dict(line.rstrip('\n').split('=', 1) for line in f)


def start(cluster, node, secret):
    cluster.options = [*SMALL, *(['--cluster-secret', secret] if secret else [])]
    cluster.start(node)


def restart(cluster, node, secret):
    cluster.end(node, signal.SIGTERM)
    start(cluster, node, secret)
    until(lambda: cluster.ready(node) and whole(cluster, node, list(NODES)), f'node {node} does not come back')


def drawn(cluster):
    """Nobody gives a secret: the founding draws one, which new nodes get when they are let in. Its file is for nobody else."""
    cluster.start_all()
    texts = {n: identity(cluster, n) for n in NODES}
    secrets = {texts[n].get('cluster.secret') for n in NODES}
    if len(secrets) != 1 or None in secrets or any(texts[n].get('cluster.proofs') != 'wanted' for n in NODES):
        raise Failed(f'the founders have {secrets}')
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 10)
    start(cluster, 4, None)
    cluster.said(4, 'the cluster has begun without this data directory')
    if 'cluster.secret' in identity(cluster, 4):
        raise Failed('a node that nobody has let in knows the secret')
    change(cluster, 1, 'add-node', '4')
    until(lambda: cluster.ready(4), 'node 4 does not get ready')
    if identity(cluster, 4).get('cluster.secret') not in secrets:
        raise Failed('the new node has not the secret of the others')
    for n in (*NODES, 4):
        if os.stat(cluster.path(n, 'data/identity')).st_mode & 0o077:
            raise Failed('others may read the secret')
    cluster.kill(4)
    start(cluster, 4, FIRST)
    cluster.said(1, 'node 4 was refused: it has another cluster.secret than this one')
    cluster.said(4, 'node 1 refuses this one: they have not the same cluster.secret')
    check(cluster, 10)


def given(cluster):
    """Fresh nodes with different secrets do not become one cluster; later the secret changes while all run."""
    start(cluster, 1, FIRST)
    start(cluster, 2, FIRST)
    start(cluster, 3, SECOND)
    cluster.said(1, 'has another cluster.secret than this node')
    cluster.said(3, 'has another cluster.secret than this node')
    if any('cluster.stage' in identity(cluster, n) for n in NODES):
        raise Failed('nodes with different secrets agree')
    cluster.kill(3)
    start(cluster, 3, FIRST)
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 10)
    for secret in (f'{SECOND},{FIRST}', SECOND):
        for n in NODES:
            restart(cluster, n, secret)
    check(cluster, 10)


def upgraded(cluster):
    """The nodes of an earlier release go on as they are, until each has got the secret: then it is wanted of all."""
    unpack('directory-6.txt', cluster.folder)
    cluster.options = SMALL
    cluster.start_all()
    check(cluster, RECORDS)
    for n in NODES:
        if any('cluster.proofs' in identity(cluster, other) for other in NODES):
            raise Failed('proofs are wanted before all nodes have the secret')
        restart(cluster, n, FIRST)
    for n in NODES:
        cluster.said(n, 'all nodes of the cluster authenticate')
    cluster.kill(3)
    start(cluster, 3, SECOND)
    cluster.said(1, 'node 3 was refused: it has another cluster.secret than this one')
    cluster.kill(3)
    start(cluster, 3, None)
    if cluster.processes.pop(3).wait() == 0:
        raise Failed('a node without the secret starts')
    cluster.said(3, 'give this node the cluster.secret of the others')
    start(cluster, 3, FIRST)
    until(lambda: cluster.ready(3), 'node 3 does not come back')
    check(cluster, RECORDS)


def on_a_cluster(trial, more=()):
    def test(d):
        with contextlib.closing(Cluster(d, relayed=False, options=SMALL, more=more)) as cluster:
            trial(cluster)

    return test


test_drawn = on_a_cluster(drawn, more=(4,))
test_given = on_a_cluster(given)
test_upgraded = on_a_cluster(upgraded)
