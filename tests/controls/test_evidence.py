"""A control says yes only to what the broker has observed. Each test runs on one node and on three."""

import concurrent.futures
import contextlib
import itertools
import signal
import subprocess
import sys
import threading
import time

import pytest

from lib import PATIENCE_S, client_python, consumer_groups, messages, raw, until, web
from lib.faults import KEY, controlled

client_python.need()
from confluent_kafka import Consumer, KafkaException, Producer, ShareConsumer, TopicPartition

PROTOCOLS = pytest.mark.parametrize('protocol', ['classic', 'consumer'])
TYPES = pytest.mark.parametrize('protocol', ['classic', 'consumer', 'share'])
NODES = pytest.mark.parametrize('nodes', [1, 3])
TURNS = itertools.count()
WAIT_MS = int(min(PATIENCE_S, 60) * 1000)
UNKNOWN_MEMBER, NOT_ENOUGH, TIMED_OUT = 25, 19, 7


@pytest.fixture(scope='module', params=[1, 3])
def broker(request, tmp_path_factory):
    with controlled(str(tmp_path_factory.mktemp('evidence')), request.param) as b:
        yield b


@pytest.fixture
def name(broker):
    """Of a new topic with two partitions, and of its group."""
    control(broker, 'reset', between_tests=True)
    topic = f't{next(TURNS)}'
    broker.create(topic, 2)
    return topic


def ask(broker, verb, **body):
    return broker.ask(verb, 1 + next(TURNS) % len(broker.kafka), **body)


def control(broker, verb, **body):
    status, response = ask(broker, verb, **body)
    assert status == 200, response
    return response


def wait(broker, group, condition):
    return control(broker, 'wait', group=group, until=condition, timeout_ms=WAIT_MS)


def refusal(broker, verb, **body):
    status, response = ask(broker, verb, **body)
    assert status in (408, 409), response
    return response['error']


def why_not(broker, group, condition):
    return refusal(broker, 'wait', group=group, until=condition, timeout_ms=30)


def http(broker, request, body=None):
    status, response = web.ask(broker.http[1], request, {'X-API-Key': KEY}, body)
    assert status in (200, 201), response
    return response


def send(broker, topic, value, partition=0):
    http(broker, f'POST /_topics/{topic}/records?envelope=true', {'value': value, 'partition': partition})


def read(broker, topic):
    return [record['value'] for record in http(broker, f'GET /_topics/{topic}/records')['records']]


def leader_of(broker, topic):
    with contextlib.closing(broker.connect()) as c:
        return c.metadata(topic)[1][topic][0][0]


def settings(broker):
    return client_python.common(broker.kafka[1]) | {'reconnect.backoff.ms': 10}


def consumer_of(broker, group, protocol='classic', **more):
    if protocol == 'share':
        return ShareConsumer(settings(broker) | {'group.id': group})

    options = {'group.id': group, 'group.protocol': protocol, 'enable.auto.commit': False, 'fetch.wait.max.ms': 50}
    options |= {'heartbeat.interval.ms': 100} if protocol == 'classic' else {}
    return Consumer(settings(broker) | options | {key.replace('_', '.'): value for key, value in more.items()})


@contextlib.contextmanager
def serving(consumer, handle=lambda _: None, commits=True):
    """Polls in a thread, and gives the values that have arrived."""
    values, done = [], threading.Event()

    def run():
        while not done.is_set():
            shares = isinstance(consumer, ShareConsumer)
            with contextlib.suppress(KafkaException):
                for message in consumer.poll(0.05) if shares else consumer.consume(1, 0.05):
                    if not message.error():
                        handle(message)
                        values.append(message.value().decode())
                        if commits and not shares:
                            consumer.commit(message, asynchronous=False)

    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(consumer):
        running = pool.submit(run)
        try:
            yield values
        finally:
            done.set()
            running.result()


def subscribed(broker, group, protocol, *topics, **more):
    consumer = consumer_of(broker, group, protocol, **more)
    consumer.subscribe(list(topics))
    return consumer


def commit(broker, group, topic, offset, member='', epoch=-1):
    topics = [{'Name': topic, 'Partitions': [{'CommittedOffset': offset}]}]
    request = {'GroupId': group, 'Topics': topics, 'MemberId': member, 'GenerationIdOrMemberEpoch': epoch}
    response = consumer_groups.ask(broker.kafka[1], group, 'OffsetCommit', 9, **request)
    return response['Topics'][0]['Partitions'][0]['ErrorCode']


