"""Materialized views tell what they lose, and can be changed with their rows. It runs in every set-up."""

import contextlib
import datetime
import os
import random
import time
import zoneinfo

import pytest

from lib import Daemon, deleted, raw
from lib.asking import batch, need_sql
from lib.messages import call
from lib.secured import RIGHTS, ask, basic, connect, metric, until
from lib.security import allow
from lib.views import AT_ONCE, KEY, WITH_KEY, create, expect, now_ms, reason, rows, send, shown, sql

RUNS_HERE = os.environ.get('CNK_TEST_SETUP', 'single') not in (
    'cluster',
    'bystander',
)  # else another node has the views' log and metrics
COUNT = "SELECT window_end AS e, count(*) AS n FROM tumble(t, millis(ms), '1s') GROUP BY window_end"
ALTER, REPLACE = 'ALTER MATERIALIZED VIEW', 'CREATE OR REPLACE MATERIALIZED VIEW'


@contextlib.contextmanager
def broker(d, partitions=1, *options):
    with Daemon(f'{d}/data', *WITH_KEY, '--offsets-topic-num-partitions', '1', *options) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', partitions, -1, [('retention.ms', '-1')]) == 0
        yield b, c
        assert b.stop() == 0, b.logged()


def at(*times):
    return [{'ms': ms} for ms in times]


def counts(*pairs):
    return [{'e': end, 'n': n} for end, n in pairs]


def warnings(b, query, who=KEY):
    answer = ask(b, 'POST /_sql', who, {'query': query})
    assert answer.status == 200, (query, answer.body)
    return '\n'.join(answer.body['warnings'])


def refusal(b, query, who=KEY):
    answer = ask(b, 'POST /_sql', who, {'query': query})
    return f'{answer.status} {answer.body.get("error")}'


def shows(b, view, **wanted):
    until(lambda: wanted.items() <= shown(b, view).items(), f'SHOW VIEWS lacks {wanted}')


def make_anew(b, topic, view):
    c = raw.Connection(b.kafka)
    assert call(c, 'DeleteTopics', 1, TopicNames=[topic], TimeoutMs=30000)['Responses'][0]['ErrorCode'] == 0
    assert f"'{topic}' was deleted" in reason(b, view)
    assert c.create_topic(topic, 1, -1) == 0
    return raw.Connection(b.kafka)


