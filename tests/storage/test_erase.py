"""After a deletion and `chronik-ctl erase`, no file of a node or of the store has the deleted bytes, or the command says what remains."""

import contextlib
import datetime
import functools
import json
import os
import pathlib
import re
import shlex
import time
from collections.abc import Iterator

from lib import PATIENCE_S, Cluster, Daemon, raw, setups, until, web
from lib.ctl import OtherOutcome, ctl
from lib.ctl_repairs import open_transaction
from lib.leaders import at_leader
from lib.members import KEY, http_port

VALUE, RECORD_KEY, HEADER, WORD = b'secret-value-4711', b'secret-key-4712', b'secret-header-4713', b'qzsecretword'
MARKS = (VALUE, RECORD_KEY, HEADER, WORD)
OFFSET = b'qzoffset'  # a committed offset, as its record has it
SEARCHABLE, COMPACT = [('searchable', 'true')], [('searchable', 'true'), ('cleanup.policy', 'compact')]
BYTES_REMAIN = 3
KEY_VARIABLE = {'CHRONIK_ADMIN_API_KEY': KEY[1]}
LONG = 5  # records of 900 KB, which the index does not wait with
INDEX_PATIENCE_S = 3 * PATIENCE_S  # The index is built only on idle processors, and an erasure waits for it.


def holders(*folders: str, marks: tuple[bytes, ...] = MARKS) -> dict[bytes, list[str]]:
    """The files that have each mark. The index has a word in lower case only, and the record in upper case only."""
    found: dict[bytes, list[str]] = {}
    for path in (pathlib.Path(top, name) for folder in folders for top, _, names in os.walk(folder) for name in names):
        with contextlib.suppress(FileNotFoundError):
            data = path.read_bytes()
            for mark in marks:
                if mark in data:
                    found.setdefault(mark, []).append(str(path))
    return found


@functools.cache
def secret(padding: int = 0) -> bytes:
    value = json.dumps({'id': VALUE.decode(), 'text': WORD.decode().upper()}).encode() + b' ' * padding
    return raw.batch([value], key=RECORD_KEY, headers={b'h': HEADER})


class Broker:
    """A broker of the set-up, with a topic `live` whose records share every file with the deleted ones."""

    def __init__(self, daemon: Daemon, directory: str):
        self.daemon, self.live = daemon, []
        self.folders = [directory, *filter(None, [getattr(daemon.setup, 'folder', None)])]
        self.create('live')
        self.write_live()

    def connection(self) -> contextlib.closing:
        return contextlib.closing(raw.Connection(self.daemon.kafka))

    def create(self, topic: str, configs: list[tuple[str, str]] | None = None) -> None:
        with self.connection() as c:
            assert c.create_topic(topic, replication=-1, configs=configs or ()) == 0

    def write(self, topic: str, *batches: bytes) -> None:
        with self.connection() as c:
            assert all(c.produce(topic, batch)[0] == 0 for batch in batches)

    def write_live(self, size: int = 20000) -> None:
        self.live.append(os.urandom(size))
        self.write('live', raw.batch(self.live[-1:]))

    def ctl(self, *words: str, code: int = 0, given: bytes | None = None) -> str:
        gateway = {'CHRONIK_HTTP_PORT': self.daemon.addresses['http'].split(':')[1]} if setups.NAME == 'secure' else {}
        return ctl(
            self.daemon.kafka, *words, code=code, given=given, patience_s=INDEX_PATIENCE_S, **KEY_VARIABLE, **gateway
        )

    def ask(self, request: str) -> dict:
        status, answer = web.ask(self.daemon, request, {'X-API-Key': KEY[1]})
        assert status in (200, 202), answer
        return answer

    def seal_and_compact(self) -> None:
        self.ask('POST /admin/compaction?nodes=all')
        until(lambda: self.ask('GET /admin/compaction?nodes=all')['running'] is False, 'compaction does not end')

    def write_and_find_marks(self, topic: str) -> None:
        self.write(topic, *[secret(900000)] * LONG)
        indexes = [path.parent / 'index' for folder in self.folders for path in pathlib.Path(folder).glob('*/identity')]
        until(lambda: WORD in holders(*map(str, indexes)), 'no index has the word', INDEX_PATIENCE_S)
        until(lambda: holders(*self.folders).keys() == set(MARKS), 'grep does not find all marks before the deletion')

    def erase(self, *remains: str) -> list[str]:
        answer = json.loads(self.ctl('erase', '--json', *KEY, code=BYTES_REMAIN if remains else 0))
        assert {r['kind'] for r in answer['remains']} == set(remains) and answer['complete'] == (not remains), answer
        return [r['detail'] for r in answer['remains']]

    def follow_trim(self, detail: str) -> None:
        self.ctl(*detail.split("'")[1].split()[1:], '--yes')

    def check_gone(self) -> None:
        assert holders(*self.folders) == {}, holders(*self.folders)
        with self.connection() as c:
            assert c.read_all('live') == self.live

    def values(self, topic: str) -> list[str]:
        return self.ctl('consume', topic).splitlines()

    def check_recovery(self, directory: str, **topics: list[str]) -> None:
        """The node is killed, so the recovery has only the backups of the erasure."""
        self.daemon.kill()
        if setups.NAME != 'store':
            self.daemon.start()
            assert all(self.values(topic) == values for topic, values in topics.items())
            self.check_gone()
            return
        url = f'file://{self.daemon.setup.folder}'
        with Daemon(f'{directory}/recovered', '--object-store-url', url, '--recover-from', url) as self.daemon:
            assert all(self.values(topic) == values for topic, values in topics.items())
            self.check_gone()