def joined(broker, group, protocol, topic, member):
    """Joins by hand, and returns the member's id and epoch."""
    if protocol == 'consumer':
        it = consumer_groups.Member(broker.kafka[1], group, member, topic)
        until(it.partitions)
        return member, it.fields['MemberEpoch']

    request = {'GroupId': group, 'MemberId': member, 'ActiveTasks': [], 'StandbyTasks': [], 'WarmupTasks': []}
    request |= {'RebalanceTimeoutMs': 300000, 'ProcessId': member}
    topology = {'Subtopologies': [{'SubtopologyId': '0', 'SourceTopics': [topic]}]}
    response = consumer_groups.ask(broker.kafka[1], group, 'StreamsGroupHeartbeat', 0, Topology=topology, **request)
    assert response['ErrorCode'] == 0 and response['ActiveTasks'], response
    return member, response['MemberEpoch']


def fetch(broker, topic, offset, client_id='raw'):
    """Chaos may fail the request, which counts as well."""

    def once():
        with contextlib.closing(broker.connect(leader_of(broker, topic), client_id)) as c:
            return c.request(raw.FETCH, 4, raw.fetch_body(topic, offset))

    until(once, transient=OSError)


# ---- waits


@TYPES
def test_drained_counts_what_a_closed_consumer_has_subscribed_to(broker, name, protocol):
    other = f'{name}-other'
    broker.create(other)
    with serving(subscribed(broker, name, protocol, name, other)) as values:
        wait(broker, name, 'ready')
        send(broker, name, 'first')
        wait(broker, name, 'drained')
        assert values == ['first']

    wait(broker, name, 'drained')
    send(broker, other, 'unread')
    assert f'for {other}-0, and lags by 1' in why_not(broker, name, 'drained')


def test_only_a_group_that_never_had_members_leaves_partitions_out(broker, name):
    send(broker, name, 'first')
    send(broker, name, 'unread', partition=1)
    assert commit(broker, 'assigned', name, 1) == 0
    wait(broker, 'assigned', 'drained')

    assert commit(broker, name, name, 1, *joined(broker, name, 'consumer', name, 'm')) == 0
    control(broker, 'evict', group=name)
    assert f'no offset for {name}-1' in why_not(broker, name, 'drained')


def test_drained_refuses_a_commit_beyond_the_end(broker, name):
    send(broker, name, 'only')
    assert commit(broker, name, name, 2) == 0
    assert f'offset 2 for {name}-0, which ends at 1' in why_not(broker, name, 'drained')

    assert commit(broker, name, name, 1) == 0
    wait(broker, name, 'drained')


def test_a_reset_forgets_a_topic_that_the_group_has_given_up(broker, name):
    former = f'{name}-former'
    broker.create(former)
    with serving(subscribed(broker, name, 'consumer', name)):
        with serving(subscribed(broker, name, 'consumer', former, client_id='former')):
            control(broker, 'wait', group=name, until='ready', members=2, timeout_ms=WAIT_MS)
            send(broker, former, 'read')
            wait(broker, name, 'drained')

        send(broker, former, 'unread')
        until(lambda: f'for {former}-0' in why_not(broker, name, 'drained'))

        assert control(broker, 'reset') == {'lagging': []}
        send(broker, former, 'of the next test')
        wait(broker, name, 'drained')


@TYPES
def test_ready_names_a_missing_topic(broker, name, protocol):
    late = f'{name}-late'
    with serving(subscribed(broker, name, protocol, name, late)):
        wait(broker, name, 'stable')
        assert f"the topic '{late}', which does not exist" in why_not(broker, name, 'ready')

        # It is no topic of another consumer.
        with serving(subscribed(broker, late, 'classic', name, client_id='other')):
            wait(broker, late, 'ready')


def test_drained_counts_a_topic_that_the_consumer_has_not_noticed_yet(broker, name):
    late = f'{name}-late'
    with serving(subscribed(broker, name, 'classic', name, late, topic_metadata_refresh_interval_ms=300000)):
        wait(broker, name, 'drained')
        broker.create(late)
        send(broker, late, 'unread')
        assert f'{late}-0' in why_not(broker, name, 'drained')
        until(lambda: f'no member has {late}-0' in why_not(broker, name, 'ready'))