def test_a_view_tells_what_it_lacks(d):
    with broker(d) as (b, c):
        select = "SELECT sum(amout) AS s, max(later) AS l FROM tumble(t, millis(ms), '1s') GROUP BY window_end"
        send(c, 't', {'ms': 1, 'amount': 2}, {'ms': 5000}, {})
        assert '"amout". Did you mean "amount"?' in refusal(b, f'CREATE MATERIALIZED VIEW v AS {select}')

        assert ask(b, 'PATCH /admin/topics/t', KEY, {'config': {'sql.columns': 'amout int, later int'}}).status == 200
        said = warnings(b, f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS {select}')
        assert 'without a time in "ms": 1' in said, said
        assert 'fails on the newest records' in warnings(
            b, "CREATE MATERIALIZED VIEW w AS SELECT json(ms || '{') FROM t"
        )
        sql(b, 'DROP MATERIALIZED VIEW w')
        until(lambda: len(rows(b, 'v')) == 2)
        send(c, 't', *at(2, 3), {'ms': 6000, 'later': 1})
        until(lambda: len(rows(b, 'v')) == 3)
        assert not RUNS_HERE or b.says('The view v lacks records that have no time')
        sql(b, f'{ALTER} v PAUSE')
        for _ in range(2):
            shows(b, 'v', window_end=7000, late=2, untimed=1, unreadable=0, left_out=0)
            said = warnings(b, 'SHOW VIEWS')
            assert (
                "VIEW v SET (grace='5s')" in said and 'no time' in said and '"amout"' in said and '"later"' not in said
            ), said
            b.kill()
            b.start()
            sql(b, f'{ALTER} v RESUME')
        sql(b, f"{ALTER} v SET (grace='5s')")
        assert shown(b, 'v')['grace'] == '5s' and 'late records' not in warnings(b, 'SHOW VIEWS')


def test_pauses_and_values_that_are_not_json_are_told(d):
    with broker(d) as (b, c):
        create(b, 'v', COUNT, "grace='0s', idle='100ms', unreadable='null'")
        create(b, 'plain', 'SELECT ms FROM t', "unreadable='null'")
        send(c, 't', *at(1))
        expect(b, 'v', counts((1000, 1)))
        send(c, 't', *at(2))
        assert c.produce('t', raw.batch([b'ms=3']))[0] == 0
        until(lambda: len(rows(b, 'plain')) == 3)
        sql(b, f'{ALTER} plain PAUSE')
        shows(b, 'plain', unreadable=1, window_end=None)
        shows(b, 'v', late=1)
        assert "VIEW v SET (idle='" in warnings(b, 'SHOW VIEWS')


def test_a_file_may_fill_one_partition_after_the_other(d):
    """Partition 1 is idle when the file begins. Records from a fast clock lie among those of partition 0."""
    with broker(d, 2) as (b, c):
        create(b, 'v', COUNT, "grace='0s', idle='4s'")
        create(b, 'clock', COUNT, "grace='0s', idle='4s'")
        send(c, 't', *at(1))
        expect(b, 'clock', counts((1000, 1)))
        begun = time.monotonic()
        send(c, 't', *at(1001, 2001, now_ms() + 600000, 3001))
        time.sleep(0.5)
        send(c, 't', *at(1002, now_ms() + 600000), partition=1)
        time.sleep(0.5)
        send(c, 't', *at(2002, 3002), partition=1)
        in_time = time.monotonic() - begun < 4
        until(lambda: len(rows(b, 'v')) == 4)
        assert not in_time or rows(b, 'v') == counts((1000, 1), (2000, 2), (3000, 2), (4000, 2))


def test_a_change_keeps_the_rows(d):
    with broker(d) as (b, c):
        assert c.create_topic('names', 1, -1) == 0 == c.produce('names', batch([('k', {'x': 5}, now_ms())]))[0]
        assert (
            sql(b, f"{REPLACE} v WITH (grace='0s', idle='never', 'retention.bytes'='999999999') AS {COUNT}")[0][
                'outcome'
            ]
            == 'created'
        )
        send(c, 't', *at(1, 1001))
        expect(b, 'v', counts((1000, 1)))
        joined = "SELECT window_end AS e, sum(n.x) AS n FROM latest(names) n, tumble(t, millis(ms), '1s') GROUP BY window_end"
        assert sql(b, f"{REPLACE} v WITH (start='latest') AS {joined}")[0]['outcome'] == 'replaced'
        send(c, 't', *at(1002, 2001))
        expect(b, 'v', counts((1000, 1), (2000, 10)))
        longer = COUNT.replace('1s', '5s')
        for other in longer, COUNT.replace('ms', '_timestamp'), 'SELECT ms FROM t':
            assert "Give the option start='earliest'" in refusal(b, f'{REPLACE} v AS {other}')
        send(c, 't', *at(2500, 6000))
        expect(b, 'v', counts((1000, 1), (2000, 10), (3000, 10)))
        said = warnings(b, f"{REPLACE} v WITH (start='earliest') AS {longer}")
        assert 'up to 1970-01-01T00:00:03Z' in said and 'begin at 1970-01-01T00:00:05Z' in said and 'no rows' in said, (
            said
        )
        b.kill()
        b.start()
        send(raw.Connection(b.kafka), 't', *at(7000))
        sql(b, f"{ALTER} v SET (idle='0s', 'retention.ms'='99999999999999')")
        expect(b, 'v', counts((1000, 1), (2000, 10), (3000, 10), (10000, 2)))
        sql(b, f'{ALTER} v PAUSE')
        shows(b, 'v', late=0, window_end=10000, query=longer)
        config = ask(b, 'GET /admin/topics/v', KEY).body['config']
        assert (config['retention.bytes'], config['retention.ms'], config['view.number']) == (
            '999999999',
            '99999999999999',
            '3',
        )
        assert 'still paused' in warnings(b, f"{ALTER} v SET (grace='1s')")
        for wrong, words in {
            f"{ALTER} v SET ('retention.ms'='soon')": 'retention.ms',
            f"{ALTER} v SET ('view.owner'='')": 'no option',
            f"{ALTER} t SET (idle='1s')": 'no view',
            f'{REPLACE} t AS {COUNT}': 'already exists',
            f"{ALTER} v OWNER TO 'Group:x'": "user's name",
            f'{REPLACE} IF NOT EXISTS v AS {COUNT}': 'syntax',
        }.items():
            said = refusal(b, wrong)
            assert said.startswith('400') and words in said, (wrong, said)


def test_resume_takes_topics_that_were_made_anew(d):
    with broker(d, 2) as (b, c):
        assert c.create_topic('names', 1, -1) == 0 == c.produce('names', batch([('k', {'name': 'old'}, now_ms())]))[0]
        create(b, 'named', 'SELECT t.ms, n.name FROM t, latest(names) n')
        send(c, 't', *at(1))
        expect(b, 'named', [{'ms': 1, 'name': 'old'}])
        c = make_anew(b, 'names', 'named')
        assert c.produce('names', batch([('k', {'name': 'new'}, now_ms())]))[0] == 0
        send(c, 't', *at(1001), partition=1)
        assert warnings(b, f'{ALTER} named RESUME') == ''
        expect(b, 'named', [{'ms': 1, 'name': 'old'}, {'ms': 1001, 'name': 'new'}])
        create(b, 'v', COUNT, "grace='0s', idle='never'")
        send(c, 't', *at(1002))
        expect(b, 'v', counts((1000, 1)))
        send(c, 't', *at(2001), {})  # no batch of the view knows of these
        shows(b, 'v', untimed=1)
        c = make_anew(b, 't', 'v')
        send(c, 't', *at(2002, 3001, 4001))
        assert 'made anew' in warnings(b, f'{ALTER} v RESUME')
        expect(b, 'v', counts((1000, 1), (4000, 1)))
        sql(b, f'{ALTER} v PAUSE')
        shows(b, 'v', left_out=2)


def test_resume_does_not_read_a_restored_topic_twice(d):
    def says(view, words):
        until(lambda: words in reason(b, view), lambda: reason(b, view))

    with broker(d, 1, '--undo-ms', '86400000') as (b, c):
        create(b, 'v', 'SELECT ms FROM t')
        create(b, 'w', COUNT)
        send(c, 't', *at(1, 2))
        expect(b, 'v', at(1, 2))
        expect(b, 'w', counts((1000, 2)))
        deleted.hide(b, 't')
        for view in 'v', 'w':
            says(view, 'goes on if')
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 1, -1, [('retention.ms', '-1')]) == 0
        send(c, 't', *at(5001))
        assert all('made anew' in warnings(b, f'{ALTER} {view} RESUME') for view in 'vw')
        expect(b, 'v', at(1, 2, 5001))
        expect(b, 'w', counts((1000, 2), (6000, 1)))
        deleted.hide(b, 't')
        for view in 'v', 'w':
            says(view, "its source 't' was deleted")
        deleted.restore(b, 't', id=deleted.answer(b, 'GET /admin/deleted-topics')['topics'][-1]['id'])
        says('v', "'t' was restored, but the view was reading another topic")
        deleted.answer(b, 'DELETE /admin/deleted-topics/t')
        until(lambda: 'goes on if' not in reason(b, 'v'), 'the view still waits for a purged topic')
        for change in 'RESUME', "SET (grace='1s')":
            said = refusal(b, f'{ALTER} v {change}')
            assert said.startswith('400') and 'would get rows again' in said and said.endswith('and RESUME'), said
        sql(b, f"{ALTER} v SET (start='latest')")
        sql(b, f'{ALTER} v RESUME')
        assert "'t' was restored" in warnings(b, f'{ALTER} w RESUME')
        send(raw.Connection(b.kafka), 't', *at(9001))
        expect(b, 'v', at(1, 2, 5001, 9001))
        expect(b, 'w', counts((1000, 2), (6000, 1), (10000, 1)))