@contextlib.contextmanager
def broker(directory: str, *options: str) -> Iterator[Broker]:
    with Daemon(f'{directory}/data', *KEY, *options) as daemon:
        yield Broker(daemon, directory)


def test_a_purged_topic_is_gone(d: str) -> None:
    with broker(d) as b:
        assert b.ask('GET /admin/erase')['state'] == 'idle' and not b.ask('GET /admin/erase')['complete']
        b.create('t', SEARCHABLE)
        b.write_and_find_marks('t')
        for _ in range(3):  # The marks get into packs, into recycled files and into the open one.
            b.seal_and_compact()
            b.write('t', secret())
            b.write_live()
        b.ctl('topic', 'delete', 't', '--purge', '--yes')
        assert b.ctl('erase', *KEY).startswith(
            'The deleted records are gone from all topics, indexes and backups.\nNot covered: '
        )
        b.check_gone()
        b.erase()
        b.check_recovery(d)


def test_the_index_works_while_the_metadata_keeps_changing(d: str) -> None:
    """After a start, an erasure waits for the indexer's first look."""

    def changes_and_finds() -> bool:
        b.ctl('config', 'set', 'live', f'retention.bytes={time.time_ns()}', '--yes')
        return WORD in holders(*(str(path) for folder in b.folders for path in pathlib.Path(folder).glob('*/index')))

    with broker(d) as b:
        batches = [secret(900000)] * LONG
        b.create('t', SEARCHABLE)
        b.write('t', *batches)
        until(changes_and_finds, 'no index has the word', INDEX_PATIENCE_S)


def test_trimmed_records_are_gone(d: str) -> None:
    """Topic `few` loses too little of its pack for an ordinary trim to note it."""
    with broker(d) as b:
        kept = [f'kept {n}' for n in range(10)]
        b.create('t', SEARCHABLE)
        b.create('few')
        b.write_and_find_marks('t')
        b.seal_and_compact()
        b.write('few', secret())
        if setups.NAME == 'store':  # The live records get other segments.
            store = pathlib.Path(b.daemon.setup.folder, 'segments')
            until(
                lambda: list(store.glob('few/0/*.segment')) and list(store.glob(f't/0/*-{LONG - 1:020}.*.segment')),
                'no segment is made',
            )
        for topic in 't', 'few':
            b.write(topic, *(raw.batch([value.encode()]) for value in kept))
        b.seal_and_compact()
        b.ctl('topic', 'trim', 't', '--to', str(LONG), '--yes')
        b.ctl('topic', 'trim', 'few', '--to', '1', '--yes')
        b.erase()
        b.check_gone()
        assert b.values('t') == b.values('few') == kept
        assert b.ask('GET /t/_count?q=kept')['count'] == len(kept)
        b.check_recovery(d, t=kept, few=kept)


