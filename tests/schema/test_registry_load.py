"""A node loads _schemas while compaction changes it."""

import contextlib
import pathlib
from concurrent.futures import ThreadPoolExecutor

from lib import Cluster, run, until
from lib.ctl import ctl
from lib.leaders import create_on
from lib.members import http_port
from lib.registry import WITH_KEY, Registry, record


def bytes_read(process):
    return int(pathlib.Path(f'/proc/{process.pid}/io').read_text().split()[1])


def test_a_slow_load_misses_no_purge(d):
    """Node 2 reads the topic from node 1, over a slow network."""
    options = [*WITH_KEY, '--log-cleaner-delete-retention-ms=0']
    with contextlib.closing(Cluster(d, True, options)) as cluster, ThreadPoolExecutor() as pool:
        cluster.start_all()
        near = Registry(f'127.0.0.1:{http_port(cluster, 1)}')
        assert create_on(cluster, '_schemas', [1], 30000) == 0
        ctl(cluster.address_of(1), 'config', 'set', '_schemas', 'cleanup.policy=compact')

        until(lambda: near.add('purged', record()))
        for n in range(40):
            near.add(f'kept{n}', record(name=f'Kept{n}', doc='x' * 500_000))

        cluster.relay.lengthen([2], 0.2)
        before = bytes_read(cluster.processes[2])
        far = Registry(f'127.0.0.1:{http_port(cluster, 2)}')
        load = pool.submit(until, lambda: far('GET /subjects?deleted=true'))
        until(lambda: bytes_read(cluster.processes[2]) > before + 2_000_000)

        near('DELETE /subjects/purged')
        near('DELETE /subjects/purged?permanent=true')
        for _ in range(2):
            run('compact', 'now', *WITH_KEY, '--http-port', http_port(cluster, 1)).check_returncode()

        assert not load.done()
        load.result()
        assert 'purged' not in far('GET /subjects?deleted=true')
