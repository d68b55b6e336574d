"""An ordered queue: "Order by key" in chronik-queues(7), and J11 to J26 of lib/broker/delivery/README.md.

Locks expire here, and kills leave outcomes open. So each job has a set of possible states, which only a durable response narrows.
A list of keys loads the queue. So it is a step and no check, and other calls meet a queue that is not loaded."""

import math
import time
from dataclasses import dataclass, field

from agenda import now_ms
from brokers import RECOVERY_S
from interfaces.kafka import GROUP_CONFIG
from interfaces.routes import row
from reference import KEYS, ORDERED
from refusals import unless
from steps import KILLS, check, operation
from verdicts import Refused, given, require, same

from lib.waiting import check_settled

from .schedule import ensure
from .takes import answer, notice_elections

LOCK_S, ATTEMPTS = 15, 3
OPTIONS = {
    'share.order': 'key',
    'share.record.lock.duration.ms': str(LOCK_S * 1000),
    'share.delivery.count.limit': str(ATTEMPTS),
    'share.redelivery.delay.ms': '200',
}
FINISHED = {'accepted', 'skipped', 'deleted'}
RARE_KILLS = *[None] * 15, *KILLS  # each one ends all receipts


@dataclass
class Job:
    row: tuple
    may: set = field(default_factory=lambda: {'waiting'})  # or running, stopped, or one of FINISHED
    is_deleted: bool = False
    failures: int = 0  # it has used at least so many attempts
    deliveries: int = 0  # and at most so many
    held_until: float = 0  # its worker relies on the lock
    receipt: tuple | None = None  # the take's job, and the term before that take

    def after_failure(self):
        """An interrupted attempt need not count."""
        return {'waiting'} if self.deliveries < ATTEMPTS else {'stopped', *['waiting'] * (self.failures < ATTEMPTS)}

    def states(self):
        if 'running' in self.may and time.monotonic() >= self.held_until:
            self.may |= self.after_failure()
        if self.is_deleted and self.may & {'waiting', 'stopped'}:
            self.may = self.may - {'waiting', 'stopped'} | {'deleted', *['skipped'] * ('stopped' in self.may)}
        return self.may


@dataclass
class Queue:
    group: str
    partitions: int
    topic_id: bytes
    jobs: list = field(default_factory=list)  # those of a partition in their order
    coming: dict = field(default_factory=dict)  # value → the key and due time of a job that the topic has not shown
    has_begun: bool = False

    def of(self, key):
        return [job for job in self.jobs if key in (job.row[2], None)]

    def at(self, partition, offset):
        return next((job for job in self.jobs if job.row[:2] == (partition, offset)), None)

    def before(self, job):
        return [other for other in self.of(job.row[2]) if other.row < job.row]

    def heads(self):
        """Each job that may be its key's oldest unfinished one."""
        unfinished = [job for job in self.jobs if job.states() - FINISHED]
        return [job for job in unfinished if all(other.may & FINISHED for other in self.before(job))]

    def has_deleted_locks(self):
        """After a restart their keys are unknown, so the index ends there, and all later keys wait (J23)."""
        return any(job.is_deleted and 'running' in job.may for job in self.jobs)

    def free_heads(self):
        heads = [job for job in self.heads() if job.may == {'waiting'} and not self.has_deleted_locks()]
        return [job for job in heads if all(other.may <= FINISHED for other in self.before(job))]


def queue_of(s, has_begun=False):
    given(s.ordered and (s.ordered.has_begun or not has_begun))
    return s.ordered


def term(s):
    """Locks last while it stays the same."""
    notice_elections(s)
    return s.brokers.last_fault, [s.epochs.get((s.ordered.topic_id, p)) for p in range(s.ordered.partitions)]


def change(s, call):
    """Repeats the call until it has a response. Returns that, or None for a refusal; and whether it was the first try."""
    tries = []

    def once():
        tries.append(None)
        try:
            return call() or {}
        except Refused as e:
            require(e.args[0] in (404, 409), 3, 'a call on a key is refused for a false reason', e)
            s.refused += 1
            return None

    s.attempt(once, repeatable=True)
    return s.result, len(tries) == 1