def test_compacted_records_are_gone(d: str) -> None:
    """Each compaction changes what remains, so none may run unasked."""
    with broker(d, '--log-cleaner-backoff-ms', '1d') as b:
        b.create('t', [*COMPACT, ('delete.retention.ms', '0')])
        b.write('t', raw.batch([b'old'], key=b'other'))
        b.write_and_find_marks('t')
        b.ctl('produce', 't', '--json', given=json.dumps({'key': RECORD_KEY.decode(), 'value': None}).encode())
        b.write('t', raw.batch([b'new'], key=b'other'))
        b.erase('uncompacted')
        b.seal_and_compact()
        b.erase('tombstone')
        assert holders(*b.folders).keys() - {RECORD_KEY} == set()
        b.seal_and_compact()
        b.erase()
        b.check_gone()
        b.check_recovery(d, t=['new'])


def test_it_goes_on_after_a_compaction(d: str) -> None:
    """Packs are written anew only while no compaction runs, and nothing else happens after this one."""
    with broker(d, '--log-cleaner-backoff-ms', '1d') as b:
        b.ctl('config', 'set', '--broker', 'all', 'log.cleaner.io.max.bytes.per.second=1000000')
        b.create('t')
        b.create('slow', [('cleanup.policy', 'compact')])
        b.write('t', secret())
        b.write_live(900000)
        b.write('slow', *[raw.batch([os.urandom(100000)], key=b'%d' % n) for n in range(20)])
        b.ask('POST /admin/compaction?nodes=all')
        until(
            lambda: any(re.search('/packs/|/segments/', path) for path in holders(*b.folders).get(VALUE, ())),
            'the value stays in the log',
        )
        b.ctl('topic', 'delete', 't', '--purge', '--yes')
        b.ask('POST /admin/erase')
        until(lambda: b.ask('GET /admin/erase')['state'] == 'done', 'the erasure stands still', INDEX_PATIENCE_S)
        assert {r['kind'] for r in b.ask('GET /admin/erase')['remains']} <= {
            'uncompacted'
        }  # of `slow`, if its compaction was still running
        b.check_gone()


def test_a_wal_file_that_stays_with_a_pack_is_gone(d: str) -> None:
    """No row of the pack tells of the topic, since that was deleted before."""
    with broker(d, '--wal-rotation-size', '4000000', '--wal-rotation-ms', '600000') as b:

        def try_for_a_source() -> bool:
            b.create('t')
            b.write('t', secret())
            b.ctl('topic', 'delete', 't', '--purge', '--yes')
            for _ in range(8):
                b.write_live(900000)
            return any('/packs/' in p and p.endswith('.wal') for p in holders(*b.folders).get(VALUE, ()))

        raw.use_crc32c(raw.build_crc32c(d))
        until(try_for_a_source, 'no file stays with its pack')
        b.erase()
        b.check_gone()


def test_it_lists_what_remains(d: str) -> None:
    with broker(d) as b:
        b.create('t')
        b.write('t', raw.batch([VALUE, b'kept']))
        b.ctl('topic', 'trim', 't', '--to', '1', '--yes')
        damaged = pathlib.Path(d, 'data/packs/00000000000000ff.pack.damaged')
        damaged.write_bytes(VALUE)
        said = b.ctl('erase', *KEY, code=BYTES_REMAIN)
        assert 'batch: Partition 0 of t starts at offset 1, inside a batch' in said and 'damaged, node 1: ' in said, (
            said
        )
        assert b.values('t') == ['kept']
        damaged.unlink()
        b.ctl('topic', 'trim', 't', '--to', 'end', '--yes')
        b.erase()
        b.check_gone()


def test_the_remedy_for_a_batch_spares_the_next_one(d: str) -> None:
    with broker(d) as b:

        def split_batches() -> list[str]:
            """With a store, both batches may also share a segment, which is a remain of another kind."""
            b.ask('POST /admin/erase')
            until(lambda: b.ask('GET /admin/erase')['state'] == 'done', 'the erasure does not end')
            return [r['detail'] for r in b.ask('GET /admin/erase')['remains'] if r['kind'] != 'segment']

        b.create('t')
        b.write('t', raw.batch([VALUE, b'shares the batch']), raw.batch([b'kept']))
        b.ctl('topic', 'trim', 't', '--to', '1', '--yes')
        in_wal, in_pack = split_batches(), split_batches()
        assert in_wal == in_pack
        b.follow_trim(*in_pack)
        assert split_batches() == [] and b.values('t') == ['kept']


