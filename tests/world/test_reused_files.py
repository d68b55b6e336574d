"""The WAL overwrites the files of expired packs, but only those that nobody else needs."""

import contextlib
import functools
import itertools
import random
import time

import files
import pytest
from disks import NAME, SYNC
from outages import has_ended
from sequence import Sequence, scene
from test_reclaiming import MB, Topics
from verdicts import Unknown

from lib import raw
from lib.waiting import NotYet

OPTIONS = {'wal.rotation.size': '2MiB'}
FILE_RECORDS, KEPT_RECORDS, KINDS = 6, 33, 7  # eight packs would be merged


class Churn(Topics):
    """One partition with records so long that packs keep their WAL files."""

    def __init__(self, s):
        super().__init__(s, 1)
        self.data, self.acknowledged = s.brokers.path(1, 'data'), {}
        self.use_word(b'secret')
        self.append(KEPT_RECORDS)

    def use_word(self, word):
        self.batches = [raw.batch([(b'<%s%d>' % (word, n)).ljust(300_000, b'.')]) for n in range(KINDS)]

    def paths(self, folder, suffix):
        return [path for path in files.walk(f'{self.data}/{folder}') if path.endswith(suffix)]

    def waiting(self):
        return self.paths('packs', '.tmp')

    def leader(self):
        return self.s.wait(lambda: self.api.leaders('t0'), 'no leader')[0]

    def append(self, count):
        leader = self.leader()
        for batch in random.choices(self.batches, k=count):
            data = [{'Name': 't0', 'PartitionData': [{'Index': 0, 'Records': batch}]}]
            response = self.api.call('Produce', 11, leader, Acks=-1, TimeoutMs=3000, TopicData=data)
            self.acknowledged[response['Responses'][0]['PartitionResponses'][0]['BaseOffset']] = batch
            time.sleep(0.05)

    def expire(self):
        self.acknowledged = dict(list(self.acknowledged.items())[-KEPT_RECORDS:])
        self.api.trim('t0', 0, min(self.acknowledged))
        time.sleep(2)

    def turn_over(self, times):
        for _ in range(times):
            self.expire()
            self.append(FILE_RECORDS)

    def let_a_file_wait(self):
        for _ in range(30):
            self.append(FILE_RECORDS // 2)
            self.expire()
            if self.waiting():
                return
        raise AssertionError({path: files.size(path) for path in files.walk(self.data)})

    def audit(self):
        c = raw.Connection(self.brokers.address_of(self.leader()))
        for offset, batch in self.acknowledged.items():
            error, _, records = c.fetch('t0', offset, max_bytes=len(batch))
            assert (error, records[16:] == batch[16:]) == (0, True), f'offset {offset} is lost'


def with_waiting_files(s):
    t = Churn(s)
    t.let_a_file_wait()
    return t


def reuses_files(s):
    t = with_waiting_files(s)
    waiting = set(map(files.inode, t.waiting()))
    t.append(FILE_RECORDS + 1)
    assert waiting & set(map(files.inode, t.paths('wal', '.wal')))

    t.turn_over(8)
    s.brokers.stop('kill')
    s.start_nodes()
    t.api = s.admin('kafka')
    t.audit()


@scene(options=OPTIONS)
def test_a_node_reuses_files(s):
    reuses_files(s)


@scene(nodes=3, options=OPTIONS | {'shards': 2})
def test_a_cluster_reuses_files(s):
    reuses_files(s)


@scene(options=OPTIONS)
def test_a_snapshot_of_links_keeps_its_bytes(s):
    t, snapshot = with_waiting_files(s), {}
    for n, path in enumerate(t.paths('packs', '.wal') + t.waiting()):
        files.link(path, f'{t.data}/snapshot-{n}')
        snapshot[f'{t.data}/snapshot-{n}'] = files.read(path)

    t.turn_over(8)
    assert all(files.read(path) == data for path, data in snapshot.items()), 'a snapshot has changed'
    t.audit()


@scene(options=OPTIONS)
def test_a_file_that_another_program_reads_is_not_reused(s):
    t, read = with_waiting_files(s), set()
    for path in t.paths('packs', '.wal') + t.waiting():
        files.keep_open(path)
        read.add(files.inode(path))

    t.turn_over(8)
    assert not read & set(map(files.inode, files.walk(t.data))), 'an open file is reused'


@scene(options=OPTIONS)
def test_an_erasure_leaves_no_byte(s):
    t = with_waiting_files(s)
    t.use_word(b'public')
    t.turn_over(KEPT_RECORDS // FILE_RECORDS + 1)
    t.expire()
    assert any(b'<secret' in files.read(path) for path in t.waiting())

    s.admin('http').ask('POST /admin/erase')
    while (report := t.ask('GET /admin/erase'))['state'] != 'done':
        time.sleep(0.1)
    assert not any(b'<secret' in files.read(path) for path in files.walk(t.data)), 'erased bytes stay'
    assert report['complete'], report
    t.audit()


@scene(options=OPTIONS)
def test_waiting_files_are_reclaimable(s):
    t = with_waiting_files(s)
    for cause in lambda: t.leave_free(0.1), lambda: time.sleep(3600), t.purge:
        t.disks[0].resize()
        s.client.cache_clear()
        t.api = s.admin('kafka')
        t.let_a_file_wait()
        assert t.metric('disk_reclaimable_bytes') >= sum(map(files.size, t.waiting())) >= 2 * MB

        cause()
        time.sleep(15)
        assert not t.waiting()


@scene(options=OPTIONS | {'wal.budget.bytes': '8MiB'})
def test_waiting_files_take_no_space_of_the_wal(s):
    t = Churn(s)
    t.append(6 * KEPT_RECORDS)
    t.api.trim('t0', 0, 2 * KEPT_RECORDS)
    time.sleep(2)
    assert t.waiting() and sum(map(files.size, t.paths('wal', ''))) < 9 * MB


@scene(options=OPTIONS)
def test_power_cuts_and_failed_calls_lose_nothing(s):
    t = with_waiting_files(s)
    disk = t.disks[0]
    faults = disk.hang, functools.partial(disk.fail, count=1)

    for fault, after in itertools.product(faults, range(32)):
        fault(NAME | SYNC, after)
        with contextlib.suppress(NotYet, Unknown):
            t.append(FILE_RECORDS)
            t.expire()

        if not has_ended(s, 1):
            s.brokers.kill(1, loss='none')
        disk.crash('some')
        disk.heal()
        code, said = s.brokers.run(1, 'fsck', '--data-dir', t.data)
        assert code == 0, f'fsck finds damage: {said}'
        s.start_nodes()
        t.api = s.admin('kafka')
        t.let_a_file_wait()
        assert len(t.paths('wal', '.checkpoint')) == 2, 'old checkpoints stay'
        if after % 4 == 3:
            t.audit()


@pytest.mark.parametrize(
    ('bug', 'test', 'finding'),
    [
        ('shared-reused', 'a_snapshot_of_links_keeps_its_bytes', 'a snapshot has changed'),
        ('shared-reused', 'a_file_that_another_program_reads_is_not_reused', 'an open file is reused'),
        ('erased-reused', 'an_erasure_leaves_no_byte', 'erased bytes stay'),
        ('source-first', 'power_cuts_and_failed_calls_lose_nothing', 'fsck finds damage'),
    ],
)
def test_a_planted_bug_is_found(bug, test, finding):
    assert finding in Sequence(1, scene=f'{__name__}:test_{test}.scene', options=OPTIONS, bug=bug).violation()
