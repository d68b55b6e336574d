"""Records wait for their time, are replaced and are cancelled: chronik-schedule(7). Jobs are unique: chronik-queues(7).

Both have topics of their own. The check waits only for records that are well overdue, so other steps meet copies under way."""

import contextlib
import itertools
import statistics
import time

from agenda import PARTITIONS, Agenda, now_ms
from interfaces.kafka import Kafka
from reference import DUE, KEYS, UNIQUE
from refusals import CODES, unless
from steps import KILLS, USERS, check, operation
from verdicts import Refused, given, require, same

from lib.waiting import NotYet, check_settled

DAY = 86400
DELAYS_S = 0.3, 0, 0, -DAY, 0.003, 0.03, 2, 600, 2 * DAY, 400 * DAY
OVERDUE_MS, REPORT_S, LISTED_MAX = 1000, 15, 100
REMEMBERED_MS = 23 * 3600 * 1000  # a unique name, at least
KEPT = {'retention.ms': '-1', 'retention.bytes': '-1', 'cleanup.policy': 'delete'}
OF_QUEUE = KEPT | {'retention.group': DUE}
WRITERS = 'kafka', 'kafka', 'http', 'library'


@contextlib.contextmanager
def even_if(reason):
    try:
        yield
    except Refused as e:
        if e.args[0] not in CODES[reason]:
            raise


def bring_about(s, holds, change, reason, symptom):
    """reason: that of a refusal, if an earlier try has had its effect."""

    def once():
        if not holds():
            with even_if(reason):
                change()
            raise NotYet(symptom)

    s.wait(once, symptom)


def exists(s, topic):
    return topic in s.agreed('kafka', lambda api: api.topics())


def deletions(s, topic):
    return [topic_id for name, topic_id in s.agreed('http', lambda api: api.deleted()) if name == topic]


def ensure(s, topic, partitions, config):
    def create():
        s.admin('kafka').create(topic, partitions, config)

    bring_about(s, lambda: exists(s, topic), create, 'taken', f'{topic} cannot be created')


def remove(s, topic):
    bring_about(s, lambda: not exists(s, topic), lambda: s.admin('kafka').delete(topic), 'missing', f'{topic} stays')


def discard(s, *topics):
    for topic in topics:
        remove(s, topic)
        bring_about(s, lambda: not deletions(s, topic), lambda: s.admin('http').purge(topic), 'missing', 'no purge')


def create_topics(s, agenda, config=KEPT, of_both=()):
    ensure(s, agenda.target, PARTITIONS, config | dict(of_both))
    ensure(s, agenda.topic, 1, {'schedule.target': agenda.target} | dict(of_both))
    agenda.created_ms = now_ms()
    return agenda


def agenda_of(s):
    s.model.agenda = s.model.agenda or create_topics(s, Agenda(DUE), OF_QUEUE)
    s.model.agenda.lead_ms = s.brokers.lead_s * 1000
    return s.model.agenda


def new_producer(s):
    return s.wait(s.client('kafka', s.api.node).new_producer, 'a producer cannot start')


def has_new_rules(s):
    """The last release lacks lookups, and its scheduling topics do not answer for their targets."""
    return s.brokers.program != 'release'


def write(s, key, value, delay_s):
    """A program cannot repeat a call of the C API without the risk of a second record, so only a single node takes it."""
    given(s.via != 'library' or (s.brokers.single and not s.kill_ms))
    given(s.user == 'admin' or has_new_rules(s))
    agenda = agenda_of(s)
    once = (*new_producer(s), 0) if s.via == 'kafka' else next(s.numbers)
    if not s.model.may(s.user, 'WRITE', agenda.target):
        record = agenda.target, key, value, int(now_ms() + delay_s * 1000), [], once
        s.attempt(lambda: s.api.schedule(*record), needs=[('WRITE', agenda.target)], repeatable=True)
        return

    entry, tries = agenda.add(key, value, delay_s), itertools.count()

    def send():
        if next(tries) == 1 and s.via == 'kafka' and delay_s <= -DAY:  # the due time is the batch's timestamp
            entry.may_repeat = entry.may_have_a_twin = s.tolerates('producer_ages_by_its_timestamps')
        return s.api.schedule(agenda.target, key, value, entry.due_ms, entry.headers, once)

    s.attempt(send, repeatable=True)
    agenda.acknowledge(entry, s.result)


def waiting_key(s, which):
    keys = [e.key for e in s.model.agenda.jobs() if e.key and not e.later and not e.place] if s.model.agenda else []
    given(keys)
    return keys[which]


@operation('schedule', weight=6, via=WRITERS, user=USERS, kill_ms=KILLS, key=(*KEYS, None, None), delay=DELAYS_S)
def schedule(s, key, delay):
    write(s, key, s.new_values(1)[0], delay)