def test_it_tells_when_compaction_can_help(d: str) -> None:
    day = 86400
    with broker(d) as b:
        b.create('t', [('cleanup.policy', 'compact'), ('delete.retention.ms', f'{day}000')])
        b.create('lags', [('cleanup.policy', 'compact'), ('min.compaction.lag.ms', '3600000')])
        began = time.time()
        for topic in 't', 'lags':
            b.ctl('produce', topic, '--json', given=b'{"key":"k","value":null}\n{"key":"other","value":"v"}')
        b.seal_and_compact()
        said = ' '.join(b.erase('uncompacted', 'tombstone'))
        assert 'of lags. It spares records younger than min.compaction.lag.ms=3600000' in said, said
        due = datetime.datetime.fromisoformat(re.findall(r'can go at (.{16}) UTC', said)[0] + '+00:00').timestamp()
        assert began + day <= due < time.time() + 2 * day, said


def test_a_key_in_its_old_partition_is_listed(d: str) -> None:
    def produce(topic: str, keys: list[str], value: str | None, *words: str) -> None:
        lines = ''.join(json.dumps({'key': key, 'value': value}) + '\n' for key in keys)
        b.ctl('produce', topic, '--json', *words, given=lines.encode())

    def remains() -> list[dict]:
        for _ in range(2):  # the second round removes the tombstones
            b.seal_and_compact()
        b.ask('POST /admin/erase')
        until(lambda: b.ask('GET /admin/erase')['state'] == 'done', 'the erasure does not end', INDEX_PATIENCE_S)
        return b.ask('GET /admin/erase')['remains']

    keys = [f'key-{n}' for n in range(40)]
    grown = {'many': keys, 'one': keys[:1]}
    with broker(d) as b:
        for topic in *grown, 'steady':
            b.create(topic, [('cleanup.policy', 'compact'), ('delete.retention.ms', '0')])
            if topic in grown:
                produce(topic, grown[topic], VALUE.decode())
            b.ctl('topic', 'alter', topic, '-p', '3')

        produce('steady', keys, 'live')
        for topic in *grown, 'steady':
            produce(topic, keys[:9], None)

        until(lambda: {r['kind'] for r in remains()} <= {'moved-keys'}, 'tombstones stay', INDEX_PATIENCE_S)
        assert sorted(detail.split()[2] for detail in b.erase('moved-keys')) == list(grown)

        for topic in grown:
            produce(topic, keys, None, '-p', '0')
        until(lambda: not remains(), 'the remedy does not help', INDEX_PATIENCE_S)
        b.check_gone()


def test_a_view_without_rows_is_listed(d: str) -> None:
    with broker(d) as b:
        b.create('t')
        b.write('t', raw.batch([json.dumps({'n': VALUE.decode()}).encode()]))
        b.ctl('sql', 'CREATE MATERIALIZED VIEW "my-view" AS SELECT CAST(n AS int) AS n FROM t', *KEY)
        until(
            lambda: 'partition 0, offset 0: <text> is not' in b.ctl('sql', 'SHOW VIEWS', '--json', *KEY),
            'the view does not pause at the value',
        )
        b.ctl('topic', 'delete', 't', '--purge', '--yes')
        (detail,) = b.erase('view')
        b.ctl(*shlex.split(re.findall(r"chronik-ctl (sql '.*?')", detail)[0]), *KEY)
        said = b.ctl('erase', *KEY)
        assert "Not covered: the metadata's history" in said and 'fields that a view has read' in said, said
        b.check_gone()


def test_a_deleted_group_is_named_as_not_covered(d: str) -> None:
    """A living group does not keep the erasure from its end. The manual's remedy removes the commit of the deleted one."""
    with broker(d) as b:
        with b.connection() as c:
            c.commit('deleted', 'live', int.from_bytes(OFFSET, 'big'))
            c.commit('living', 'live', 1)
        assert OFFSET in holders(*b.folders, marks=(OFFSET,))
        b.ctl('group', 'delete', 'deleted', '--yes')
        said = b.ctl('erase', *KEY)
        assert 'internal topics' in said and 'groups and users, the metadata of commits' in said, said
        b.seal_and_compact()
        b.erase()
        assert holders(*b.folders, marks=(OFFSET,)) == {}


