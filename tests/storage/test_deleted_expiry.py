"""When the broker purges a deleted topic, and what stops until a restore: retention, compaction, the index and views."""

import json

from lib import Daemon, messages, raw, until, views, web
from lib.deleted import KEY, UNDO, deleted, hide, only_stay, purges, restore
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


def make_wide(b: Daemon, topic: str, partitions: int) -> None:
    until(lambda: raw.Connection(b.kafka, 90).create_topic(topic, partitions, -1) in (0, TOPIC_EXISTS))
    until(lambda: raw.Connection(b.kafka).end_offset(topic)[0] == 0)


def delete_together(b: Daemon, *topics: str) -> None:
    response = messages.call(raw.Connection(b.kafka, 90), 'DeleteTopics', 4, TopicNames=topics, TimeoutMs=60000)
    assert not any(topic['ErrorCode'] for topic in response['Responses'])


def test_empty_topics_give_way_and_then_the_oldest(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        for topic, partitions in ('oldest', 1), ('wide', 9998), ('empty', 1), ('next', 1), ('last', 1), ('extra', 3):
            make_wide(b, topic, partitions)
            assert topic == 'empty' or raw.Connection(b.kafka).produce(topic, raw.batch([b'x']))[0] == 0
        b.kill()
        b.start()  # The topics count as long-lived now.
        for topic in 'oldest', 'wide', 'empty', 'next':
            hide(b, topic)
        only_stay(b, 'oldest', 'wide', 'next')
        hide(b, 'last')
        only_stay(b, 'wide', 'next', 'last')
        assert b.says('topic oldest is purged: deleted topics may have 10000 partitions'), b.logged()
        until(lambda: purges(b, 'limit') == 2)

        restore(b, 'wide')
        delete_together(b, 'wide', 'extra')
        assert b.says('topic extra is deleted for good') and deleted(b) == ['last', 'next', 'wide']


def test_a_test_suite_pushes_out_only_its_own_topics(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        make(raw.Connection(b.kafka), 'long-lived')
        b.kill()
        b.start()
        c = raw.Connection(b.kafka)
        make(c, 'large')
        for _ in range(12):
            assert c.produce('large', raw.batch([bytes(100000)]))[0] == 0
        hide(b, 'long-lived')
        hide(b, 'large')
        for n in range(6):
            make(c, f'test-{n}', partitions=100)
            hide(b, f'test-{n}')
        only_stay(b, 'long-lived', 'large', *(f'test-{n}' for n in range(2, 6)))

        for topic in 'ab':
            make_wide(b, topic, 300)
        delete_together(b, 'a', 'b')
        only_stay(b, 'long-lived', 'large', 'a', 'b')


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
        assert b.says('after a restore or repair, retention will delete 1 offsets'), b.logged()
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
