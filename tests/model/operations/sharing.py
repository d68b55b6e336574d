"""Two clients of a shared directory keep their handles across steps and servers.

The caller has a consumer. The copier has a group's member, and copies its records to another topic in transactions."""

import json
from dataclasses import dataclass, field

from interfaces.library import Library
from reference import COPIED, KEYS, QUEUE
from steps import TOPICS, check, operation
from verdicts import PATIENCE_S, Refused, Unknown, given, require, same

from .reads import by_partition
from .takes import delivered, waiting

CLIENTS = 'copier', 'caller'
COUNTS = 1, 1, 2, 4, 1000


@dataclass
class Handle:
    name: str  # of its topic
    id: bytes
    made_at: int  # a step
    rows: list = field(default_factory=list)  # all that the caller has taken; those of the copier's transaction
    server: object = None  # the process at which the producer has started


def program(s, client):
    return Library(s.brokers, 1, 'admin', client)


def topic_of(s, handle):
    t = handle and s.model.topics.get(handle.name)
    return t if t and t.id == handle.id else None


def subscribed(s, client, topic):
    """A handle stays as long as its topic."""
    if not topic_of(s, s.handles.get(client)):
        t = s.live(topic)
        program(s, client).subscribe(topic, t.id.hex() if client == 'copier' else None)
        s.handles[client] = Handle(topic, t.id, len(s.steps))
    return s.handles[client]


def require_a_start_of(t, rows, is_whole, invariant):
    committed, last = {r.row for r in t.records if r.state == 'committed'}, {row[0]: row[1] for row in rows}
    due = {r.row for r in t.required() if is_whole or r.offset < last.get(r.partition, 0)}
    same(by_partition(rows), sorted(due | committed & set(rows)), invariant, 'a shared consumer gets other records')


@operation('sharing', weight=8, topic=TOPICS, count=COUNTS, keep=(True, True, False))
def read_on(s, topic, count, keep):
    """keep: the program holds its event until the next step."""
    handle = subscribed(s, 'caller', topic)
    rows = program(s, 'caller').take(count)
    if not keep:
        program(s, 'caller').free('event')

    handle.rows += rows
    require_a_start_of(topic_of(s, handle), handle.rows, len(rows) < count, 6)


def start(s, handle):
    handle.rows, handle.server = [], s.brokers.processes[1]
    return program(s, 'copier').start()


def may_rebalance(s, handle):
    return any(name in ('grow', 'delete', 'restore') for name, _ in s.steps[handle.made_at :])


def recover(s, handle, error):
    """Returns the last committed position."""
    has_cause = handle.server is not s.brokers.processes[1] or may_rebalance(s, handle)
    require(has_cause, 11, 'a shared producer fails without a fault', error)
    return start(s, handle)


def copied(s, handle):
    return [row for topic_id, row in s.copied if topic_id == handle.id]


@operation('sharing', weight=8, blames=4, topic=TOPICS, count=COUNTS, commit=(False, False, True))
def copy_on(s, topic, count, commit):
    handle = subscribed(s, 'copier', topic)
    if COPIED not in s.admin('kafka').topics():
        program(s, 'copier').create(COPIED, 1, {})
    if not handle.server:
        start(s, handle)

    try:
        rows = program(s, 'copier').copy(COPIED, count)
    except Refused as e:
        recover(s, handle, e)
        rows = program(s, 'copier').copy(COPIED, count)

    handle.rows += rows
    if not may_rebalance(s, handle):
        require_a_start_of(topic_of(s, handle), copied(s, handle) + handle.rows, len(rows) < count, 4)
    if commit and handle.rows:
        end_copy(s, True)


@operation('sharing', weight=6, via=('library',), kill_ms=(None,) * 6 + (1.5, 4, 10), commit=(True, True, True, False))
def end_copy(s, commit):
    handle, copier, position = s.handles.get('copier'), program(s, 'copier'), next(s.numbers)
    given(topic_of(s, handle) and handle.rows)
    rows, handle.rows = handle.rows, []

    try:
        s.send(lambda: copier.commit_copy(position) if commit else copier.abort_copy(), 'a copy never ends', False)
        if s.kill_ms:
            same(start(s, handle) == position, commit, 4, 'a start finds another outcome')
    except (Refused, Unknown) as e:
        commit = recover(s, handle, e) == position

    if commit:
        s.copied += [(handle.id, row) for row in rows]
        require_a_start_of(topic_of(s, handle), copied(s, handle), False, 4)


@operation('sharing', weight=6, client=CLIENTS, topic=TOPICS, key=tuple(KEYS))
def produce_in_a_child(s, client, topic, key):
    t, values = s.live(topic), s.new_values(1)
    program(s, client).produce_in_a_child(topic, key, *values)
    t.append(key, values)


@operation('sharing', weight=1, client=CLIENTS)
def kill_client(s, client):
    given(client in s.brokers.clients)
    s.brokers.kill_client(client)
    s.handles.pop(client, None)


@operation('sharing', weight=3, blames=7, topic=TOPICS)
def stop_during_a_job(s, topic):
    """The server gets SIGTERM, and the worker then accepts its job."""
    t, server = s.live(topic), s.brokers.processes[1]
    given(t.queued and waiting(t) and s.brokers.program == 'chronikd')

    job = program(s, 'caller').work_through_a_stop(QUEUE, topic, server.pid)
    delivered(s, t, job).job = 'finished'
    same(server.wait(PATIENCE_S), 0, 11, 'the server ends with an error')
    del s.brokers.processes[1]
    s.start_nodes()


@check
def check_copies(s):
    if 'sharing' in s.features and COPIED in s.admin('kafka').topics():
        seen = [tuple(json.loads(value)) for *_, value in s.admin('kafka').read(COPIED)]
        same(seen, [row for _, row in s.copied], 4, 'the copies differ')
