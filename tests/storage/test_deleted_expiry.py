"""When the broker purges a deleted topic, and what stops until a restore: retention, compaction, the index and views."""

import json

from lib import Daemon, raw, until, views, web
from lib.clock import Clock
from lib.deleted import KEY, UNDO, delete, deleted, hide, only_stay, purges, restore
from lib.leaders import TOPIC_EXISTS


def make(c: raw.Connection, topic: str, *configs: tuple[str, str], partitions: int = 1) -> None:
    assert c.create_topic(topic, partitions, -1, configs) == 0
    assert c.produce(topic, raw.batch([b'{"n":1}'], key=b'k'))[0] == 0


def test_topics_expire_and_count_apart(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        c = raw.Connection(b.kafka)
        make(c, 'stays', partitions=3)
        make(c, 'goes', ('undo.ms', '1000'))
        make(c, 'live')
        hide(b, 'stays')
        hide(b, 'goes')
        only_stay(b, 'stays')
        assert b.says('topic goes is purged: its undo.ms has passed'), b.logged()
        until(lambda: purges(b, 'expired') == 1 and web.metric(b, 'chronik_partitions') == 1)
        assert [
            web.metric(b, f'chronik_{name}') for name in ('deleted_topics', 'deleted_partitions', 'partitions_led')
        ] == [1, 3, 1]
        until(lambda: web.metric(b, 'chronik_deleted_bytes') > 0)
        restore(b, 'stays')
        assert [
            web.metric(b, f'chronik_{name}') for name in ('deleted_topics', 'deleted_bytes', 'topic_restores_total')
        ] == [0, 0, 1]
        hide(b, 'stays')
        assert web.ask(b, 'DELETE /admin/deleted-topics/stays', KEY)[0] == 200 and purges(b, 'asked') == 1


def test_a_topic_expires_after_a_restart(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        make(raw.Connection(b.kafka), 't', ('undo.ms', '2000'))
        hide(b, 't')
        b.kill()
        b.start()
        only_stay(b)


def test_a_clock_that_jumps_purges_nothing(d: str) -> None:
    clock = Clock(d)
    with Daemon(f'{d}/data', *UNDO, env=clock.env) as b:
        c = raw.Connection(b.kafka)
        make(c, 't')
        make(c, 'witness')
        hide(b, 't')
        until(lambda: web.metric(b, 'chronik_deleted_bytes') > 0)
        before = web.metric(b, 'chronik_deleted_bytes')
        clock.set(days=3)
        hide(b, 'witness')
        until(lambda: web.metric(b, 'chronik_deleted_bytes') > before)  # The node has looked at both.
        assert b.says('the clock has jumped')
        restore(b, 't')
        assert deleted(b) == ['witness'] and purges(b, 'expired') == 0


def test_the_topics_made_last_give_way(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        c = raw.Connection(b.kafka)
        for topic, partitions in ('old', 5001), ('new', 5000), ('newest', 1), ('late', 4999):
            until(lambda t=topic, n=partitions: raw.Connection(b.kafka, 90).create_topic(t, n, -1) in (0, TOPIC_EXISTS))
            until(lambda t=topic: c.end_offset(t)[0] == 0)
        hide(b, 'new')
        hide(b, 'newest')
        hide(b, 'old')
        only_stay(b, 'old', 'newest')
        assert b.says('topic new is purged: deleted topics may have 10000 partitions'), b.logged()
        until(lambda: purges(b, 'limit') == 1)
        assert c.create_topic('twice', 1, -1) == 0
        hide(b, 'twice')
        assert '10,000' in delete(b, 'late')['final']

        until(lambda: raw.Connection(b.kafka, 90).create_topic('twice', 4999, -1) in (0, TOPIC_EXISTS))
        until(lambda: c.end_offset('twice')[0] == 0)
        status, said = web.ask(b, 'POST /admin/deleted-topics/twice/restore', KEY, {'replace': True})
        assert status // 100 == 4 and '10,000 partitions. Purge' in said['error'] and 'id' not in said, (status, said)
        assert web.ask(b, 'DELETE /admin/deleted-topics/newest', KEY)[0] == 200
        restore(b, 'twice', replace=True)  # It fits exactly, since the restored topic counts no more.
        assert deleted(b) == ['old', 'twice']


def test_retention_and_compaction_stop_until_the_restore(d: str) -> None:
    compacts = (
        ('cleanup.policy', 'compact'),
        ('min.compaction.lag.ms', '4000'),
        ('min.cleanable.dirty.ratio', '0'),
        ('segment.ms', '100'),
    )
    with Daemon(d, *UNDO, '--log-cleaner-backoff-ms', '100', '--wal-rotation-ms', '1000') as b:
        c = raw.Connection(b.kafka)
        for name in 't', 'witness':
            make(c, f'{name}-aged', ('retention.ms', '4000'))
            make(c, f'{name}-keyed', *compacts)
            assert c.produce(f'{name}-keyed', raw.batch([b'2', b'3'], key=b'k'))[0] == 0
            if name == 't':
                hide(b, 't-aged')
                hide(b, 't-keyed')
        until(
            lambda: c.end_offset('witness-aged', at=-2) == (0, 1) and b'{"n":1}' not in c.fetch('witness-keyed', 0)[2]
        )
        restore(b, 't-aged', config={'retention.ms': '-1'})
        restore(b, 't-keyed', config={'cleanup.policy': 'delete'})
        until(lambda: c.end_offset('t-aged')[0] == 0 == c.end_offset('t-keyed')[0])
        assert len(c.read_all('t-aged')) == 1 and len(c.read_all('t-keyed')) == 3, 'LOST records'
        hide(b, 't-aged')
        restore(b, 't-aged', config={'retention.ms': '1000'})
        until(lambda: c.end_offset('t-aged', at=-2) == (0, 1), 'retention does not go on')


def test_the_old_retention_waits_after_a_restore(d: str) -> None:
    with Daemon(d, *UNDO, '--expiry-grace-ms', '4000') as b:
        c = raw.Connection(b.kafka)
        make(c, 't', ('retention.ms', '4000'))
        hide(b, 't')
        make(c, 'witness', ('retention.ms', '4000'))
        until(lambda: c.end_offset('witness', at=-2) == (0, 1))
        restore(b, 't')
        assert b.says('after a restore, retention will delete 1 offsets'), b.logged()
        until(lambda: c.end_offset('t', at=-2) == (0, 1), 'retention does not go on')


def test_search_finds_all_records_again(d: str) -> None:
    def hits() -> int:
        return web.ask(b, 'POST /t/_count', KEY, {'query': {'match': {'text': 'needle'}}})[1]['count']

    with Daemon(d, *UNDO) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 1, -1, [('searchable', 'true')]) == 0
        batch = raw.batch([json.dumps({'text': f'needle {i} ' + 'hay ' * 250}).encode() for i in range(500)])
        for _ in range(40):
            assert c.produce('t', batch)[0] == 0
        until(lambda: web.metric(b, 'chronik_search_index_splits') > 0)
        hide(b, 't')
        until(lambda: web.metric(b, 'chronik_search_index_splits') == 0)
        restore(b, 't')
        assert until(hits) == 20000
        until(lambda: web.metric(b, 'chronik_search_index_splits') > 0)
        assert hits() == 20000


def test_a_view_pauses_and_goes_on(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        c = raw.Connection(b.kafka)
        make(c, 't')
        for view in 'v', 'held':
            views.create(b, view, 'SELECT n FROM t', "start='earliest'")
            views.expect(b, view, [{'n': 1}])
        hide(b, 't')
        assert 'if that topic is restored' in views.reason(b, 'v') and views.reason(b, 'held')
        views.sql(b, 'ALTER MATERIALIZED VIEW held PAUSE')
        assert c.create_topic('t', 1, -1) == 0
        views.send(c, 't', {'n': 99})
        b.kill()
        b.start()
        restore(b, 't', replace=True)
        c = raw.Connection(b.kafka)
        until(lambda: c.end_offset('t') == (0, 1))
        views.send(c, 't', {'n': 2})
        views.expect(b, 'v', [{'n': 1}, {'n': 2}])
        assert not views.shown(b, 'v')['reason'] and views.reason(b, 'held') == 'a user asked for it'
