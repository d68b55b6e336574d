"""One view without a window, which copies the values of a topic: chronik-views(7)."""

import json

from reference import VIEW, View
from steps import TOPICS, USERS, check, operation
from verdicts import given, require, same

from lib.waiting import check_settled


def is_permitted(s, view):
    return s.model.may(view.owner, 'WRITE', VIEW) and s.model.may(view.owner, 'READ', view.source.name)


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


@check
def check_view(s):
    if 'views' not in s.features:
        return

    view = s.model.view
    same(VIEW in s.admin('kafka').topics(), bool(view), 1, 'the views differ')
    if not view:
        return

    permitted = is_permitted(s, view)
    view.may_pause |= not permitted or view.source.compacted
    if permitted:
        view.allowed |= {r.value for r in view.source.visible()}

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
