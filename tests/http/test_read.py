"""Polls of GET /_topics/TOPIC/records (N16), with curl. It runs in each set-up."""

import base64
import concurrent.futures
import glob
import json
import os
import pathlib
import shutil
import time

import pytest
from curl import curl
from reading import KEY, SHOW_KEY, WITH_KEY, drain, path_of, places, poll, put, values

from lib import Daemon, messages, orders, raw, setups, typed, until
from lib.relay import reserve
from lib.secured import ask

OPEN = [*WITH_KEY, '--metrics-open']


def connect(broker, topic='t', partitions=1, *configs):
    c = raw.Connection(broker.kafka)
    assert c.create_topic(topic, partitions, -1, configs) == 0
    return c


def admin(broker, request, body=None):
    answer = ask(broker, request, KEY, body)
    assert answer.status < 300, answer


def test_the_form_of_records(d):
    with Daemon(d, *WITH_KEY) as b:
        c = connect(b)
        put(c, 't', 'a "b"\nü', key=b'k', headers={b'text': b'v', b'bytes': b'\xff'})
        put(c, 't', b'\xff\x00', b'', key=b'\xfe')
        hour_ago_ms = int(time.time() - 3600) * 1000
        admin(b, 'POST /admin/topics/t/records', {'records': [{'value': None, 'timestamp': hour_ago_ms}]})
        answer = poll(b, 't')
        api = ask(b, 'GET /openapi.json', KEY).body
        typed.conforms(
            api,
            api['paths']['/_topics/{topic}/records']['get']['responses']['200']['content']['application/json'][
                'schema'
            ],
            answer,
        )
        records, _ = drain(b, 't')
        assert [r.pop('timestamp') for r in records][3] == hour_ago_ms
        assert records == [
            {
                'partition': 0,
                'offset': 0,
                'key': 'k',
                'value': 'a "b"\nü',
                'headers': [['text', 'v'], ['bytes', {'base64': '/w=='}]],
            },
            {'partition': 0, 'offset': 1, 'key_base64': '/g==', 'value_base64': '/wA=', 'headers': []},
            {'partition': 0, 'offset': 2, 'key_base64': '/g==', 'value': '', 'headers': []},
            {'partition': 0, 'offset': 3, 'key': None, 'value': None, 'headers': []},
        ], records


def test_where_reading_begins(d):
    with Daemon(d, *WITH_KEY) as b:
        c = connect(b, 't', 3, ('retention.ms', '-1'))
        for partition, seconds in (0, (10, 20, 30)), (1, (15, 16)):
            admin(
                b,
                'POST /admin/topics/t/records',
                {
                    'partition': partition,
                    'records': [{'value': str(s), 'timestamp': 1700000000000 + s * 1000} for s in seconds],
                },
            )
        for start, wanted in (
            ('start', '10 15 16 20 30'),
            ('end', ''),
            ('1700000020000', '20 30'),
            ('2023-11-14T22:13:36Z', '16 20 30'),
            ('now-1h', ''),
            ('0:2', '30'),
            ('1:1,0:3', '16'),
        ):
            assert sorted(values(drain(b, 't', start)[0])) == wanted.split(), start
        assert values(drain(b, 't', partition='1-2')[0]) == ['15', '16']
        ends = [drain(b, 't', start)[1] for start in ('start', 'end', 'now-1h')]
        chosen = drain(b, 't', partition='0')[1]
        put(c, 't', 'new', partition=2)
        assert [values(drain(b, 't', end)[0]) for end in (*ends, ends[0], chosen)] == [['new']] * 4 + [[]]
        assert sorted(values(drain(b, 't', ends[0] + ',0:2')[0])) == ['30', 'new']

        cursor = ends[0]
        assert c.create_topic('other', 3, -1) == 0 and 'another topic' in poll(b, 'other', cursor, 410)['error']
        assert 'no topic' in poll(b, 'missing', status=404)['error'] and 'missing' not in c.metadata(create=False)[1]
        for status, words, start, more in (
            (400, 'cut or changed', cursor[:-1], {}),
            (400, 'cut or changed', cursor[:9] + 'AB'[cursor[9] == 'A'] + cursor[10:], {}),
            (400, "'from' takes", '', {}),
            (400, "'from' takes", '17', {}),
            (400, "'from' takes", 'earliest', {}),
            (400, 'PARTITION:OFFSET', '0:-1', {}),
            (400, 'twice', '0:1,0:2', {}),
            (400, 'no offset for partition 1', chosen, {'partition': '1'}),
            (400, 'ranges', 'start', {'partition': '2-1'}),
            (400, 'offset', 'start', {'offset': '1'}),
            (400, 'limit', 'start', {'limit': '0'}),
            (400, 'wait', 'start', {'wait': '1h'}),
            (404, 'no partition 3', '3:0', {}),
            (416, 'partition 0 ends at offset 3, before offset 4', '0:4', {}),
        ):
            assert words in (error := poll(b, 't', start, status, **more)['error']), (start, more, error)


