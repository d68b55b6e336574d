"""Views without a window, which copy the values of a topic: chronik-views(7)."""

import json
import time

from reference import CLEANED, VIEW, View
from steps import TOPICS, USERS, check, operation
from verdicts import Refused, given, require, same

from lib.waiting import check_settled

from .topics import compact

KEYED_VIEW = '_keyed'
DAY_MS = 86400000


def is_permitted(s, view):
    return s.model.may(view.owner, 'WRITE', VIEW) and s.model.may(view.owner, 'READ', view.source.name)


def note_readable(s):
    """The view may copy the records that its owner can read now."""
    view = s.model.view
    if view and is_permitted(s, view):
        view.allowed |= {r.value for r in view.source.visible()}


def has_source(s, view):
    return view.source in s.model.topics.values()


@operation('views', weight=3, via=('http', 'http', 'library'), user=USERS, topic=TOPICS)
def create_view(s, topic):
    t = s.live(topic)
    given(not s.model.view)

    options = "WITH ('retention.ms' = '-1') " if s.setup.get('aging') else ''
    query = f'SELECT _value AS copy FROM {topic} WHERE _value IS NOT NULL'
    statement = f'CREATE MATERIALIZED VIEW {VIEW} {options}AS {query}'
    if s.attempt(lambda: s.api.sql(statement), needs=[('READ', topic), ('CREATE', VIEW), ('WRITE', VIEW)]):
        s.model.view = View(t, s.user)


@operation('views', via=('http', 'library'))
def resume_view(s):
    view = s.model.view
    given(view and view.may_pause and has_source(s, view) and is_permitted(s, view) and not view.source.compacted)

    s.attempt(lambda: s.api.sql(f'ALTER MATERIALIZED VIEW {VIEW} RESUME'), repeatable=True)
    view.may_pause = False


@operation('views', weight=1, via=('http', 'library'), user=USERS)
def drop_view(s):
    given(s.model.view)
    if s.attempt(lambda: s.api.sql(f'DROP MATERIALIZED VIEW {VIEW}'), needs=[('DELETE', VIEW)]):
        s.model.view = None


@operation('overtaking', weight=1, keeps_ms=(200, 200, DAY_MS), meanwhile=('nothing', 'kill', 'longer retention'))
def overtake_view(s, keeps_ms, meanwhile):
    """A view that passes tombstones is paused while a key is deleted, and its source is compacted."""

    def ask(statement):
        return s.wait(lambda: s.admin('http').sql(statement), f'{statement} fails')

    def put(key, *values):
        s.wait(lambda: s.admin('kafka').produce(CLEANED, key, list(values)), 'a topic takes no record')

    def live_keys(topic):
        return {key for key, value in {row[2]: row[3] for row in s.admin('kafka').read(topic)}.items() if value}

    def copies():
        return [json.loads(value)['copy'] for *_, value in s.admin('kafka').read(KEYED_VIEW) if value]

    def catch_up():
        (last,) = s.new_values(1)
        put('k3', last)
        s.wait(lambda: check_settled(last in copies()), 'a view stalls')

    def told(node, statement):
        try:
            return s.client('http', node).sql(statement)[1]
        except Refused as refusal:
            return [str(refusal)]

    def check_told():
        is_stale = live_keys(KEYED_VIEW) != live_keys(CLEANED)
        for node in s.brokers.processes:
            for statement in 'SHOW VIEWS', f'SELECT count(*) FROM {KEYED_VIEW}':
                said = told(node, statement)
                warns = any(KEYED_VIEW in text and 'deleted keys' in text for text in said)
                require(keeps_ms < DAY_MS or not (warns or is_stale), 9, 'a short pause harms a view', said)
                check_settled(warns or not is_stale, said)

    config = {'cleanup.policy': 'compact', 'min.compaction.lag.ms': '0', 'delete.retention.ms': str(keeps_ms)}
    s.admin('kafka').create(CLEANED, 1, config)
    put('k1', *s.new_values(1))
    ask(f'CREATE MATERIALIZED VIEW IF NOT EXISTS {KEYED_VIEW} AS SELECT _key, _value AS copy FROM {CLEANED}')
    catch_up()

    ask(f'ALTER MATERIALIZED VIEW {KEYED_VIEW} PAUSE')
    time.sleep(0.5)  # nothing shows that its round has ended
    put('k1', None)
    put('k2', *s.new_values(2))
    for _ in range(2):  # the first round starts the tombstone's time
        compact(s)
        time.sleep(0.3)

    if meanwhile == 'longer retention':
        s.admin('kafka').configure(CLEANED, {'delete.retention.ms': str(DAY_MS)})
    if meanwhile == 'kill':
        s.brokers.stop('kill')
        s.start_nodes()

    ask(f'ALTER MATERIALIZED VIEW {KEYED_VIEW} RESUME')
    catch_up()
    s.wait(check_told, 'a view keeps a deleted key in silence')
    ask(f'DROP MATERIALIZED VIEW IF EXISTS {KEYED_VIEW}')
    s.admin('http').ask('DELETE /admin/topics/{}', CLEANED, purge='true')


@check
def check_view(s):
    if 'views' not in s.features:
        return

    view = s.model.view
    same(VIEW in s.admin('kafka').topics(), bool(view), 1, 'the views differ')
    if not view:
        return

    view.may_pause |= not is_permitted(s, view) or view.source.compacted
    note_readable(s)

    rows = [json.loads(value)['copy'] for *_, value in s.admin('kafka').read(VIEW)]
    committed = {r.value for r in view.source.records if r.state == 'committed'}
    same(rows[: len(view.rows)], view.rows, 9, 'a view loses rows')
    same(sorted(rows), sorted(set(rows) & committed), 9, 'a view has rows that its query lacks')
    require(set(rows) <= view.allowed, 10, 'a view works for a denied owner', s.model.denials)
    view.rows = rows

    missing = {r.value for r in view.source.required() if r.value} - set(rows)
    if missing and has_source(s, view):
        (shown,), _ = s.admin('http').sql('SHOW VIEWS')
        check_settled(view.may_pause and shown['reason'], f'it lacks {missing}: {shown}')
        s.tolerates('view_pauses')