@PROTOCOLS
def test_ready_tells_a_member_from_a_consumer_with_its_client_id(broker, name, protocol):
    client_id, gate = f'client-{name}', threading.Event()
    own = consumer_of(broker, f'{name}-own', client_id=client_id)
    own.assign([TopicPartition(name, 0, 0), TopicPartition(name, 1, 0)])
    service = consumer_of(broker, name, protocol, client_id=client_id)
    service.subscribe([name], on_assign=lambda *_: gate.wait(PATIENCE_S))

    with serving(own, commits=False), serving(service) as values:
        try:
            until(lambda: f"client id '{client_id}' too" in why_not(broker, name, 'ready'))
        finally:
            gate.set()

        wait(broker, name, 'ready')
        send(broker, name, 'first')
        assert until(lambda: values) == ['first']


def test_ready_accepts_a_member_that_chooses_its_own_offsets(broker, name):
    """It never asks for its committed offsets. A group of an earlier test is no namesake."""
    client_id = f'client-{name}'
    with serving(subscribed(broker, f'{name}-running', 'classic', name, client_id=client_id)):
        with serving(subscribed(broker, f'{name}-earlier', 'classic', name, client_id=client_id)):
            wait(broker, f'{name}-earlier', 'ready')
        control(broker, 'reset')

        service = consumer_of(broker, name, client_id=client_id)
        service.subscribe(
            [name], on_assign=lambda c, parts: c.assign([TopicPartition(name, p.partition, 0) for p in parts])
        )
        with serving(service):
            wait(broker, name, 'ready')


# ---- resets


@pytest.mark.parametrize('reader', ['share', 'assigned'])
def test_a_reset_waits_for_each_reader_and_names_one_that_stays_behind(broker, name, reader):
    gate, output = threading.Event(), f'{name}-output'
    broker.create(output)

    def handle(message):
        gate.wait(PATIENCE_S)
        send(broker, output, message.value().decode())

    if reader == 'share':
        consumer = subscribed(broker, name, 'share', name)
    else:
        consumer = consumer_of(broker, name)
        consumer.assign([TopicPartition(name, 0, 0)])

    with serving(consumer, handle), concurrent.futures.ThreadPoolExecutor() as pool:
        gate.set()
        if reader == 'share':
            wait(broker, name, 'ready')
        send(broker, name, 'first')
        wait(broker, name, 'drained')

        gate.clear()
        send(broker, name, 'slow')
        reset = pool.submit(control, broker, 'reset')
        assert not concurrent.futures.wait([reset], 0.2).done
        gate.set()
        assert reset.result() == {'lagging': []} and read(broker, output) == []

        send(broker, name, 'again')
        wait(broker, name, 'drained')
        gate.clear()
        send(broker, name, 'stuck')
        try:
            assert control(broker, 'reset') == {'lagging': [name]}
        finally:
            gate.set()


@pytest.mark.parametrize('fault', [{'error': 'NOT_ENOUGH_REPLICAS'}, {'drop': True}, {'delay_ms': 3_600_000}])
def test_a_reset_waits_for_a_batch_that_a_rule_has_kept_out(broker, name, fault):
    producer = Producer(settings(broker) | {'enable.idempotence': True, 'retry.backoff.max.ms': 200})
    rule = control(broker, 'fault', api='Produce', topic=name, count=1000, **fault)
    producer.produce(name, 'of the earlier test')
    until(lambda: control(broker, 'faults', **rule)['faults'][0]['fired'])

    control(broker, 'clear')
    control(broker, 'reset', between_tests=True)
    assert producer.flush(PATIENCE_S) == 0 and read(broker, name) == []


SERVICE = """import sys, confluent_kafka
address, name, protocol = sys.argv[1:]
options = {'bootstrap.servers': address, 'group.id': name}
c = confluent_kafka.ShareConsumer(options) if protocol == 'share' else confluent_kafka.Consumer(options | {'group.protocol': protocol})
c.subscribe([name])
while True: c.poll(1)"""


