"""Nothing expires before its time, and everything is gone after it: "Retention" and "Grace period" in chronik.toml(5).

Between a thing's earliest and latest end, either state is right. So no step runs then: time goes on until the thing must
be gone, and the model drops it. The usual checks then compare exactly. All times are seconds."""

import functools
import math
import time
from typing import NamedTuple

from interfaces.kafka import one
from interfaces.routes import row
from operations.takes import LAST_ATTEMPT
from operations.transactions import new_producer
from operations.view import has_source, note_readable
from steps import operation
from verdicts import given, require, same

from lib import record_batches

MINUTE, HOUR, DAY = 60, 3600, 86400
STEP = 90  # no step with its checks takes longer
LAG = 15  # an election may delay a timer so long

# The shipped defaults, except for the lock, which has to outlast steps; and limits for clusters, whose idle day is dear
LIMITS = {
    'log.retention.ms': (7 * DAY, 20 * MINUTE),
    'log.retention.check.interval.ms': (5 * MINUTE, 10),
    'log.cleaner.delete.retention.ms': (DAY, 10 * MINUTE),
    'offsets.retention.minutes': (7 * DAY, 20 * MINUTE),
    'offsets.retention.check.interval.ms': (10 * MINUTE, 10),
    'producer.id.expiration.ms': (DAY, 10 * MINUTE),
    'producer.id.expiration.check.interval.ms': (10 * MINUTE, 10),
    'transaction.max.timeout.ms': (15 * MINUTE, 4 * MINUTE),
    'group.share.record.lock.duration.ms': (HOUR, 4 * MINUTE),
    'undo.ms': (DAY, 10 * MINUTE),
    'expiry.grace.ms': (DAY, 5 * MINUTE),
}
CLUSTER_WAIT_MAX, STOP_MAX = 5 * MINUTE, 25 * MINUTE
GAP_MIN = 1 << 29  # of a recovery
MADE_UP = 1 << 62  # the producer id of the marker that stands for a gap at a partition's end


class Span(NamedTuple):
    earliest: float
    latest: float


class Mortal(NamedTuple):
    end: Span
    drop: object  # takes it out of the model


class Grace(NamedTuple):
    began: float
    end: float
    skipped: float  # until the end, so much time counts for no age

    @property
    def is_recovery(self):
        return self.skipped == math.inf