def read_jobs(s):
    """A job takes its place when it enters the topic (J26). Returns the number of jobs so far."""
    q, rows = s.ordered, s.admin('kafka').read(ORDERED)
    for new in [r for r in rows if not q.at(*r[:2])]:
        key, due_ms = q.coming.pop(new[3], (None, 0))
        require(key == new[2] and due_ms <= now_ms(), 17, 'an ordered job is early, changed or duplicated', new)
        same(new[0], KEYS[key] % q.partitions, 24, 'a key is in another partition')
        q.jobs.append(Job(new))

    same(rows, sorted(job.row for job in q.jobs if not job.is_deleted), 1, 'the ordered jobs differ')
    return len(q.jobs)


@check
def check_ordered_jobs(s):
    if q := s.ordered:
        s.wait(lambda: check_arrivals(s, now_ms()), 'a job does not enter the ordered queue')

        name, kafka = f'dlq.{q.group}', s.admin('kafka')
        headers = [dict(letter.headers) for letter in kafka.copies(name)] if name in kafka.topics() else []
        dead = [q.at(int(h['__dlq.errors.partition']), int(h['__dlq.errors.offset'])) for h in headers]
        for job in dead:
            require(job and 'skipped' in job.states(), 24, 'a job that is not skipped has a dead letter', job)
        check_settled(all(job in dead for job in q.jobs if job.may == {'skipped'}), 'a skipped job has no dead letter')


def check_arrivals(s, until_ms):
    read_jobs(s)
    check_settled(all(due_ms > until_ms for _, due_ms in s.ordered.coming.values()), s.ordered.coming)


@operation('order', weight=8, partitions=(1, 2), group=(ORDERED, ORDERED, 'pickers'))
def open_ordered(s, partitions, group):
    """The group has the topic's name, or is its retention.group."""
    given(not s.ordered)
    ensure(s, ORDERED, partitions, {} if group == ORDERED else {'retention.group': group})
    ensure(s, f'{ORDERED}.scheduled', 1, {'schedule.target': ORDERED})

    def is_known(api):
        check_settled(api.options([group], GROUP_CONFIG)[group]['share.order'][0] == 'key')

    s.wait(lambda: s.admin('kafka').configure(group, OPTIONS, GROUP_CONFIG), 'a group takes no order')
    s.wait(lambda: s.agreed('kafka', is_known), 'a node does not learn of the order')
    s.ordered = Queue(group, partitions, s.wait(s.admin('kafka').topics, 'no topics are listed')[ORDERED][0])


@operation('order', weight=3, via=('kafka', 'http', 'library', 'ctl'))
def grow_ordered(s):
    q = queue_of(s)
    s.attempt(lambda: s.api.grow(ORDERED, q.partitions + 1), unless(order=True), repeatable=True)


@operation('order', weight=10, via=('http',), kill_ms=RARE_KILLS, key=tuple(KEYS), count=(1, 2, 3))
def add_jobs(s, key, count):
    q, values, once = queue_of(s), s.new_values(count), next(s.numbers)
    q.coming |= dict.fromkeys(values, (key, 0))
    s.attempt(lambda: s.api.produce(ORDERED, key, values, once), repeatable=True)


@operation('order', weight=4, via=('http',), kill_ms=RARE_KILLS, key=('k1', *KEYS), delay=(5, 0, 1))
def schedule_job(s, key, delay):
    """It replaces no waiting job of its key."""
    q, (value,), once, due_ms = queue_of(s), s.new_values(1), next(s.numbers), int(now_ms()) + delay * 1000
    q.coming[value] = key, due_ms
    s.attempt(lambda: s.api.schedule(ORDERED, key, value, due_ms, [], once), repeatable=True)


def delivered(q, found, at):
    job = q.at(*found[:2])
    require(job and job.row == found, 7, 'an ordered job is no record', found)

    held = [other for other in q.of(found[2]) if at < other.held_until]
    require(not held, 24, 'two workers hold a key at once', f'{found} beside {held}')
    require('waiting' in job.states(), 7, 'an ordered job comes although it does not wait', job)

    for other in q.before(job):
        require(other.states() & FINISHED, 24, 'a job overtakes an earlier one of its key', f'{found} before {other}')
        other.may &= FINISHED

    job.may, job.deliveries = {'running'}, job.deliveries + 1
    return job


