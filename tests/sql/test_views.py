"""Materialized views: their rows, their guards, and each reason to pause. It runs in every set-up."""

import contextlib
import os
import random
import struct

import pytest

from lib import Daemon, raw
from lib.asking import need_sql
from lib.messages import call
from lib.secured import RIGHTS, ask, basic, connect, metric, until
from lib.security import allow
from lib.views import AT_ONCE, KEY, WITH_KEY, create, expect, now_ms, reason, rows, send, shown, sql

SETUP = os.environ.get('CNK_TEST_SETUP', 'single')
RUNS_HERE = SETUP not in ('cluster', 'bystander')  # else another node has the views' log and metrics
COUNT = "SELECT window_end AS e, count(*) AS n FROM tumble(t, millis(ms), '1s') GROUP BY window_end"
INVALID_TOPIC, INVALID_CONFIG = 17, 40


@contextlib.contextmanager
def broker(d, partitions=1):
    with Daemon(f'{d}/data', *WITH_KEY, '--offsets-topic-num-partitions', '1') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', partitions, -1) == 0
        yield b, c
        assert b.stop() == 0, b.logged()


def restart(b):
    b.kill()
    b.start()
    return raw.Connection(b.kafka)


def at(*times):
    return [{'ms': ms} for ms in times]


def counts(*pairs):
    return [{'e': end, 'n': n} for end, n in pairs]


def measures(b, name, value):
    until(lambda: not RUNS_HERE or metric(b, f'chronik_view_{name}', KEY) == value, f'{name} is not {value}')


def refusal(b, query, who=KEY):
    answer = ask(b, 'POST /_sql', who, {'query': query})
    return f'{answer.status} {answer.body.get("error")}'


def delete_records(c, topic, offset):
    nodes, topics = c.metadata(topic)
    leader = c if RUNS_HERE else c.aside(nodes[topics[topic][0][0]])
    answer = call(
        leader,
        'DeleteRecords',
        0,
        Topics=[{'Name': topic, 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}],
        TimeoutMs=30000,
    )
    return answer['Topics'][0]['Partitions'][0]['LowWatermark']


def groups(b):
    return [g['group'] for g in ask(b, 'GET /admin/groups', KEY).body['groups']]


def test_views_equal_their_queries(d):
    selects = {
        'tumbling': "SELECT window_start, k, sum(x) AS s FROM tumble(t, millis(ms), '2s') GROUP BY 1, 2",
        'hopping': "SELECT window_start, count(DISTINCT k) AS n, max(x) AS m FROM hop(t, millis(ms), '1s', '5s') GROUP BY 1",
        'sessions': "SELECT window_start, window_end, k, count(*) AS n FROM session(t, millis(ms), '700ms', k) GROUP BY 1, 2, 3",
        'joined': "SELECT a.ms, b.x FROM tumble(t, millis(ms), '3s') a JOIN tumble(u, millis(ms), '3s') b ON a.window_end = b.window_end AND a.x = b.x",
        'plain': 'SELECT ms, x * 2 AS y FROM t WHERE k = 3',
    }
    rng = random.Random(1)
    with broker(d, 3) as (b, c):
        assert c.create_topic('u', 1, -1) == 0
        for turn in range(2):
            for topic, p in ('t', 0), ('t', 1), ('t', 2), ('u', 0):
                send(
                    c,
                    topic,
                    *(
                        {'ms': turn * 60000 + rng.randrange(30000), 'k': rng.randrange(9), 'x': rng.randrange(50)}
                        for _ in range(150)
                    ),
                    partition=p,
                )
            for name, select in selects.items():
                assert create(b, name, select) == ('unchanged' if turn else 'created')
                sql(b, f'ALTER MATERIALIZED VIEW {name} RESUME')
                expect(b, name, sql(b, select))
                sql(b, f'ALTER MATERIALIZED VIEW {name} PAUSE')
            c = restart(b)
        assert {'name': 'plain', 'table_type': 'VIEW'} in ask(b, 'GET /_sql/tables', KEY).body['tables']


