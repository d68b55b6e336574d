"""The controls fault, faults, clear, verify and report, with requests by hand."""

import struct
import time

import pytest

from lib import PATIENCE_S, messages, raw, until
from lib.faults import controlled

UNKNOWN, NOT_LEADER, TIMED_OUT, LOADING, TOO_LARGE, NOT_ENOUGH, AFTER_APPEND, OUT_OF_ORDER = (
    -1,
    6,
    7,
    14,
    10,
    19,
    20,
    45,
)
FOREVER_MS = 3_600_000


@pytest.fixture
def broker(d):
    with controlled(d) as b:
        b.create('t', 2)
        b.create('other')
        yield b


def send(c, value, topic='t', **more):
    return c.produce(topic, raw.batch([value]), **more)


def send_ahead(c, *batches):
    """In one piece, so that the broker has them all at once."""
    c.socket.sendall(b''.join(raw.frame(raw.PRODUCE, 4, raw.produce_body('t', b)) for b in batches))


def produced(c):
    """The error and the offset of the next response."""
    return struct.unpack_from('>hq', c.answer(), 4 + 2 + len('t') + 8)


def has_fired(broker, rule):
    return broker.control('faults', **rule, timeout_ms=int(PATIENCE_S * 1000))


def test_a_rule_skips_counts_and_selects(broker):
    rule = broker.control(
        'fault', api='Produce', topic='t', client_id='a', error='NOT_ENOUGH_REPLICAS', skip=1, count=2
    )
    broker.control('fault', api='Produce', topic='t', client_id='a', error='UNKNOWN_SERVER_ERROR', skip=1)
    a = broker.connect(client_id='a')

    assert send(broker.connect(client_id='b'), b'b') == (0, 0) and send(a, b'x', 'other') == (0, 0)
    assert [send(a, b'%d' % i)[0] for i in range(5)] == [0, NOT_ENOUGH, NOT_ENOUGH, UNKNOWN, 0]
    assert a.read_all('t') == [b'b', b'0', b'4']

    assert broker.control('faults', **rule)['faults'] == [
        dict(
            rule,
            api='Produce',
            topic='t',
            client_id='a',
            skip=1,
            count=2,
            error='NOT_ENOUGH_REPLICAS',
            when='before',
            fired=2,
            chaos=False,
        )
    ]


@pytest.mark.parametrize('version', [3, 13])
def test_produce_fails_by_partition(broker, version):
    c = broker.connect()
    topics = messages.call(c, 'Metadata', 12, Topics=[{'Name': 't'}, {'Name': 'other'}])['Topics']
    data = [
        {**t, 'PartitionData': [{'Index': i, 'Records': raw.batch([b'x'])} for i in range(len(t['Partitions']))]}
        for t in sorted(topics, key=lambda t: t['Name'], reverse=True)
    ]

    for partition, errors in (1, [0, TOO_LARGE, 0]), (0, [TOO_LARGE, 0, 0]):
        broker.control('fault', api='Produce', topic='t', partition=partition, error='MESSAGE_TOO_LARGE')
        response = messages.call(c, 'Produce', version, TransactionalId=None, Acks=-1, TimeoutMs=9000, TopicData=data)
        assert [p['ErrorCode'] for t in response['Responses'] for p in t['PartitionResponses']] == errors

    assert [c.end_offset(*at)[1] for at in (('t', 0), ('t', 1), ('other', 0))] == [1, 1, 2]


@pytest.mark.parametrize(
    'error, first, later',
    [('NOT_ENOUGH_REPLICAS', NOT_ENOUGH, NOT_ENOUGH), ('MESSAGE_TOO_LARGE', TOO_LARGE, OUT_OF_ORDER)],
)
def test_no_batch_overtakes_a_refused_one(broker, error, first, later):
    c = broker.connect()
    producer = messages.call(c, 'InitProducerId', 0, TransactionalId=None)['ProducerId']
    batches = [raw.batch([b'%d' % i], producer=(producer, 0, i)) for i in range(2)]

    broker.control('fault', api='Produce', error=error)
    send_ahead(c, *batches)
    assert [produced(c)[0], produced(c)[0]] == [first, later]

    send_ahead(c, *batches)
    assert [produced(c), produced(c)] == [(0, 0), (0, 1)]