class Ages:
    def __init__(self, s):
        self.s, self.noted = s, time.time()
        self.limits = {name: values[not s.brokers.single] for name, values in LIMITS.items()}
        self.recovered, self.all_ran = set(), time.time()  # the ids of topics; when no node was stopped
        self.graces, self.cleaned = [], set()  # cleaned: the tombstones that a manual compaction has seen
        s.brokers.options |= {k: v * 1000 if k.endswith('.ms') else v // MINUTE for k, v in self.limits.items()}

        # A last tombstone stays only while nobody has set its deadline.
        self.spares, self.explained = s.brokers.single, set()  # explained: the ends that may lie in a gap
        if self.spares:
            del s.brokers.options['log.cleaner.delete.retention.ms']

    def pass_time(self, seconds=0):
        """Waits so long, and then until nothing can end during the next step."""
        self.end_long_stops()
        target = time.time() + seconds
        while True:
            doubtful = [m for m in self.mortals() if m.end.earliest - STEP <= max(target, time.time())]
            if not doubtful and time.time() >= target:
                return

            self.sleep_until(min((m.end.latest for m in doubtful), default=target))
            for m in doubtful:
                if m.end.latest <= time.time():
                    note_readable(self.s)  # no check may have seen the records that go
                    m.drop()

    def end_long_stops(self):
        """After a stop of an hour, a node holds expiry back for another one. A cluster's idle hour is too dear."""
        brokers = self.s.brokers
        if not brokers.single and time.time() - self.all_ran > STOP_MAX:
            self.s.start_nodes()
        if len(brokers.processes) == len(brokers.founders):
            self.all_ran = time.time()

    def sleep_until(self, moment):
        time.sleep(max(0, moment - time.time()) + 0.001)

    def mortals(self):
        """All that expires. A thing that the last call has not seen was born since then."""
        self.s.wait(self.note_ends, 'a partition has no end')
        self.known, self.s.model.births = self.s.model.births, {}

        found = [*self.deletions(), *self.clients()]
        for t in self.s.model.all_topics():
            of_topic = [*self.records(t), *self.tombstones(t), *self.commits(t)]
            found += of_topic if t not in self.s.model.deleted else []

        for t in self.s.model.topics.values():
            self.s.wait(lambda: self.check_remains(t), 'a topic cannot be read')

        self.noted = time.time()
        return found

    def note_ends(self):
        """Markers take offsets too, so the broker has to tell them."""
        api = self.s.admin('kafka')
        for name, (topic_id, leaders) in api.topics().items():
            for p, leader in enumerate(leaders if name in self.s.model.topics else ()):
                listed = api.call('ListOffsets', 1, leader, ReplicaId=-1, Topics=one(name, p, Timestamp=-1))
                self.s.model.ends.setdefault((topic_id, p), set()).add(listed['Topics'][0]['Partitions'][0]['Offset'])

    def after(self, thing, lifetime, slack=0, unseen_since=None, limit_since=0):
        """limit_since: the last change of the lifetime. A recovery's grace binds only the limit that it has found."""
        born = self.known.get(thing) or Span(unseen_since or self.noted - LAG, time.time())
        self.s.model.births[thing] = born
        earliest, latest = born.earliest + lifetime, born.latest + lifetime

        for grace in self.graces:
            if born.latest <= grace.began and lifetime:
                is_replaced = grace.is_recovery and limit_since > grace.began
                earliest = max(earliest, min(earliest + (0 if is_replaced else grace.skipped), grace.end - STEP))
                latest = max(latest, grace.end)
        return Span(earliest, latest + slack + LAG)

    def begin_grace(self, skipped):
        self.graces.append(Grace(time.time(), time.time() + self.limits['expiry.grace.ms'], skipped))
        self.noted = time.time()

    def is_in_grace(self):
        return any(time.time() < grace.end + STEP for grace in self.graces)

    def note_step(self, name):
        s = self.s
        if name == 'recover':
            self.begin_grace(math.inf)
        if name in ('recover', 'compact', 'erase'):
            self.explain_ends(name == 'recover')

        if (
            name in ('configure', 'recover')
            or s.model.transaction
            or len(s.brokers.processes) < len(s.brokers.founders)
        ):
            self.cleaned = set()  # compaction may wait from now on
        elif name == 'compact':
            compacted = [t for t in s.model.topics.values() if 'compact' in t.policy]
            self.cleaned = {(t.id, r.row) for t in compacted for r in t.visible() if r.value is None}

    def last_batches(self):
        """Yields each topic and partition with offsets, its end, and the batch that a consumer gets at its last offset."""
        api = self.s.admin('kafka')
        for t in self.s.model.topics.values():
            for p, leader in enumerate(api.leaders(t.name)):
                start, end, _ = api.log(t.name, p, leader)
                if start == end:
                    continue

                asked = [{'Partition': p, 'FetchOffset': end - 1, 'PartitionMaxBytes': 1 << 20}]
                response = api.call('Fetch', 11, leader, Topics=[{'Topic': t.name, 'Partitions': asked}])
                yield t, p, end, record_batches.decode(response['Responses'][0]['Partitions'][0]['Records'])[0]

    def explain_ends(self, is_recovery):
        """A recovery leaves a gap everywhere, also in deleted topics. A request removes only tombstones that are due."""
        self.recovered |= {t.id for t in self.s.model.all_topics() if is_recovery}
        self.explained |= {
            (t.id, r.partition, r.offset + 1) for t in self.s.model.all_topics() for r in t.records if r.may_expire
        }

    def check_ends(self):
        """A partition ends with a record or a real marker, unless the model knows why. Then a consumer raises a note."""
        for t, p, end, batch in self.last_batches():
            if batch.producer != MADE_UP:
                continue

            is_due = any(r.may_expire and (r.partition, r.offset + 1) == (p, end) for r in t.records)
            last = max((r.offset for r in t.records if r.partition == p), default=0)
            is_gap = t.id in self.recovered and end - last > GAP_MIN
            is_known = is_gap or (t.id, p, end) in self.explained or (is_due and not self.spares)
            require(is_known, 15, 'a partition ends without a record', (t.name, p, end))

            notes = self.s.client('http', self.s.admin('kafka').leaders(t.name)[p]).ask('GET /admin/status')['notes']
            is_noted = any((note['code'], note['subject']) == ('gap-at-end', f'{t.name}-{p}') for note in notes)
            require(is_noted or 'compact' not in t.policy, 14, 'a gap at the end gets no note', (t.name, p, notes))

    def seen_since(self, thing):
        return self.after(thing, 0).latest - LAG

    def held(self, t, end, slack, limit_since=0):
        """A restore stops expiry for the grace period, until the limit changes. So may a start whose policy gains `delete`
        again. A recovery's grace also covers the later data of its topics.

        Other changes of options, and other starts, may delay it by one round."""
        s, grace = self.s, self.limits['expiry.grace.ms']
        mistakes = sum('log.cleanup.policy' in arguments.get('options', ()) for _, arguments in s.steps)
        processes = [process.handle for process in s.brokers.processes.values()]

        restored = 'restore', t.id, t in s.model.deleted
        restore = self.after(restored, grace * t.undeleted, slack)
        start = self.after(('mistake', mistakes), grace * bool(mistakes), slack)
        change = self.after(('options', t.id, str(t.config), *processes), 0, 2 * slack)
        recoveries = [g.end + slack + LAG for g in self.graces if g.is_recovery and t.id in self.recovered]

        earliest = end.earliest if limit_since > self.seen_since(restored) else max(end.earliest, restore.earliest)
        return Span(earliest, max(end.latest, restore.latest, start.latest, change.latest, *recoveries))

    def check_remains(self, t):
        """No step depends on the moment at which a producer id or an optional tombstone goes. They only must go."""
        api, limits = self.s.admin('kafka'), self.limits

        def is_overdue(thing, lifetime, slack):
            return time.time() > self.held(t, self.after(thing, lifetime, slack), slack).latest

        lifetime, slack = limits['producer.id.expiration.ms'], limits['producer.id.expiration.check.interval.ms']
        for p in range(len(t.partitions)):
            for state in api.producers(t.name, p).values():
                require(
                    not is_overdue(('producer', t.id, p, str(state)), lifetime, slack), 15, 'a producer id stays', state
                )

        lifetime = limits['log.cleaner.delete.retention.ms']
        for topic_id, tombstone in sorted(self.cleaned):
            if topic_id != t.id:
                continue

            is_last = self.spares and tombstone[1] + 1 == t.partitions[tombstone[0]].end
            is_old = is_overdue(('cleaned', t.id, tombstone), lifetime, lifetime / 8 + MINUTE)
            if not is_last and is_overdue(('followed', t.id, tombstone), 0, MINUTE) and is_old:
                require(tombstone not in api.read(t.name), 15, 'a tombstone stays', tombstone)

    # The kinds

    def records(self, t):
        def drop(p, offset):
            partition = t.partitions[p]
            partition.expired = max(partition.expired, offset)
            if t.compacted or offset > GAP_MIN or t.id in self.recovered:
                api = self.s.admin('kafka')
                start, _, rows = self.s.wait(lambda: api.log(t.name, p, api.leaders(t.name)[p]), 'a log cannot be read')
                same([r for r in rows if r[1] < offset], [], 15, 'expired records stay')

                # Retention ends with the last expired record, or after the gap that follows it in its pack.
                kept = t.required() if t.compacted else t.records
                is_empty = not any(r.partition == p and offset <= r.offset < start for r in kept)
                is_gap = is_empty and (t.compacted or start - offset > GAP_MIN)
                if is_gap or (start < offset and (t.compacted or offset > GAP_MIN)):
                    offset = start
            partition.start = max(partition.start, offset)

        own = t.config.get('retention.ms')
        retention = int(own) / 1000 if own else self.limits['log.retention.ms']
        slack = min(HOUR, retention / 16) + self.limits['log.retention.check.interval.ms']

        deletion = self.known.get(('deleted', t.id))  # a deleted topic takes markers, but shows no ends
        unseen_since = deletion and deletion.earliest

        limit_since = self.seen_since(('retention', t.id, retention, 'delete' in t.policy))
        self.held(t, Span(0, 0), 0)  # notes the changes of an empty topic too
        for p, partition in enumerate(t.partitions):
            gone = max(partition.start, partition.expired)
            for offset in [offset for offset in self.s.model.ends.get((t.id, p), ()) if offset > gone]:
                end = self.after(('records', t.id, p, offset), retention, slack, unseen_since, limit_since)
                if 'delete' in t.policy:
                    yield Mortal(self.held(t, end, slack, limit_since), functools.partial(drop, p, offset))

    def tombstones(self, t):
        """Their time counts from their first compaction, which need not come. So here they become optional."""
        for r in t.records:
            if r.value is None and not r.may_expire:
                end = self.after(('tombstone', t.id, r.row), self.limits['log.cleaner.delete.retention.ms'])
                yield Mortal(end, functools.partial(setattr, r, 'may_expire', True))

    def commits(self, t):
        """A transaction's commit may be older than the model knows. A restore spares commits for only one round."""
        lifetime, slack = self.limits['offsets.retention.minutes'], self.limits['offsets.retention.check.interval.ms']
        pending = self.limits['transaction.max.timeout.ms']
        restore = self.after(('restore', t.id, t in self.s.model.deleted), slack)

        for key in t.commits:
            end = self.after(('commit', t.id, key, t.commit_counts[key]), lifetime, slack)
            end = Span(max(end.earliest - pending, restore.earliest), self.held(t, end, slack).latest + pending)
            yield Mortal(end, functools.partial(t.commits.pop, key))

    def deletions(self):
        for t in self.s.model.deleted:
            end = self.after(('deleted', t.id), self.limits['undo.ms'], MINUTE)
            yield Mortal(end, functools.partial(self.s.model.purge_one, t))

    def clients(self):
        s = self.s
        if s.model.transaction:
            end = self.after(('transaction', s.model.transaction.producer), self.limits['transaction.max.timeout.ms'])
            yield Mortal(end, lambda: s.model.end_transaction(commit=False))

        if s.last_write:
            end = self.after(('write', str(s.last_write)), self.limits['producer.id.expiration.ms'])
            yield Mortal(end, functools.partial(setattr, s, 'last_write', None))

        for held in s.receipts:
            end = self.after(('lock', held[2]['receipt']), self.limits['group.share.record.lock.duration.ms'])
            yield Mortal(end, functools.partial(unlock, s, held))


def unlock(s, held):
    topic_id, _, job = held
    s.receipts.remove(held)
    s.stale_receipts.append(held)

    for r in (r for t in s.model.all_topics() if t.id == topic_id for r in t.records if r.row == row(job)):
        r.job = 'waiting' if job['deliveries'] < LAST_ATTEMPT else 'unsure'


def is_expected(s, node, problem):
    """Whether the model knows of its cause, which chronik-problems(7) gives."""
    code, view = problem['code'], s.model.view
    view_may_stop = view and (view.may_pause or not has_source(s, view))
    is_in_grace = s.ages and s.ages.is_in_grace()

    if code in ('view-paused', 'view-waiting'):
        return view_may_stop
    if code == 'unread-expired' and problem['subject'].startswith('__view.'):
        return view_may_stop
    if code == 'unread-expired':
        return any(t.commits for t in s.model.topics.values())

    if code == 'deletion-pending':
        return is_in_grace or any(name in ('restore', 'configure') or how.get('options') for name, how in s.steps)
    if code == 'schedule-loss':
        return any(name == 'recover' for name, _ in s.steps)
    if code == 'schedule-unset':
        return any(name == 'delete_schedule' for name, _ in s.steps)
    if code == 'clock-jumped':
        return is_in_grace
    if code == 'restart-loop':
        return s.brokers.kills[node] >= 3 and time.monotonic() - s.brokers.started[node] < 10 * MINUTE + LAG
    if code in ('node-down', 'under-replicated'):
        return len(s.brokers.processes) < len(s.brokers.founders)
    return problem['severity'] == 'unfit'


def check_health(s):
    """A node that has been left alone lists no problem without a cause."""
    for node in s.brokers.processes:
        problems = s.wait(lambda: s.client('http', node).ask('GET /admin/status'), 'there is no status')['problems']
        same([p for p in problems if not is_expected(s, node, p)], [], 14, 'a healthy node lists a problem')
        if any(p['severity'] != 'unfit' for p in problems):
            s.tolerates('problem_with_a_cause')


@operation('time', weight=5, blames=15, seconds=(DAY, *(10, 5 * MINUTE, HOUR, 8 * HOUR) * 3, DAY, 3 * DAY, 14 * DAY))
def idle(s, seconds):
    given(s.ages)
    if not s.brokers.single:
        seconds = min(seconds, CLUSTER_WAIT_MAX)

    s.ages.pass_time(seconds)
    s.wait(s.ages.check_ends, 'a partition has no end')
    if seconds >= (HOUR if s.brokers.single else CLUSTER_WAIT_MAX):
        check_health(s)


@operation('time', weight=3, blames=15, which=(0, 0, 1, -1))
def idle_until_due(s, which):
    """Until just before something may expire. The checks then show that it is still there."""
    given(s.ages)
    longest = math.inf if s.brokers.single else 2 * CLUSTER_WAIT_MAX
    waits = sorted(m.end.earliest - STEP - LAG - time.time() for m in s.ages.mortals())
    waits = [seconds for seconds in waits if 0 < seconds < longest]

    given(waits)
    s.ages.pass_time(waits[which % len(waits)])


def end_short_lives(s):
    """Transactions and locks have no grace period."""
    if s.model.transaction:
        new_producer(s)
    if s.receipts:
        s.ages.pass_time(s.ages.limits['group.share.record.lock.duration.ms'])
    s.compare()


@operation('time', weight=1, blames=15, days=(3, 0.1, 10), how=('kill', 'stop'))
def switch_off(s, days, how):
    """To the node, its clock has jumped, and stays there. A cluster's idle hour is too dear."""
    given(s.ages and s.brokers.single and not s.ages.is_in_grace())
    end_short_lives(s)

    s.brokers.stop(how)
    time.sleep(days * DAY)
    s.start_nodes()
    s.ages.begin_grace(days * DAY)


@operation('time', weight=1, blames=15, days=(30, 2, 3650), seconds=(HOUR / 2, 10, 8 * HOUR), restarts=(False, True))
def jump_and_return(s, days, seconds, restarts):
    """All clocks are ahead for a while. They are corrected in time, so nothing expires early."""
    given(s.ages and not s.ages.is_in_grace())
    end_short_lives(s)

    for node in s.brokers.founders:
        s.brokers.set_clock_error(node, days * DAY)
    if restarts:
        s.brokers.stop('kill')
        s.start_nodes()

    s.ages.sleep_until(time.time() + (seconds if s.brokers.single else MINUTE))
    for node in s.brokers.founders:
        s.brokers.set_clock_error(node, 0)

    s.ages.pass_time(MINUTE)  # until the correction is on the disk