def take(s, limit, wait):
    q, before, tries = s.ordered, term(s), []

    def ask():
        tries.append(time.monotonic())
        return s.api.ask('POST /_queues/{}/take', q.group, topic=ORDERED, limit=limit, wait=wait), time.monotonic()

    s.attempt(ask, repeatable=True)
    response, ended = s.result
    s.wait(lambda: read_jobs(s), 'the ordered queue cannot be read')

    # A response may be lost, also between two nodes. Its jobs stay locked.
    is_shaken = not s.brokers.single and (term(s) != before or s.brokers.last_fault > tries[0] - RECOVERY_S)
    for head in q.heads() if (lost := len(tries) - 1 + is_shaken) else []:
        if 'waiting' in head.may:
            head.may.add('running')
            head.deliveries += lost

    for taken in response['jobs']:
        job = delivered(q, row(taken), ended)
        job.held_until, job.receipt = tries[-1] + LOCK_S - 0.1, (taken, before)  # the broker's clock is coarser
        q.has_begun = True
    return response['jobs']


@operation('order', weight=16, via=('http',), kill_ms=RARE_KILLS, limit=(3, 1))
def take_heads(s, limit):
    q = queue_of(s)
    given(q.jobs)

    def once():
        jobs, s.kill_ms = take(s, limit, '2s' if q.free_heads() else '0s'), None
        check_settled(jobs or not q.free_heads(), q.free_heads())

    s.wait(once, 'a free head is not delivered')


@operation('order', via=('kafka', 'library'))
def work_head(s):
    """Another kind of worker takes a job and accepts it."""
    q = queue_of(s, has_begun=True)
    given(s.brokers.single and q.free_heads())

    s.attempt(lambda: s.api.work(q.group, ORDERED, q.free_heads()[0].row[0]))
    s.wait(lambda: read_jobs(s), 'the ordered queue cannot be read')
    delivered(q, s.result, time.monotonic()).may = {'accepted'}


def end(s, job, outcome):
    q, (taken, before) = s.ordered, job.receipt
    term(s)  # `answer` compares the epochs with these
    response, is_first = change(s, lambda: answer(s, q.topic_id, taken, outcome, 'it fails', q.group))

    if response is None:
        may_be_lost = time.monotonic() >= job.held_until or job.is_deleted or term(s) != before
        require(may_be_lost or not is_first, 7, 'a running job cannot be acknowledged', job)
    else:
        require('running' in job.may, 7, 'a job that does not run is acknowledged', job)
        job.may, job.failures = set(), job.failures + (outcome == 'release')

    if response is not None or not is_first:
        job.may |= {'accept': {'accepted'}, 'reject': {'stopped'}, 'release': job.after_failure()}[outcome]
    job.held_until, job.receipt = 0, None


@operation(
    'order',
    weight=24,
    via=('http',),
    kill_ms=RARE_KILLS,
    which=(0, -1),
    outcome=('accept', 'accept', 'release', 'release', 'reject'),
)
def end_head(s, which, outcome):
    held = [job for job in queue_of(s).jobs if job.receipt]
    given(held)
    end(s, held[which], outcome)


@operation('order', weight=4, via=('http',), kill_ms=KILLS, key=(None, *KEYS))
def retry_keys(s, key):
    q = queue_of(s, has_begun=True)
    body = {'key': key} if key else {}
    response, is_first = change(s, lambda: s.api.ask('POST /admin/groups/{}/keys/retry', q.group, body=body))

    stopped = [job for job in q.of(key) if 'stopped' in job.states()]
    least = sum(job.may == {'stopped'} for job in stopped) if is_first and not q.has_deleted_locks() else 0
    count = response['retried'] if response else 0
    require(least <= count <= len(stopped), 24, 'a retry counts other keys than the stopped ones', (count, stopped))

    is_done = response and (count == len(stopped) or not q.has_deleted_locks())
    for job in stopped:
        if is_done and job.may == {'stopped'}:
            job.deliveries = 0
        job.may, job.failures = job.may - ({'stopped'} if is_done else set()) | {'waiting'}, 0


def chosen_head(q, which, state):
    """Prefers those that may have the state."""
    heads = [job for job in q.heads() if not job.is_deleted]
    given(heads)
    return ([job for job in heads if state in job.may] or heads)[which]


@operation('order', weight=4, via=('http',), kill_ms=KILLS, which=(0, -1))
def skip_head(s, which):
    q = queue_of(s, has_begun=True)
    job = chosen_head(q, which, 'stopped')
    body = {'topic': ORDERED, 'partition': job.row[0], 'offset': job.row[1]}
    response, is_first = change(s, lambda: s.api.ask('POST /admin/groups/{}/keys/skip', q.group, body=body))

    if response:
        require('stopped' in job.states(), 24, 'a job that is not stopped is skipped', job)
        job.may = {'skipped'}
    elif is_first:
        require(job.states() != {'stopped'} or q.has_deleted_locks(), 24, 'a stopped job cannot be skipped', job)
    elif 'stopped' in job.states():
        job.may.add('skipped')


