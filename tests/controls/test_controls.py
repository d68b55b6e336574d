"""wait, reset, move, rebalance and evict under librdkafka's clients, on one node and on three. Requests go to each node in turn."""

import concurrent.futures
import contextlib
import itertools
import queue
import threading
import time

import pytest

from lib import PATIENCE_S, client_python, consumer_groups, messages, raw, scheduled, until, web
from lib.embedded import Embedded
from lib.faults import KEY, controlled

client_python.need()
from confluent_kafka import Consumer, Producer

PROTOCOLS = pytest.mark.parametrize('protocol', ['classic', 'consumer'])
TURNS = itertools.count()


@pytest.fixture(scope='module', params=[1, 3])
def kit(request, tmp_path_factory):
    with controlled(str(tmp_path_factory.mktemp('controls')), request.param) as broker:
        yield broker


@pytest.fixture
def name(kit):
    """Of a new topic with two partitions, and of its group."""
    topic = f't{next(TURNS)}'
    kit.create(topic, 2)
    return topic


def ask(kit, verb, **body):
    return kit.ask(verb, 1 + next(TURNS) % len(kit.kafka), **body)


def control(kit, verb, **body):
    status, response = ask(kit, verb, **body)
    assert status == 200, response
    return response


def wait(kit, group, condition, **more):
    return control(kit, 'wait', group=group, until=condition, timeout_ms=int(min(PATIENCE_S, 60) * 1000), **more)


def why_not(kit, group, condition, **more):
    status, response = ask(kit, 'wait', group=group, until=condition, timeout_ms=30, **more)
    assert status == 408, response
    return response['error']


def read(kit, topic, query=''):
    status, response = web.ask(kit.http[1], f'GET /_topics/{topic}/records?{query}', {'X-API-Key': KEY})
    assert status == 200, response
    return sorted(record['value'] for record in response['records'])


def producer(kit, **options):
    return Producer({**client_python.common(kit.kafka[1]), 'enable.idempotence': True, 'linger.ms': 0, **options})


def send(p, topic, *values):
    for i, value in enumerate(values):
        p.produce(topic, value, key=value, partition=i % 2)
    assert p.flush(PATIENCE_S) == 0


class Application(contextlib.AbstractContextManager):
    """A consumer in a thread. It begins at the end of its topic, and commits while `commits` is set."""

    def __init__(self, kit, topic, protocol='classic', commits=True):
        options = {'group.id': topic, 'group.protocol': protocol, 'enable.auto.commit': False}
        if protocol == 'classic':
            options['heartbeat.interval.ms'] = 50

        self.consumer = Consumer({**client_python.common(kit.kafka[1]), 'fetch.wait.max.ms': 50, **options})
        self.values, self.assignments, self.commits, self.runs = queue.Queue(), 0, commits, True
        self.gate = threading.Event()  # a new assignment waits for it
        self.gate.set()

        self.consumer.subscribe([topic], on_assign=self.assigned)
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def assigned(self, *_):
        self.assignments += 1
        self.gate.wait()

    def run(self):
        uncommitted = []
        while self.runs:
            if (message := self.consumer.poll(0.02)) is not None and not message.error():
                self.values.put(message.value().decode())
                uncommitted.append(message)
            while self.commits and uncommitted:
                self.consumer.commit(uncommitted.pop(0))
        self.consumer.close()

    def take(self, count):
        return sorted(self.values.get(timeout=PATIENCE_S) for _ in range(count))

    def __exit__(self, *_):
        self.runs = False
        self.gate.set()
        self.thread.join()