def test_keys_times_and_other_tables(d):
    with broker(d) as (b, c):
        assert ask(b, 'PUT /names', KEY).status == 200
        for name in 'old', 'new':
            assert ask(b, 'PUT /names/_doc/b', KEY, {'name': name}).status == 201
        send(c, 't', {'ms': 5, 'k': 'a'}, {'ms': 6, 'k': 'b'}, {'ms': 1005, 'k': 'c'})
        last = 'row_number() OVER (PARTITION BY window_start ORDER BY ms DESC) = 1'
        create(b, 'top', f"SELECT k AS _key, ms FROM tumble(t, millis(ms), '1s') QUALIFY {last}")
        expect(b, 'top', at(6, 1005))
        assert sql(b, 'SELECT _key, _timestamp FROM top') == [
            {'_key': 'b', '_timestamp': 999},
            {'_key': 'c', '_timestamp': 1999},
        ]
        create(b, 'named', 'SELECT ms, n.name FROM t JOIN latest(names) n ON n._key = t.k', "start='latest'")
        assert ask(b, 'PATCH /admin/topics/t', KEY, {'partitions': 2}).status == 200
        send(raw.Connection(b.kafka), 't', {'ms': 7, 'k': 'b'}, partition=1)
        expect(b, 'named', [{'ms': 7, 'name': 'new'}])