def test_partitions_take_turns_and_may_be_added(d):
    with Daemon(d, *WITH_KEY) as b:
        c = connect(b, 't', 70)
        for partition in range(70):
            put(c, 't', *range(5), partition=partition)
        answers = [poll(b, 't', limit=2)]
        for _ in range(3):
            answers.append(poll(b, 't', answers[-1]['next'], limit=2))
        first = [r for answer in answers for r in answer['records']]
        assert places(first) == [(p, o) for p in range(4) for o in range(2)] and answers[-1]['more']
        rest, cursor = drain(b, 't', answers[-1]['next'], limit=99)
        assert sorted(places(first + rest), key=lambda place: place[0]) == [(p, o) for p in range(70) for o in range(5)]

        admin(b, 'PATCH /admin/topics/t', {'partitions': 72})
        until(lambda: put(c, 't', 'added', partition=71) is None)
        added, cursor = drain(b, 't', cursor)
        assert places(added) == [(71, 0)]
        admin(b, 'PATCH /admin/topics/t', {'partitions': 130})
        for partition in 3, 129:
            until(lambda: put(c, 't', 'later', partition=partition) is None)
        for start in 'start', cursor:
            assert 'partition=0-127' in poll(b, 't', start, 400)['error']
        assert [places(drain(b, 't', cursor, partition=part)[0]) for part in ('0-127', '128-129')] == [
            [(3, 5)],
            [(129, 0)],
        ]


def test_a_long_poll(d):
    with Daemon(d, *WITH_KEY) as b, concurrent.futures.ThreadPoolExecutor() as pool:
        c = connect(b, 't', 4)
        began = time.monotonic()
        empty = poll(b, 't', 'end', wait='1200ms')
        assert empty['records'] == [] and not empty['more'] and time.monotonic() - began >= 1.2
        waiting = pool.submit(poll, b, 't', empty['next'], wait='5m')
        assert curl(b, path_of('t', wait='5m'), *SHOW_KEY, '--max-time', '0.3').status == 0  # a client that leaves
        put(c, 't', 'woken', partition=3)
        assert values(waiting.result()['records']) == ['woken']

        cursor = waiting.result()['next']
        waiting = pool.submit(poll, b, 't', cursor, 410, wait='5m')
        admin(b, 'DELETE /admin/topics/t')
        waiting.result()
        put(connect(b, 't', 4), 't', 'of the new topic', 'and its second', partition=3)
        assert 'made again' in poll(b, 't', cursor, 410)['error']

        waiting = pool.submit(curl, b, path_of('t', 'end', wait='5m'), *SHOW_KEY)
        poll(b, 't', 'end', wait='300ms')
        assert b.stop() == 0 and waiting.result().status in (0, 503)


def test_deleted_offsets_are_reported(d):
    with Daemon(d, *OPEN) as b:
        c = connect(b)
        put(c, 't', *range(10))
        cursor = poll(b, 't', limit=2)['next']
        admin(b, 'POST /admin/topics/t/trim', {'offsets': [{'partition': 0, 'offset': 7}]})
        answer = poll(b, 't', cursor)
        assert answer['skipped'] == [{'partition': 0, 'from': 2, 'to': 7}] and values(answer['records']) == [
            '7',
            '8',
            '9',
        ]
        assert values(drain(b, 't', 'start')[0]) == ['7', '8', '9']
        admin(b, 'POST /admin/topics/t/trim', {'offsets': [{'partition': 0, 'offset': 10}]})
        answer = poll(b, 't', cursor, wait='5m')
        assert answer['skipped'] == [{'partition': 0, 'from': 2, 'to': 10}] and drain(b, 't', answer['next'])[0] == []
        assert b'\nchronik_http_read_skipped_offsets_total 13\n' in curl(b, '/metrics').text