def test_dead_letters_are_listed_without_their_option(d: str) -> None:
    """One topic is known by its name alone, and one by a group's options alone."""
    option = 'errors.deadletterqueue.topic.name'
    with broker(d) as b:
        b.create('dlq.t')
        b.write('dlq.t', secret())
        (detail,) = b.erase('dead-letters')
        assert 'That is a guess' in detail, detail
        b.follow_trim(detail)
        b.create('dlq.named')
        b.ctl('config', 'set', '-g', 'jobs', f'{option}=dlq.named')
        b.ctl('config', 'set', '--broker', 'all', f'{option}.prefix=other.')
        b.write('dlq.named', secret())
        b.follow_trim(*b.erase('dead-letters'))
        b.erase()
        b.check_gone()


def test_restorable_topics_and_kept_backups_remain(d: str) -> None:
    os.mkdir(f'{d}/store')
    with broker(
        d, '--undo-ms', '1d', '--object-store-url', f'file://{d}/store', '--object-store-backup-keep-ms', '1d'
    ) as b:
        b.create('t')
        b.write('t', raw.batch([VALUE]))
        b.ctl('backup', 'now', *KEY)
        b.ctl('topic', 'delete', 't', '--yes')
        b.erase('restorable-topic', 'backup')
        b.ctl('topic', 'restore', 't', *KEY)
        until(lambda: b.values('t') == [VALUE.decode()], 'the topic does not come back whole')


def test_a_full_disk_loses_nothing(d: str) -> None:
    with contextlib.closing(Cluster(d, relayed=False, options=KEY, disk_faults=True)) as cluster:

        def ask(method: str) -> dict:
            return web.ask(f'127.0.0.1:{http_port(cluster, 1)}', f'{method} /admin/erase', {'X-API-Key': KEY[1]})[1]

        cluster.start_all()
        for topic, batch in ('t', secret()), ('live', raw.batch([b'live'])):
            with contextlib.closing(raw.Connection(cluster.address_of(1))) as c:
                until(lambda: c.create_topic(topic, 1, 3) in (0, 36), 'the topic is not made')
            at_leader(cluster, topic, 0, lambda c: c.produce(topic, batch)[0] == 0)
        until(lambda: VALUE in holders(cluster.path(1, 'data')), 'node 1 does not get the record')
        ctl(cluster.address_of(1), 'topic', 'delete', 't', '--purge', '--yes', **KEY_VARIABLE)
        with cluster.disk(1, 'filled'):
            ask('POST')
            until(
                lambda: ask('GET')['nodes'][0].get('waits_for') == 'room on the disk',
                'the erasure does not wait for room',
            )
            assert not ask('GET')['complete']
        until(
            lambda: (answer := ask('GET'))['complete'] or (answer['state'] == 'done' and not ask('POST')),
            'it is never complete',
        )
        assert holders(d) == {}, holders(d)
        assert at_leader(cluster, 'live', 0, lambda c: c.read_all('live')) == [b'live']


def test_a_kill_in_any_step_loses_nothing(d: str) -> None:
    with broker(d) as b:
        for step in 'wal', 'packs', 'backup':
            b.create('t')
            b.write('t', secret())
            b.write_live()
            b.seal_and_compact()
            b.ctl('topic', 'delete', 't', '--purge', '--yes')
            b.ask('POST /admin/erase')
            order = ['metadata', 'replicas', 'wal', 'packs', 'index', 'files', 'backup', 'nodes', 'store', 'done']
            while order.index(b.ask('GET /admin/erase')['nodes'][0]['step']) < order.index(step):
                b.write_live(100)
            b.daemon.kill()
            b.daemon.start()
            assert b.ask('GET /admin/erase')['state'] == 'idle'
        b.erase()
        b.check_gone()


