"""One queue over all topics: chronik-queues(7). Workers keep their receipts across steps, and no lock expires."""

from interfaces.routes import row
from reference import DEAD_LETTERS, QUEUE
from refusals import Doubtful, unless
from steps import TOPICS, USERS, operation
from verdicts import Unknown, given, require

from lib.waiting import check_settled

from .topics import id_text

LAST_ATTEMPT = 5


def waiting(t):
    return [r for r in t.required() if r.job == 'waiting']


def notice_elections(s):
    """A cluster's leaders move by themselves, and that releases locks. Returns whether any has since the last call."""
    if s.brokers.single:
        return False

    before, s.epochs = s.epochs, s.wait(lambda: s.agreed('kafka', lambda api: api.epochs()), 'the epochs differ')
    has_moved = any(s.epochs.get(partition, epoch) != epoch for partition, epoch in before.items())
    if has_moved:
        s.model.doubt_locks()
    return has_moved


def delivered(s, t, job):
    record = next((r for r in t.visible() if r.row == job), None)
    require(record, 7, 'a job is no committed record', job)
    is_due = record.job == 'waiting' or (record.job == 'unsure' and s.tolerates('lock_is_lost'))
    require(is_due, 7, f'a {record.job} job comes again', job)

    s.stale_receipts += [held for held in s.receipts if (held[0], row(held[2])) == (t.id, job)]
    s.receipts = [held for held in s.receipts if (held[0], row(held[2])) != (t.id, job)]
    return record


@operation('queues', weight=5, via=('http',), user=USERS, topic=TOPICS, limit=(1, 3))
def take(s, topic, limit):
    def ask():
        query = {'topic': topic, 'limit': limit, 'dead.letters': DEAD_LETTERS}
        if s.user != 'admin' or limit == 1:  # it is the default too
            del query['dead.letters']
        jobs = s.api.ask('POST /_queues/{}/take', QUEUE, **query)['jobs']
        check_settled(jobs or not waiting(t), f'these jobs do not come: {waiting(t)}')
        return jobs

    t = s.live(topic)
    given(t.queued or s.user == 'admin')  # who sets the queue up
    notice_elections(s)
    if not s.attempt(ask, needs=[('READ', topic)], repeatable=True):
        return

    t.queued, state = True, 'unsure' if notice_elections(s) else 'locked'
    for job in s.result:
        delivered(s, t, row(job)).job = state
        s.receipts.append((t.id, s.user, job))


@operation('queues', via=('kafka', 'library'), topic=TOPICS)
def work(s, topic):
    """Another kind of worker takes a job and accepts it."""
    t = s.live(topic)
    given(t.queued and waiting(t))

    if t.grown and s.via == 'kafka':  # as in Kafka, only a member's heartbeat gives an added partition its state
        s.wait(lambda: s.api.join_and_leave(QUEUE, topic), 'a worker cannot join')

    s.attempt(lambda: s.api.work(QUEUE, topic, waiting(t)[0].partition))
    notice_elections(s)
    delivered(s, t, s.result).job = 'finished'


def reason_for(outcome, *job):
    return f'{outcome} {job}'


def answer(s, topic_id, job, outcome, reason, queue=QUEUE):
    """A change of the job's leader may leave the outcome open; the worker then repeats."""
    why = {'reason': reason} if outcome in ('release', 'reject') else {}
    api = s.client('http', s.api.node, s.user)

    try:
        api.ask('POST /_queues/{}/ack', queue, body=job['receipt'], outcome=outcome, **why)
    except Unknown as e:
        partition, before = (topic_id, job['partition']), s.epochs
        has_moved = not s.kill_ms and notice_elections(s) and before.get(partition) != s.epochs.get(partition)
        check_settled(not (has_moved and s.tolerates('lock_is_lost')), e)
        raise


