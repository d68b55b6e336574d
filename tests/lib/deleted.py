"""Deletes and restores topics over HTTP. `where` is a Daemon or 'host:port', as in web.py."""

from . import until, web
from .waiting import check_status

KEY = {'X-API-Key': 'let-me-in'}
UNDO = ['--admin-api-key', 'let-me-in', '--undo-ms', '86400000']


def answer(where, request: str, body: object = None) -> dict:
    status, said = web.ask(where, request, KEY, body)
    check_status(status, 200, ((request, status, said)))
    return said


def delete(where, topic: str) -> dict:
    return answer(where, f'DELETE /admin/topics/{topic}')


def hide(where, topic: str) -> None:
    """Deletes the topic, which must be restorable."""
    said = delete(where, topic)
    assert 'restorable_until_ms' in said, said


def restore(where, topic: str, **body: object) -> dict:
    return answer(where, f'POST /admin/deleted-topics/{topic}/restore', body)


def deleted(where) -> list[str]:
    """The list is whole even if a partition without a leader cannot tell its size."""
    return sorted(t['topic'] for t in web.ask(where, 'GET /admin/deleted-topics', KEY)[1]['topics'])


def only_stay(where, *topics: str) -> None:
    until(lambda: deleted(where) == sorted(topics), lambda: f'the deleted topics are {deleted(where)}, not {topics}')


def purges(where, reason: str) -> float:
    return web.metric(where, f'chronik_topic_purges_total{{reason="{reason}"}}')