def test_an_absent_node_remains_and_holds_segments_back(d: str) -> None:
    store = f'{d}/store'
    os.mkdir(store)
    options = [
        *KEY,
        '--object-store-url',
        f'file://{store}',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:

        def erase(code: int) -> list[dict]:
            words = 'erase', '--json', '--http-port', http_port(cluster, 1), *KEY
            return json.loads(ctl(cluster.address_of(1), *words, code=code, patience_s=PATIENCE_S))['remains']

        cluster.start_all()
        with contextlib.closing(raw.Connection(cluster.address_of(1))) as c:
            until(lambda: c.create_topic('t', 1, 3) in (0, 36), 'the topic is not made')
        at_leader(cluster, 't', 0, lambda c: c.produce('t', secret())[0] == 0)
        until(lambda: VALUE in holders(f'{store}/segments'), 'no segment has the record')
        ctl(cluster.address_of(1), 'topic', 'delete', 't', '--purge', '--yes', **KEY_VARIABLE)
        cluster.kill(3)
        assert {(r['kind'], r.get('node_id')) for r in erase(BYTES_REMAIN)} == {('node', 3), ('segment', None)}
        assert VALUE in holders(f'{store}/segments')
        cluster.start(3)
        until(lambda: cluster.ready(3) and erase(0) == [], 'something remains', transient=OtherOutcome)
        assert holders(d) == {}, holders(d)


def test_an_erased_pack_stays_deleted_after_a_power_cut(d: str) -> None:
    with broker(d, '--debug-lossy-disk=true') as b:
        b.create('t')
        b.write('t', secret())
        b.erase()
        b.ctl('topic', 'trim', 't', '--to', 'end', '--yes')
        b.erase()
        b.check_gone()


def test_only_trimmed_segments_of_a_live_topic_leave_the_store(d: str) -> None:
    os.mkdir(f'{d}/store')
    url = f'file://{d}/store'
    with broker(d, '--object-store-url', url, '--object-store-local-bytes', '1', '--wal-rotation-ms', '1000') as b:
        b.create('t')
        for values in [VALUE], [b'trimmed', b'beside it'], [b'behind it']:
            b.write('t', raw.batch(values))
            until(lambda: holders(f'{d}/store/segments', marks=tuple(values)), 'no segment has the record')

        # A recovery may have lost such a topic.
        unknown = pathlib.Path(d, 'store/segments/lost/0', f'0-0.{"ab" * 16}-1.segment')
        unknown.parent.mkdir(parents=True)
        unknown.write_bytes(b'records')

        b.ctl('topic', 'trim', 't', '--to', '2', '--yes')
        assert any('inside a segment' in detail for detail in b.erase('batch', 'segment', 'orphan'))
        assert unknown.exists()
        b.check_gone()

    with Daemon(f'{d}/recovered', '--object-store-url', url, '--recover-from', url) as b.daemon:
        assert b.values('t') == ['beside it', 'behind it']
        b.check_gone()


def test_own_partitions_need_the_deleted_keys(d):
    def send(key, value, partition):
        b.ctl('produce', 't', '--json', '-p', str(partition), given=json.dumps({'key': key, 'value': value}).encode())

    with broker(d) as b:
        b.ctl('topic', 'create', 't', '-p', '3', '-c', 'cleanup.policy=compact', '-c', 'delete.retention.ms=0')
        send('alice', VALUE.decode(), 1)
        users = [json.dumps({'key': f'user{n}', 'value': 'x'}) for n in range(30)]
        b.ctl('produce', 't', '--json', '-p', '2', given='\n'.join(users).encode())
        b.seal_and_compact()

        assert 'chronik-ctl erase KEY' in b.erase('unverified-keys')[0]
        assert 'partition 1 at offset 0' in b.ctl('erase', 'bob', 'alice', *KEY, code=BYTES_REMAIN)

        send('alice', None, 1)
        for _ in range(2):
            b.seal_and_compact()
        b.ctl('erase', 'alice', *KEY)
        b.check_gone()


def test_aborted_records_are_listed_until_they_are_trimmed(d):
    with broker(d) as b:
        b.create('t')
        assert open_transaction(b.daemon.kafka, 'shop', 't')(commits=False) == 0

        until(lambda: b.ask('GET /admin/topics/t/partitions')['partitions'][0]['stable'] == 2)
        b.follow_trim(b.erase('aborted')[0])
        b.erase()
        assert not holders(*b.folders, marks=(b'\2k\10open',))