@pytest.mark.parametrize('when, stored', [('before', [b'0']), ('after', [b'0', b'1'])])
def test_a_drop_ends_the_responses(broker, when, stored):
    c = broker.connect()
    broker.control('fault', api='Produce', drop=True, when=when, skip=1)
    send_ahead(c, *(raw.batch([b'%d' % i]) for i in range(3)))

    assert produced(c) == (0, 0)
    with pytest.raises(ConnectionError):
        c.answer()
    assert broker.connect().read_all('t') == stored


def test_an_error_after_the_effect(broker):
    c = broker.connect()
    broker.control('fault', api='Produce', error='NOT_ENOUGH_REPLICAS_AFTER_APPEND', when='after')
    assert send(c, b'x') == (AFTER_APPEND, -1) and c.read_all('t') == [b'x']

    c.commit('g', 't', 0)
    broker.control('fault', api='OffsetCommit', group='g', topic='t', error='REQUEST_TIMED_OUT', when='after')
    c.commit('another', 't', 1)
    with pytest.raises(OSError, match=f'error {TIMED_OUT}'):
        c.commit('g', 't', 1)
    assert c.committed('g', 't') == 1

    broker.control('fault', api='OffsetCommit', partition=0, error='COORDINATOR_LOAD_IN_PROGRESS')
    with pytest.raises(OSError, match=f'error {LOADING}'):
        c.commit('g', 't', 0)
    assert c.committed('g', 't') == 1


def test_an_error_without_acks_closes_the_connection(broker):
    c = broker.connect()
    broker.control('fault', api='Produce', error='INVALID_RECORD')
    c.send(raw.PRODUCE, 4, raw.produce_body('t', raw.batch([b'x']), acks=0))
    with pytest.raises(ConnectionError):
        c.answer()


@pytest.mark.parametrize('when, stored', [('before', []), ('after', [b'0'])])
def test_a_delay_keeps_the_order_until_it_is_cleared(broker, when, stored):
    c, other = broker.connect(), broker.connect()
    rule = broker.control('fault', api='Produce', delay_ms=FOREVER_MS, when=when)
    send_ahead(c, raw.batch([b'0']), raw.batch([b'1']))

    has_fired(broker, rule)
    assert send(other, b'x', 'other') == (0, 0)
    assert other.read_all('t') == stored

    broker.control('clear', **rule)
    assert [produced(c), produced(c)] == [(0, 0), (0, 1)]


@pytest.mark.parametrize('when', ['before', 'after'])
def test_a_delayed_fetch_holds_up_the_request_behind_it(broker, when):
    c = broker.connect()
    broker.control('fault', api='Fetch', delay_ms=200, when=when)
    began = time.monotonic()
    c.send(raw.FETCH, 4, raw.fetch_body('t', 0, wait_ms=FOREVER_MS))
    c.send(raw.PRODUCE, 4, raw.produce_body('t', raw.batch([b'0'])))

    c.answer()
    assert time.monotonic() - began >= 0.2 and produced(c) == (0, 0)


def test_delayed_requests_end_with_their_client_or_the_broker(d):
    with controlled(d) as broker:
        broker.create('t')
        clients = []
        for api in 'Produce', 'Fetch':
            for when in 'before', 'after', 'before', 'after':
                rule = broker.control('fault', api=api, delay_ms=FOREVER_MS, when=when)
                body = raw.produce_body('t', raw.batch([b'x' * 50000])) if api == 'Produce' else raw.fetch_body('t', 0)
                clients.append(broker.connect())
                clients[-1].send(raw.PRODUCE if api == 'Produce' else raw.FETCH, 4, body)
                has_fired(broker, rule)

        for c in clients[:2] + clients[4:6]:
            c.close()
        assert send(broker.connect(), b'last')[0] == 0 and broker.connect().end_offset('t') == (0, 3)
        stopping = time.monotonic()
    assert time.monotonic() - stopping < PATIENCE_S