@operation('schedule', via=WRITERS, kill_ms=KILLS, which=(-1, 0), delay=DELAYS_S)
def reschedule(s, which, delay):
    write(s, waiting_key(s, which), s.new_values(1)[0], delay)


@operation('schedule', via=WRITERS, user=USERS, kill_ms=KILLS, which=(-1, 0))
def cancel(s, which):
    write(s, waiting_key(s, which), None, 0)


def withdraw(agenda, entry, api):
    """Cancels by the offset. It may be repeated; a 404 then says that an earlier try has worked, or that the copy has."""
    entry.withdrawal = entry.withdrawal or 'unsure'
    try:
        api.ask('POST /admin/topics/{}/schedule/cancel', agenda.topic, body={'offset': entry.offset})
    except Refused as e:
        is_late = agenda.may_be_due(entry, now_ms())
        require(e.args[0] == 404 or (e.args[0] == 409 and is_late), 11, 'a valid cancel is refused', e)
        if is_late:
            return
    entry.withdrawal = 'done'


@operation('schedule', weight=1, via=('http',), kill_ms=KILLS, which=(-1, 0))
def cancel_by_offset(s, which):
    entries = [e for e in s.model.agenda.jobs() if e.must_arrive and e.offset and not e.place] if s.model.agenda else []
    given(entries)
    s.attempt(lambda: withdraw(agenda_of(s), entries[which], s.api), repeatable=True)


@operation('schedule', via=('http', 'library'), user=USERS, key=tuple(KEYS))
def look_up(s, key):
    given(s.model.agenda and has_new_rules(s))
    agenda = agenda_of(s)

    if s.attempt(lambda: s.api.find_scheduled(agenda.target, key), needs=[('READ', agenda.target)], repeatable=True):
        seen = set(s.result)
        possible = {(key, e.value, e.due_ms) for e in agenda.jobs() if e.key == key and not agenda.has_ended(e)}
        certain = {(key, e.value, e.due_ms) for e in agenda.surely_waiting() if e.key == key}
        require(certain <= seen <= possible, 3, 'a lookup differs from the waiting records', (seen, certain, possible))


@operation('schedule', via=('http', 'library'), user=USERS, kill_ms=KILLS, key=tuple(KEYS))
def cancel_by_id(s, key):
    """Its response says whether it has cancelled a record. After a repeat, an earlier try may have done that."""
    given(s.model.agenda and has_new_rules(s))
    agenda, tries = agenda_of(s), itertools.count()
    api = s.admin('http') if s.via == 'kafka' else s.api
    possible = [e for e in agenda.jobs() if e.key == key and not agenda.has_ended(e)]

    def ask():
        next(tries)
        try:
            return api.unschedule(agenda.target, key)
        except Refused as e:
            if e.args[0] == 409 and any(agenda.may_be_due(entry, now_ms()) for entry in possible):
                return False  # it is being copied
            raise

    if not s.attempt(ask, needs=[('WRITE', agenda.target)], repeatable=True):
        return

    certain = [e for e in agenda.surely_waiting() if e.key == key]
    is_open = next(tries) > 1 or s.result is None  # the library has then written a tombstone
    require(possible or not s.result, 18, 'a cancel reports a record that did not wait', key)
    require(s.result or is_open or not certain, 18, 'a cancel denies a waiting record', certain)
    for e in possible if s.result or is_open else ():
        is_known = e in certain or (s.result and e.must_arrive and not e.may_repeat)
        e.withdrawal = 'done' if is_known else 'unsure'


@operation('schedule', weight=1, via=('http',), kill_ms=KILLS)
def trim_schedule(s):
    given(s.model.agenda)
    s.model.agenda.has_trimmed = True
    s.attempt(lambda: s.api.ask('POST /admin/topics/{}/schedule/trim', s.model.agenda.topic), repeatable=True)


@operation('schedule', weight=1, via=('kafka',), key=tuple(KEYS), commits=(False, True))
def cancel_behind_a_transaction(s, key, commits):
    """The scheduler cannot read the cancel until the transaction ends, and the record falls due meanwhile."""
    given(not s.brokers.lead_s)  # or the transaction could time out
    agenda, c = agenda_of(s), Kafka(s.brokers, s.api.node, 'admin')
    c.transactional_id = 'planner'
    producer = s.wait(lambda: c.new_producer(c.transactional_id), 'a producer cannot start')
    added = [{'Name': agenda.topic, 'Partitions': [0]}]
    s.wait(lambda: c.transact('AddPartitionsToTxn', 3, producer, prefix='V3AndBelow', Topics=added), 'no transaction')

    write(s, key, s.new_values(1)[0], 0.4)
    due_ms, inside = agenda.entries[-1].due_ms, agenda.add(None, s.new_values(1)[0])
    record = agenda.target, None, inside.value, inside.due_ms, inside.headers, (*producer, 0), c.transactional_id
    offset = s.wait(lambda: c.schedule(*record), 'a transaction takes no record')
    write(s, key, None, 0)

    time.sleep(max(0, due_ms - now_ms()) / 1000 + 0.1)
    s.wait(lambda: c.transact('EndTxn', 4, producer, Committed=commits), 'a transaction does not end')
    agenda.acknowledge(inside, offset)
    inside.is_transactional, inside.withdrawal = True, None if commits else 'done'