@PROTOCOLS
def test_waits(kit, name, protocol):
    assert 'no such group' in why_not(kit, name, 'stable')

    with Application(kit, name, protocol, commits=False) as app:
        state = wait(kit, name, 'ready', members=1)
        assert (state['type'], state['state'], len(state['members'][0]['partitions'])) == (protocol, 'Stable', 2)
        assert 'with 1 member' in why_not(kit, name, 'stable', members=2)

        p = producer(kit, **{'transactional.id': name})
        p.init_transactions()
        p.begin_transaction()
        send(p, name, 'a', 'b')
        p.commit_transaction()
        assert app.take(2) == ['a', 'b']
        assert f'no offset for {name}-0' in why_not(kit, name, 'drained')

        app.commits = True
        wait(kit, name, 'drained')
        p.begin_transaction()
        send(p, name, 'aborted')
        assert f'for {name}-0, and lags' in why_not(kit, name, 'drained')
        p.abort_transaction()
        wait(kit, name, 'drained')

    assert wait(kit, name, 'drained', members=0)['state'] == 'Empty'


def test_ready_ignores_other_fetches_with_the_same_client_id(kit, name):
    with Application(kit, name) as app:
        wait(kit, name, 'ready')
        app.gate.clear()
        assert control(kit, 'rebalance', group=name) == {}
        until(lambda: app.assignments == 2)
        wait(kit, name, 'stable')
        assert f"'rdkafka' does not fetch {name}-0" in why_not(kit, name, 'ready')

        app.gate.set()
        wait(kit, name, 'ready')
        member = consumer_groups.Member(kit.kafka[1], f'{name}-other', 'm', name, client_id='rdkafka')
        until(lambda: member.partitions() == [0, 1])
        assert 'does not fetch' in why_not(kit, f'{name}-other', 'ready')
        control(kit, 'evict', group=f'{name}-other')


def test_a_group_without_its_topic_is_not_drained(kit, name):
    assert consumer_groups.Member(kit.kafka[1], name, 'm', 'absent').partitions() == []
    wait(kit, name, 'stable')
    assert 'no partitions' in why_not(kit, name, 'drained')

    control(kit, 'evict', group=name)
    assert 'has no members' in why_not(kit, name, 'drained')


@PROTOCOLS
def test_evict(kit, name, protocol):
    with Application(kit, name, protocol) as app:
        member = wait(kit, name, 'ready')['members'][0]['member']
        assert ask(kit, 'evict', group=name, client_id='another')[0] == 404
        if protocol == 'consumer':
            assert ask(kit, 'rebalance', group=name)[0] == 409

        assert control(kit, 'evict', group=name, client_id='rdkafka') == {'member': member}
        until(lambda: app.assignments >= 2)
        wait(kit, name, 'ready', members=1)
        send(producer(kit), name, 'a')
        assert app.take(1) == ['a']


@PROTOCOLS
def test_reset(kit, name, protocol):
    compacted, p = f'{name}-compacted', producer(kit)
    with contextlib.closing(kit.connect()) as c:
        assert c.create_topic(compacted, 2, -1, [('cleanup.policy', 'compact')]) == 0

    with Application(kit, name, protocol) as app:
        members = wait(kit, name, 'ready')['members']
        with Application(kit, compacted):
            wait(kit, compacted, 'stable')

        for turn in range(3):
            values = [f'a{turn}', f'b{turn}']
            send(p, name, *values)
            send(p, compacted, *values)
            assert read(kit, compacted) == values

            assert control(kit, 'reset') == {'lagging': []}
            assert app.take(2) == values and read(kit, name) == read(kit, compacted) == []
        assert 'no such group' in why_not(kit, compacted, 'stable')

        app.commits = False
        send(p, name, 'uncommitted')
        assert control(kit, 'reset') == {'lagging': [name]}

        topics = [{'Name': name, 'PartitionIndexes': [0, 1]}]
        offsets = consumer_groups.ask(kit.kafka[1], name, 'OffsetFetch', 5, GroupId=name, Topics=topics)
        assert [found['CommittedOffset'] for found in offsets['Topics'][0]['Partitions']] == [4, 3]
        assert wait(kit, name, 'drained')['members'] == members

        # A client can do neither.
        commit = [{'Name': name, 'Partitions': [{'CommittedOffset': 0}]}]
        refusal = consumer_groups.ask(kit.kafka[1], name, 'OffsetCommit', 5, GroupId=name, Topics=commit)
        assert refusal['Topics'][0]['Partitions'][0]['ErrorCode'] == 25

    with contextlib.closing(kit.connect()) as c:
        there = kit.connect(c.metadata(compacted)[1][compacted][0][0])
        cut = [{'Name': compacted, 'Partitions': [{'Offset': -1}]}]
        assert messages.call(there, 'DeleteRecords', 1, Topics=cut)['Topics'][0]['Partitions'][0]['ErrorCode'] == 44