def test_a_view_waits_for_deleted_schemas(d):
    with broker(d, 1, '--undo-ms', '86400000') as (b, c):
        schema = '{"type": "record", "name": "r", "fields": [{"name": "ms", "type": "long"}]}'
        assert deleted.answer(b, 'POST /registry/subjects/t-value/versions', {'schema': schema})['id'] == 1
        assert c.produce('t', raw.batch([b'\0\0\0\0\1\2']))[0] == 0 == c.create_topic('plain', 1, -1)
        send(c, 'plain', *at(7))
        create(b, 'v', 'SELECT ms FROM t')
        create(b, 'w', 'SELECT ms FROM plain')
        expect(b, 'v', at(1))
        deleted.hide(b, '_schemas')
        assert c.produce('t', raw.batch([b'\0\0\0\0\1\4']))[0] == 0
        send(c, 'plain', *at(8))
        expect(b, 'w', at(7, 8))
        if RUNS_HERE:
            until(lambda: 'view v waits' in b.logged() or len(rows(b, 'v')) > 1, 'the view neither waits nor writes')
        deleted.restore(b, '_schemas')
        expect(b, 'v', at(1, 2))


def test_who_may_change_a_view(d):
    bob, carol = basic('bob'), basic('carol')
    with Daemon(f'{d}/data', *WITH_KEY, *(word.replace('bob:', 'carol:secret,bob:') for word in RIGHTS)) as b:
        c = connect(b, 'alice')
        assert c.create_topic('t', 1, -1) == 0
        create(b, 'v', COUNT)
        changes = (
            f"{ALTER} v SET (grace='0s')",
            f'{ALTER} v OWNER TO CURRENT_USER',
            f'{REPLACE} v AS {COUNT}',
            f"{ALTER} v SET (start='earliest')",
        )
        allow(c, 'bob', 'CREATE', 'topic', 'v')
        for change in changes:
            assert 'permission ALTER_CONFIGS' in refusal(b, change, bob)
        for user in 'bob', 'carol':
            allow(c, user, 'ALTER_CONFIGS', 'topic', 'v')
            allow(c, user, 'DESCRIBE', 'topic', 't')
        sql(b, changes[0], bob)
        for change in changes[1:]:
            assert 'permission READ' in refusal(b, change, bob)
        assert shown(b, 'v')['owner'] is None
        allow(c, 'bob', 'READ', 'topic', 't')
        sql(b, changes[2], bob)
        assert shown(b, 'v')['owner'] == 'User:bob'
        said = refusal(b, f'{ALTER} v OWNER TO bob', carol)
        assert (
            said.startswith('403')
            and 'ALTER on the cluster' in said
            and 'permission READ' in refusal(b, f'{ALTER} v OWNER TO carol')
        )
        allow(c, 'carol', 'READ', 'topic', 't')
        sql(b, f"{ALTER} v OWNER TO 'User:carol'")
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
        send(c, 't', *at(1))
        expect(b, 'v', counts((1000, 1)))
        assert shown(b, 'v')['owner'] == 'User:carol'


