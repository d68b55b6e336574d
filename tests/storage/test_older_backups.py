"""Records that a short retention or DeleteRecords has deleted come back from a kept backup, through a read-only node.

Each hour keeps its first backup. So the nodes get their records first, and object.store.backup.keep.ms with their next start."""

import contextlib
import datetime
import glob
import os
import pathlib
import re
import shutil
import struct
import subprocess
import time
import urllib.request
from collections.abc import Callable
from typing import Any

from lib import NODES, Cluster, Daemon, manual, raw, run, until
from lib.ctl import ctl, typed
from lib.leaders import at_leader, create, read_all
from lib.members import KEY, whole
from lib.waiting import accepted
from lib.web import ask, url

DELETE_RECORDS = 21
CORRUPT_MESSAGE, POLICY_VIOLATION = 2, 44
KEEP = ['--object-store-backup-keep-ms', '7d']
ADMIN = {'X-API-Key': KEY[1], 'Content-Type': 'application/json'}
TOPICS = ('expired', 'trimmed')
VALUES = [b'record %d ' % n + b'.' * 100000 for n in range(15)] + [b'last']


def options(d: str) -> list[str]:
    os.makedirs(f'{d}/store', exist_ok=True)
    return [
        *KEY,
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
        '--object-store-backup-ms',
        '300',
        '--log-retention-check-interval-ms',
        '100',
        '--offsets-topic-num-partitions',
        '1',
        '--transaction-state-log-num-partitions',
        '1',
        '--group-initial-rebalance-delay-ms',
        '0',
    ]


def at(node: Daemon, what: Callable[[raw.Connection], Any]) -> Any:
    with contextlib.closing(raw.Connection(node.kafka)) as c:
        return what(c)


def fill(c: raw.Connection, topic: str, values: list[bytes], first: int = 0) -> None:
    """As an idempotent producer, so that it may be repeated at another leader."""
    for n, value in enumerate(values, first):
        assert accepted(c.produce(topic, raw.batch([value], producer=(n + 7, 0, 0)))) == n


def trim(c: raw.Connection, topic: str) -> int:
    answer = c.request(
        DELETE_RECORDS, 0, struct.pack('>i', 1) + raw.string(topic) + struct.pack('>iiqi', 1, 0, -1, 30000)
    )
    return struct.unpack('>h', answer[-2:])[0]


def segments(d: str, topic: str) -> list[str]:
    return sorted(glob.glob(f'{d}/store/segments/{topic}/0/*.segment'))


def is_in_packs(d: str, value: bytes) -> bool:
    try:
        return any(value[:100] in pack.read_bytes() for pack in pathlib.Path(d, 'live/packs').glob('0*'))
    except FileNotFoundError:  # A new pack may have taken its records.
        return True


def listing(d: str) -> dict[str, tuple[int, int]]:
    return {str(p): (p.stat().st_size, p.stat().st_mtime_ns) for p in pathlib.Path(d, 'store').rglob('*')}


def kept(d: str) -> list[tuple[str, str]]:
    """The time and the directory of each kept backup, the latest first."""
    return re.findall(
        r'a kept backup is as of (.* UTC), of directory (\S+)', run('backup', 'list', f'{d}/store').stdout
    )


def moment() -> str:
    """A time that has passed."""
    text = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec='milliseconds')
    time.sleep(0.002)
    return text


def restore(d: str, when: str, name: str = 'past') -> 'subprocess.CompletedProcess[str]':
    """Running nodes may delete the backup that is read. Each of them has at most two that are not kept."""
    for _ in range(2 * len(NODES) + 1):
        done = run('backup', 'restore', f'{d}/store', '--at', when, '--data-dir', f'{d}/{name}', timeout=60)
        if 'was deleted while it was read' not in done.stderr:
            break
    return done


def sql(node: Daemon, query: str) -> list[dict]:
    status, answer = ask(node, 'POST /_sql', ADMIN, {'query': query})
    assert status == 200, answer
    return answer['rows']


def runs_a_view(node: Daemon) -> bool:
    with urllib.request.urlopen(url(node, '/metrics')) as metrics:
        return b'chronik_view_rows_total{' in metrics.read()