def test_reset_keeps_schemas_and_names_an_open_transaction(kit, name):
    subject, key = f'/registry/subjects/{name}-key/versions', {'X-API-Key': KEY}
    assert web.ask(kit.http[1], f'POST {subject}', key, {'schema': '"string"'})[0] == 200

    p = producer(kit, **{'transactional.id': f'writer-of-{name}'})
    p.init_transactions()
    p.begin_transaction()
    p.produce(name, 'a')
    assert p.flush(PATIENCE_S) == 0
    status, response = ask(kit, 'reset')
    assert status == 409 and f'writer-of-{name}' in response['error']

    p.commit_transaction()
    assert read(kit, name, 'min=1&wait=1m') == ['a']
    control(kit, 'reset')
    assert read(kit, name) == [] and read(kit, '_schemas', 'raw=true')


def test_a_reset_between_tests_aborts_a_transaction(kit, name):
    p = producer(kit, **{'transactional.id': f'writer-of-{name}'})
    p.init_transactions()
    p.begin_transaction()
    send(p, name, 'a')
    assert control(kit, 'reset', between_tests=True) == {'lagging': []}

    send(producer(kit), name, 'b')
    assert read(kit, name, 'min=1&wait=1m') == ['b']


def test_reset_waits_for_progress_and_only_once_for_an_idle_group(kit, name):
    p, output = producer(kit), f'{name}-output'
    kit.create(output, 2)

    with Application(kit, name, commits=False) as app, concurrent.futures.ThreadPoolExecutor() as pool:
        wait(kit, name, 'ready')
        send(p, name, 'slow')
        reset = pool.submit(kit.control, 'reset', between_tests=True)
        for _ in range(12):
            assert not concurrent.futures.wait([reset], 0.25).done
            send(p, output, 'result')
        app.commits = True
        assert reset.result() == {'lagging': []} and read(kit, output) == []

        app.commits, seconds = False, []
        for _ in range(2):
            send(p, name, 'uncommitted')
            began = time.monotonic()
            assert kit.control('reset', between_tests=True)['warning'].endswith(f': {name}')
            seconds.append(time.monotonic() - began)
        assert seconds[0] >= 2 > seconds[1]


def test_reset_names_a_rule_that_never_fired(kit):
    control(kit, 'fault', api='Produce', topic='misspelt', drop=True)
    status, response = ask(kit, 'reset')
    assert status == 409 and 'misspelt' in response['error'] and control(kit, 'faults') == {'faults': []}

    control(kit, 'fault', api='Produce', topic='misspelt', drop=True)
    control(kit, 'reset', between_tests=True)


def test_reset_cancels_scheduled_records(kit, name):
    def waiting():
        return web.ask(kit.http[1], f'GET /admin/topics/{later}/schedule', {'X-API-Key': KEY})[1]['waiting']

    later, p = f'{name}.scheduled', producer(kit)
    with contextlib.closing(kit.connect()) as c:
        assert c.create_topic(later, -1, -1, [('schedule.target', name)]) == 0

    for key, delay_ms in ('due', 0), ('a', scheduled.HOUR_MS), (None, scheduled.HOUR_MS):
        p.produce(later, 'job', key, timestamp=scheduled.now_ms() + delay_ms)
    assert p.flush(PATIENCE_S) == 0
    assert read(kit, name, 'min=1&wait=1m') == ['job'] and waiting() >= 2

    control(kit, 'reset')
    assert read(kit, name) == [] and waiting() == 0


