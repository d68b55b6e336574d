"""The table of problems. A case provokes its codes, yields the node that has them, and then applies their remedy.

Where the remedy is a restart with other options, the case yields the new node, too."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import tempfile
import time
import types

from lib import (
    CHRONIKD,
    ROOT,
    Cluster,
    Daemon,
    clean_env,
    copies,
    leaders,
    links,
    members,
    queues,
    raw,
    reserve,
    run,
    scheduled,
    secured,
    security,
    tokens,
    until,
    web,
)
from lib.clock import Clock
from lib.ctl import CTL
from lib.messages import call
from lib.mixed import Mixed
from lib.modelled_topic import Topic
from lib.ordered import OrderedQueue
from lib.outdated import outdate
from lib.unpacked import unpack

KEY = {'X-API-Key': links.KEY}
KEY_FLAG = ['--admin-api-key', links.KEY]
SEVERITIES = {
    code: severity.lower()
    for code, severity in re.findall(
        r'X\(\w+, "(.*?)", (\w+),', pathlib.Path(ROOT, 'lib/platform/problem/kinds.h').read_text()
    )
}
EXIT_CODES = {'unfit': 3, 'warning': 4, 'error': 5}
EARLIEST_LOCAL = -4
CASES = {}


def case(*codes, quick=False, where='everywhere', ends_in_log=True):
    """where: 'log' for a node that serves no status then; 'check' for findings that only a check makes."""

    def register(steps):
        CASES[steps.__name__] = types.SimpleNamespace(
            steps=steps, codes=codes, quick=quick, where=where, ends_in_log=ends_in_log
        )
        return steps

    return register


class World(contextlib.ExitStack):
    """The nodes of a case, and their faults."""

    def __init__(self, d):
        super().__init__()
        self.d, self.data, self.store = d, f'{d}/data', f'{d}/objects'
        os.mkdir(self.store)

    def faulty_env(self):
        libraries = [f'{self.d}/{name}.so' for name in ('mount_faults', 'disk_faults')]
        for path in libraries:
            source = f'{ROOT}/tests/lib/{pathlib.Path(path).stem}.c'
            subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', path, source], check=True)
        return clean_env(LD_PRELOAD=' '.join(libraries), DISK_FAULTS=f'{self.d}/disk')

    @contextlib.contextmanager
    def fault(self, name, content=''):
        path = pathlib.Path(self.d, f'disk.{name}')
        path.write_text(content)
        try:
            yield
        finally:
            path.unlink(missing_ok=True)

    def node(self, *options, data=None, **more):
        return self.enter_context(Daemon(data or self.data, *KEY_FLAG, *options, **more))

    def faulty_node(self, *options):
        b = self.node('--wal-rotation-size', '1MB', *options, env=self.faulty_env())
        links.fill(b, 't', 1)
        return b

    def tiered_node(self):
        """The first records of t are only in the store."""
        b = self.faulty_node(
            f'--object-store-url=file://{self.store}', '--object-store-local-bytes=1', '--object-store-backup-ms=500'
        )
        until(lambda: write(b, 3) and web.metric(b, 'chronik_store_evicted_bytes_total') > 1e6)
        assert b.stop() == 0
        b.start()

        # Evicted packs that were not yet deleted at the stop are back for a moment.
        until(lambda: first_local_offset(b) > 0)
        return b

    def cluster(self, *options):
        c = self.enter_context(contextlib.closing(Cluster(self.d, False, [*KEY_FLAG, *options])))
        c.start_all()
        leaders.create(c, 't', 1, 3)
        return c


def member(cluster, node):
    return types.SimpleNamespace(
        addresses={'http': f'127.0.0.1:{members.http_port(cluster, node)}'}, logged=lambda: cluster.log(node)
    )


def first_local_offset(b):
    topics = [{'Name': 't', 'Partitions': [{'CurrentLeaderEpoch': -1, 'Timestamp': EARLIEST_LOCAL}]}]
    with contextlib.closing(raw.Connection(b.kafka)) as c:
        return call(c, 'ListOffsets', 8, ReplicaId=-1, Topics=topics)['Topics'][0]['Partitions'][0]['Offset']


def write(b, count=1, value=b'x' * 100_000):
    """Returns whether all were acknowledged."""
    data = raw.batch([value])
    with contextlib.closing(raw.Connection(b.kafka)) as c:
        return all(c.produce('t', data, timeout_ms=500)[0] == 0 for _ in range(count))


def flip(data, text):
    for path in pathlib.Path(data).glob('*/*'):
        if path.is_file() and text in (content := path.read_bytes()):
            path.write_bytes(content.replace(text, text.lower()))


def get(b, path, headers=KEY):
    return secured.ask(b, f'GET {path}', headers, tls=getattr(b, 'tls', None)).body


def sql(b, statement):
    answer = secured.ask(b, 'POST /_sql', KEY, {'query': statement})
    assert answer.status == 200, answer


def ctl(b, *words):
    port = b.addresses['http'].rpartition(':')[2]
    argv = [CTL, *words, '--http-port', port, *KEY_FLAG, *getattr(b, 'ctl_flags', ())]
    return subprocess.run(argv, capture_output=True, text=True, env=clean_env(), timeout=60, check=False)


def kafka_ctl(b, *words):
    subprocess.run([CTL, '-b', b.kafka, *words], env=clean_env(), timeout=60, check=True)


def entries(b, code, path='/admin/status'):
    return [p for p in get(b, path)['notes' if SEVERITIES[code] == 'note' else 'problems'] if p['code'] == code]


def count_in_metric(b, code):
    series = f'\nchronik_problems{{code="{code}",severity="{SEVERITIES[code]}"}} '
    return int(get(b, '/metrics').decode().split(series)[1].split()[0])


def slowly(condition, b):
    return until(lambda: condition() or time.sleep(0.2), b.logged)


def see_note(b, code):
    slowly(lambda: re.search(rf'(?m)^\S+ info .* \[{code}\]$', b.logged()), b)
    for path in '/admin/status', '/admin/check':
        assert entries(b, code, path) and code not in str(get(b, path)['problems'])

    check = ctl(b, 'check')
    assert f'note {code}, on node' in check.stderr and code not in check.stdout, check
    assert check.returncode == max(EXIT_CODES[s] for s in re.findall(r'(?m)^\w+', check.stdout)), check
    assert code not in get(b, '/metrics').decode()


def see(b, code, where):
    severity = SEVERITIES[code]
    if severity == 'note':
        see_note(b, code)
        return

    if where != 'check':  # first, so the node has to find it unasked
        slowly(lambda: re.search(rf'(?m)^\S+ {severity[:4]}\w* .* \[{code}\]$', b.logged()), b)
    if where == 'log':
        return

    entry = slowly(lambda: entries(b, code, '/admin/check'), b)[0]
    assert entry['severity'] == severity and entry['cause'] and entry['since_ms'] > 0, entry
    check = ctl(b, 'check')
    assert f'{severity} {code}, on node' in check.stdout and entry['remedy'] in check.stdout, check
    assert check.returncode == max(EXIT_CODES[s] for s in re.findall(r'(?m)^\w+', check.stdout)), check

    if where == 'everywhere':
        assert count_in_metric(b, code) == len(entries(b, code)) > 0
        assert f'{severity} {code}, since' in ctl(b, 'cluster', 'status').stdout
        assert f'{entry["remedy"]} [{code}]' in b.logged()


def play(d, name):
    c = CASES[name]
    with World(d) as world, contextlib.closing(c.steps(world)) as steps:
        b = next(steps)
        for code in c.codes:
            see(b, code, c.where)

        b = next(steps, b)
        for code in c.codes:
            slowly(lambda: not entries(b, code, '/admin/check'), b)
            if c.where != 'check':
                assert not entries(b, code) and (SEVERITIES[code] == 'note' or count_in_metric(b, code) == 0)
                until(lambda: not c.ends_in_log or f'[{code} ended after' in b.logged(), b.logged)


# ---- disks ----


@case('fenced', where='log', ends_in_log=False)
def a_failed_write(w):
    b = w.faulty_node()
    with w.fault('failing', '/wal/'):
        with contextlib.suppress(ConnectionError):
            write(b)
        yield b
        assert b.process.wait() == 3
    b.start()


@case('restart-loop', ends_in_log=False)
def failed_writes_and_a_kill(w):
    b = w.faulty_node()
    for _ in range(2):
        with w.fault('failing', '/wal/'):
            with contextlib.suppress(ConnectionError):
                write(b)
            assert b.process.wait() == 3
        b.start()
        assert not entries(b, 'restart-loop')

    b.kill()
    b.start()
    yield b

    assert b.stop() == 0
    b.start()


@case('disk-hung')
def a_hung_disk(w):
    b = w.faulty_node()
    with w.fault('hung'):
        assert not write(b)
        yield b


@case('disk-full', 'disk-unwritable', quick=True)
def a_full_disk(w):
    b = w.faulty_node()
    with w.fault('full'):
        assert not write(b)
        yield b
        assert get(b, '/admin/status')['nodes'][0]['state'] == 'full' and 'chronik-ctl topic trim' in b.logged()


@case('disk-low')
def a_low_disk(w):
    b = w.faulty_node()
    with w.fault('used', 'x' * 95):
        yield b
        assert (web.metric(b, 'chronik_disk_free_bytes'), web.metric(b, 'chronik_disk_size_bytes')) == (
            5 << 30,
            100 << 30,
        )
    w.enter_context(w.fault('used', 'x' * 50))


@case('disk-reclaimable')
def a_deleted_quarter_of_a_pack(w):
    b = w.node('--undo-ms', '0', env=w.faulty_env())  # Small files would be merged, which frees the space.
    w.enter_context(w.fault('used', 'x' * 50))
    c, batch = raw.Connection(b.kafka), raw.batch([bytes(50000)])
    assert c.create_topic('t') == c.create_topic('gone') == 0
    for topic in ('t', 't', 't', 'gone') * 30:
        assert c.produce(topic, batch)[0] == 0

    assert b.stop() == 0
    b.start()
    until(lambda: web.metric(b, 'chronik_packs_live_bytes') > 120 * 50000)
    until(lambda: not web.metric(b, 'chronik_packs_unsorted'))
    call(raw.Connection(b.kafka), 'DeleteTopics', 5, TopicNames=['gone'], TimeoutMs=30000)
    yield b
    call(raw.Connection(b.kafka), 'DeleteTopics', 5, TopicNames=['t'], TimeoutMs=30000)


@case('disk-stalled')
def a_stalled_job(w):
    b = w.faulty_node()
    with w.fault('blocked', '/packs'):
        write(b, 20)
        yield b


@case('disk-stalled')
def a_stalled_statement(w):
    b = w.faulty_node('--sql-memory-bytes', '16MiB')
    rows = 'WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 30000)'
    query = f"{rows} SELECT i || '{'x' * 1000}' AS x FROM c ORDER BY x"
    with w.fault('blocked', '.scratch'), contextlib.closing(http.client.HTTPConnection(b.addresses['http'])) as c:
        c.request('POST', '/_sql', json.dumps({'query': query, 'timeout_secs': 600}), KEY)
        yield b
        assert [p['subject'] for p in entries(b, 'disk-stalled')] == ['query']


@case('disk-slow')
def a_disk_whose_fsyncs_take_six_seconds(w):
    b = w.faulty_node()
    c = raw.Connection(b.kafka)
    with w.fault('slow', 'x' * 6):
        for _ in range(3):
            assert c.produce('t', raw.batch([b'x']))[0] == 0
        until(lambda: entries(b, 'disk-slow') or c.produce('t', raw.batch([b'x'])) is None)
        yield b
    assert b.logged().count('[disk-hung]') == 1


@case('disk-slow')
def a_slow_disk(w):
    b = w.faulty_node()
    with w.fault('slow'):
        c = raw.Connection(b.kafka)
        until(lambda: c.produce('t', raw.batch([b'x']))[0] == 0 and '[disk-slow]' in b.logged())
        yield b


@case('packs-failing')
def failing_packs(w):
    b = w.faulty_node()
    with w.fault('failing', '/packs/'):
        write(b, 20)
        yield b


@case('index-failing')
def an_unwritable_index(w):
    b = w.faulty_node()
    with w.fault('failing', '/index/'):
        kafka_ctl(b, 'config', 'set', 't', 'searchable=true')
        write(b, 30)
        yield b


@case('compaction-failing')
def a_failing_compaction(w):
    b = w.faulty_node('--log-cleaner-backoff-ms', '200')
    c = raw.Connection(b.kafka)
    data = raw.batch([b'x' * 100_000], key=b'k')
    until(lambda: c.produce('t', data)[0] == 0 and len(list(pathlib.Path(w.data).glob('packs/*.pack'))) > 1)
    with w.fault('failing', '/packs/'):
        kafka_ctl(b, 'config', 'set', 't', 'cleanup.policy=compact', 'segment.ms=1', '-y')
        yield b


@case('compaction-partial')
def a_compacted_topic_with_segments(w):
    b = w.tiered_node()
    kafka_ctl(b, 'config', 'set', 't', 'cleanup.policy=compact,delete', '-y')
    yield b
    kafka_ctl(b, 'topic', 'trim', 't', '--to', 'end', '-y')


@case('gap-at-end')
def a_table_whose_last_record_is_erased(w):
    b = w.node()
    table = Topic(b, 't')
    table.create({'cleanup.policy': 'compact', 'delete.retention.ms': '0'})
    table.write('a b -b')
    for _ in range(2):
        done = run('compact', 'now', '--http-port', b.addresses['http'].rpartition(':')[2], *KEY_FLAG)
    assert 'partition 0 of topic t has no record at its last offset, 2' in done.stdout, done
    yield b
    table.write('c')


def hung_start(w, *fault, answers=True):
    before = w.faulty_node()
    assert before.stop() == 0
    port, log = w.enter_context(reserve()).getsockname()[1], pathlib.Path(w.d, 'log')
    b = types.SimpleNamespace(addresses={'http': f'127.0.0.1:{port}'}, logged=log.read_text)
    argv = [CHRONIKD, '--data-dir', w.data, '--bind', '127.0.0.1', '--kafka-port=0', f'--http-port={port}', *KEY_FLAG]

    with w.fault(*fault), log.open('w') as out:
        w.callback(w.enter_context(subprocess.Popen(argv, stdout=out, stderr=out, env=before.env)).kill)
        yield b
        if answers:
            assert web.ask(b, 'GET /health') == (200, {'status': 'hung'}) and web.ask(b, 'GET /ready')[0] == 503
    until(lambda: web.ask(b, 'GET /ready')[0] == 200)


@case('start-stalled', where='log')
def a_start_that_cannot_read(w):
    yield from hung_start(w, 'blocked', '/wal/')


@case('start-stalled', where='log')
def a_start_that_cannot_sync(w):
    yield from hung_start(w, 'hung')


@case('disk-unwritable', where='log')
def a_start_without_space(w):
    yield from hung_start(w, 'full', answers=False)


@case('data-damaged', 'partition-leaderless', ends_in_log=False)
def a_flipped_bit(w):
    b = w.node()
    links.fill(b, 't', 1)
    assert write(b, 1, b'MARK') and write(b, 3, b'later') and b.stop() == 0
    flip(w.data, b'MARK')
    b.start()
    yield b

    assert [p['subject'] for p in entries(b, 'data-damaged')] == ['t']
    assert web.metric(b, 'chronik_partitions_leaderless') == 1 and web.metric(b, 'chronik_damaged_places_total') > 0
    assert b.stop() == 0 and run('fsck', 'cut', '-d', w.data).returncode == 0
    b.start()


# ---- clusters ----


@case('node-down', 'under-replicated')
def a_dead_node(w):
    c = w.cluster()
    leader = until(lambda: max(leaders.partitions(c, 1, 't')[0][0], 0))
    others = {1, 2, 3} - {leader}
    before = sum(members.metric(c, n, 'chronik_elections_total') for n in others)
    c.kill(leader)
    yield member(c, min(others))

    assert sum(members.metric(c, n, 'chronik_elections_total') for n in others) > before
    assert f'node-down, on nodes {min(others)} {max(others)},' in ctl(member(c, min(others)), 'check').stdout
    c.start_all()


def grown_cluster(w, *options):
    c = w.enter_context(contextlib.closing(Cluster(w.d, False, [*KEY_FLAG, *options])))
    c.start(1, alone=True)
    until(lambda: c.ready(1))
    c.start(2)
    c.start(3)

    begun = ctl(member(c, 1), 'cluster', 'add-node', '2', '--cluster-peers', c.peers(1))
    assert 'cluster.peers' in begun.stderr, begun
    for node in 2, 3:
        until(lambda n=node: ctl(member(c, 1), 'cluster', 'add-node', str(n)) and c.ready(n))
    return c


@case('peers-unset', where='check')
def a_first_node_without_peers(w):
    c = grown_cluster(w)
    yield member(c, 2)

    c.end(1, signal.SIGTERM)
    c.start_all()
    until(lambda: not entries(member(c, 2), 'node-unchecked', '/admin/check'))


@case('old-administrator', quick=True, where='check')
def a_user_of_an_earlier_release(w):
    os.mkdir(w.data)
    unpack(f'{ROOT}/tests/unit/data/directory-7.txt', w.data)
    first = w.node(*secured.RIGHTS)
    any_acl = dict.fromkeys(('ResourceTypeFilter', 'PatternTypeFilter', 'Operation', 'PermissionType'), 1)
    any_acl |= dict.fromkeys(('ResourceNameFilter', 'PrincipalFilter', 'HostFilter'))
    call(secured.connect(first, 'alice'), 'DeleteAcls', 3, Filters=[any_acl])
    assert not entries(first, 'old-administrator', '/admin/check') and first.stop() == 0

    b = w.node(*secured.USERS)
    assert secured.ask(b, 'POST /admin/users', KEY, {'user': 'kept', 'password': 'secret'}).status == 201
    assert secured.ask(b, 'POST /admin/users', secured.basic('kept'), {'user': 'new', 'password': 'x'}).status == 201
    assert [p['subject'] for p in entries(b, 'old-administrator', '/admin/check')] == ['User:kept']
    yield b

    assert b.stop() == 0
    yield w.node(*secured.USERS, '--super-users', 'User:kept')


@case('foreign-cluster')
def a_second_cluster(w):
    c = w.cluster()
    c.kill(1)
    shutil.rmtree(c.path(1, 'data'))
    c.start(1, alone=True)
    yield member(c, 2)
    c.kill(1)


@case('address-shared')
def two_nodes_with_one_address(w):
    c = w.cluster()
    restart(c, (3,), '--advertised-addr', c.address_of(2))
    yield member(c, 2)
    restart(c, (3,))


@case('move-waiting')
def a_move_to_a_dead_node(w):
    c = w.cluster()
    until(lambda: members.whole(c, 1, [1, 2, 3]))
    c.kill(3)
    until(lambda: all(entries(member(c, n), 'node-down') for n in (1, 2)))
    with copies.connection(c, 1) as connection:
        copies.reassign(connection, 3, 't')

    yield until(lambda: next(member(c, n) for n in (1, 2) if entries(member(c, n), 'move-waiting')))
    c.start_all()


@case('snapshot-stalled')
def a_throttled_snapshot(w):
    c = w.cluster('--wal-rotation-size=1MB')
    copies.fill(c, 1, 6)
    with copies.connection(c, 1) as connection:
        copies.throttle(connection, 1)
        copies.reassign(connection, 2)
        yield member(c, 2)
        copies.throttle(connection, 1 << 30)


@case('majority-lost')
def two_of_three_replicas_removed(w):
    c = w.enter_context(contextlib.closing(Cluster(w.d, False, KEY_FLAG, founders=(1, 2, 3, 4, 5))))
    c.start_all()
    assert leaders.create_on(c, 't', [3, 4, 5], 30000) == 0
    append(c, 't', b'x')
    until(lambda: members.whole(c, 3, [1, 2, 3, 4, 5]))
    c.kill(4, 5)

    b = member(c, 3)
    for node in '45':
        slowly(lambda n=node: ctl(b, 'cluster', 'remove-node', n, '--accept-loss', '--yes').returncode == 0, b)
    yield b

    slowly(lambda: 'is being removed, and waits' in str(entries(b, 'move-waiting', '/admin/check')), b)
    slowly(lambda: ctl(b, 'cluster', 'recover', '--lost', '4,5', '--yes').returncode == 0, b)


@case('upgrade-blocked')
def nodes_of_a_release_before_0_1_6(w):
    c = w.enter_context(contextlib.closing(Cluster(w.d, True, KEY_FLAG)))
    c.start_all()
    outdate(c, {2, 3})
    yield member(c, 1)
    outdate(c, ())


@case('node-unchecked', where='check')
def a_paused_node(w):
    c = w.cluster()
    c.pause(3)
    yield member(c, 1)
    c.resume(3)


@case('no-majority', 'partition-leaderless')
def two_dead_nodes(w):
    c = w.cluster()
    until(lambda: members.whole(c, 1, [1, 2, 3]))
    c.kill(2, 3)
    yield member(c, 1)
    c.start_all()


def restart(c, nodes, *options):
    c.kill(*nodes)
    c.options = [*KEY_FLAG, *options]
    c.start_all()


@case('node-refused')
def another_secret(w):
    c = w.cluster('--cluster-secret', 'a' * 32)
    restart(c, (2, 3), '--cluster-secret', 'b' * 32)
    yield member(c, 1)
    restart(c, (2, 3), '--cluster-secret', 'a' * 32)


@case('node-key-unknown', where='log')
def a_lost_key(w):
    c = w.cluster('--debug-cluster-keys')
    c.end(2, signal.SIGTERM)
    os.unlink(c.path(2, 'data/identity.pem'))
    c.start(2)
    yield types.SimpleNamespace(logged=lambda: c.log(2))

    until(lambda: ctl(member(c, 1), 'cluster', 'replace-node', '2').returncode == 0)
    until(lambda: c.ready(2))
    yield member(c, 2)


@case('clear-text', 'upgrade-due')
def a_node_of_0_1_6(w):
    c = w.enter_context(contextlib.closing(Mixed(w.d)))
    c.options, c.own_options, c.earlier = KEY_FLAG, ['--debug-cluster-keys'], {3}
    c.start_all()
    yield member(c, 1)

    c.upgrade(3)
    until(lambda: ctl(member(c, 1), 'cluster', 'upgrade').returncode == 0)


@case('options-differ')
def another_retention(w):
    c = w.cluster()
    restart(c, (3,), '--log-retention-hours', '5')
    yield member(c, 1)
    restart(c, (3,))


def append(c, topic, value):
    leaders.at_leader(c, topic, 0, lambda connection: connection.produce(topic, raw.batch([value]))[0] == 0)


@case('replica-damaged')
def a_damaged_replica(w):
    c = w.cluster()
    c.kill(3)  # so node 1 has the records, and its repair waits
    for value in b'MARK', b'later', b'last':
        append(c, 't', value)
    c.end(1, signal.SIGTERM)
    flip(c.path(1, 'data'), b'MARK')
    c.start(1)
    until(lambda: c.ready(1))
    yield member(c, 1)
    c.start_all()


@case('node-halted')
def an_older_directory(w):
    c = w.cluster()
    data = c.path(3, 'data')
    assert leaders.create_on(c, 'single', [3], 30000) == 0
    c.end(3, signal.SIGTERM)
    shutil.copytree(data, f'{w.d}/older')
    c.start_all()
    append(c, 'single', b'new')
    leaders.create(c, 'later', 3, 3)
    until(lambda: members.whole(c, 1, [1, 2, 3]))

    c.end(3, signal.SIGTERM)
    os.rename(data, f'{w.d}/right')
    os.rename(f'{w.d}/older', data)
    c.start_all()
    yield member(c, 1)

    c.end(3, signal.SIGTERM)
    shutil.rmtree(data)
    os.rename(f'{w.d}/right', data)
    c.start_all()


# ---- object stores ----


@case('read-failing', 'upload-failing', 'backup-failing', 'store-failing')
def an_absent_store(w):
    b = w.tiered_node()
    os.rename(w.store, f'{w.d}/away')
    write(b, 25)
    refusal = secured.ask(b, 'POST /_sql', KEY, {'query': 'SELECT max(length(_value)) FROM t'})
    assert 'object store' in str(refusal.body) and 'disk has failed' not in str(refusal.body)
    yield b

    assert web.metric(b, 'chronik_damaged_places_total') == 0
    os.rename(f'{w.d}/away', w.store)


@case('backup-store-full')
def a_full_store(w):
    b = w.faulty_node(f'--object-store-url=file://{w.store}', '--object-store-backup-ms=500')
    with w.fault('nospace', '/objects/'):
        write(b)
        yield b


@case('backup-repaired', ends_in_log=False)
def a_lost_object(w):
    b = w.node(f'--object-store-url=file://{w.store}', '--object-store-backup-ms=500')
    assert ctl(b, 'backup', 'now').returncode == 0
    for path in list(pathlib.Path(w.store).glob('backup/*/parts/identity@*')):
        path.unlink(missing_ok=True)
    yield b

    assert b.stop() == 0
    b.start()


@case('backup-throttled', ends_in_log=False)
def a_low_upload_rate(w):
    store = f'--object-store-url=file://{w.store}', '--object-store-backup-ms=500'
    b = w.node(*store, '--object-store-upload-rate=100000')
    links.fill(b, 't', 1)
    until(lambda: write(b, 50))
    yield b

    b.kill()
    yield w.node(*store)


@case('store-stalled', 'backup-old')
def a_hung_store(w):
    b = w.tiered_node()
    with w.fault('blocked', '/objects'):
        write(b)
        yield b


@case('store-lacking', ends_in_log=False)
def a_forgotten_store(w):
    first = w.tiered_node()
    assert first.stop() == 0
    os.rename(w.store, f'{w.d}/away')
    b = w.node()
    yield b

    assert b.stop() == 0
    os.rename(f'{w.d}/away', w.store)
    first.start()
    yield first


# ---- clocks and certificates ----


@case('clock-jumped')
def a_clock_ahead(w):
    clock = Clock(w.d)
    b = w.node(env=clock.env)
    clock.set(days=30)
    yield b
    clock.set()


@case('clock-differs')
def one_clock_of_three_ahead(w):
    c, clock = w.cluster(), Clock(w.d)
    c.env = clock.env
    restart(c, (3,))
    clock.set(minutes=10)
    yield member(c, 3)

    assert [p['node_id'] for p in entries(member(c, 1), 'clock-differs', '/admin/check')] == [3]
    clock.set()


@case('timestamps-refused')
def a_clock_behind(w):
    clock = Clock(w.d)
    b = w.node(env=clock.env)
    links.fill(b, 't', 1)
    clock.set(days=-1)
    assert not write(b)
    yield b

    clock.set()
    assert write(b, 1, b'timely')


def tls_node(w, **more):
    options, tls = security.certificate(w.d)
    b = w.node(*options, '--tls-reload-ms', '200', **more)
    b.tls, b.ctl_flags = tls, ['--tls-cert', f'{w.d}/trusted.pem']
    shutil.copy(f'{w.d}/cert.pem', f'{w.d}/trusted.pem')
    return b


def aged_certificate(w, days):
    clock = Clock(w.d)
    b = tls_node(w, env=clock.env)
    clock.set(days=days)
    yield b

    renew = ['openssl', 'x509', '-in', 'trusted.pem', '-signkey', 'key.pem', '-days', '365', '-out', 'cert.pem']
    subprocess.run(renew, cwd=w.d, check=True, capture_output=True)
    b.tls = ssl.create_default_context(cafile=f'{w.d}/cert.pem')
    assert b.says('new connections get the new ones')


@case('certificate-expiring')
def an_old_certificate(w):
    yield from aged_certificate(w, 80)


@case('certificate-expired')
def an_expired_certificate(w):
    yield from aged_certificate(w, 100)


def ca(w, name, days, subject=None):
    """Returns its PEM. mbedtls cannot parse this kind of key."""
    words = f'openssl req -x509 -newkey ed25519 -nodes -days {days} -subj /O=x/CN={subject or name} -keyout {name}.key'
    return subprocess.run(words.split(), cwd=w.d, check=True, capture_output=True, text=True).stdout


@case('certificate-expiring')
def old_cas(w):
    options, tls = security.certificate(w.d)
    chain, trusted = pathlib.Path(w.d, 'cert.pem'), pathlib.Path(w.d, 'cas.pem')
    own = chain.read_text()
    chain.write_text(own + ca(w, 'middle', 20))
    trusted.write_text(ca(w, 'leftover', 1) + ca(w, 'late', 20000) + ca(w, 'clients', 10))

    clock = Clock(w.d)
    clock.set(days=2, hours=1)
    more = f'--ssl-truststore-location={trusted}', '--ssl-client-auth=requested', '--tls-reload-ms=200'
    b = w.node(*options, *more, env=clock.env)
    b.tls, b.ctl_flags = tls, ['--tls-cert', f'{w.d}/own.pem']
    pathlib.Path(w.d, 'own.pem').write_text(own)
    assert [p['cause'] for p in entries(b, 'certificate-expiring') + entries(b, 'certificate-expired')] == [
        f"the CA 'middle' in {chain} expires in 17 days",
        f"the CA 'clients' in {trusted} expires in 7 days",
    ]

    chain.write_text(own)
    until(lambda: len(entries(b, 'certificate-expiring')) == 1)
    yield b

    clock.set(days=11)
    assert "'clients'" in entries(b, 'certificate-expired')[0]['cause']
    clock.set(days=2)
    trusted.write_text(trusted.read_text() + ca(w, 'renewed', 365, 'clients'))


@case('certificate-unusable')
def a_cut_certificate(w):
    b = tls_node(w)
    os.truncate(f'{w.d}/cert.pem', 100)
    yield b
    shutil.copy(f'{w.d}/trusted.pem', f'{w.d}/cert.pem')


# ---- retention ----


@case('deletion-pending')
def a_start_with_a_shorter_retention(w):
    first = w.node()
    links.fill(first, 't', 1)
    assert first.stop() == 0
    b = w.node('--log-retention-ms=1')
    yield b

    keep = re.search('To keep them: chronik-ctl (.*) ;', entries(b, 'deletion-pending')[0]['cause'])[1]
    kafka_ctl(b, *keep.split())


@case('deletion-deferred')
def a_stop_of_two_days(w):
    clock = Clock(w.d)
    b = w.node('--log-retention-ms=1d', '--log-retention-check-interval-ms=500', env=clock.env)
    links.fill(b, 't', 1)
    assert b.stop() == 0
    clock.set(days=2)
    b.start()
    yield b

    assert not entries(b, 'deletion-pending')
    kafka_ctl(b, 'topic', 'trim', 't', '--to', 'end', '-y')


@case('retention-blocked')
def unfinished_jobs_on_a_low_disk(w):
    b = w.faulty_node(*queues.OPTIONS, '--log-retention-check-interval-ms=500')
    assert (
        raw.Connection(b.kafka).create_topic('jobs', configs=[('retention.group', 'jobs'), ('retention.ms', '1')]) == 0
    )
    q = queues.Queue(b.kafka, exists=True)
    q.add(1)
    slowly(lambda: entries(b, 'deletion-deferred'), b)
    w.enter_context(w.fault('used', 'x' * 100))
    yield b

    worker = queues.Member(q)
    assert len(worker.take(1)) == 1 and worker.ack((0, 0, queues.ACCEPT)) == 0


@case('no-retention')
def a_topic_without_a_limit_on_a_low_disk(w):
    b = w.faulty_node('--log-retention-check-interval-ms=500')
    c = raw.Connection(b.kafka)
    assert c.create_topic('t', configs=[('retention.ms', '-1')]) == 0
    assert all(c.produce('t', raw.batch([bytes(900_000)]))[0] == 0 for _ in range(3))
    w.enter_context(w.fault('used', 'x' * 100))
    yield b

    kafka_ctl(b, 'config', 'set', 't', 'retention.ms=7d')


@case('expired-on-arrival', quick=True, ends_in_log=False)
def an_import_of_old_records(w):
    b = w.node('--undo-ms', '0')
    c = raw.Connection(b.kafka)
    assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'old'], ms=1000))[0] == 0
    yield b

    kafka_ctl(b, 'topic', 'delete', 't', '-y')


@case('idempotence-limit')
def a_producer_for_each_record(w):
    b = w.node()
    c = raw.Connection(b.kafka)
    assert c.create_topic('t') == 0
    for first in range(0, 80_000, 1000):
        for producer in range(first, first + 1000):
            c.send(0, 3, raw.produce_body('t', raw.batch([b'x'], producer=(producer, 0, 0))))
        for _ in range(1000):
            c.answer()

    assert c.produce('t', raw.batch([b'x'], producer=(80_000, 0, 0)))[0] == 44  # POLICY_VIOLATION
    assert c.produce('t', raw.batch([b'x'], producer=(0, 0, 0))) == (0, 0)
    yield b

    until(lambda: not entries(b, 'idempotence-limit'), patience_s=120)


@case('unread-expired')
def a_dead_group(w):
    b = w.node()
    links.fill(b, 't', 10)
    until(lambda: raw.Connection(b.kafka).commit('billing', 't', 2) is None)
    kafka_ctl(b, 'topic', 'trim', 't', '--to', '7', '-y')
    assert '5 offsets' in slowly(lambda: entries(b, 'unread-expired'), b)[0]['cause']
    yield b

    until(lambda: b'chronik_group_lag_records{group="billing",topic="t"} 8\n' in get(b, '/metrics'))
    kafka_ctl(b, 'group', 'delete', 'billing', '-y')


# ---- transactions and queues ----


@case('transaction-hanging')
def a_transaction_beyond_the_longest_timeout(w):
    first = w.node()
    links.fill(first, 't', 1)
    c = raw.Connection(first.kafka)

    def begin():
        call(c, 'FindCoordinator', 1, Key='x', KeyType=1)
        a = call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=900000)
        return a['ErrorCode'] == 0 and (a['ProducerId'], a['ProducerEpoch'], 0)

    topic = {'Name': 't', 'PartitionData': [{'Index': 0, 'Records': raw.batch([b'open'], 0x10, until(begin))}]}
    call(c, 'Produce', 12, TransactionalId='x', Acks=-1, TimeoutMs=30000, TopicData=[topic])
    assert c.end_offset('t') == (0, 2) and first.stop() == 0

    b = w.node('--transaction-max-timeout-ms', '1000')
    yield b
    kafka_ctl(b, 'txn', 'abort', 'x', '-y')


@case('queue-blocked')
def dead_letters_without_a_topic(w):
    b = w.node(*queues.OPTIONS)
    q = queues.Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
    q.add(1)
    worker = queues.Member(q)
    assert len(worker.take(1)) == 1 and worker.ack((0, 0, queues.REJECT)) == 0
    yield b

    assert 'dlq.jobs' in str(get(b, '/admin/groups/jobs'))
    assert q.c.create_topic('dlq.jobs', configs=[('errors.deadletterqueue.group.enable', 'true')]) == 0


@case('queue-key-stopped')
def a_stopped_key_after_a_restart(w):
    b = w.node(*queues.OPTIONS)
    q = OrderedQueue(b.kafka)
    q.add_keys('a')
    worker = queues.Member(q)
    assert len(worker.take(1)) == 1 and worker.ack((0, 0, queues.REJECT)) == 0
    assert b.stop() == 0
    b.start()
    yield b

    kafka_ctl(b, 'group', 'skip', 'jobs', '--key', 'a', '-y', *KEY_FLAG)


# ---- links, views and security ----


def follower(w):
    source = w.enter_context(links.other_side(f'{w.d}/source'))
    links.fill(source, 't', 3)
    b = w.enter_context(Daemon(w.data, *links.flags('old', source.kafka, follow='t')))
    links.Link(b, 'old').caught_up('t', {0: 3})
    return source, b


@case('link-waiting')
def an_absent_source(w):
    source, b = follower(w)
    source.stop()
    yield b
    source.start()


@case('link-stopped')
def a_replaced_source(w):
    source, b = follower(w)
    source.stop()
    shutil.rmtree(f'{w.d}/source')
    source.start()
    links.fill(source, 't', 1)
    yield b
    links.Link(b, 'old').command('promote', 't', force=True)


@case('backlog-full')
def a_paused_forwarding(w):
    target = w.enter_context(links.other_side(f'{w.d}/target'))
    b = w.enter_context(Daemon(w.data, *links.flags('hq', target.kafka, forward='t', paused='true', backlog_bytes=100)))
    links.fill(b, 't', 0)
    until(lambda: not write(b, 1, b'x' * 100))
    yield b

    links.Link(b, 'hq').set(paused='false')
    until(lambda: write(b, 1, b'x'))


@case('backlog-high')
def a_growing_backlog(w):
    target = w.enter_context(links.other_side(f'{w.d}/target'))
    b = w.enter_context(
        Daemon(w.data, *links.flags('hq', target.kafka, forward='t', paused='true', backlog_bytes=9000))
    )
    links.fill(b, 't', 0)
    assert write(b, 1, b'x' * 8000)
    yield b
    links.Link(b, 'hq').set(backlog_bytes='1MB')


@case('link-dropped', ends_in_log=False)
def a_skipped_record(w):
    target = w.enter_context(links.other_side(f'{w.d}/target'))
    options = links.flags('hq', target.kafka, forward='t', errors='skip', topic_max_message_bytes=1000)
    b = w.enter_context(Daemon(w.data, *options))
    links.fill(b, 't', 0)
    assert write(b, 1, os.urandom(8000))
    yield b

    b.stop()
    b.start()


@case('view-paused')
def a_paused_view(w):
    b = w.node()
    links.fill(b, 't', 1)
    sql(b, 'CREATE MATERIALIZED VIEW v AS SELECT _offset AS n FROM t')
    sql(b, 'ALTER MATERIALIZED VIEW v PAUSE')
    yield b
    sql(b, 'ALTER MATERIALIZED VIEW v RESUME')


@case('view-waiting')
def a_view_without_its_store(w):
    b = w.tiered_node()
    sql(b, 'CREATE MATERIALIZED VIEW v AS SELECT _offset AS n FROM t')
    sql(b, 'ALTER MATERIALIZED VIEW v PAUSE')
    evicted = web.metric(b, 'chronik_store_evicted_bytes_total') + web.metric(b, 'chronik_storage_usage_bytes')
    until(lambda: write(b, 5) and web.metric(b, 'chronik_store_evicted_bytes_total') > evicted)
    os.rename(w.store, f'{w.d}/away')
    sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
    yield b
    os.rename(f'{w.d}/away', w.store)


@case('schedule-overdue')
def a_schedule_without_its_target(w):
    b = w.node()
    c = raw.Connection(b.kafka)
    scheduled.create(c)
    scheduled.send(c, scheduled.Job(scheduled.now_ms() + 3000, b'x'))
    assert web.ask(b, 'DELETE /admin/topics/orders', KEY)[0] == 200
    yield b
    assert c.create_topic('orders', 1, -1) == 0


@case('schedule-refused')
def a_scheduled_record_above_a_later_limit(w):
    b = w.node()
    c = raw.Connection(b.kafka)
    scheduled.create(c)
    offset = scheduled.send(c, scheduled.Job(scheduled.now_ms() + 3000, bytes(1000)))
    assert web.ask(b, 'PATCH /admin/topics/orders', KEY, {'config': {'max.message.bytes': '500'}})[0] == 200
    yield b
    until(lambda: web.ask(b, 'POST /admin/topics/orders.scheduled/schedule/cancel', KEY, {'offset': offset})[0] == 200)


@case('schedule-loss', ends_in_log=False)
def a_restored_schedule(w):
    b = w.node(f'--object-store-url=file://{w.store}', '--object-store-backup-ms=100')
    scheduled.create(raw.Connection(b.kafka))
    scheduled.send(raw.Connection(b.kafka), scheduled.Job(scheduled.now_ms() + scheduled.HOUR_MS, b'x'))
    assert b.stop() == 0
    assert run('backup', 'restore', '--yes', w.store, '--data-dir', f'{w.d}/restored').returncode == 0
    b = w.node(f'--object-store-url=file://{w.store}', data=f'{w.d}/restored')
    yield b

    b.stop()
    b.start()


@case('schedule-unset', ends_in_log=False)
def future_records_in_an_ordinary_topic(w):
    b = w.node('--log-retention-check-interval-ms', '200', '--undo-ms', '0')
    c = raw.Connection(b.kafka)
    assert c.create_topic('orders.scheduled', 1, -1) == 0
    scheduled.send(c, scheduled.Job(scheduled.now_ms() + 600_000, b'x'))
    yield b
    assert web.ask(b, 'DELETE /admin/topics/orders.scheduled', KEY)[0] == 200


@case('connections-refused')
def too_many_connections(w):
    b = w.node('--max-connections', '2')
    with contextlib.ExitStack() as clients:
        for _ in range(3):
            clients.callback(raw.Connection(b.kafka).close)
        yield b


@case('token-keys-missing')
def a_failing_issuer(w):
    issuer = w.enter_context(tokens.Provider(w.d))
    issuer.instead['/keys'] = (500, {})
    yield w.node(*issuer.options)
    issuer.instead.clear()


@case('audit-failing')
def an_unwritable_audit_log(w):
    b = w.faulty_node('--audit-log', f'{w.d}/audit.txt')
    with w.fault('failing', '/audit.txt'):
        links.fill(b, 'second', 0)
        yield b
    links.fill(b, 'third', 0)


@case('security-gap', quick=True, ends_in_log=False)
def a_dropped_authorizer(w):
    first = w.node(*secured.RIGHTS)
    security.allow(secured.connect(first, 'alice'), 'bob', 'READ', 'topic', 't')
    assert first.stop() == 0
    b = w.node(*secured.USERS)
    yield b

    assert b.stop() == 0
    first.start()
    yield first


def change_alice(b, verb, password):
    argv = [CTL, '-b', b.kafka, '-X', 'sasl.username=alice', '-X', f'sasl.password={password}', 'user', *verb, 'alice']
    return subprocess.run(argv, input='new\n', capture_output=True, text=True, env=clean_env(), check=True).stderr


@case('security-gap')
def a_new_password_beside_the_options(w):
    """The mark behind the salt is that of release 0.1.6."""
    first = w.node('--sasl-users', 'bob:secret')
    assert security.set_password(secured.connect(first, 'bob'), 'alice', 'new', mark=b'\0over sasl.users') == 0
    assert first.stop() == 0
    b = w.node(*secured.RIGHTS)
    yield b

    assert secured.ask(b, 'GET /admin/status', secured.basic('alice', 'new')).status == 200 and b.stop() == 0
    b = w.node(*(word.replace('alice:secret', 'alice:new') for word in secured.RIGHTS))
    assert entries(b, 'security-gap') and change_alice(b, ['add'], 'new') == ''
    assert [secured.ask(b, 'GET /admin/status', secured.basic('alice', p)).status for p in ('secret', 'new')] == [
        401,
        200,
    ]
    yield b


# ---- unfit for production ----


@case('no-backup', 'low-descriptor-limit', 'doubtful-file-system', where='check')
def a_trial_setup(w):
    b = w.node(data=w.enter_context(tempfile.TemporaryDirectory(dir='/dev/shm')), descriptors=(1024, 1024))
    yield b

    # The remedy's own options bring backups, and records still expire.
    (remedy,) = (entry['remedy'] for entry in entries(b, 'no-backup', '/admin/check'))
    options = [f'--{name.replace(".", "-")}={value}' for name, value in re.findall(r'([\w.]+)=(\w+)', remedy)]
    b = w.node(f'--object-store-url=file://{w.store}', *options)
    check = ctl(b, 'check')
    assert (check.returncode, check.stdout) == (0, 'No problems.\n')

    kafka_ctl(b, 'topic', 'create', 'expiring')
    assert '604800000' in str(get(b, '/admin/topics/expiring/options'))
    yield b


@case('one-replica', quick=True, where='check')
def a_single_replica(w):
    c = w.cluster()
    leaders.create(c, 'single', 1, 1)
    yield member(c, 1)

    until(lambda: sorted(p['node_id'] for p in entries(member(c, 1), 'one-replica', '/admin/check')) == [1, 2, 3])
    subprocess.run([CTL, '-b', c.address, 'topic', 'alter', 'single', '-r', '3', '-y'], env=clean_env(), check=True)


@case('open-port', where='check')
def an_open_port(w):
    b = w.node(bind='0.0.0.0')
    yield b
    assert b.stop() == 0
    yield w.node(*secured.USERS, bind='0.0.0.0')


# ---- processors and memory ----


@case('node-paused')
def a_pause(w):
    b = w.node()
    w.enter_context(contextlib.closing(raw.Connection(b.kafka))).metadata()
    for _ in range(3):
        b.send(signal.SIGSTOP)
        time.sleep(0.85)
        b.send(signal.SIGCONT)
        get(b, '/health')
    yield b


@case('memory-overcommitted', 'memory-short', ends_in_log=False)
def a_small_budget(w):
    items = b'{"index":{}}\n{}\n' * 30000
    b = w.node('--memory-bytes=64MB', '--sql-memory-bytes=100MB')
    assert web.ask(b, 'POST /logs/_bulk', KEY, items)[0] == 413
    yield b

    assert b.stop() == 0
    b = w.node('--memory-bytes=2GB', '--sql-memory-bytes=100MB')
    assert web.ask(b, 'POST /logs/_bulk', KEY, items)[0] == 200
    yield b
