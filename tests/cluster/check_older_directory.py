"""A node is started on an older copy of its data directory: the others say so, and it catches up."""

import os
import shutil
import signal

from lib import OPTIONS, Cluster, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create
from lib.members import KEY, command, whole


def is_told(cluster):
    return any('node 3 has lost entries that it had synced' in cluster.log(n) for n in (1, 2))


def test_it_catches_up(folder):
    cluster = Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])
    data, older, count = cluster.path(3, 'data'), f'{folder}/older', 10
    try:
        cluster.start_all()
        create(cluster, 'kept', PARTITIONS, -1)
        create(cluster, 'single', 3, 1)
        append(cluster, 0, count)
        cluster.end(3, signal.SIGTERM)
        shutil.copytree(data, older)

        def restored():
            """Only a leader notices it that has had the acknowledgements itself, so this is done again if elections came between."""
            nonlocal count
            cluster.start_all()
            cluster.kill(2)  # so node 3 has all that is acknowledged
            append(cluster, count, 3)
            count += 3
            cluster.start_all()
            cluster.kill(3)  # and then the other two have it
            append(cluster, count, 3)
            count += 3
            shutil.rmtree(data)
            shutil.copytree(older, data)
            cluster.start_all()
            return is_told(cluster)

        until(restored, 'nobody says that node 3 has lost entries')
        cluster.said(3, 'reports that this node has lost synced data')
        cluster.said(3, 'partitions whose only replica is here are halted')
        until(
            lambda: all('node 3 has lost synced data' in command(cluster, n, 'status').stdout for n in (1, 3)),
            'the status is silent',
        )
        until(
            lambda: whole(cluster, 1, [1, 2, 3]) and not os.path.exists(f'{data}/wal/torn'), 'node 3 does not catch up'
        )
        cluster.kill(1)
        append(cluster, count, 3)
        check(cluster, count + 3)
    finally:
        cluster.close()