@operation('order', weight=4, via=('http', 'kafka'), kill_ms=KILLS, state=('stopped', 'running'), lists=(True, False))
def trim_head(s, state, lists):
    """lists: the keys are compared at once, since a restart would build the index anew."""
    q = queue_of(s)
    partition, offset, *_ = chosen_head(q, 0, state).row
    s.attempt(lambda: s.api.trim(ORDERED, partition, offset + 1), repeatable=True)

    for job in q.jobs:
        job.is_deleted |= job.row[0] == partition and job.row[1] <= offset
    if lists and q.has_begun:
        list_keys(s)


def agrees(q, key, listed):
    """listed: the key's entries."""
    jobs = q.of(key)
    head = q.at(listed[0]['partition'], listed[0]['offset']) if listed else None
    if head not in jobs:
        return not listed and all(job.states() & FINISHED for job in jobs)

    earlier = q.before(head)
    fits = listed[0]['state'].replace('delayed', 'waiting') in head.states()
    behind = [len(jobs) - len(earlier) - 1]
    return fits and [entry['behind'] for entry in listed] == behind and all(job.states() & FINISHED for job in earlier)


def compare_keys(s):
    """Returns the listed keys."""
    q, known, api = s.ordered, read_jobs(s), s.client('http', s.api.node)
    first, group, listing = (api.ask(f'GET /admin/groups/{{}}{path}', q.group) for path in ('/keys', '', '/keys'))
    keys = listing['keys']
    check_settled(first == listing and read_jobs(s) == known, 'the queue changes meanwhile')

    trimmed = [k for k in keys if (job := q.at(k['partition'], k['offset'])) and job.is_deleted]
    check_settled(not trimmed, f'a deleted job keeps its key: {trimmed}')
    for key in KEYS:
        fits = agrees(q, key, [k for k in keys if k['key'] == key])
        check_settled(fits or not q.has_deleted_locks(), keys)
        require(fits, 24, 'the list of keys differs', f'{keys}\n  expected {q.of(key)}')

    states, behind = [k['state'] for k in keys], sum(k['behind'] for k in keys)
    expected = {'behind': behind, 'stopped': states.count('stopped'), 'locked': states.count('running')}
    expected |= {'waiting': states.count('waiting') + behind, 'delayed': states.count('delayed')}
    counts = {name: group.get(name) for name in expected}
    may_lag = any(job.is_deleted and job.deliveries for job in q.jobs)  # it counts until its lock or its delay ends
    check_settled(counts == expected or not may_lag, counts)
    same(counts, expected, 24, 'the counts of an ordered queue differ')
    same((listing['count'], listing['stopped']), (len(keys), counts['stopped']), 24, 'the list counts other keys')

    troubled = {p['partition'] for p in group['partitions'] if p.get('trouble')}
    require(all(k['partition'] in troubled for k in keys if k['state'] == 'stopped'), 22, 'a stop is no trouble', group)
    return keys


@operation('order', weight=8, via=('http',))
def list_keys(s):
    queue_of(s, has_begun=True)
    s.wait(lambda: compare_keys(s), 'the list of keys does not settle')


@operation('order', weight=1, via=('http',))
def work_off(s):
    """The workers' locks expire, and a new worker accepts all jobs. Only stopped keys are left, which it returns."""
    q = queue_of(s)
    given(q.has_begun or q.heads())

    def once():
        while jobs := take(s, len(KEYS), '1s'):
            for taken in jobs:
                end(s, q.at(taken['partition'], taken['offset']), 'accept')

        keys = compare_keys(s)
        check_settled(all(k['state'] == 'stopped' for k in keys), keys)
        return keys

    return s.wait(once, 'a free head is not delivered')


@operation('order', weight=0, via=('http',))
def finish_keys(s):
    """Ends each example: no job is lost."""
    q = queue_of(s)
    s.wait(lambda: check_arrivals(s, math.inf), 'a job does not enter the ordered queue')

    if work_off(s):
        retry_keys(s, None)
        require(not work_off(s), 24, 'a retry leaves a key stopped')

    lost = [job for job in q.jobs if not job.states() & FINISHED]
    require(not lost, 1, 'an ordered job is lost', lost)