def test_unsorted_records_share_a_pass(d):
    """The spool needs a scratch file. Each view has the rows of its query, with the records in the order of the log."""
    rng = random.Random(1)
    selects = {
        'tumbling': "SELECT window_end, count(*) AS n, group_concat(_partition || ':' || _offset) AS o FROM tumble(t, millis(ms), '1s') GROUP BY 1",
        'hopping': "SELECT window_end, max(length(pad)) AS n, group_concat(_key) AS o FROM hop(t, millis(ms), '1s', '3s') WHERE ms % 5 = 0 GROUP BY 1",
    }
    with broker(d, 2) as (b, c):
        for n in range(20):
            assert (
                c.produce(
                    't',
                    batch(
                        [
                            (str(rng.random()), {'ms': rng.randrange(100000), 'pad': 'x' * 1000}, now_ms())
                            for _ in range(500)
                        ],
                        True,
                    ),
                    n % 2,
                )[0]
                == 0
            )
        wanted = {name: sql(b, select) for name, select in selects.items()}
        written = metric(b, 'chronik_sql_scratch_written_bytes_total', KEY)
        for name, select in selects.items():
            create(b, name, select)
            expect(b, name, wanted[name])
        assert not RUNS_HERE or metric(b, 'chronik_sql_scratch_written_bytes_total', KEY) > written + 15e6
        assert metric(b, 'chronik_sql_records_total', KEY) < 200000, 'each window reads the whole topic'
        until(lambda: not os.path.isdir(f'{d}/data/sql') or not os.listdir(f'{d}/data/sql'), 'a scratch file stays')


