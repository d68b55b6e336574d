"""The bugs of storage, backups, undo and erasure in chronik-known-issues(7). Each test asserts the right behaviour."""

import contextlib
import json

from lib import NODES, Cluster, Daemon, deleted, messages, raw, run, until
from lib.ctl import OtherOutcome, ctl
from lib.known import known, soon
from lib.leaders import at_leader, create, create_on, partitions, read_all
from lib.marked import append, holders
from lib.members import KEY
from lib.waiting import NotYet, check_code


def erase_ends_with(broker, **outcome):
    with contextlib.suppress(OtherOutcome):
        ctl(broker.kafka, 'erase', *KEY, **outcome)
        return True
    return False


@known('an election needs a write on most disks')
def test_records_stay_readable_after_a_restart_beside_unwritable_disks(d):
    def serves(node):
        with contextlib.suppress(NotYet), contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
            return b'kept' in read_all(c, 't', 0)

    with contextlib.closing(Cluster(d, relayed=False, options=KEY, disk_faults=True)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        append(cluster, [b'kept'])
        leader = partitions(cluster, 1, 't')[0][0]
        second, third = (n for n in NODES if n != leader)

        with cluster.disk(leader, 'full'), cluster.disk(second, 'full'):
            assert raw.Connection(cluster.address_of(leader)).produce('t', raw.batch([b'refused']))[0] != 0
            assert serves(leader)
            cluster.kill(leader)
            cluster.said(third, f'node {leader} is down')
            cluster.start(leader)
            assert soon(lambda: serves(third) or serves(second) or cluster.ready(leader) and serves(leader))


@known('only a single node skips offsets after a repair')
def test_a_repair_in_a_cluster_reuses_no_offset(d):
    def produce(value):
        def attempt(c):
            error, offset = c.produce('t', raw.batch([value]))
            check_code(error)
            return offset

        return at_leader(cluster, 't', 0, attempt)

    with contextlib.closing(Cluster(d, relayed=False, options=KEY)) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', [1], 30000) == create_on(cluster, 'other', [1], 30000) == 0
        produce(b'kept')
        lost = produce(b'<lost>')
        for _ in range(3):
            at_leader(cluster, 'other', 0, lambda c: check_code(c.produce('other', raw.batch([b'later']))[0]))
        cluster.kill(*NODES)

        (path,) = holders(cluster.path(1, 'data'), 'wal/*.wal', b'<lost>')
        with path.open('r+b') as f:
            f.seek(f.read().index(b'<lost>') // 4096 * 4096)
            f.write(b'?' * 4096)
        done = run('fsck', 'cut', 'anyway', '-d', cluster.path(1, 'data'))
        assert done.returncode == 0, done

        cluster.start_all()
        assert produce(b'new') > lost


@known('the coordinator knows such readers only in memory')
def test_a_restart_lets_no_late_reader_overwrite_a_restored_offset(d):
    def call(client, api, **topic):
        c = raw.Connection(b.kafka, client_id=client)
        c.request(raw.FIND_COORDINATOR, 0, raw.string('g'))
        response = messages.call(c, api, 5, GroupId='g', Topics=[{'Name': 't', **topic}])
        check_code(response.get('ErrorCode', 0))
        return response['Topics'][0]['Partitions'][0]

    def fetch(client):
        return until(lambda: call(client, 'OffsetFetch', PartitionIndexes=[0]))['CommittedOffset']

    def commits(client, offset):
        return call(client, 'OffsetCommit', Partitions=[{'CommittedOffset': offset}])['ErrorCode'] == 0

    with Daemon(d, *deleted.UNDO) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        until(lambda: commits('early', 3))
        deleted.hide(b, 't')
        until(lambda: fetch('late') == -1)
        deleted.restore(b, 't')
        until(lambda: fetch('monitor') == 3)
        assert not commits('late', 99)

        assert b.stop() == 0
        b.start()
        until(lambda: fetch('monitor') == 3)
        commits('late', 99)
        assert fetch('monitor') == 3


@known('erase guesses the partitioner, and ignores topics that fit none')
def test_erase_lists_a_moved_key_of_a_custom_partitioner(d):
    def produce(numbers, value, count):
        for partition in range(count):
            lines = [json.dumps({'key': str(n), 'value': value}) for n in numbers if n % count == partition]
            ctl(b.kafka, 'produce', 't', '--json', '-p', str(partition), given='\n'.join(lines).encode())

    with Daemon(d, *KEY) as b:
        options = [('cleanup.policy', 'compact'), ('delete.retention.ms', '0')]
        assert raw.Connection(b.kafka).create_topic('t', configs=options) == 0
        produce([1], '<secret>', 1)
        ctl(b.kafka, 'topic', 'alter', 't', '-p', '3')
        produce(range(2, 100), 'live', 3)
        produce([1], None, 3)
        for _ in range(2):
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

        assert '<secret>' in ctl(b.kafka, 'consume', 't')
        assert erase_ends_with(b, code=3, words=['moved-keys'])


@known('a few keys also fit another partitioner with fewer partitions')
def test_erase_passes_a_topic_with_few_keys(d):
    with Daemon(d, *KEY) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-p', '3', '-c', 'cleanup.policy=compact', '-c', 'delete.retention.ms=0')
        ctl(b.kafka, 'produce', 't', '-K', ':', 'alice:gone', 'bob:kept')
        for partition in '012':
            ctl(b.kafka, 'produce', 't', '--json', '-p', partition, given=b'{"key":"alice","value":null}')
        for _ in range(2):
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

        assert ctl(b.kafka, 'consume', 't') == 'kept\n'
        assert erase_ends_with(b, code=0)


@known('a node names no leader that it cannot reach itself')
def test_clients_find_a_leader_that_only_one_node_cannot_reach(d):
    with contextlib.closing(Cluster(d, relayed=True)) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', [1, 2, 3], 30000) == 0
        until(lambda: all(partitions(cluster, n, 't')[0][0] == 1 for n in NODES))

        cluster.relay.set([(1, 2), (2, 1)], shut=True)
        cluster.said(2, 'node 1 is down')
        assert raw.Connection(cluster.address_of(1)).produce('t', raw.batch([b'served']))[0] == 0
        assert soon(lambda: partitions(cluster, 2, 't')[0][0] > 0)