def test_a_fetch_fails_by_the_partitions_of_its_session(broker):
    c = broker.connect()

    def fetch(**request):
        response = messages.call(c, 'Fetch', 12, ReplicaId=-1, MinBytes=1, MaxBytes=1 << 20, **request)
        assert response['ErrorCode'] == 0
        parts = [p for t in response['Responses'] for p in t['Partitions']]
        return response['SessionId'], {p['PartitionIndex']: p['ErrorCode'] for p in parts}

    topics = [{'Topic': 't', 'Partitions': [{'Partition': i, 'PartitionMaxBytes': 1 << 20} for i in (0, 1)]}]
    session, _ = fetch(SessionEpoch=0, Topics=topics)
    assert session and fetch(SessionId=session, SessionEpoch=1)[1] == {}

    rule = broker.control('fault', api='Fetch', topic='t', partition=1, error='NOT_LEADER_OR_FOLLOWER', count=9)
    assert fetch(SessionId=session, SessionEpoch=2, MaxWaitMs=FOREVER_MS)[1] == {1: NOT_LEADER}
    assert fetch(SessionId=session, SessionEpoch=3, ForgottenTopicsData=[{'Topic': 't', 'Partitions': [1]}])[1] == {}
    assert broker.control('faults', **rule)['faults'][0]['fired'] == 1


@pytest.mark.parametrize(
    'rule, word',
    [
        ({}, 'api'),
        ({'api': 'Publish'}, 'Publish'),
        ({'api': 'Produce', 'topics': 't'}, 'topics'),
        ({'api': 'Produce', 'group': 'g'}, 'by group'),
        ({'api': 'Heartbeat', 'topic': 't'}, 'by topic'),
        ({'api': 'CreateTopics', 'partition': 0}, 'by partition'),
        ({'api': 'Fetch', 'transactional_id': 'x'}, 'by transactional_id'),
        ({'api': 'Produce', 'error': 'NONE'}, 'NONE'),
        ({'api': 'Produce', 'error': 'CORRUPT_MESSAGE', 'drop': True}, 'either'),
        ({'api': 'Produce', 'error': 'NOT_ENOUGH_REPLICAS', 'when': 'after'}, 'outcome open'),
        ({'api': 'EndTxn', 'error': 'NOT_ENOUGH_REPLICAS_AFTER_APPEND', 'when': 'after'}, 'outcome open'),
        ({'api': 'Produce', 'when': 'later'}, 'before or after'),
        ({'api': 'Produce', 'count': 0}, 'count'),
        ({'api': 'Produce', 'node': 7}, 'node'),
    ],
)
def test_an_impossible_rule_is_refused(broker, rule, word):
    status, response = broker.ask('fault', **rule)
    assert status == 400 and word in response['error']
    assert broker.control('faults') == {'faults': []}


def test_verify_names_the_rules_that_never_fired(broker):
    counting = broker.control('fault', api='Produce', topic='t')
    idle = broker.control('fault', api='Produce', topic='misspelt', drop=True)
    assert broker.ask('report')[0] == 409 and send(broker.connect(), b'x') == (0, 0)

    status, response = broker.ask('verify')
    assert status == 409 and '"misspelt"' in response['error'] and '"t"' not in response['error']
    assert broker.ask('faults', **idle, timeout_ms=20)[0] == 408

    assert broker.ask('clear', **idle) == (409, response)
    assert broker.control('verify') == {} and broker.ask('clear', **idle)[0] == broker.ask('faults', **idle)[0] == 404
    assert [rule['id'] for rule in broker.control('faults')['faults']] == [counting['id']]


def test_a_rule_that_counts_sees_each_request_and_takes_none(broker):
    broker.control('fault', api='Produce', count=9)
    broker.control('fault', api='Produce', error='NOT_LEADER_OR_FOLLOWER')
    broker.control('fault', api='Produce', count=9)

    assert [send(broker.connect(), b'x')[0] for _ in range(2)] == [NOT_LEADER, 0]
    assert [rule['fired'] for rule in broker.control('faults')['faults']] == [2, 1, 2]


def test_a_rule_that_injects_nothing_is_no_fault(broker):
    for nothing in {}, {'drop': False}, {'delay_ms': 0}:
        status, response = broker.ask('fault', api='Produce', when='after', **nothing)
        assert status == 400 and 'injects nothing' in response['error']

    counting = broker.control('fault', api='Produce')
    assert send(broker.connect(), b'x') == (0, 0) and broker.control('faults', **counting)['faults'][0]['fired'] == 1

    status, response = broker.ask('report', topic='t')
    assert status == 409 and 'no fault has fired' in response['error']