def test_only_committed_records_are_given(d):
    with Daemon(d, *WITH_KEY) as b:
        c = connect(b)
        until(lambda: messages.call(c, 'FindCoordinator', 1, Key='x', KeyType=1)['ErrorCode'] == 0)
        producer = until(
            lambda: (
                (a := messages.call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=600000))[
                    'ErrorCode'
                ]
                == 0
                and a
            )
        )
        own = {name: producer[name] for name in ('ProducerId', 'ProducerEpoch')}
        cursor = 'start'
        for number, commits in enumerate((False, True)):
            until(
                lambda: (
                    messages.call(
                        c,
                        'AddPartitionsToTxn',
                        1,
                        V3AndBelowTransactionalId='x',
                        V3AndBelowProducerId=own['ProducerId'],
                        V3AndBelowProducerEpoch=own['ProducerEpoch'],
                        V3AndBelowTopics=[{'Name': 't', 'Partitions': [0]}],
                    )['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0]['PartitionErrorCode']
                    == 0
                )
            )
            c.request(
                raw.PRODUCE,
                3,
                raw.produce_body('t', raw.batch([b'one', b'two'], 16, (*own.values(), 2 * number)), transaction='x'),
            )
            put(c, 't', 'plain')
            records, cursor = drain(b, 't', cursor)
            end = poll(b, 't', 'end')['next']
            assert (
                records == []
                and messages.call(c, 'EndTxn', 1, TransactionalId='x', **own, Committed=commits)['ErrorCode'] == 0
            )
            wanted = ['one', 'two'] * commits + ['plain']
            assert values(poll(b, 't', cursor, wait='5m', limit=1)['records']) == wanted[:1]
            assert values(drain(b, 't', end)[0]) == wanted
            records, cursor = drain(b, 't', cursor, limit=1)
            assert values(records) == wanted
        assert [o for _, o in places(drain(b, 't')[0])] == [2, 4, 5, 6] and values(drain(b, 't', '0:1')[0])[
            0
        ] == 'plain'


def test_compacted_gaps(d):
    with Daemon(d, *WITH_KEY, '--wal-rotation-ms', '1000') as b:
        c = connect(b, 't', 1, ('cleanup.policy', 'compact'), ('max.compaction.lag.ms', '1000'), ('segment.ms', '1000'))
        for key in b'abbbcbd':
            put(c, 't', 'x', key=bytes([key]))
        cursor = poll(b, 't', '0:0', limit=2)['next']

        def compacted():
            admin(b, 'POST /admin/compaction')
            return [o for _, o in places(drain(b, 't')[0])] == [0, 4, 5, 6]

        until(compacted, 'the topic is not compacted')
        assert places(drain(b, 't', cursor, limit=1)[0]) == [(0, 4), (0, 5), (0, 6)]


def test_large_records(d):
    with Daemon(d, *WITH_KEY) as b:
        c = connect(b, 't', 1, ('max.message.bytes', '5000000'))
        large = ['x' * 700000] * 3 + ['\1' * 3000000, 'last']  # as JSON, the fourth exceeds 16 MiB
        put(c, 't', *large[:3])
        put(c, 't', *large[3:])
        first = poll(b, 't')
        assert len(first['records']) == 2 and first['more']
        assert values(first['records'] + drain(b, 't', first['next'])[0]) == large


def test_records_are_decoded(d):
    with Daemon(d, *WITH_KEY) as b:
        c, some = connect(b), list(orders.orders(2))
        avro = orders.register(b, 't-value', orders.avro_schema())
        put(c, 't', orders.framed(avro, orders.as_avro(some[0])))
        (record,), cursor = drain(b, 't')
        assert json.loads(record['value']) == some[0] and record['value_schema'] == {'format': 'AVRO', 'id': avro}
        proto = orders.register(b, 'later', orders.PROTO, 'PROTOBUF')
        stored = [
            orders.framed(proto, b'\2\2' + orders.as_protobuf(some[1])),
            orders.framed(999, b'abcdef'),
            orders.framed(avro, b'\x7f'),
        ]
        put(c, 't', *stored)
        good, unknown, misfit = drain(b, 't', cursor)[0]
        assert json.loads(good['value'])['id'] == 'order-1' and good['value_schema'] == {
            'format': 'PROTOBUF',
            'id': proto,
            'message': 'shop.Order',
        }
        assert [base64.b64decode(r['value_base64']) for r in (unknown, misfit)] == stored[1:]
        assert 'no such schema' in unknown['value_schema']['error'] and 'do not fit' in misfit['value_schema']['error']
        assert [
            r['value'].encode() if 'value' in r else base64.b64decode(r['value_base64'])
            for r in drain(b, 't', cursor, raw='true')[0]
        ] == stored


def test_an_unavailable_registry_stalls(d):
    with (
        reserve() as nobody,
        Daemon(d, *WITH_KEY, '--schema-registry-url', f'http://127.0.0.1:{nobody.getsockname()[1]}') as b,
    ):
        put(connect(b), 't', 'plain', orders.framed(1, b'abcdef'))
        answer = poll(b, 't')
        assert values(answer['records']) == ['plain'] and answer['stalled'][0]['offset'] == 1 and answer['more']
        assert 'schema.registry.url' in (error := poll(b, 't', answer['next'], 503)['error']) and 'raw=true' in error
        assert places(drain(b, 't', answer['next'], raw='true')[0]) == [(0, 1)]


def test_damage_stalls_its_partition(d):
    if setups.IS_CLUSTER or setups.NAME == 'store':
        pytest.skip('the damaged copy is not the only one')
    with Daemon(d, *WITH_KEY, '--wal-rotation-size', '1MB', '--wal-budget-bytes', '64MB') as b:
        c = connect(b, 't', 2)
        for value in 'before', 'to be damaged', 'after':
            put(c, 't', value)
        assert c.create_topic('filler') == 0
        until(lambda: put(c, 'filler', 'x' * 100000) or len(glob.glob(f'{d}/packs/*.pack')) > 2, 'no packs are made')
        assert b.stop() == 0
        for path in glob.glob(f'{d}/packs/*.*'):
            with open(path, 'r+b') as f:
                if (at := f.read().find(b'to be damaged')) >= 0:
                    os.pwrite(f.fileno(), b'!', at)
        b.start()
        first = poll(b, 't')
        put(raw.Connection(b.kafka), 't', 'elsewhere', partition=1)
        second = poll(b, 't', first['next'])
        assert values(first['records'] + second['records']) == ['before', 'elsewhere'] and first['more'], (
            first,
            second,
        )
        assert places(second['stalled']) == [(0, 1)]
        assert 'add ,0:2 to the cursor' in poll(b, 't', second['next'], 503)['error']
        assert values(drain(b, 't', second['next'] + ',0:2')[0]) == ['after']


def has(folder, text):
    return any(
        path.is_file() and 'backup' not in path.parts and text in path.read_bytes()
        for path in pathlib.Path(folder).rglob('*')
    )


def test_records_in_an_object_store(d):
    if setups.IS_CLUSTER:
        pytest.skip('the test looks at the files of one node')
    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data',
        *WITH_KEY,
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ) as b:
        c = connect(b, 't', 2)
        for i in range(20):
            put(c, 't', *(f'{i * 100 + n:0300}' for n in range(100)), partition=i % 2)
        firsts = b'%0300d' % 0, b'%0300d' % 100
        until(
            lambda: all(has(f'{d}/store', v) and not has(f'{d}/data/packs', v) for v in firsts),
            'the records stay on the disk',
        )
        assert b.stop() == 0
        os.rename(f'{d}/store/segments', f'{d}/away')
        b.start()
        for start in 'start', 'now-1h':
            error = poll(b, 't', start, 503)['error']
            assert 'missing from the object store' in error and 'leave out' not in error, error
        shutil.copytree(f'{d}/away', f'{d}/store/segments', dirs_exist_ok=True)
        assert sorted(map(int, values(drain(b, 't', limit=333)[0]))) == list(range(2000))