@TYPES
def test_a_reset_removes_only_members_without_a_connection(broker, name, protocol):
    with subprocess.Popen([sys.executable, '-c', SERVICE, broker.kafka[1], name, protocol]) as service:
        try:
            members = wait(broker, name, 'ready')['members']
            service.send_signal(signal.SIGSTOP)
            control(broker, 'reset')
            assert wait(broker, name, 'stable')['members'] == members
        finally:
            service.kill()

    assert until(lambda: control(broker, 'reset') and 'no such group' in why_not(broker, name, 'drained'))


def test_a_wait_for_members_counts_no_dead_one(broker, name):
    with subprocess.Popen([sys.executable, '-c', SERVICE, broker.kafka[1], name, 'consumer']) as service:
        try:
            control(broker, 'wait', group=name, until='stable', members=1, timeout_ms=WAIT_MS)
        finally:
            service.kill()

    for condition in 'stable', 'drained':
        until(lambda c=condition: ask(broker, 'wait', group=name, until=c, members=1, timeout_ms=30)[0] == 408)
        assert 'has no connection' in refusal(broker, 'wait', group=name, until=condition, members=1, timeout_ms=30)


def test_a_reset_removes_a_dead_member_of_a_streams_group(broker, name):
    joined(broker, name, 'streams', name, 'm')
    control(broker, 'reset')
    assert 'no such group' in why_not(broker, name, 'stable')


def test_a_reset_keeps_a_member_whose_connection_a_rule_has_closed(broker, name):
    with serving(subscribed(broker, name, 'classic', name)):
        members = wait(broker, name, 'ready')['members']
        rule = control(broker, 'fault', api='Heartbeat', group=name, drop=True)
        control(broker, 'faults', **rule, timeout_ms=WAIT_MS)
        control(broker, 'reset')
        assert wait(broker, name, 'stable')['members'] == members


@NODES
def test_a_reset_between_tests_restores_the_settings(d, nodes):
    broker_type, subscription_type, group_type = 4, 16, 32
    authorizer = '--authorizer-class-name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'

    with controlled(d, nodes, authorizer, '--allow-everyone-if-no-acl-found=true') as b:

        def call(api, version, **request):
            with contextlib.closing(b.connect()) as c:
                return messages.call(c, api, version, **request)

        def set_option(kind, owner, option, value):
            change = {'ResourceType': kind, 'ResourceName': owner, 'Configs': [{'Name': option, 'Value': value}]}
            assert call('IncrementalAlterConfigs', 1, Resources=[change])['Responses'][0]['ErrorCode'] == 0

        def acl(topic):
            who = {'Principal': 'User:ann', 'Host': '*', 'Operation': 4, 'PermissionType': 2}
            return {'ResourceType': 2, 'ResourceName': topic, 'ResourcePatternType': 3, **who}

        def current():
            owners = (broker_type, ''), (group_type, 'g'), (group_type, 'new'), (subscription_type, 's')
            resources = [{'ResourceType': k, 'ResourceName': n, 'ConfigurationKeys': None} for k, n in owners]
            options = call('DescribeConfigs', 1, Resources=resources)
            return options, [http(b, f'GET /admin/{path}') for path in ('acls', 'quotas', 'users')]

        call('CreateAcls', 3, Creations=[acl('kept')])
        set_option(group_type, 'g', 'share.auto.offset.reset', 'earliest')
        http(b, 'PATCH /admin/quotas', {'user': 'ann', 'producer_byte_rate': 9000})
        control(b, 'reset', between_tests=True)
        first = current()

        everything = dict.fromkeys(('ResourceNameFilter', 'PrincipalFilter', 'HostFilter'))
        everything |= dict.fromkeys(('ResourceTypeFilter', 'PatternTypeFilter', 'Operation', 'PermissionType'), 1)
        assert call('DeleteAcls', 3, Filters=[everything])['FilterResults'][0]['MatchingAcls']
        assert call('CreateAcls', 3, Creations=[acl('added')])['Results'][0]['ErrorCode'] == 0
        set_option(group_type, 'g', 'share.auto.offset.reset', 'latest')
        set_option(group_type, 'new', 'share.auto.offset.reset', 'earliest')
        set_option(broker_type, '', 'message.max.bytes', '5000')
        set_option(subscription_type, 's', 'metrics', '*')
        http(b, 'PATCH /admin/quotas', {'user': 'ann', 'producer_byte_rate': 1, 'consumer_byte_rate': 2})
        http(b, 'POST /admin/users', {'user': 'bob', 'password': 'a long password'})

        changed = current()
        control(b, 'reset')
        assert current() == changed != first

        b.kill(*b.kafka)
        b.start()
        control(b, 'reset', between_tests=True)
        until(lambda: current() == first)

        update = {'Feature': 'transaction.version', 'MaxVersionLevel': 1, 'UpgradeType': 2}
        assert call('UpdateFeatures', 2, TimeoutMs=WAIT_MS, FeatureUpdates=[update])['ErrorCode'] == 0
        assert "the feature 'transaction" in refusal(b, 'reset', between_tests=True)