@pytest.mark.parametrize('nodes', [1, 3])
def test_clear_names_the_faults_that_never_fired(d, nodes):
    with controlled(d, nodes) as broker:
        fired = broker.control('fault', api='ListGroups', delay_ms=1)
        broker.control('fault', api='Produce', topic='misspelt', drop=True)
        broker.control('fault', api='Produce', topic='counted')
        assert messages.call(broker.connect(nodes), 'ListGroups', 0)['ErrorCode'] == 0
        assert broker.control('clear', **fired) == {}

        status, response = broker.ask('clear')
        assert status == 409 and '"misspelt"' in response['error'] and '"counted"' not in response['error']
        assert broker.control('faults', at=nodes) == {'faults': []}

        broker.control('chaos')
        assert broker.control('clear', **broker.control('fault', api='Produce')) == {}
        status, response = broker.ask('clear')
        assert status == 409 and 'chaos has injected no fault' in response['error']
        assert broker.control('clear') == {}


@pytest.mark.parametrize(('verb', 'members', 'status'), [('clear', {}, 409), ('reset', {'between_tests': True}, 200)])
def test_all_rules_go(broker, verb, members, status):
    broker.control('fault', api='Produce', drop=True)
    broker.control('chaos')
    assert broker.ask(verb, **members)[0] == status
    assert send(broker.connect(), b'x') == (0, 0) and broker.control('faults') == {'faults': []}


def test_a_report_compares_records_or_a_header(broker):
    c = broker.connect()
    broker.control('fault', api='Produce', delay_ms=1)
    for partition, key, value, header in (0, b'k', b'v', b'1'), (1, b'k', b'v', b'2'), (1, None, b'v', b'2'):
        assert c.produce('t', raw.batch([value], key=key, headers={b'id': header}), partition)[0] == 0
    assert c.produce('other', raw.batch([b'v', b'', b''], key=b'k'))[0] == 0

    def at(*places):
        return [{'partition': partition, 'offset': offset} for partition, offset in places]

    in_t = {'topic': 't', 'key': 'k', 'value': 'v', 'records': at((0, 0), (1, 0))}
    in_other = {'topic': 'other', 'key': 'k', 'value': '', 'records': at((0, 1), (0, 2))}
    report = broker.control('report')
    assert report['duplicates'] == [in_other, in_t] and report['seed'] is None and len(report['faults']) == 1
    assert broker.control('report', topic='t')['duplicates'] == [in_t]
    assert broker.control('report', header='id')['duplicates'] == [
        {'topic': 't', 'header': '2', 'records': at((1, 0), (1, 1))}
    ]
    assert broker.ask('report', topic='none')[0] == 404


def test_rules_on_three_nodes(d):
    with controlled(d, 3) as broker:
        leaders = broker.create('t', 3)
        rules = [broker.control('fault', at=n, api='ListGroups', node=n, error='NOT_COORDINATOR') for n in (3, 1, 2)]
        assert len({rule['id'] for rule in rules}) == 3

        rule = broker.control('fault', at=2, api='Produce', drop=True, when='after', count=1)
        for partition, leader in enumerate(leaders):
            if leader not in leaders[:partition]:
                with pytest.raises(ConnectionError):
                    send(broker.connect(leader), b'x', partition=partition)
            assert send(broker.connect(leader), b'x', partition=partition)[0] == 0

        report = broker.control('report', at=3, topic='t')
        assert [(f['id'], f['fired']) for f in report['faults']] == [(rule['id'], len(set(leaders)))]
        assert len(report['duplicates'][0]['records']) == 3 + len(set(leaders))

        assert [messages.call(broker.connect(n), 'ListGroups', 0)['ErrorCode'] for n in (1, 3)] == [16, 16]
        assert '"node":2' in broker.ask('verify')[1]['error']

        assert messages.call(broker.connect(2), 'ListGroups', 0)['ErrorCode'] == 16
        broker.cluster.kill(2)
        assert until(lambda: broker.ask('verify')[0] == 200)