def test_move(kit, name):
    if len(kit.kafka) == 1:
        status, response = ask(kit, 'move', topic=name, partition=0)
        assert status == 409 and 'three nodes' in response['error']
        return

    def placement(topic):
        return [kit.connect(node).metadata(topic)[1][topic][0][0] for node in kit.kafka]

    p = producer(kit)
    with Application(kit, name) as app:
        wait(kit, name, 'ready')
        leaders = {placement(name)[0]}
        for turn in 'ab':
            leader = control(kit, 'move', topic=name, partition=0)['leader']
            assert placement(name) == [leader] * 3
            leaders.add(leader)

            node = control(kit, 'move', group=name)['leader']
            assert messages.call(kit.connect(), 'FindCoordinator', 1, Key=name)['NodeId'] == node
            send(p, name, turn)
            assert app.take(1) == [turn]
        assert leaders == {1, 2, 3}

    assert kit.connect().create_topic(f'{name}-alone', 1, 1) == 0
    for node in 1, 2:
        assert control(kit, 'move', topic=f'{name}-alone', partition=0, node=node) == {'leader': node}
    assert ask(kit, 'move', topic=name, partition=0, node=4)[0] == 409


def test_min(kit, name):
    late, p = f'{name}-late', producer(kit)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(read, kit, late, 'min=3&wait=1m')
        assert not concurrent.futures.wait([reading], 0.05).done

        kit.create(late, 2)
        for value in 'abc':
            send(p, late, value)
        assert reading.result() == ['a', 'b', 'c']

    assert read(kit, late, 'min=4&wait=50ms') == ['a', 'b', 'c'] and read(kit, late, 'min=2&limit=2') == ['a', 'b']
    for path, status in (f'{late}/records?min=3&limit=2', 400), ('absent-too/records?min=1&wait=20ms', 404):
        assert web.ask(kit.http[1], f'GET /_topics/{path}', {'X-API-Key': KEY})[0] == status


def test_with_a_node_down(d):
    with controlled(d, 3) as kit:
        kit.create('t', 3)
        with Application(kit, 't') as app:
            wait(kit, 't', 'ready')
            kit.cluster.kill(3)
            send(producer(kit), 't', 'a')
            del kit.kafka[3]

            until(lambda: read(kit, 't', 'min=1&wait=1m') == ['a'])
            control(kit, 'reset')
            assert read(kit, 't') == [] and app.thread.is_alive()
            assert ask(kit, 'move', topic='t', partition=0, node=3)[0] == 409


def test_a_stop_ends_a_wait(d):
    with concurrent.futures.ThreadPoolExecutor() as pool, controlled(d, 3) as kit:
        waiting = pool.submit(kit.ask, 'wait', group='g', until='ready', timeout_ms=300000)
        assert not concurrent.futures.wait([waiting], 0.2).done

        kit.cluster.processes[1].terminate()
        assert waiting.result()[0] == 503 and kit.cluster.processes.pop(1).wait(PATIENCE_S) == 0


def test_through_chronik_request(d):
    with Embedded(d, '--test-controls', 'true') as node:

        def request(verb, headers, **body):
            return node.ask('POST', f'/_test/{verb}', headers, body)

        c, host = raw.Connection(node.kafka), {'X-API-Key': ''}
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'x'])) == (0, 0)
        until(lambda: c.commit('g', 't', 1) is None)

        assert request('wait', host, group='g', until='drained')[1]['state'] == 'Empty'
        assert request('reset', {'Authorization': 'Basic YW5uOg=='})[0] == 403
        assert request('reset', host) == (200, {'lagging': []})
        assert c.end_offset('t', at=-2) == (0, 1) and c.committed('g', 't') == -1