# ---- reports


@TYPES
def test_chaos_redelivers_each_topic_of_a_group(broker, name, protocol):
    topics = [name, f'{name}-other', f'{name}-idle']
    for topic in topics[1:]:
        broker.create(topic)

    with serving(subscribed(broker, name, protocol, *topics, auto_offset_reset='earliest')) as values:
        wait(broker, name, 'ready')
        control(broker, 'chaos', seed=1)
        for topic in topics[:2]:
            send(broker, topic, topic)
            wait(broker, name, 'drained')

        report = control(broker, 'report', timeout_ms=WAIT_MS)
        assert sorted((r['topic'], r['first_offset']) for r in report['redelivered']) == [(t, 0) for t in topics[:2]]
        assert all(values.count(topic) >= 2 for topic in topics[:2])


@pytest.mark.parametrize('protocol', ['consumer', 'streams'])
def test_a_report_needs_each_step_of_a_redelivery(broker, name, protocol):
    def missing():
        return refusal(broker, 'report', topic=name, timeout_ms=30)

    member = joined(broker, name, protocol, name, 'first')
    control(broker, 'chaos', seed=0)
    assert 'chaos has injected no fault' in refusal(broker, 'verify')

    rule = control(broker, 'fault', api='ListGroups', delay_ms=1)
    assert messages.call(broker.connect(), 'ListGroups', 0)['ErrorCode'] == 0
    control(broker, 'faults', **rule, timeout_ms=WAIT_MS)
    assert f"'{name}' has got no record" in missing()

    send(broker, name, 'order')
    assert f"'{name}' has committed no record of {name}" in missing()

    assert commit(broker, name, name, 1, *member) == UNKNOWN_MEMBER
    if protocol == 'streams':  # Kafka Streams leaves by itself, and an eviction at that time may crash it.
        assert len(wait(broker, name, 'stable')['members']) == 1
    else:
        member = joined(broker, name, protocol, name, 'second')
    fetch(broker, name, 1)
    fetch(broker, name, 0, client_id='stranger')
    assert 'has not fetched it again' in missing()

    fetch(broker, name, 0)
    assert 'has not committed it again' in missing()

    assert commit(broker, name, name, 1, *member) == 0
    assert len(control(broker, 'report')['redelivered']) == 1 and control(broker, 'verify') == {}

    assert commit(broker, 'assigned', name, 1) == 0
    assert f"'assigned' has committed records of {name} that chaos could not" in missing()


@TYPES
def test_each_record_comes_again_after_a_few_refusals(broker, name, protocol):
    orders = [str(number) for number in range(60)]
    with serving(subscribed(broker, name, protocol, name, auto_offset_reset='earliest')) as values:
        wait(broker, name, 'ready')
        control(broker, 'chaos', seed=1)
        for some in orders[:1], orders[1:]:
            with contextlib.closing(broker.connect(leader_of(broker, name))) as c:
                control(broker, 'fault', api='Produce', error='REQUEST_TIMED_OUT', when='after')  # in place of chaos
                assert c.produce(name, raw.batch([order.encode() for order in some]))[0] == TIMED_OUT
            wait(broker, name, 'drained')

        report = control(broker, 'report', topic=name, timeout_ms=WAIT_MS)
        assert [(r['first_offset'], r['last_offset']) for r in report['redelivered']] == [(0, 59)]
        assert [order for order in orders if values.count(order) < 2] == []
        assert sum(fault['fired'] for fault in report['faults'] if 'group' in fault) < 10


