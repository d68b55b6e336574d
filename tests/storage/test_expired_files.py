"""The WAL reuses the files of expired packs on real file systems, and only where the kernel confirms that nobody needs them."""

import contextlib
import hashlib
import os
import pathlib

import pytest

from lib import Daemon, bare, fuse, loop_disk, messages, raw, until
from lib.web import metric

pytestmark = pytest.mark.isolated

PARTITIONS, FILE_ROUNDS, KEPT_FILES = 4, 200, 9
VALUES = [bytes([65 + p]) * 8300 for p in range(PARTITIONS)]
BATCHES = [raw.batch([value]) for value in VALUES]


class Load:
    """Each batch has a commit of its own."""

    def __init__(self, broker, top):
        self.broker, self.data, self.c, self.end = broker, pathlib.Path(top, 'data'), raw.Connection(broker.kafka), 0
        self.packs, self.has_waited = set(), False
        assert self.c.create_topic('t', PARTITIONS) == 0

    def turn_over(self, files):
        for _ in range(files):
            for partition, batch in list(enumerate(BATCHES)) * FILE_ROUNDS:
                assert self.c.produce('t', batch, partition)[0] == 0
                self.packs |= {path.stem for path in self.data.glob('packs/*.pack')}
                self.has_waited |= any(path.stem in self.packs for path in self.data.glob('packs/*.tmp'))

            self.end += FILE_ROUNDS
            start = max(0, self.end - KEPT_FILES * FILE_ROUNDS)
            trims = [{'PartitionIndex': p, 'Offset': start} for p in range(PARTITIONS)]
            messages.call(self.c, 'DeleteRecords', 1, Topics=[{'Name': 't', 'Partitions': trims}], TimeoutMs=30000)
            until(lambda: metric(self.broker, 'chronik_packs_waiting_files') == 0, 'files are not converted')

    def written(self):
        device = os.stat(self.data).st_dev
        stat = pathlib.Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
        return int(stat.read_text().split()[6]) * 512

    def check_after_a_kill(self):
        self.broker.kill()
        self.broker.start()
        c = raw.Connection(self.broker.kafka)
        for partition, batch in enumerate(BATCHES):
            for offset in range(self.end - KEPT_FILES * FILE_ROUNDS, self.end):
                assert c.fetch('t', offset, partition, max_bytes=len(batch))[2][16:] == batch[16:]


@contextlib.contextmanager
def loaded(top):
    with Daemon(f'{top}/data', '--wal-rotation-size', '10MB') as broker:
        load = Load(broker, top)
        load.turn_over(KEPT_FILES + 5)
        yield load
        load.check_after_a_kill()


def digest(file):
    file.seek(0)
    return hashlib.sha256(file.read()).digest()


@pytest.mark.parametrize('kind', ['ext4', 'xfs'])
def test_an_fsync_writes_no_metadata_while_records_expire(d, kind):
    with loop_disk.mounted(kind, d, 1000) as top, loaded(top) as load:
        before = load.written()
        load.turn_over(10)
        assert load.has_waited and (load.written() - before) / (10 * FILE_ROUNDS * sum(map(len, BATCHES))) < 1.8


def test_a_snapshot_and_a_reader_keep_their_bytes(d):
    with loop_disk.mounted('ext4', d, 1000) as top, loaded(top) as load, contextlib.ExitStack() as stack:
        sources = sorted(load.data.glob('packs/*.wal'))[-7:-2]
        readers = [stack.enter_context(open(path, 'rb')) for path in sources[:2]]
        bare.run('cp', '-al', *map(str, sources[2:]), top)

        def digests():
            linked = sorted(pathlib.Path(top).glob('*.wal'))
            return [*map(digest, readers), *(hashlib.sha256(path.read_bytes()).digest() for path in linked)]

        before = digests()
        load.turn_over(KEPT_FILES + 3)
        assert not any(path.exists() for path in sources)
        assert len(before) == 5 and digests() == before


def test_no_file_is_reused_on_mergerfs(d):
    with fuse.mergerfs(f'{d}/below', f'{d}/above'), loaded(f'{d}/above') as load:
        assert any(load.data.glob('packs/*.wal')) and not load.has_waited