@operation('schedule', weight=1, via=('kafka', 'http'), change=('trim', 'retention.ms', 'schedule.target'))
def endanger_schedule(s, change):
    """No client can make waiting records expire, or send them elsewhere."""
    given(s.model.agenda and s.model.agenda.entries)
    topic = s.model.agenda.topic
    if change == 'trim':
        s.attempt(lambda: s.api.trim(topic, 0, -1), unless(policy=True), repeatable=True)
    else:
        s.attempt(lambda: s.api.configure(topic, {change: '1'}), unless(config=True), repeatable=True)


@operation('schedule', weight=1)
def await_schedule(s):
    given(s.model.agenda)
    await_copies(s, agenda_of(s), 2)


def await_copies(s, agenda, within_s=0):
    """Waits for the records that are due so soon, by the clock of their leader, or the majority's if that is behind."""

    def have_arrived():
        behind_s = 0
        if s.brokers.lag_s and not s.brokers.single:  # only the world's nodes have clocks of their own
            errors_s = s.brokers.clock_errors_s
            majority_s = statistics.median_low(errors_s[node] for node in s.brokers.founders)
            behind_s = max(0, -errors_s[s.admin('kafka').leaders(agenda.topic)[0]], -majority_s)
        compare(s, agenda, behind_s * 1000)

    due_ms = max([e.due_ms for e in agenda.missing(now_ms() + within_s * 1000)], default=0)
    time.sleep(max(0, due_ms - now_ms()) / 1000)
    s.wait(have_arrived, 'a due record does not arrive')


def compare(s, agenda, overdue_ms):
    """The list must have each record that cannot be due, and in the end none that has arrived or is cancelled."""
    due_ms = now_ms() - overdue_ms
    agenda.judge(s.admin('kafka').copies(agenda.target))
    check_settled(not agenda.missing(due_ms), agenda.missing(due_ms))

    status = s.admin('http').ask('GET /admin/topics/{}/schedule', agenda.topic, limit=LISTED_MAX)
    listed, waiting = {r['offset']: r for r in status['records']}, agenda.surely_waiting()
    require(status['waiting'] >= len(waiting), 1, 'a scheduled record has gone', (status, waiting))
    for e in [e for e in waiting if e.offset is not None and status['waiting'] <= LISTED_MAX]:
        seen = listed.get(e.offset, {})
        same((seen.get('key'), seen.get('due_ms')), (e.key, e.due_ms), 1, 'a scheduled record has gone')

    ended = {e.offset for e in agenda.jobs() if agenda.has_ended(e)}
    check_settled(not ended & listed.keys(), status)


def take_losses(s, agenda, report):
    """Call it after a restore or a promotion. report() gives the new log. Returns the result of Agenda.go_back."""
    s.wait(lambda: s.admin('http').ask('GET /admin/topics/{}/schedule', agenda.topic), 'no scheduler starts')
    time.sleep(REPORT_S / s.brokers.speed)
    hole = agenda.go_back(report())
    if hole is not None:
        s.tolerates('schedule_loss_is_reported')
    return hole


@check
def check_schedule(s):
    """A leader whose clock is behind sends records late."""
    if agenda := s.model.agenda:
        agenda.lead_ms = s.brokers.lead_s * 1000
        compare(s, agenda, OVERDUE_MS + s.brokers.lag_s * 1000)


@operation('schedule', weight=3, via=('http', 'library'), kill_ms=KILLS, name=('a', 'b'))
def enqueue_unique(s, name):
    """Each interface has its own names. A name that may be forgotten is not used again."""
    first = s.model.unique.get((s.via, name))
    given(not first or now_ms() + s.brokers.lead_s * 1000 < first[1] + REMEMBERED_MS)
    ensure(s, UNIQUE, 2, KEPT | {'retention.group': UNIQUE})

    began_ms = now_ms() - s.brokers.lag_s * 1000
    s.attempt(lambda: s.api.enqueue_unique(UNIQUE, name, f'{s.via} {name}'), repeatable=True)
    offset, _ = s.model.unique.setdefault((s.via, name), (s.result, began_ms))
    same(s.result, offset, 1, 'a unique job is added again')


@check
def check_unique(s):
    if s.model.unique:
        expected = sorted((0, offset, None, ' '.join(name)) for name, (offset, _) in s.model.unique.items())
        same(s.admin('kafka').read(UNIQUE), expected, 1, 'the unique jobs differ')