@pytest.mark.parametrize('broker', [1], indirect=True)  # librdkafka takes a second for each lost connection
def test_each_of_many_acknowledgements_comes_again(broker, name):
    orders = [str(number) for number in range(22)]
    with serving(subscribed(broker, name, 'share', name)) as values:
        wait(broker, name, 'ready')
        control(broker, 'chaos', seed=1)
        for order in orders:
            send(broker, name, order)
            wait(broker, name, 'drained')

        report = control(broker, 'report', timeout_ms=WAIT_MS)
        assert [(r['first_offset'], r['last_offset']) for r in report['redelivered']] == [(0, 21)]
        assert [order for order in orders if values.count(order) < 2] == []


@pytest.mark.parametrize('transacts', [False, True])
def test_a_report_names_the_offsets_that_never_came_again(broker, name, transacts):
    """A rule takes the last commit from chaos."""
    member = joined(broker, name, 'consumer', name, 'first')
    control(broker, 'chaos', seed=0)
    for order in 'abc':
        send(broker, name, order)
    if transacts:
        control(broker, 'fault', api='TxnOffsetCommit', error='INVALID_TXN_STATE')
        with contextlib.closing(broker.connect()) as c:
            messages.call(c, 'TxnOffsetCommit', 3, TransactionalId=name, GroupId=name, Topics=[])

    assert commit(broker, name, name, 1, *member) == UNKNOWN_MEMBER
    fetch(broker, name, 0)
    member = joined(broker, name, 'consumer', name, 'second')
    control(broker, 'fault', api='OffsetCommit', delay_ms=1)
    assert commit(broker, name, name, 3, *member) == 0

    said = refusal(broker, 'report', topic=name, timeout_ms=30)
    assert f'offsets 1 to 2 of {name}-0 never came again' in said
    assert ('Send fewer records' if transacts else 'Send one more record') in said

    send(broker, name, 'd')
    assert commit(broker, name, name, 4, *member) == UNKNOWN_MEMBER
    assert f'has committed offset {3 if transacts else 1} for' in why_not(broker, name, 'drained')


def test_an_evicted_member_cannot_commit_without_its_id(broker, name):
    """aiokafka tries that before it joins again."""
    member = joined(broker, name, 'consumer', name, 'm')
    control(broker, 'chaos', seed=0)
    send(broker, name, 'order')

    assert commit(broker, name, name, 1, *member) == UNKNOWN_MEMBER
    assert commit(broker, name, name, 1) == UNKNOWN_MEMBER
    assert f'no offset for {name}-0' in why_not(broker, name, 'drained')

    fetch(broker, name, 0)
    until(lambda: commit(broker, name, name, 1) == 0, transient=OSError)


def test_a_report_refuses_an_assigned_consumer_that_has_not_committed(broker, name):
    output = f'{name}-output'
    broker.create(output)
    control(broker, 'chaos', seed=0)
    send(broker, name, 'order')

    consumer, producer = consumer_of(broker, name), Producer(settings(broker) | {'enable.idempotence': True})
    consumer.assign([TopicPartition(name, 0, 0)])
    with serving(consumer, commits=False) as values:
        producer.produce(output, until(lambda: values)[0])
        assert producer.flush(PATIENCE_S) == 0
        until(lambda: ask(broker, 'report', topic=output, timeout_ms=30)[0] == 409)
        assert f'outside any group has read {name},' in refusal(broker, 'report', topic=output, timeout_ms=30)


def test_a_report_ignores_a_group_that_ended_before_chaos(broker, name):
    for value in 'ab':
        send(broker, name, value)
    assert commit(broker, name, name, 1) == 0

    control(broker, 'chaos', seed=0)
    producer = Producer(settings(broker) | {'enable.idempotence': True})
    producer.produce(name, 'c')
    assert producer.flush(PATIENCE_S) == 0
    assert control(broker, 'report', topic=name)['duplicates'] == []

    c = broker.connect(leader_of(broker, name), 'careless')
    c.send(raw.PRODUCE, 4, raw.produce_body(name, raw.batch([b'd']), acks=0))
    messages.call(c, 'ApiVersions', 0)
    assert "'careless' produces with acks=0" in refusal(broker, 'report', topic=name)