def test_a_pass_without_scratch_space_takes_fewer_windows(d):
    with broker(d, 1, '--sql-scratch-bytes', '0') as (b, c):
        for _ in range(20):
            assert (
                c.produce(
                    't', batch([(None, {'ms': n % 100 * 1000, 'pad': 'x' * 1000}, now_ms()) for n in range(500)], True)
                )[0]
                == 0
            )
        create(b, 'v', COUNT)
        expect(b, 'v', counts(*((end, 100) for end in range(1000, 101000, 1000))))
        assert metric(b, 'chronik_sql_records_total', KEY) < 200000, 'each window reads the whole topic'


def test_windows_with_a_zone_or_an_offset(d):
    berlin = zoneinfo.ZoneInfo('Europe/Berlin')

    def local(day, hour=0):
        return int((datetime.datetime(2021, 1, 1, hour, tzinfo=berlin) + datetime.timedelta(day)).timestamp() * 1000)

    days = 85, 86, 87, 302, 303, 304  # the clocks change on the second of each three, a Sunday
    columns = 'SELECT window_start AS s, window_end AS e, count(*) AS n FROM'
    cases = {
        "tumble(t, millis(ms), '1d', 'Europe/Berlin')": [(local(n), local(n + 1), 2) for n in days],
        "tumble(t, millis(ms), '1w', '4d', 'Europe/Berlin')": [
            (local(n), local(n + 7), k) for n, k in ((80, 4), (87, 2), (297, 4), (304, 2))
        ],
        "hop(t, millis(ms), '1d', '2d', 'Europe/Berlin', '-18h')": [
            (local(n, 6), local(n + 2, 6), k) for first in (83, 300) for n, k in enumerate((1, 3, 4, 3, 1), first)
        ],
    }
    with broker(d) as (b, c):
        send(c, 't', *at(*(ms for n in days for ms in (local(n), local(n + 1) - 1))))
        for i, (table, windows) in enumerate(cases.items()):
            wanted = [dict(zip('sen', w)) for w in windows]
            assert sql(b, f'{columns} {table} GROUP BY 1, 2') == wanted, table
            create(b, f'v{i}', f'{columns} {table} GROUP BY 1, 2')
            expect(b, f'v{i}', wanted)
        assert 'Europe/Berlin' in refusal(b, "SELECT 1 FROM tumble(t, millis(ms), '1d', 'Mars/Olympus')")


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
