"""State machines through the Python binding: beside clients and routes, with ACLs, shards and a store, and after recoveries and upgrades."""

import asyncio
import concurrent.futures
import contextlib
import os
import shutil
import subprocess
import sys
import threading
import urllib.error
import urllib.request

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/../../bindings/python/src')
from lib import BUILD, Cluster, clean_env, raw, until
from lib.kv import KvCluster
from lib.members import change, command
from lib.messages import call
from lib.unpacked import SMALL, unpack

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
from chronik import START, Error, Node
from chronik_machine import Machine

TOPIC, INVALID_TOPIC, LEAP = '__raft.text', 17, 1 << 30


class Text(Machine):
    """Each command is appended to the state."""

    def __init__(self, node, state=b'', next_offset=0, **settings):
        self.state = bytearray(state)
        super().__init__(
            node, 'text', self.state.extend, lambda s: self.state.__setitem__(slice(None), s), next_offset, **settings
        )

    def now(self):
        self.read().result()
        return bytes(self.state)

    def save(self):
        return self.snapshot(lambda: bytes(self.state))


def outcome(action):
    try:
        action().result()
    except Error as e:
        return e.name
    return 'OK'


def embedded(cluster, **options):
    """Node 1, in this process."""
    return Node(cluster.path(1, 'data'), node_id=1, bind_addr='127.0.0.1', cluster_peers=cluster.peers(1), **options)


@contextlib.contextmanager
def others(d, options):
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start(2)
        cluster.start(3)
        yield cluster


def test_example_alone(d):
    def kv(lines):
        return subprocess.run(
            [f'{BUILD}/examples/kv', '--data-dir', d],
            input=lines,
            capture_output=True,
            text=True,
            env=clean_env(),
            check=True,
        ).stdout

    until(lambda: kv(''.join(f'put k {n}\n' for n in range(250))).count('OK') == 250, 'the puts time out', transient=())
    assert (
        until(lambda: '2 OK' in (said := kv(f'put {"k" * 40} v\nget k\n')) and said, transient=())
        == '1 EINVAL \n2 OK 249\n'
    )


def test_large_snapshots_at_once_with_shards_and_a_store(d):
    os.mkdir(f'{d}/store')
    options = {
        'shards': 4,
        'object_store_url': f'file://{d}/store',
        'log_retention_ms': 1,
        'log_retention_check_interval_ms': 10,
    }
    commands = [bytes([n]) * 700000 for n in range(12)]
    with Node(f'{d}/data', **options) as node:
        hosts = [Text(node) for _ in range(3)]
        assert [f.result() for f in [hosts[0].propose(c) for c in commands]] == list(range(12))
        assert all(host.now() == b''.join(commands) for host in hosts)
        assert sorted(outcome(lambda f=f: f) for f in [host.save() for host in hosts]) == ['EEXIST', 'EEXIST', 'OK']
        assert node.offset(TOPIC, 0, START) == hosts[1].propose(b'!', expected=12).result() == 12
        assert outcome(lambda: hosts[2].propose(b'?', expected=12)) == 'ECONFLICT'
        assert any(TOPIC in name for name in node.stats())
    assert outcome(hosts[0].read) == 'ECANCELED'
    with Node(f'{d}/data', **options) as node:
        assert Text(node).now() == b''.join(commands) + b'!'


def test_a_host_that_fails_or_stalls(d):
    with Node(d) as node:
        machine = Machine(node, 'numbers', int, int)
        assert machine.propose(b'1').result() == 0 and machine.leader >= 0
        assert isinstance(machine.propose(b'one').exception(), ValueError)
        machine = Machine(node, 'large', len, len, timeout_ms=600000)
        with machine.lock:
            taken = [machine.propose(bytes(1000000)) for _ in range(67)]
            assert outcome(lambda: machine.propose(bytes(1000000))) == 'EAGAIN'
        assert taken[-1].result() == 66 and machine.propose(bytes(1000000)).result() == 67


