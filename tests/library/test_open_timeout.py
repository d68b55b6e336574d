"""chronik_node_open with open.timeout.ms says why a node of a cluster is not ready."""

import contextlib
import ctypes
import shutil

from lib import PATIENCE_S, until
from lib.cluster import Cluster
from lib.embedded import chronik

LIBRARY = chronik._lib.lib


def open_and_close(cluster, timeout):
    """Node 1, in this process. Returns the error's name and text."""
    options = {'node.id': '1', 'bind.addr': '127.0.0.1', 'cluster.peers': cluster.peers(1), 'open_timeout_ms': timeout}
    words = [word.encode() for pair in options.items() for word in pair]
    settings, node = (ctypes.c_char_p * (len(words) + 1))(*words), ctypes.c_void_p()
    try:
        chronik._lib.checked(LIBRARY.chronik_node_open, cluster.path(1, 'data'), settings, None, outputs=[node])
    except chronik.Error as error:
        return f'{error.name} {error}'
    LIBRARY.chronik_node_free(node)
    return 'OK'


def times_out(cluster, reason):
    said = []

    def has_reason():
        said.append(open_and_close(cluster, f'{500 << len(said)}ms'))
        assert said[-1].startswith('ETIMEDOUT'), said
        return reason in said[-1]

    until(has_reason, lambda: f'{reason!r} is not in {said}')


def test_each_wait_has_its_reason(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        assert open_and_close(cluster, 'soon').startswith('EINVAL')
        times_out(cluster, 'cluster')

        cluster.start(2)
        cluster.start(3)
        assert open_and_close(cluster, f'{PATIENCE_S:.0f}s') == 'OK'
        until(lambda: cluster.ready(2) and cluster.ready(3), 'the cluster does not begin')

        shutil.move(cluster.path(1, 'data'), f'{d}/unmounted')
        times_out(cluster, "Is its disk mounted? On another node, 'chronikd cluster add-node 1'")

        cluster.kill(2, 3)
        shutil.rmtree(cluster.path(1, 'data'))
        shutil.move(f'{d}/unmounted', cluster.path(1, 'data'))
        times_out(cluster, 'majority')