def test_when_windows_close(d):
    with broker(d, 2) as (b, c):
        create(b, 'patient', COUNT, "grace='1s', idle='never'")
        create(b, 'v', COUNT, "grace='1s', idle='500ms'")
        send(c, 't', *at(10, 20, 4070908800000, now_ms() + 1800000), {})
        expect(b, 'v', counts((1000, 2)))
        assert rows(b, 'patient') == []
        send(c, 't', *at(30, 2000), partition=1)
        expect(b, 'patient', counts((1000, 3)))
        measures(b, 'late_records_total', 1)
        measures(b, 'untimed_records_total', 4)
        end = (now_ms() // 1000 + 1) * 1000
        send(c, 't', *at(end - 1, end + 1800000), partition=1)
        expect(b, 'v', counts((1000, 2), (3000, 1), (end, 1)))
        assert now_ms() >= end + 1000, 'clocks that are ahead have closed a window'


def test_transactions(d):
    def answered(api, **request):
        return until(lambda: [a for a in [call(c, api, 0, **request)] if a['ErrorCode'] == 0])[0]

    with broker(d) as (b, c):
        until(lambda: call(c, 'FindCoordinator', 1, Key='x', KeyType=1)['ErrorCode'] == 0)
        given = answered('InitProducerId', TransactionalId='x', TransactionTimeoutMs=600000)
        who = {'TransactionalId': 'x', 'ProducerId': given['ProducerId'], 'ProducerEpoch': given['ProducerEpoch']}
        joins = {
            f'V3AndBelow{name}': value for name, value in {**who, 'Topics': [{'Name': 't', 'Partitions': [0]}]}.items()
        }
        send(c, 't', *at(1))
        for sequence, commits in enumerate((False, True)):
            until(
                lambda: (
                    call(c, 'AddPartitionsToTxn', 0, **joins)['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0][
                        'PartitionErrorCode'
                    ]
                    == 0
                )
            )
            batch = raw.batch([b'{"ms":2}'], 16, (given['ProducerId'], given['ProducerEpoch'], sequence))
            c.request(raw.PRODUCE, 3, raw.produce_body('t', batch, transaction='x'))
            if commits:
                create(b, 'v', COUNT)
                until(lambda: groups(b), 'its first round does not end')
                assert rows(b, 'v') == []
            answered('EndTxn', **who, Committed=commits)
        expect(b, 'v', counts((1000, 2)))


def test_a_late_record_joins_no_sessions_after_a_restart(d):
    with broker(d) as (b, c):
        create(
            b,
            'v',
            "SELECT window_end AS e, count(*) AS n FROM session(t, millis(ms), '1s', k) WHERE k = 0 GROUP BY 1",
            "grace='0s', idle='never'",
        )
        send(c, 't', *({'ms': ms, 'k': k} for ms, k in ((1500, 0), (0, 0))))
        expect(b, 'v', counts((1000, 1)))
        send(c, 't', {'ms': 900, 'k': 0})
        measures(b, 'late_records_total', 1)
        send(restart(b), 't', {'ms': 9000, 'k': 1})
        expect(b, 'v', counts((1000, 1), (2500, 1)))


def test_wrong_views_are_refused(d):
    with broker(d) as (b, c):
        assert (
            c.create_topic('brief', 1, -1, [('retention.ms', '1000')])
            == c.create_topic('thin', 1, -1, [('cleanup.policy', 'compact')])
            == 0
        )
        create(b, 'v', COUNT)
        for rest, words in {
            'v AS SELECT x FROM t': 'already exists',
            'IF NOT EXISTS t AS SELECT x FROM t': 'already exists',
            '__transaction_state AS SELECT x FROM t': 'internal',
            'w AS SELECT x FROM nowhere': 'nowhere',
            'w AS SELECT count(*) FROM t': 'needs a window',
            'w AS SELECT x FROM t LIMIT 1': 'needs a window',
            'w AS SELECT 1': 'exactly one topic',
            'w AS SELECT n FROM v': 'cannot read another',
            "w AS SELECT 1 FROM tumble(t, millis(ms), '10ms')": '1 second',
            "w AS SELECT 1 FROM hop(t, millis(ms), '1s', '61s')": 'whole steps',
            "w AS SELECT 1 FROM tumble(t, millis(ms), '1s') a, tumble(t, millis(ms), '2s') b WHERE a.window_end = b.window_end": 'same size',
            "w AS SELECT 1 FROM tumble(brief, millis(ms), '1m')": 'retention.ms',
            "w AS SELECT 1 FROM tumble(thin, millis(ms), '1m')": 'min.compaction.lag.ms',
            "w WITH (grace='soon') AS SELECT x FROM t": 'grace',
            "w WITH ('view.owner'='') AS SELECT x FROM t": 'no option',
        }.items():
            said = refusal(b, f'CREATE MATERIALIZED VIEW {rest}')
            assert said.startswith('400') and words in said, (rest, said)
        assert 'no view' in refusal(b, 'DROP MATERIALIZED VIEW t') and 'none to skip' in refusal(
            b, 'ALTER MATERIALIZED VIEW v SKIP WINDOW'
        )
        assert sql(b, 'DROP MATERIALIZED VIEW IF EXISTS w')[0]['outcome'] == 'unchanged'


def test_clients_cannot_change_a_view(d):
    def alter(api, topic, *configs):
        return call(c, api, 0, Resources=[{'ResourceType': 2, 'ResourceName': topic, 'Configs': list(configs)}])[
            'Responses'
        ][0]['ErrorCode']

    with broker(d) as (b, c):
        send(c, 't', *at(1))
        create(b, 'v', COUNT)
        assert c.produce('v', raw.batch([b'{}']))[0] == INVALID_TOPIC
        assert c.create_topic('w', 1, -1, [('view.query', COUNT)]) == INVALID_CONFIG
        assert alter('AlterConfigs', 't', {'Name': 'view.query', 'Value': COUNT}) == INVALID_CONFIG
        for operation in range(4):
            assert (
                alter(
                    'IncrementalAlterConfigs', 'v', {'Name': 'view.owner', 'ConfigOperation': operation, 'Value': 'x'}
                )
                == INVALID_CONFIG
            )
        assert (
            alter('AlterConfigs', 'v', {'Name': 'retention.ms', 'Value': '-1'}, {'Name': 'view.idle', 'Value': '0s'})
            == 0
        )
        assert ask(b, 'GET /admin/topics/v', KEY).body['config']['view.query'] == COUNT
        assert ask(b, 'PATCH /admin/topics/v', KEY, {'partitions': 2}).status == 400
        (group,) = until(lambda: groups(b))
        assert group.startswith('__view.') and c.committed(group, 't') == 1
        sql(b, 'DROP MATERIALIZED VIEW v')
        until(lambda: not groups(b), 'the group stays')
        assert sql(b, 'SHOW VIEWS') == []


def test_the_checkpoint_outlives_the_rows(d):
    with broker(d) as (b, c):
        create(b, 'v', COUNT)
        send(c, 't', *at(1))
        expect(b, 'v', counts((1000, 1)))
        send(c, 't', *at(1001))
        expect(b, 'v', counts((1000, 1), (2000, 1)))
        assert ask(b, 'PATCH /admin/topics/v', KEY, {'config': {'retention.ms': '1'}}).status == 200
        assert until(lambda: c.end_offset('v', at=-2)[1]) == 1 and delete_records(c, 'v', -1) == 1
        assert ask(b, 'PATCH /admin/topics/v', KEY, {'config': {'retention.ms': '-1'}}).status == 200
        send(restart(b), 't', *at(2001))
        expect(b, 'v', counts((2000, 1), (3000, 1)))


def test_windows_that_lack_records_are_left_out(d):
    with broker(d) as (b, c):
        for name, select in ('v', COUNT), ('plain', 'SELECT ms FROM t'):
            create(b, name, select)
            sql(b, f'ALTER MATERIALIZED VIEW {name} PAUSE')
        c = restart(b)
        send(c, 't', *at(1, 1001, 1002, 2001))
        until(lambda: delete_records(c, 't', 2) == 2)
        sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
        expect(b, 'v', counts((3000, 1)))
        measures(b, 'left_out_total', 2)
        sql(b, 'ALTER MATERIALIZED VIEW plain RESUME')
        expect(b, 'plain', [{'ms': 1002}, {'ms': 2001}])
        assert shown(b, 'plain')['left_out'] == 2


def test_a_failing_row_pauses_until_it_is_skipped(d):
    with broker(d) as (b, c):
        send(c, 't', *({'ms': i * 1000, 'j': '{' if i == 2 else f'[{i}]'} for i in range(5)))
        for name, table, place in (
            ('v', "tumble(t, millis(ms), '1s')", 'ends at 3000'),
            ('w', 't', 'offset 2 of partition 0'),
        ):
            create(b, name, f'SELECT (j ->> 0)::int AS ms FROM {table}')
            said = reason(b, name)
            assert place in said and 'JSON' in said and rows(b, name) == at(0, 1), said
            assert not RUNS_HERE or b.says(f'view {name} pauses: {said}')
            assert [t['paused'] for t in ask(b, 'GET /_page/topics', KEY).body['topics'] if 'paused' in t] == [said]
            measures(b, 'paused', 1)
            sql(b, f'ALTER MATERIALIZED VIEW {name} SKIP WINDOW')
            expect(b, name, at(0, 1, 3, 4))
            assert shown(b, name)['state'] == 'running'


def test_limits_pause(d):
    with broker(d) as (b, c):
        create(
            b,
            'v',
            "SELECT window_end AS e, count(*) AS n FROM session(t, millis(ms), '1s', k) GROUP BY 1",
            "grace='0s', idle='never'",
        )
        send(c, 't', *at(0, 5000))
        expect(b, 'v', counts((1000, 1)))
        send(c, 't', *at(1, 5001) * 1100)
        assert 'late records' in reason(b, 'v')
        sql(b, 'ALTER MATERIALIZED VIEW v SKIP WINDOW')
        send(c, 't', *at(8000, 20000))
        expect(b, 'v', counts((1000, 1), (9000, 1)))
        create(b, 'w', "SELECT hex(zeroblob(20000)) AS _key FROM tumble(t, millis(ms), '1s')")
        assert '32 MiB' in reason(b, 'w')
        create(b, 'keyless', COUNT.replace('SELECT', 'SELECT NULL AS _key,'), f"{AT_ONCE}, 'cleanup.policy'='compact'")
        assert 'key' in reason(b, 'keyless')


def test_a_long_backfill_closes_windows_on_its_way(d):
    with broker(d) as (b, c):
        for first in range(0, 140000, 20000):
            send(c, 't', *at(*range(first * 1000, (first + 20000) * 1000, 1000)))
        create(b, 'v', COUNT)
        until(lambda: c.end_offset('v')[1] >= 3)
        assert sql(b, 'SELECT e, n FROM v LIMIT 3') == counts((1000, 1), (2000, 1), (3000, 1))


def test_a_source_that_is_made_anew_pauses(d):
    with broker(d) as (b, c):
        create(b, 'v', COUNT)
        assert (
            call(c, 'DeleteTopics', 1, TopicNames=['t'], TimeoutMs=30000)['Responses'][0]['ErrorCode']
            == 0
            == c.create_topic('t', 1, -1)
        )
        assert "'t' was deleted" in reason(b, 'v')


def test_three_deaths_in_one_run_pause(d):
    def begun():
        with open(f'{d}/data/view-run', 'rb') as f:
            return struct.unpack('<II', f.read().ljust(8, b'\0'))[1]

    with broker(d) as (b, c):
        create(
            b,
            'v',
            "SELECT (WITH RECURSIVE r(i) AS (SELECT ms UNION ALL SELECT i + 1 FROM r) SELECT count(*) FROM r) FROM tumble(t, millis(ms), '1s')",
        )
        until(lambda: groups(b))
        send(c, 't', *at(1))
        for deaths in range(3):
            until(lambda deaths=deaths: begun() == deaths + 1)
            restart(b)
        assert 'ended 3 times' in reason(b, 'v')


def test_rights(d):
    statement, bob = f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS {COUNT}', basic('bob')
    with Daemon(f'{d}/open') as b:
        assert sql(b, 'SHOW VIEWS', {}) == [] and refusal(b, statement, {}).startswith('401')
    with Daemon(f'{d}/data', *WITH_KEY, *RIGHTS) as b:
        c = connect(b, 'alice')
        assert c.create_topic('t', 1, -1) == 0
        allow(c, 'bob', 'DESCRIBE', 'topic', 't')
        assert 'permission CREATE' in refusal(b, statement, bob)
        allow(c, 'bob', 'CREATE', 'topic', 'v')
        assert refusal(b, statement, bob).startswith('403')
        allow(c, 'bob', 'READ', 'topic', 't')
        sql(b, statement, bob)
        assert sql(b, 'SHOW VIEWS', bob) == [] and shown(b, 'v')['owner'] == 'User:bob'
        assert 'DELETE' in refusal(b, 'DROP MATERIALIZED VIEW v', bob) and 'ALTER_CONFIGS' in refusal(
            b, 'ALTER MATERIALIZED VIEW v PAUSE', bob
        )
        send(c, 't', *at(1))
        expect(b, 'v', counts((1000, 1)))
        call(
            c,
            'DeleteAcls',
            0,
            Filters=[
                {
                    'ResourceTypeFilter': 2,
                    'ResourceNameFilter': 't',
                    'PrincipalFilter': 'User:bob',
                    'HostFilter': '*',
                    'Operation': 3,
                    'PermissionType': 3,
                }
            ],
        )
        assert 'User:bob needs the permission READ' in reason(b, 'v')
        send(c, 't', *at(1001))
        allow(c, 'bob', 'READ', 'topic', 't')
        sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
        expect(b, 'v', counts((1000, 1), (2000, 1)))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
