"""Topics that were written together share their packs. Deleting one must free its space when the disk needs it."""

import contextlib
import functools
import itertools
import re
import time

from brokers import KEY
from disks import WRITE
from sequence import scene
from verdicts import Unknown

from lib import raw, web
from lib.waiting import NotYet

MB = 1 << 20
VALUE = bytes(10000)
CONVERTED = 'disk_written_bytes_total{cause="conversion"}'
OPTIONS = {'log.retention.check.interval.ms': 1000}
SLOW_STORE = OPTIONS | {'object.store.upload.rate': '100KB'}


class Topics:
    """They have one partition each, and get the same records."""

    def __init__(self, s, count, disk_mb=0, config=None):
        self.s, self.brokers, self.api = s, s.brokers, s.admin('kafka')
        self.names, self.batch, self.rounds = [f't{n}' for n in range(count)], raw.batch([VALUE]), 0
        self.disks = [s.brokers.disk(node) for node in s.brokers.founders]

        if disk_mb:  # A start fits the files to the disk.
            s.brokers.stop('stop')
            for disk in self.disks:
                disk.resize(disk_mb * MB)
            s.start_nodes()
        for name in self.names:
            s.wait(functools.partial(self.api.create, name, 1, config or {}), 'a topic is not created')

    def requests(self):
        time.sleep(2)
        leaders = {name: nodes[0] for name, (_, nodes) in self.s.wait(self.api.topics, 'no leaders').items()}
        data = [{'Index': 0, 'Records': self.batch}]
        return [
            (node, [{'Name': name, 'PartitionData': data} for name in names])
            for node, names in itertools.groupby(sorted(self.names, key=leaders.get), leaders.get)
        ]

    def write(self, mb):
        """Returns whether all was acknowledged."""
        requests = self.requests()
        with contextlib.suppress(NotYet, Unknown):
            for _ in range(mb * MB // len(VALUE) // len(self.names)):
                for node, data in requests:
                    self.api.call('Produce', 11, node, Acks=-1, TimeoutMs=3000, TopicData=data)
                self.rounds += 1
                time.sleep(0.001 * len(self.names))
            return True
        return False

    def fill(self):
        while self.write(8) or self.write(1) or not self.cause('disk-full'):
            pass

    def leave_free(self, share, disks=None):
        for disk in disks or self.disks:
            disk.resize(int(disk.used / (1 - share)))

    def ask(self, request):
        status, response = web.ask(self.brokers.http(1), request, {'X-API-Key': KEY})
        assert status == 200, response
        return response

    def cause(self, code, member='problems'):
        return ' '.join(p['cause'] for p in self.ask('GET /admin/check')[member] if p['code'] == code)

    def metric(self, name, node=1):
        return web.metric(self.brokers.http(node), f'chronik_{name}')

    @property
    def bytes_each(self):
        return self.rounds * len(VALUE)

    def empty(self, count=1):
        for _ in range(count):
            lower = functools.partial(self.api.configure, self.names.pop(0), {'retention.ms': '1'})
            self.s.wait(lower, 'the retention stays')

    def purge(self):
        name = self.names.pop(0)
        self.s.wait(lambda: self.api.configure(name, {'undo.ms': '0'}), 'undo.ms stays')
        self.s.wait(lambda: self.api.delete(name), 'the topic stays')

    def used(self, node):
        """As df counts, but without the files that are only prepared."""
        files, data = self.brokers.files, self.brokers.path(node, 'data')
        prepared = [path for path in files.walk(data) if '/wal/' in path or path.endswith('ballast')]
        return self.brokers.disk(node).used - sum(map(files.size, prepared))

    @contextlib.contextmanager
    def frees(self, count=1):
        """Nine tenths of the topics' share of the packs, within a minute. Packs may grow by entries from the WAL."""
        nodes, share = self.brokers.founders, count / len(self.names)
        before = {n: (self.used(n), self.metric(CONVERTED, n)) for n in nodes}
        yield
        time.sleep(60)

        for node, (used, converted) in before.items():
            freed = used + self.metric(CONVERTED, node) - converted - self.used(node)
            assert freed >= 0.9 * share * used, f'node {node} frees {freed} of {used} bytes'
        assert self.has_records(self.names[-1])

    def has_records(self, name):
        leader = self.s.wait(lambda: self.api.leaders(name), 'no leader')[0]
        return raw.Connection(self.brokers.address_of(leader)).read_all(name).count(VALUE) >= self.rounds


def on_a_full_disk(t, delete):
    t.fill()
    with t.frees():
        delete(t)


def on_a_low_disk(t, delete):
    assert t.write(100)
    t.leave_free(0.09)
    time.sleep(15)
    assert t.cause('disk-low')
    with t.frees():
        delete(t)


@scene(options=OPTIONS)
def test_one_of_ten_topics_ends_a_full_disk(s):
    t = Topics(s, 10, 100)
    on_a_full_disk(t, Topics.empty)
    assert t.write(2) and not t.cause('disk-full')


@scene(options=OPTIONS)
def test_one_of_a_hundred_topics_on_a_full_disk(s):
    on_a_full_disk(Topics(s, 100, 100), Topics.purge)


@scene(options=OPTIONS)
def test_one_of_a_hundred_topics_on_a_low_disk(s):
    on_a_low_disk(Topics(s, 100, 150), Topics.empty)


@scene(options=OPTIONS)
def test_a_node_that_starts_on_a_full_disk(s):
    t = Topics(s, 10, 100)
    t.fill()
    s.brokers.stop('kill')
    s.start_nodes()
    on_a_full_disk(t, Topics.purge)


@scene(options=OPTIONS)
def test_producers_do_not_take_the_space_for_the_copies(s):
    t = Topics(s, 10, 100)
    t.fill()
    t.disks[0].slow(0.1)
    rounds = t.rounds

    t.purge()
    for _ in range(30):
        t.write(8)
    assert (t.rounds - rounds) * len(t.names) >= 0.9 * rounds


@scene(nodes=3, options=OPTIONS)
def test_three_full_disks(s):
    t = Topics(s, 10, 100)
    on_a_full_disk(t, Topics.empty)
    assert t.write(1) and not t.cause('disk-full')


def begin_backup(t):
    with contextlib.suppress(OSError):
        web.ask(t.brokers.http(1), 'POST /admin/backup', {'X-API-Key': KEY}, patience_s=2)


@scene(store=True, options=SLOW_STORE)
def test_a_slow_backup_gives_way_and_ends_later(s):
    t = Topics(s, 10, 60, {'remote.storage.enable': 'false'})
    t.fill()
    begin_backup(t)
    with t.frees(6):
        t.empty(6)

    emptied_s = time.time()
    assert t.write(2) and 'it starts again' in s.brokers.log(1) and 'backup-failing' not in s.brokers.log(1)
    time.sleep(600)
    assert t.metric('backup_timestamp_seconds') > emptied_s - 60
    code, said = s.brokers.run(1, 'verify', f'file://{s.brokers.store}')
    assert code == 0, said


@scene(store=True, options=OPTIONS)
def test_a_backup_that_hangs_lets_go_of_deleted_files(s):
    t = Topics(s, 10, 60, {'remote.storage.enable': 'false'})
    t.fill()
    s.brokers.store_disk.hang(WRITE)
    begin_backup(t)
    with t.frees(6):
        for _ in range(6):
            t.purge()
    assert t.write(2)

    s.brokers.store_disk.heal()
    healed_s = time.time()
    time.sleep(120)
    assert t.metric('backup_timestamp_seconds') >= healed_s - 1 and 'it starts again' in s.brokers.log(1)
    code, said = s.brokers.run(1, 'verify', f'file://{s.brokers.store}')
    assert code == 0, said


@scene(store=True, options=SLOW_STORE | {'object.store.backup.ms': 0, 'object.store.local.bytes': '1GB'})
def test_a_slow_upload_of_deleted_records_gives_way(s):
    t = Topics(s, 1)
    assert t.write(80)
    time.sleep(20)
    t.purge()
    time.sleep(10)
    assert t.used(1) > 32 * MB

    t.leave_free(0.05)
    time.sleep(60)
    assert t.used(1) < 8 * MB


@scene(store=True, options=SLOW_STORE)
def test_slow_uploads_of_other_topics_give_way(s):
    t = Topics(s, 10, 100)
    on_a_full_disk(t, Topics.purge)
    assert t.write(2)


@scene(options=OPTIONS)
def test_a_roomy_disk_counts_what_it_keeps(s):
    t = Topics(s, 10)
    assert t.write(40)
    t.empty(3)
    time.sleep(20)
    assert 2.7 < t.metric('disk_reclaimable_bytes') / t.bytes_each < 3.1 and t.metric('disk_held_bytes') == 0
    assert 'MB are live, 12 MB reclaimable, and 0 MB held' in t.cause('disk-reclaimable', 'notes')
    assert 0 <= t.disks[0].used - t.metric('disk_live_bytes') - t.metric('disk_reclaimable_bytes') < MB

    t.empty(3)
    time.sleep(60)
    assert t.metric('disk_reclaimable_bytes') < MB and t.used(1) < 4.2 * t.bytes_each


def reclaims_first(s):
    """One topic can be restored, and all wait for a grace period. Another program fills the last node's disk."""
    t = Topics(s, 10, 150)
    assert t.write(60)
    t.empty(4)
    t.api.delete(t.names.pop(0))

    s.brokers.stop('stop')
    s.brokers.changed['log.retention.ms'] = 1000
    s.start_nodes()
    time.sleep(40)

    t.disks[-1].slow(0.3)
    t.leave_free(0.095, t.disks[-1:])
    time.sleep(90)
    assert all(map(t.has_records, t.names)), 'the grace period has ended'
    assert len(t.ask('GET /admin/deleted-topics')['topics']) == 1
    assert t.disks[-1].used < 0.8 * t.disks[-1].capacity
    assert not any('disk-low' in s.brokers.log(node) for node in s.brokers.founders)


@scene(options=OPTIONS)
def test_a_node_reclaims_before_it_warns_or_deletes(s):
    reclaims_first(s)


@scene(nodes=3, options=OPTIONS)
def test_other_nodes_wait_for_one_that_reclaims(s):
    reclaims_first(s)


@scene(options=OPTIONS)
def test_a_disk_without_space_for_a_copy_says_so(s):
    t = Topics(s, 10, 200)
    assert t.write(40)
    t.empty(3)
    time.sleep(20)

    t.leave_free(0.001)
    time.sleep(25)
    needed = int(re.search(r'cannot begin until (\d+) MB are free', t.cause('disk-low'))[1])
    t.disks[0].resize(t.disks[0].used + needed * 1000000)
    time.sleep(25)
    assert t.metric('disk_reclaimable_bytes') < t.bytes_each


@scene(store=True, options=OPTIONS | {'object.store.local.bytes': '42MB'})
def test_a_merge_evicts_nothing(s):
    t = Topics(s, 2, config={'segment.bytes': str(MB)})
    for _ in range(18):
        assert t.write(2)
    time.sleep(30)
    assert t.metric('packs_merged_total') >= 16 and t.metric('store_uploads_total') > 0
    assert t.metric('store_evicted_bytes_total') == 0


@scene(options={'wal.rotation.ms': 10000})
def test_an_idle_node_keeps_its_wal_file(s):
    def files():
        time.sleep(60)
        return sorted(s.brokers.files.names(s.brokers.path(1, 'data/wal')))

    t = Topics(s, 1)
    for _ in range(2):
        assert t.write(1)
        assert files() == files()
        assert t.metric('packs_live_bytes') > t.bytes_each


def check_a_trim_within_a_section(s):
    """After a restart the packs are closed, so a trim knows only where their sections end."""
    topics = Topics(s, 1)
    assert topics.write(12)
    time.sleep(1900 if s.brokers.single else 30)
    s.brokers.stop('stop')
    s.start_nodes()

    def reclaimed(node):
        return before[node] - topics.used(node) + topics.metric(CONVERTED, node)

    for node in s.brokers.founders:  # Beside this file, a ninth of the disk holds the pack's copy.
        s.brokers.files.touch(s.brokers.path(node, 'data/other'))
        s.brokers.files.truncate(s.brokers.path(node, 'data/other'), 120 * MB)

    before = {node: topics.used(node) - topics.metric(CONVERTED, node) for node in s.brokers.founders}
    s.wait(lambda: s.admin('kafka').trim('t0', 0, 100), 'the trim is refused')
    topics.leave_free(0.11)
    time.sleep(60)

    assert min(map(reclaimed, before)) >= 90 * len(VALUE)
    leader = raw.Connection(s.brokers.address_of(s.admin('kafka').leaders('t0')[0]))
    error, end, batches = leader.fetch('t0', 100)
    assert (error, end, int.from_bytes(batches[:8], 'big')) == (0, topics.rounds, 100)


@scene(options=OPTIONS)
def test_a_low_disk_frees_a_trim_within_a_section(s):
    check_a_trim_within_a_section(s)


@scene(nodes=3, options=OPTIONS | {'shards': 2, 'wal.rotation.ms': 10000})
def test_followers_free_a_trim_within_a_section(s):
    check_a_trim_within_a_section(s)