def letters(s, t):
    """Yields the job of each of the topic's dead letters as a row, and its reason. Only the rejection of that job can have given one."""
    check_settled(DEAD_LETTERS in s.admin('kafka').topics(), 'the dead-letter topic is missing')

    for letter in s.admin('kafka').copies(DEAD_LETTERS):
        said = {name.removeprefix('__dlq.errors.'): text for name, text in letter.headers}
        job, reason = (int(said['partition']), int(said['offset']), letter.key, letter.value), said.get('reason')
        is_own = reason in (None, reason_for('reject', *job))
        if 'copy.failure' in said:  # it lacks the key and the value
            is_own = not reason or reason.startswith(f'reject ({job[0]}, {job[1]}, ')

        require(is_own, 7, "a dead letter has another job's reason", letter)
        if said['topic.id'] == id_text(t):  # tombstones of two topics may have equal rows
            yield job, reason


@operation('queues', weight=5, via=('http',), which=(0, -1), outcome=('accept', 'accept', 'release', 'reject'))
def acknowledge(s, which, outcome):
    given(s.receipts and (outcome != 'release' or s.receipts[which][2]['deliveries'] < LAST_ATTEMPT))
    topic_id, s.user, job = s.receipts[which]
    t = next((t for t in s.model.topics.values() if t.id == topic_id), None)
    tries = []

    def ask():
        tries.append(outcome)
        answer(s, topic_id, job, outcome, reason_for(outcome, *row(job)))

    if not t or not s.model.may(s.user, 'READ', t.name):
        s.attempt(ask, unless(conflict=not t, missing=not t), [('READ', t.name)] if t else [])
        s.receipts.insert(len(s.receipts) // 2, s.receipts.pop(which))
        return

    s.stale_receipts.append(s.receipts.pop(which))
    record = next(r for r in t.records if r.row == row(job))
    exists = record in t.required()
    done = s.attempt(ask, Doubtful('lock_is_lost'), repeatable=True)
    notice_elections(s)

    if done or len(tries) == 1:
        require(done or record.job != 'locked' or not exists, 7, 'a locked job cannot be acknowledged', job)
        record.job = 'finished' if done and outcome != 'release' else 'waiting'
    else:
        record.job = 'waiting' if outcome == 'release' else 'unsure'  # an earlier try may have had its effect

    def has_letter():
        own = [reason for letter, reason in letters(s, t) if letter == record.row]
        check_settled(own, record)
        require(any(own) or not s.brokers.single, 7, 'a dead letter lacks its reason', record)

    if done and outcome == 'reject' and exists:
        s.wait(has_letter, 'a rejected job has no dead letter')


@operation('queues', weight=1, via=('http',))
def fail_for_good(s):
    """A worker releases the only waiting job until it stops coming. Such a job must have a dead letter."""
    t = next((t for t in s.model.topics.values() if t.queued and len(waiting(t)) == 1), None)
    given(t and s.brokers.single and not s.model.transaction)
    (record,) = waiting(t)
    given(all(r is record or r.job == 'finished' for r in t.visible()))  # a take may get any job whose lock is lost

    def fail_again():
        for job in s.api.ask('POST /_queues/{}/take', QUEUE, topic=t.name, limit=1, wait='1s')['jobs']:
            s.api.ask('POST /_queues/{}/ack', QUEUE, body=job['receipt'], outcome='release')
        check_settled(record.row in dict(letters(s, t)), record)

    s.wait(fail_again, 'a failed job has no dead letter')
    record.job = 'finished'


@operation('queues', via=('http',), which=(0, -1), outcome=('accept', 'release', 'reject', 'renew'))
def acknowledge_late(s, which, outcome):
    """The receipt has been used, or its job has gone to another worker."""
    given(s.stale_receipts)
    topic_id, s.user, job = s.stale_receipts[which]
    names = [t.name for t in s.model.topics.values() if t.id == topic_id]

    def ask():
        answer(s, topic_id, job, outcome, 'too late')

    s.attempt(ask, unless(conflict=True, missing=not names), [('READ', name) for name in names])


@operation('queues', weight=0)
def drain(s):
    """Ends each example: all waiting jobs come."""
    queued = [t for t in s.model.topics.values() if t.queued]
    given(queued)

    for t in queued:
        while waiting(t):
            take(s, t.name, 1000)
