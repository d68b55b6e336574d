"""The bytes that a node writes for small batches, by its metrics and by the kernel's count."""

import contextlib
import pathlib
import re

import pytest

from lib import Daemon, fuse, loop_disk, raw, until
from lib.padded import need_spare_space
from lib.web import metric

pytestmark = pytest.mark.isolated

PARTITIONS = 4
ROUNDS = 800
VALUES = [bytes([65 + p]) * 8300 for p in range(PARTITIONS)]
BATCHES = [raw.batch([value]) for value in VALUES]
PRODUCED = ROUNDS * sum(map(len, BATCHES))
CAUSES = 'wal', 'conversion', 'merging', 'spreading', 'thinning', 'sorting', 'erasure', 'compaction', 'snapshot'


def counters(broker):
    found = {cause: metric(broker, f'chronik_disk_written_bytes_total{{cause="{cause}"}}') for cause in CAUSES}
    calls = pathlib.Path(f'/proc/{broker.process.pid}/io').read_text()
    return found | {name: int(n) for name, n in re.findall(r'(\w+): (\d+)', calls)}


def produce(broker, c):
    """Each batch has a commit of its own. Returns the growth of the counters, for each byte produced."""
    before = counters(broker)
    for partition, batch in list(enumerate(BATCHES)) * ROUNDS:
        assert c.produce('t', batch, partition)[0] == 0

    until(lambda: metric(broker, 'chronik_packs_waiting_files') == 0, 'files are not converted')
    return {name: (n - before[name]) / PRODUCED for name, n in counters(broker).items()}


@pytest.mark.parametrize('on_mergerfs', [False, True], ids=['plain', 'mergerfs'])
def test_batches_of_8_kib_are_written_once(d, on_mergerfs):
    need_spare_space(d)
    with contextlib.ExitStack() as stack:
        if on_mergerfs:
            stack.enter_context(fuse.mergerfs(f'{d}/below', f'{d}/above'))
        else:  # With a journal, new files are filled with zeros.
            d = stack.enter_context(loop_disk.mounted('ext4-no-journal', d, 1000)) + '/data'
        broker = stack.enter_context(Daemon(f'{d}/above' if on_mergerfs else d, '--wal-rotation-size', '10MB'))
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', PARTITIONS) == 0
        produce(broker, c)  # a young log fills its files with zeros

        cost = produce(broker, c)
        assert 1.45 < cost['wal'] < 1.55
        assert 0 < sum(cost[cause] for cause in CAUSES[1:]) < 0.03
        assert cost['wchar'] < 1.6 and cost['read_bytes'] < 0.3
        assert metric(broker, 'chronik_packs_slack_bytes') > 0.4 * PRODUCED

        broker.kill()
        broker.start()
        for partition, value in enumerate(VALUES):
            assert raw.Connection(broker.kafka).read_all('t', partition) == [value] * 2 * ROUNDS


def test_a_node_with_a_store_copies_them(d):
    pathlib.Path(d, 'store').mkdir()
    with Daemon(d, '--wal-rotation-size', '10MB', '--object-store-url', f'file://{d}/store') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', PARTITIONS) == 0
        produce(broker, c)

        until(lambda: metric(broker, 'chronik_packs_unsorted') == 0, 'packs stay unsorted')
        written = counters(broker)
        assert sum(written[cause] for cause in CAUSES[1:]) > 0.7 * PRODUCED
        assert metric(broker, 'chronik_packs_slack_bytes') == 0