def make_mistakes(address: str, ask_leader: Callable[[str, Callable[[raw.Connection], Any]], Any]) -> None:
    ctl(address, 'config', 'set', 'expired', 'retention.ms=7', '--yes')
    until(lambda: ask_leader('trimmed', lambda c: trim(c, 'trimmed')) == 0, 'DeleteRecords fails')
    for topic in TOPICS:
        until(
            lambda t=topic: ask_leader(t, lambda c: c.end_offset(t, at=-2)) == (0, len(VALUES)),
            f'{topic} keeps its records',
        )


def check_read_only(past: Daemon) -> None:
    assert re.fullmatch(r'\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ', past.addresses['read-only']), past.line
    status = ask(past, 'GET /admin/status', ADMIN)[1]
    assert (
        time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(status['read_only_ms'] // 1000)) == past.addresses['read-only']
    ), status
    with contextlib.closing(raw.Connection(past.kafka)) as c:
        assert (
            c.produce('trimmed', raw.batch([b'new']))[0]
            == trim(c, 'trimmed')
            == c.create_topic('new')
            == POLICY_VIOLATION
        )
        ctl(past.kafka, 'config', 'set', 'expired', 'retention.ms=7', '--yes', code=1, words=['read-only'])
        ctl(past.kafka, 'topic', 'delete', 'expired', '--yes', code=1)
        status, answer = ask(past, 'POST /_topics/trimmed/records', ADMIN, {'value': 'new'})
        assert status // 100 == 4 and 'read-only' in str(answer), (status, answer)
        for path in '/admin/erase', '/admin/compaction':
            status, answer = ask(past, f'POST {path}', ADMIN)
            assert status == 409 and 'read-only' in answer['error'], (status, answer)
        assert ask(past, 'GET /admin/erase', ADMIN)[1]['state'] == 'idle'
        for topic in TOPICS:
            assert read_all(c, topic, 0) == VALUES
            assert c.end_offset(topic) == (0, len(VALUES))
        until(lambda: c.commit('readers', 'trimmed', 3) is None, 'a group cannot commit')
        assert c.committed('readers', 'trimmed') == 3


def prepare_node(d: str) -> str:
    """Leaves a stopped node that has lost its records. Returns a time before that."""
    with Daemon(f'{d}/live', *options(d)) as live:
        for topic in TOPICS:
            assert at(live, lambda c, t=topic: c.create_topic(t)) == 0
            at(live, lambda c, t=topic: fill(c, t, VALUES[:-1]))
        until(lambda: all(segments(d, t) for t in TOPICS), 'nothing is uploaded')
        until(
            lambda: not is_in_packs(d, VALUES[0]), 'the first record stays on the disk, so a backup would have it too'
        )
        for topic in TOPICS:
            at(live, lambda c, t=topic: fill(c, t, VALUES[-1:], len(VALUES) - 1))
        assert at(live, lambda c: c.create_topic('purged', configs=[('undo.ms', '86400000')])) == 0
        at(live, lambda c: fill(c, 'purged', VALUES[-1:]))
        ctl(live.kafka, 'topic', 'delete', 'purged', '--yes')
        assert at(live, lambda c: c.create_topic('source')) == 0
        sql(live, 'CREATE MATERIALIZED VIEW v AS SELECT _value FROM source')
        until(lambda: runs_a_view(live), 'the view does not run')
        assert live.stop() == 0
    assert not kept(d)
    with Daemon(f'{d}/live', *options(d), *KEEP) as live:
        until(lambda: kept(d), 'no backup is kept')
        before = moment()
        make_mistakes(live.kafka, lambda _, what: at(live, what))
        assert ask(live, 'DELETE /admin/deleted-topics/purged', ADMIN)[0] == 200
        assert live.stop() == 0
    with Daemon(f'{d}/live', *options(d), *KEEP) as live:  # a start sweeps
        assert live.stop() == 0
    return before


def test_a_node_gets_its_records_back(d: str) -> None:
    before = prepare_node(d)
    assert run('backup', 'verify', f'{d}/store').returncode == 0
    objects = listing(d)
    done = restore(d, before)
    assert done.returncode == 0 and 'read-only' in done.stdout, done
    assert pathlib.Path(d, 'past/identity').read_text().startswith('chronik-directory=read-only\n')
    with Daemon(f'{d}/past', *options(d), '--log-retention-ms', '1') as past:
        check_read_only(past)
        assert ask(past, 'DELETE /admin/deleted-topics/purged', ADMIN)[0] // 100 == 4
        assert ask(past, 'POST /admin/deleted-topics/purged/restore', ADMIN, {})[0] == 200
        assert at(past, lambda c: read_all(c, 'purged', 0)) == VALUES[-1:]
        assert [view['state'] for view in sql(past, 'SHOW VIEWS')] == ['offline'] and not runs_a_view(past)
        assert past.stop() == 0
        assert listing(d) == objects
        past.start()
        with Daemon(f'{d}/live', *options(d), *KEEP) as live:
            ctl(live.kafka, 'config', 'set', 'expired', 'retention.ms=-1')
            for topic in TOPICS:
                records = ctl(past.kafka, 'consume', topic, '--json')
                ctl(live.kafka, 'produce', topic, '--json', given=records.encode())
                back = ctl(live.kafka, 'consume', topic)
                assert back.encode().splitlines() == VALUES
            assert live.stop() == 0 and 'failed' not in live.logged(), live.logged()


def test_refusals_and_a_lost_segment(d: str) -> None:
    prepare_node(d)
    for when, code, words in (('2001-01-01', 1, 'no backup of that time'), ('yesterday', 2, 'takes a time')):
        done = restore(d, when)
        assert done.returncode == code and words in done.stderr, done
    first = min(glob.glob(f'{d}/store/backup/*/kept/*'))
    when = datetime.datetime.fromtimestamp(
        (int(first.rsplit('-t', 1)[1]) + 0.5) / 1000, datetime.timezone.utc
    ).isoformat(timespec='milliseconds')
    assert when[:19].replace('T', ' ') + ' UTC' == kept(d)[-1][0]
    assert restore(d, kept(d)[-1][0], 'printed').returncode == 0
    assert 'has data' in restore(d, when, 'live').stderr

    with Daemon(f'{d}/printed', *options(d)) as past:
        assert past.stop() == 0
    objects = listing(d)
    start = ['start', '--data-dir', f'{d}/printed', '--kafka-port', '0', '--http-port', '0', '--bind-addr', '127.0.0.1']
    assert 'set object.store.url' in run(*start).stderr
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:  # only for its ports
        refused = run(
            'start',
            '--data-dir',
            f'{d}/printed',
            '--node-id',
            '1',
            '--cluster-peers',
            cluster.peers(1),
            '--http-port',
            '0',
            '--bind-addr',
            '127.0.0.1',
            *options(d),
        )
    assert 'without cluster.peers' in refused.stderr, refused
    pathlib.Path(d, 'printed/accept-loss').touch()
    assert 'cannot take the store over' in run(*start, *options(d)).stderr
    assert listing(d) == objects

    lost = segments(d, 'trimmed')[0]
    os.remove(lost)
    done = restore(d, when)
    assert done.returncode == 0 and 'segments/trimmed/0/ lacks 1 of' in done.stdout, done
    with Daemon(f'{d}/past', *options(d)) as past:
        error = at(past, lambda c: c.fetch('trimmed', 0))[0]
        assert error == CORRUPT_MESSAGE and past.says(os.path.basename(lost)), (error, past.logged())
        answer = ask(past, 'POST /_sql', ADMIN, {'query': 'SELECT max(length(_value)) FROM trimmed'})[1]
        assert 'gone from the object store' in answer['error'], answer
        assert at(past, lambda c: read_all(c, 'expired', 0)) == VALUES


def quiet_node(d: str) -> Daemon:
    """A node that makes backups only when it is asked to."""
    os.makedirs(f'{d}/store', exist_ok=True)
    return Daemon(f'{d}/live', *KEY, '--object-store-url', f'file://{d}/store', '--object-store-backup-ms', '1h')


def ask_chronikd(node: Daemon, *words: str) -> 'subprocess.CompletedProcess[str]':
    return run(*words, *KEY, '--http-port', node.addresses['http'].split(':')[1], timeout=60)


def recipe() -> list[str]:
    """The manual's commands that copy records back."""
    text = manual.text('chronik-recovery.7', 'Getting deleted records back').split('\n### ')[0]
    return re.findall(r'^ *(chronik-ctl .*)', text.replace('|\n', '|'), re.MULTILINE)


def test_the_manual_undoes_a_partial_trim_from_the_backup_before_the_newest(d: str) -> None:
    values = [b'%d' % n for n in range(1300)]
    with quiet_node(d) as live:
        assert at(live, lambda c: c.create_topic('orders')) == 0
        assert at(live, lambda c: c.produce('orders', raw.batch(values))) == (0, 0)
        assert ask_chronikd(live, 'backup', 'now').returncode == 0
        before = moment()
        ctl(live.kafka, 'topic', 'trim', 'orders', '--to', '1200', '--yes')
        assert ask_chronikd(live, 'backup', 'now').returncode == 0
        assert 'an earlier backup is as of' in run('backup', 'list', f'{d}/store').stdout
        done = restore(d, before)
        assert done.returncode == 0, done
        shutil.copytree(f'{d}/store', f'{d}/copy/store')
        with Daemon(f'{d}/past', *options(d)) as past:
            said = [typed(live.kafka, command.replace('localhost:19092', past.kafka)) for command in recipe()]
            assert [code for _, code in said] == [0, 0, 0] and re.search(r' 1200 +1300$', said[1][0], re.MULTILINE), (
                said
            )
            assert ctl(live.kafka, 'consume', 'orders').encode().split() == values[1200:] + values[:1200]
            for words in (
                ('topic', 'trim', 'orders', '--to', 'end', '--yes'),
                ('produce', 'orders', 'new'),
                ('topic', 'delete', 'orders', '--yes'),
            ):
                ctl(past.kafka, *words, code=1, words=['read-only'])
            for verb in 'backup', 'compact':
                done = ask_chronikd(past, verb, 'now')
                assert done.returncode == 1 and 'read-only' in done.stderr, done

    # Another directory's backups may be those of a replaced node.
    shutil.copytree(f'{d}/copy/store', f'{d}/two')
    (own,) = pathlib.Path(d, 'two/backup').iterdir()
    shutil.copytree(own, own.with_name('A' * 22))
    listed = run('backup', 'list', f'{d}/two').stdout
    assert listed.count('only a newer backup of that directory deletes it') == 2
    assert 'Those of a replaced or removed node stay' in listed

    # A list that has arrived late names deleted parts.
    earlier = pathlib.Path(min(glob.glob(f'{d}/copy/store/backup/*/lists/*')))
    name = earlier.read_text().splitlines()[1].split()[0]
    for part in earlier.parents[1].glob(f'parts/{name}-*'):
        part.unlink()
    assert 'an earlier backup' not in run('backup', 'list', f'{d}/copy/store').stdout
    assert 'no backup of that time' in restore(f'{d}/copy', before).stderr


def test_forms_of_time(d: str) -> None:
    with quiet_node(d) as live:
        assert live.stop() == 0
    first_ms = min(int(path.rsplit('-t', 1)[1]) for path in glob.glob(f'{d}/store/backup/*/lists/*'))
    earliest = time.strftime('its earliest backup is as of %Y-%m-%d %H:%M:%S UTC', time.gmtime(first_ms // 1000))
    for n, (zone, minutes) in enumerate(
        (('+00', 0), ('-05', -300), (' +02', 120), (' +0530', 330), (' -03:30', -210), (' UTC', 0))
    ):
        for ms, code in (first_ms - 1, 1), (first_ms, 0):
            when = (
                time.strftime('%Y-%m-%d %H:%M:%S', time.gmtime(ms // 1000 + minutes * 60)) + f'.{ms % 1000:03}456{zone}'
            )
            done = restore(d, when, f'past{n}')
            assert (
                done.returncode == code and (earliest in done.stdout) == bool(code) and 'future' not in done.stderr
            ), done
    for n, (when, code, words) in enumerate(
        (
            ('0s', 0, ''),
            ('1w', 1, 'no backup of that time'),
            ('2999-01-01', 0, 'in the future'),
            ('2026-03-01 09:14+1', 2, 'an age such as 2h'),
            ('2026-03-01 09:14+01:', 2, 'such as'),
        )
    ):
        done = restore(d, when, f'other{n}')
        assert done.returncode == code and words in done.stderr, done


def test_a_restore_asks_before_it_takes_the_store_over(d: str) -> None:
    with quiet_node(d) as live:
        assert live.stop() == 0
    objects = listing(d)
    command = f'chronikd backup restore {d}/store --data-dir {d}/new'
    seen, code = typed('', command, 'n\n')
    assert code == 1 and 'will stop' in seen and '--at' in seen, seen

    seen, code = typed('', f'{command} </dev/null', '')
    assert code == 1 and '--yes' in seen and '--at' in seen, seen
    assert listing(d) == objects and not os.path.exists(f'{d}/new')

    for n, (rest, answer, warns) in enumerate((('', 'y\n', True), ('--yes', '', False)), 1):
        seen, code = typed('', f'{command}{n} {rest}', answer)
        assert code == 0 and ('--at' in seen) == warns and ('[y/N]' in seen) == bool(answer), seen
        assert glob.glob(f'{d}/store/backup/*/recovered-{n}')


def test_a_damaged_list_stops_the_sweep_and_0_ends_the_keeping(d: str) -> None:
    before = prepare_node(d)
    path = pathlib.Path(min(glob.glob(f'{d}/store/backup/*/kept/*')).replace('/kept/', '/lists/'))
    text = path.read_bytes()
    path.write_bytes(text[:-2] + b'?\n')
    with Daemon(f'{d}/live', *options(d), *KEEP) as live:
        assert live.stop() == 0
    assert 'the list is damaged' in run('backup', 'verify', f'{d}/store').stderr
    path.write_bytes(text)
    assert restore(d, before).returncode == 0
    with Daemon(f'{d}/live', *options(d)) as live:
        assert live.says('To keep them: start with object.store.backup.keep.ms=604800000'), live.logged()
        assert live.stop() == 0 and path.exists(), 'LOST to a forgotten option'
    with Daemon(f'{d}/live', *options(d), '--expiry-grace-ms=0'):
        until(lambda: not glob.glob(f'{d}/store/backup/*/kept/*') and not path.exists(), 'the backup is still kept')


def test_a_cluster_gets_its_records_back(d: str) -> None:
    with contextlib.closing(Cluster(d, relayed=False, options=options(d))) as cluster:
        cluster.start_all()
        for topic in TOPICS:
            create(cluster, topic, 1, 3)
            at_leader(cluster, topic, 0, lambda c, t=topic: fill(c, t, VALUES[:-1]))
        until(lambda: all(segments(d, t) for t in TOPICS), 'nothing is uploaded')
        for topic in TOPICS:
            at_leader(cluster, topic, 0, lambda c, t=topic: fill(c, t, VALUES[-1:], len(VALUES) - 1))
        cluster.kill(*NODES)
        cluster.options = [*cluster.options, *KEEP]
        cluster.start(1)  # the others take the value from the metadata
        cluster.start(2, without=KEEP)
        cluster.start(3, without=KEEP)
        cluster.start_all()
        until(lambda: len({directory for _, directory in kept(d)}) == 3, 'a node keeps no backup')
        cluster.said(2, 'object.store.backup.keep.ms (604800000 there, 0 here)')
        before = moment()
        make_mistakes(cluster.address, lambda topic, what: at_leader(cluster, topic, 0, what))

        done = restore(d, before)
        assert done.returncode == 0, done
        with Daemon(f'{d}/past', *options(d)) as past:
            check_read_only(past)
            at_leader(
                cluster,
                'trimmed',
                0,
                lambda c: fill(c, 'trimmed', at(past, lambda p: read_all(p, 'trimmed', 0)), len(VALUES)),
            )
        assert not glob.glob(f'{d}/store/backup/*/recovered-1') and len(os.listdir(f'{d}/store/backup')) == 3
        whole(cluster, 1, NODES)
        cluster.kill(*NODES)

    assert kept(d)  # opening the store deletes the unfinished files of the killed nodes
    objects = listing(d)
    shutil.rmtree(f'{d}/past')
    assert restore(d, before).returncode == 0
    with Daemon(f'{d}/past', *options(d)) as past:
        check_read_only(past)
        assert past.stop() == 0
    assert listing(d) == objects