@pytest.mark.parametrize(('work_s', 'linger_ms'), [(0.7, 0), (0, 700)], ids=['handler', 'linger'])
def test_a_report_waits_for_output_that_follows_its_commit(broker, name, work_s, linger_ms):
    output = f'{name}-output'
    broker.create(output)
    producer = Producer(settings(broker) | {'enable.idempotence': True, 'linger.ms': linger_ms})

    def handle(message):
        time.sleep(work_s)
        producer.produce(output, message.value())

    automatic = {'enable_auto_commit': True, 'auto_commit_interval_ms': 100, 'auto_offset_reset': 'earliest'}
    with serving(subscribed(broker, name, 'classic', name, **automatic), handle, commits=False):
        wait(broker, name, 'ready')
        control(broker, 'chaos', seed=7)
        send(broker, name, 'order')
        wait(broker, name, 'drained')
        report = control(broker, 'report', topic=output, timeout_ms=WAIT_MS)

    assert producer.flush(PATIENCE_S) == 0 and [found['value'] for found in report['duplicates']] == ['order']


def test_a_report_finds_buffered_duplicates_after_the_application_has_stopped(broker, name):
    output, held, turns = f'{name}-output', [], itertools.count()
    broker.create(output)
    producer = Producer(settings(broker) | {'enable.idempotence': True})

    def flush():
        while held:
            producer.produce(output, held.pop())
        assert producer.flush(PATIENCE_S) == 0

    def handle(message):
        held.append(message.value())
        if next(turns) == 0:
            flush()

    with serving(subscribed(broker, name, 'classic', name, auto_offset_reset='earliest'), handle):
        wait(broker, name, 'ready')
        control(broker, 'chaos', seed=7)
        send(broker, name, 'order')
        wait(broker, name, 'drained')

    assert held
    flush()
    report = control(broker, 'report', topic=output, timeout_ms=WAIT_MS)
    assert [found['value'] for found in report['duplicates']] == ['order']


def test_a_report_under_chaos_needs_a_client_to_write_its_topic(broker, name):
    output = f'{name}-output'
    broker.create(output)
    producer = Producer(settings(broker) | {'enable.idempotence': True})
    producer.produce(output, 'seeded')
    assert producer.flush(PATIENCE_S) == 0

    control(broker, 'chaos', seed=0)
    for _ in range(2):
        send(broker, name, 'over HTTP')
    control(broker, 'fault', api='ListGroups', delay_ms=1)
    assert messages.call(broker.connect(), 'ListGroups', 0)['ErrorCode'] == 0

    assert 'over HTTP' in [found['value'] for found in control(broker, 'report')['duplicates']]
    for topic in name, output:
        assert f'no Kafka client has written to {topic} ' in refusal(broker, 'report', topic=topic, timeout_ms=30)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        report = pool.submit(control, broker, 'report', topic=output, timeout_ms=WAIT_MS)
        assert not concurrent.futures.wait([report], 0.1).done
        producer.produce(output, 'late')
        assert producer.flush(PATIENCE_S) == 0 and report.result()['duplicates'] == []

    assert 'no Kafka client has written' in refusal(broker, 'report', topic=name, timeout_ms=30)


def test_a_report_by_a_header_skips_no_output(broker, name):
    """The input has the header, and the output misspells it."""
    output = f'{name}-output'
    broker.create(output)
    producer = Producer(settings(broker) | {'enable.idempotence': True})
    control(broker, 'chaos', seed=0)

    def write(topic, header):
        producer.produce(topic, 'x', partition=0, headers={header: '1'})
        assert producer.flush(PATIENCE_S) == 0

    write(name, 'id')
    write(output, 'ID')
    assert control(broker, 'report', topic=name, header='id')['duplicates'] == []
    assert f"offset 0 of {output}-0 lacks the header 'id'" in refusal(broker, 'report', header='id')

    write(name, 'ID')
    assert f"offset 1 of {name}-0 lacks the header 'id'" in refusal(broker, 'report', topic=name, header='id')


def test_a_report_needs_a_record_in_its_topic(broker, name):
    control(broker, 'fault', api='ListGroups', delay_ms=1)
    assert messages.call(broker.connect(), 'ListGroups', 0)['ErrorCode'] == 0
    assert f"'{name}' has no records" in refusal(broker, 'report', topic=name, timeout_ms=30)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        report = pool.submit(control, broker, 'report', topic=name, timeout_ms=WAIT_MS)
        assert not concurrent.futures.wait([report], 0.1).done
        send(broker, name, 'late')
        assert report.result()['duplicates'] == []

    control(broker, 'reset')
    control(broker, 'fault', api='ListGroups', delay_ms=1)
    assert messages.call(broker.connect(), 'ListGroups', 0)['ErrorCode'] == 0
    assert f"'{name}' has no records" in refusal(broker, 'report', topic=name, timeout_ms=30)