def test_futures_work_with_the_standard_library(d):
    async def awaited(future):
        return await asyncio.wrap_future(future)

    with Node(d) as node, Text(node) as machine, concurrent.futures.ThreadPoolExecutor(5) as pool:
        called = []
        with machine.lock:  # nothing is applied meanwhile
            futures = [machine.propose(b'.') for _ in range(200)]
            futures[0].add_done_callback(called.append)
            assert futures[0].running() and not futures[0].cancel()
            assert not concurrent.futures.wait(futures, timeout=0.01).done
            with pytest.raises(concurrent.futures.TimeoutError):
                futures[0].result(0.01)

            waiters = [
                pool.submit(lambda: max(f.result() for f in concurrent.futures.wait(futures).done)),
                pool.submit(lambda: max(f.result() for f in concurrent.futures.as_completed(futures))),
                pool.submit(lambda: asyncio.run(awaited(futures[-1]))),
                pool.submit(futures[-1].result),
                pool.submit(futures[-1].result),
            ]
        assert [waiter.result() for waiter in waiters] == [199] * 5
        assert [f.result() for f in futures] == list(range(200)) and called == futures[:1]


def test_a_command_takes_few_python_calls(d):
    commands, calls = 2000, []

    def count(frame, event, argument):
        if event == 'call':
            calls.append(frame.f_code.co_name)

    with Node(d) as node:
        threading.setprofile(count)
        machine = Text(node)
        threading.setprofile(None)

        with machine.lock:
            sys.setprofile(count)
            futures = [machine.propose(b'.') for _ in range(commands)]
            sys.setprofile(None)
        assert machine.now() == b'.' * commands and futures[-1].result() == commands - 1
    assert len(calls) < 25 * commands


def error_codes(answer):
    if isinstance(answer, list):
        return {code for item in answer for code in error_codes(item)}
    return (
        {answer.get('ErrorCode', 0)} - {0} | error_codes(list(answer.values())) if isinstance(answer, dict) else set()
    )


def test_clients_and_routes_only_read(d):
    with Node(
        d, kafka_enable=True, http_enable=True, bind_addr='127.0.0.1', kafka_port=0, http_port=0, admin_api_key='key'
    ) as node:
        text, c = Text(node), raw.Connection(node.address())
        text.propose(b'a').result()
        settings = node.settings(TOPIC)
        assert c.produce(TOPIC, raw.batch([b'x']))[0] == c.create_topic('__raft.other') == INVALID_TOPIC
        c.metadata('__raft.other')
        resources = [{'ResourceType': 2, 'ResourceName': TOPIC, 'Configs': [{'Name': 'retention.ms', 'Value': '1'}]}]
        for api, request in {
            'DeleteRecords': {'Topics': [{'Name': TOPIC, 'Partitions': [{'Offset': 1}]}]},
            'DeleteTopics': {'TopicNames': [TOPIC]},
            'CreatePartitions': {'Topics': [{'Name': TOPIC, 'Count': 3}]},
            'AlterConfigs': {'Resources': resources},
            'IncrementalAlterConfigs': {'Resources': resources},
        }.items():
            answer = call(c, api, int(api == 'DeleteTopics'), TimeoutMs=30000, **request)
            assert error_codes(answer) == {INVALID_TOPIC}, (api, answer)

        def passes(api, **request):
            return until(
                lambda: not error_codes(answer := call(c, api, 1, TransactionalId='t', **request)) and answer, api
            )

        passes('FindCoordinator', Key='t', KeyType=1)
        producer = {
            k: v for k, v in passes('InitProducerId', TransactionTimeoutMs=60000).items() if k.startswith('Producer')
        }
        passes(
            'AddPartitionsToTxn',
            V3AndBelowTransactionalId='t',
            V3AndBelowTopics=[{'Name': TOPIC, 'Partitions': [0, 1]}],
            **{f'V3AndBelow{k}': v for k, v in producer.items()},
        )
        passes('EndTxn', Committed=1, **producer)
        passes('InitProducerId', TransactionTimeoutMs=60000)  # waits for the markers
        assert error_codes(
            call(c, 'WriteTxnMarkers', 1, Markers=[{**producer, 'Topics': [{'Name': TOPIC, 'PartitionIndexes': [0]}]}])
        )

        for method, path in (
            ('DELETE', f'/admin/topics/{TOPIC}'),
            ('DELETE', f'/{TOPIC}'),
            ('POST', f'/{TOPIC}/_doc'),
            ('PUT', '/__raft.other'),
        ):
            try:
                urllib.request.urlopen(
                    urllib.request.Request(
                        f'http://{node.address("http")}{path}',
                        None if method == 'DELETE' else b'{}',
                        {'X-API-Key': 'key', 'Content-Type': 'application/json'},
                        method=method,
                    )
                )
                raise AssertionError(f'{method} {path} is allowed')
            except urllib.error.HTTPError as e:
                assert e.code in (400, 403, 404, 405), (path, e.code, e.read())
        assert text.propose(b'b', expected=1).result() == 1 and c.read_all(TOPIC) == [b'a', b'b']
        assert node.offset(TOPIC, 1) == 0 and node.settings(TOPIC) == settings
        assert Machine(node, 'other', len, len).read().result() == 0