def test_a_report_waits_for_an_open_transaction(broker, name):
    producer = Producer(settings(broker) | {'transactional.id': f'writer-of-{name}'})
    control(broker, 'fault', api='Produce', delay_ms=1)
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(name, 'open', partition=0)
    assert producer.flush(PATIENCE_S) == 0
    for _ in range(2):
        send(broker, name, 'twice')

    said = refusal(broker, 'report', topic=name, timeout_ms=30)
    assert f'{name}-0 from offset 0' in said and f"'writer-of-{name}'" in said

    with concurrent.futures.ThreadPoolExecutor() as pool:
        report = pool.submit(control, broker, 'report', topic=name, timeout_ms=WAIT_MS)
        assert not concurrent.futures.wait([report], 0.1).done
        producer.abort_transaction(PATIENCE_S)
        assert [found['value'] for found in report.result()['duplicates']] == ['twice']


@pytest.mark.parametrize('effect', [{'delay_ms': 500}, {'error': 'NOT_ENOUGH_REPLICAS'}], ids=['delayed', 'refused'])
def test_a_report_waits_for_a_batch_that_a_fault_has_hit(broker, name, effect):
    send(broker, name, 'twice')
    rule = control(broker, 'fault', api='Produce', **effect)
    producer = Producer(settings(broker) | {'retry.backoff.ms': 300})
    producer.produce(name, 'twice', partition=0)

    control(broker, 'faults', **rule, timeout_ms=WAIT_MS)
    assert [found['value'] for found in control(broker, 'report', topic=name)['duplicates']] == ['twice']
    assert producer.flush(PATIENCE_S) == 0


# ---- restarts


def produce(broker, topic):
    """Returns the error, or 'lost'."""

    def once():
        with contextlib.closing(broker.connect(leader_of(broker, topic))) as c:
            if c.end_offset(topic)[0] != 0:
                return None
            try:
                return [c.produce(topic, raw.batch([b'x']))[0]]
            except ConnectionError:
                return ['lost']

    return until(once, transient=(OSError, KeyError))[0]


@NODES
def test_rules_and_chaos_outlast_a_crash_of_all_nodes(d, nodes):
    with controlled(d, nodes) as b:
        b.create('t')
        fired = b.control('fault', api='Produce', topic='t', error='NOT_ENOUGH_REPLICAS')
        b.control('fault', api='Produce', topic='misspelt', drop=True)
        assert produce(b, 't') == NOT_ENOUGH
        b.control('chaos', seed=7)

        b.kill(*b.kafka)
        b.start()
        assert until(lambda: b.control('faults', **fired)['faults'][0]['fired']) == 1
        said = refusal(b, 'verify')
        assert '"misspelt"' in said and '"t"' not in said

        b.create('later')
        assert 'lost' in (produce(b, 'later'), produce(b, 'later'))

        b.kill(*b.kafka)
        b.start()
        until(lambda: b.ask('report', topic='later')[0] == 200)

        assert '"misspelt"' in refusal(b, 'clear')
        b.kill(*b.kafka)
        b.start()
        assert b.control('faults') == {'faults': []} and b.control('verify') == {}


def test_a_node_that_was_down_follows_the_others(d):
    with controlled(d, 3) as b:

        def list_groups():
            with contextlib.closing(b.connect(3)) as c:
                return messages.call(c, 'ListGroups', 0)['ErrorCode']

        b.control('fault', api='ListGroups', node=3, error='NOT_ENOUGH_REPLICAS', count=100000)
        b.control('fault', api='Produce', topic='misspelt')
        assert list_groups() == NOT_ENOUGH and b.ask('verify')[0] == 409

        b.kill(3)
        said = until(lambda: (found := b.ask('verify'))[0] == 409 and found[1]['error'])
        assert '"misspelt"' in said and 'ListGroups' not in said

        b.control('clear')
        b.control('fault', api='ListGroups', error='INVALID_GROUP_ID', count=100000)
        b.start()
        until(lambda: list_groups() == 24)
        assert len(b.control('faults', at=3)['faults']) == 1