def test_acls_do_not_bind_a_host_without_a_replica(d):
    authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    with others(d, ['--authorizer-class-name', authorizer, '--cluster-secret', 's' * 32]) as cluster:  # noqa: SIM117
        with embedded(cluster, authorizer_class_name=authorizer, cluster_secret='s' * 32) as node:
            text = Text(node)
            text.members([2, 3]).result()
            assert text.propose(b'a').result() == 0 and text.save().result() == 1
            until(
                lambda: outcome(text.save) == 'EEXIST' and node.offset(TOPIC, 0, START) == 1,
                'the command is not trimmed',
            )
            assert Text(node).now() == b'a'
            until(lambda: node.stats()['chronik_partitions'] == '0', 'node 1 keeps a replica')


def test_a_stored_cluster_of_a_low_level_has_them(d):
    unpack('directory-15.txt', d)
    with others(d, SMALL) as cluster, embedded(cluster) as node:
        until(lambda: Text(node).now() == b'')


def test_a_stored_machine_is_read(d):
    unpack('directory-16.txt', d)
    with contextlib.closing(KvCluster(d, relayed=False, options=SMALL)) as cluster:
        cluster.start_all()
        assert [cluster.insist(2, 'get', key) for key in ('early', 'late')] == [
            '99',
            '9',
        ] and 'restored' in cluster.log(2)


def test_clients_move_no_replica(d):
    with others(d, []) as cluster, embedded(cluster) as node:
        Text(node).now()
        for n in (2, 3):
            until(
                lambda n=n: (
                    error_codes(
                        call(
                            raw.Connection(cluster.address_of(n)),
                            'AlterPartitionReassignments',
                            0,
                            TimeoutMs=30000,
                            Topics=[{'Name': TOPIC, 'Partitions': [{'Replicas': [2]}]}],
                        )
                    )
                    == {INVALID_TOPIC}
                )
            )


def test_a_state_with_lost_commands_is_refused(d):
    """Node 2 lacks the command b, and is the only one to survive."""
    with others(d, SMALL) as cluster:
        with embedded(cluster) as node:
            text = Text(node)
            text.members([2, 1, 3]).result()
            until(lambda: text.leader == 2)
            text.propose(b'a').result()
            cluster.kill(2)
            text.propose(b'b').result()
        cluster.kill(3)
        port = cluster.ports[3][0]
        cluster.start(2, http_port=port)
        until(
            lambda: command(cluster, 2, 'recover', '--lost', '1,3', '--yes', port=port).returncode == 0,
            'the recovery is refused',
        )
        until(lambda: cluster.ready(2))
        shutil.rmtree(cluster.path(1, 'data'))
        cluster.start(1)
        change(cluster, 2, 'replace-node', '1')
        until(lambda: cluster.ready(1))
        cluster.kill(1)
        with embedded(cluster) as node:
            text = Text(node)
            gaps, offset = divmod(text.propose(b'c').result(), LEAP)
            assert gaps > 0 and offset == 1 and text.now() == b'ac'
            assert outcome(Text(node, b'ab', 2).read) == 'EOFFSETRANGE'


def test_a_state_of_a_deleted_machine_is_refused(d):
    earlier = None
    with Node(d) as node:
        for history in b'old', b'new', b'newer':
            with Text(node) as m:
                for letter in history:
                    m.propose(bytes([letter])).result()
                assert m.now() == history
                state = bytes(m.state), m.next_offset

            if earlier:
                with Text(node, *earlier) as returned:
                    assert outcome(returned.read) == 'EOFFSETRANGE'

            with Text(node, *state) as own:
                assert own.now() == history
            earlier = state
            node.delete_topic(TOPIC)


def test_a_state_of_a_machine_that_a_restore_has_lost_is_refused(d):
    def write(directory, letters):
        with Node(directory) as node, Text(node) as m:
            for letter in letters:
                m.propose(bytes([letter])).result()
            return m.now(), m.next_offset

    with Node(f'{d}/data') as node:
        node.backup(f'{d}/backup')
    lost = write(f'{d}/data', b'old')
    write(f'{d}/backup', b'newer')

    with Node(f'{d}/backup') as node, Text(node, *lost) as returned:
        assert outcome(returned.read) == 'EOFFSETRANGE'
