"""The standby is promoted, and the applications move to it: chronik-moving(7).

The example goes on there with all its operations and checks. A further link and promotion are the way back."""

import re
import time
from typing import NamedTuple

from agenda import now_ms
from brokers import SPEED
from interfaces.kafka import GROUP_CONFIG
from reference import CLEANED, DEAD_LETTERS, DUE, QUEUE, SCHEDULED, UNIQUE, VIEW, Model, Partition, Record
from sites import LOSS, committed, messages, named, read_side, read_topics
from steps import TOPICS, operation
from verdicts import Refused, eventually, given

from lib.waiting import check_settled

from .linking import GOING_BACK, demand, settle
from .restarts import let_expiry_run, restart
from .schedule import discard
from .standby import OPEN_COPIES, compare, has_cause, has_one_history, standby_of, standby_status, view_complaints
from .takeover import LETTER_TOPIC, check_owners, check_retries, end_delegation, take_schedule_over
from .topics import OPTIONS
from .transactions import new_producer

GAP, ID_GAP = 1 << 30, 100_000  # of offsets, and of schema ids
OVERDUE = {'log.retention.ms': 1}
COMPARISON_MS = 15_000  # a comparison is due after ten seconds, and comes with the next round
WAIT_S = 2  # then the operator interrupts a promotion that waits with good cause
RESUMED_S = 60 / SPEED  # an order that is repeated within this time continues the interrupted promotion


class Interrupted(NamedTuple):
    body: dict
    found: list  # the differences at its beginning
    ended: float


def resumed(s, body):
    last = s.link.interrupted
    return last if last and last.body == body and time.monotonic() - last.ended < RESUMED_S else None


def compared(s):
    return s.wait(lambda: compare(s), 'a side cannot be read')


def groups_before_a_start(source, standby):
    """A link compares only offsets. It cannot know that those before a copy's start are a gap, or ends of transactions."""
    for (group, topic, p), at in source.commits.items():
        logs = [side.topics[topic].logs[p : p + 1] if topic in side.topics else [] for side in (source, standby)]
        for there, here in zip(*logs):
            if max(at, standby.commits.get((group, topic, p), 0), there.start) < here.start:
                yield group


def causes(s):
    """The names of all things for which a promotion may wait or refuse."""
    source, standby, found = compared(s)
    rows = s.link.status()['partitions']
    names = {row['topic'] for row in rows if row['state'] != 'following' and has_cause(s, row, source)}
    names |= {d.subject for d in found} | set(groups_before_a_start(source, standby))
    names |= {name for name, origins in s.link.promoted.items() if len(origins) > 1 and name in source.topics}

    for topic in source.topics.keys() & standby.topics.keys():
        there, here = source.topics[topic].options, standby.topics[topic].options
        names |= {option for option in there.keys() & here.keys() if there[option][0] != here[option][0]}
    if any(name == '*' for _, name in (source.denials or set()) - (standby.denials or set())):
        names.add('access:')  # that also covers _schemas, and the copies of deleted topics
    if s.brokers.acls and (not s.link.syncs('acls') or s.link.has_seen(s, 'set_sync', 'delete', *GOING_BACK)):
        names.add('closed:')
    if source.queued:  # the link cannot tell a finished job from a transaction's marker, or from a gap
        names.add('finished:')
    if (agenda := s.model.agenda) and agenda.missing(now_ms() + agenda.lead_ms + WAIT_S * 1000):
        names.add(DUE)  # the source's scheduler may write meanwhile
    if s.model.transaction:
        names |= {'transaction', *(t.name for t in s.model.transaction.topics())}

    # Without schemas, they may be in a registry elsewhere. A former source has its own, even if they are equal.
    if standby.schemas != source.schemas or not source.schemas or all(row['topic'] != '_schemas' for row in rows):
        names.add('schema')
    return names


def order(s, body):
    """Returns the last response, or None if nothing is promoted."""
    last, s.link.interrupted = resumed(s, body), None
    found = last.found if last else compared(s)[2]
    before, end = causes(s), time.monotonic() + WAIT_S

    def names_cause(text):
        return not body['force'] and (not s.link.works or any(cause in text for cause in before | causes(s)))

    def ask():
        time.sleep(0.08)
        response = s.link.ask('POST', '/promote', body=body)
        if response['done']:
            return response
        check_settled(time.monotonic() > end and names_cause(str(response['waiting'])), response)
        s.link.interrupted = Interrupted(body, found, time.monotonic())

    try:
        return eventually(ask, 'a promotion waits without a cause')
    except Refused as e:
        if last and not s.link.interrupted and not names_cause(str(e)):  # the interrupted one's verdict, which is old
            return order(s, body)
        demand(names_cause(str(e)), 11, 'false-refusal', 'a promotion is refused without a cause', e)


def is_reported(s, d, report):
    """For a forced promotion. Without the source, it cannot know of a change."""
    if d.kind == 'records':
        place = f'Partition {d.at[0]} of {named(d.topic)}'
        aborts = re.findall(rf'{place} aborts .*? began at offset (\d+)', '\n'.join(report))
        if any(int(offset) <= d.at[1] for offset in aborts):
            return True

        pattern = rf'{place} loses .*? from offset (\d+) on'
        report = [
            line
            for line in report
            if not (m := re.search(pattern, line)) or int(m[1]) <= d.at[1] or re.search('diverged|gone', line)
        ]
    if d.kind.endswith('commit') and any(line.startswith('Groups ') for line in report):
        return True
    if d.kind in ('group-option', 'trimmed-past', 'producer') and not s.link.syncs('groups'):
        return True
    if d.is_in(report):
        return True
    if len(s.link.ids[d.topic]) > 1:  # the copy may belong to another topic of the name
        return not s.link.works or d._replace(words=(named(d.topic), LOSS)).is_in(report)
    if d.kind == 'trimmed-past':
        return d.subject in s.link.moved and d._replace(words=(named(d.subject), 'keeps the commits')).is_in(report)
    return not s.link.works and (d.kind != 'records' or not has_one_history(s, d.topic))


def is_accepted(s, d):
    """Missing records and commits cannot be accepted."""
    return s.link.accepts and d.kind not in ('records', 'foreign-records', 'stale-key', 'commit')


def was_skipped(d, rows):
    """Neither side has these records. The operator has given them up, and the status has counted them since."""
    return d.kind == 'skipped-records' and any(
        row['lost'] for row in rows if (row['topic'], row['partition']) == (d.topic, d.at[0])
    )


def awaits_comparison(s, d, status, report):
    """A forced promotion reports only the last comparison, with its age. A note or a stop can be ahead of that. And the
    options of a group may be listed for its other topics, before a comparison has seen it read this one."""
    if d.kind in ('records', 'trimmed-past'):  # the promotion finds these itself
        return False

    is_listed = d.is_in(messages({'differences': status.get('differences', [])}))
    is_overdue = (status.get('compared_ms_ago') or 0) > COMPARISON_MS

    stays = any(not any(f'Topic {row["topic"]} is promoted' in line for line in report) for row in status['partitions'])
    is_early = not is_listed or (d.kind == 'group-option' and stays)
    return is_early and not is_overdue and s.tolerates('comparison_is_old')


def judge(s, found, report, force, last, status):
    """last: the interrupted promotion that this one has continued. A change of ACLs since then may be a fence.

    status: from before the promotion."""
    for d in found:
        if force:
            is_told = is_reported(s, d, report) or awaits_comparison(s, d, status, report)
            demand(is_told, 12, d.kind, 'a forced promotion conceals a difference', (d, report))
        else:
            may_be_fence = last and d.kind in ('acl', 'revoked') and d not in last.found
            may_differ = not d.grave or d.subject in s.link.moved or is_accepted(s, d) or may_be_fence
            demand(may_differ, 13, d.kind, 'a planned promotion does not refuse', (d, report))
            demand(d.is_in(report), 12, d.kind, 'a planned promotion conceals a difference', (d, report))


def check_groups(s, source, standby, topics, force):
    """With copied commits, no group skips a record. A planned promotion also runs no finished job again."""
    link = s.link
    if not (link.works and link.syncs('groups')) or link.accepts:
        return

    for (group, topic, p), here in standby.commits.items():
        there = source.commits.get((group, topic, p))
        if there is None or group in link.moved or topic not in topics or not has_one_history(s, topic):
            continue

        skipped = [row for row in standby.topics[topic].logs[p].rows if there <= row[1] < here]
        demand(not skipped, 1, 'skipping-group', 'a group skips records after a promotion', (group, skipped))

        jobs = [r for r in s.model.topics[topic].records if group == QUEUE and r.partition == p and r.offset >= here]
        again = [r for r in jobs if r.job == 'finished' and r.row in standby.topics[topic].rows]
        demand(force or not again, 7, 'repeated-job', 'a planned promotion runs a finished job again', again)


def origins_of(s, name, copy):
    """The ids of the source's topics that it may be a copy of. Only a record tells topics of one name apart."""
    namesakes = [t for t in (*s.model.all_topics(), *s.model.purged) if t.name == name]
    return {t.id for t in namesakes if committed(t) & copy.rows} or s.link.ids[name] - {None}


def open_copies(other):
    for topic in other.admin('kafka').topics():
        if topic[0] != '_':
            other.admin('http').configure(topic, {'link.closed': None})


def tidy(other):
    """Removes all that the reference model cannot take over. The applications create their view and queue again."""
    web = other.admin('http')
    end_delegation(other)
    other.admin('kafka').configure(QUEUE, {LETTER_TOPIC: None}, GROUP_CONFIG)  # the broker creates no named topic
    for view in web.sql('SHOW VIEWS')[0]:
        web.sql(f'DROP MATERIALIZED VIEW {view["name"]}')
    for topic in {VIEW, DEAD_LETTERS, CLEANED, UNIQUE} & set(other.admin('kafka').topics()):
        web.delete(topic)
    for topic in {topic for topic, _ in web.deleted()}:
        web.purge(topic)
    for topic, t in read_topics(other).items():
        if limits := [name for name in ('retention.ms', 'retention.bytes') if t.options[name] == ('1', True)]:
            web.configure(topic, dict.fromkeys(limits, '-1'))


def model_of(s, side):
    model = Model(subjects=side.subjects, schemas=side.schemas, denials=side.denials or set())
    for name in sorted(set(TOPICS) & set(side.topics)):
        found, former = side.topics[name], s.model.topics.get(name)
        t = model.create(name, 0, {k: v for k, (v, is_set) in found.options.items() if is_set and k in OPTIONS})
        t.id, t.partitions = found.id, [Partition(log.start, log.end) for log in found.logs]
        t.commits = {(g, p): at for (g, topic, p), at in side.commits.items() if topic == name and g != QUEUE}

        t.records = [Record(*row) for log in found.logs for row in log.rows]
        if former and found.rows <= set(written := [r.row for r in former.records]):
            t.records.sort(key=lambda r: written.index(r.row))
        for r in t.records:
            if r.offset < side.commits.get((QUEUE, name, r.partition), 0):
                r.job = 'finished'
    return model


def follows_an_unknown_gap(s, rows, name, partition, offset):
    """rows: of the status before the promotion."""
    heard = [max(r['position'] or 0, r['end'] or 0) for r in rows if (r['topic'], r['partition']) == (name, partition)]
    return offset > max(heard, default=0) + GAP // 2 and s.tolerates('misses_a_gap_of_its_source')


def pass_meanings_on(s, model, rows):
    """An offset or a schema id of the source must not get another meaning at its successor."""
    kept = [name for name in model.topics if len(s.link.ids[name]) == 1 and name not in s.link.promoted]
    names = {s.model.topics[name].id: name for name in kept}
    is_unique = not s.link.has_seen(s, 'start_on_copy')

    meanings, s.meanings = s.meanings, {}
    for (kind, identity), meaning in meanings.items() if is_unique else ():
        if kind == 'an offset' and (name := names.get(identity[0])):
            if not follows_an_unknown_gap(s, rows, name, *identity[1:]):
                s.means(kind, (model.topics[name].id, *identity[1:]), meaning)
        elif kind == 'a schema id' and any(row['topic'] == '_schemas' for row in rows):
            offset = identity // ID_GAP * GAP  # each gap in the ids comes with one in the registry's offsets
            if identity in model.schemas or not follows_an_unknown_gap(s, rows, '_schemas', 0, offset):
                s.means(kind, identity, meaning)


def pass_cursors_on(s, model):
    """A promoted topic takes the cursors of its source, but not those of its source's source."""
    cursors, s.cursors = s.cursors, {}
    for name, (topic_id, cursor, positions, seen) in cursors.items():
        t, is_direct = model.topics.get(name), cursor not in s.inherited_cursors
        if not (t and is_direct and s.link.ids[name] == {topic_id} and has_one_history(s, name)):
            continue

        source = s.model.topics[name]
        if len(t.partitions) == len(source.partitions):
            seen = {row for row in seen & {r.row for r in source.required()} if row[1] >= t.partitions[row[0]].start}

            # After an earlier promotion of this topic, the reader may have gone on at the source.
            ends = [partition.end for partition in t.partitions]
            beyond = [{'partition': p, 'from': end, 'to': positions.get(p, 0)} for p, end in enumerate(ends)]
            positions = positions | {p: end for p, end in enumerate(ends) if positions.get(p, 0) > end}
            s.cursors[name] = t.id, cursor, positions, seen
            s.inherited_cursors[cursor] = beyond


def move(s, rows, agenda):
    link, other, followed = s.link, s.link.other, {row['topic'] for row in rows}
    link.proxy.down()
    let_expiry_run()
    if late := {row['topic'] for row in link.status()['partitions']} - followed:  # copies from after the promotion
        order(s, {'topics': ','.join(late), 'force': True})

    other.start_nodes()
    link.ask('DELETE')
    if s.model.transaction:
        new_producer(s)

    s.wait(lambda: open_copies(other), 'a side takes no change')
    promoted = s.wait(lambda: read_side(other), 'a side cannot be read')
    check_retries(s, other, promoted)
    check_owners(s, other, promoted)

    for side in s, other:
        s.wait(lambda: tidy(side), 'a side takes no change')
    if not agenda:
        discard(other, SCHEDULED, DUE)
    model = model_of(s, s.wait(lambda: read_side(other), 'a side cannot be read'))
    model.agenda = agenda
    pass_meanings_on(s, model, rows)
    pass_cursors_on(s, model)

    s.move_to(other, model)
    other.brokers.stop('kill')
    other.brokers.changed = {}
    s.link, s.former = None, other


@operation('following', weight=1)
def accept_differences(s):
    """Those that the status lists."""
    names = [d['name'] for d in standby_of(s).status().get('differences', [])]
    given(names)
    s.link.set({'accept': ','.join(names + [OPEN_COPIES] * (not s.link.other.brokers.users))})


@operation('following', weight=5, force=(False, True), only=(None, None, None, 't2'), overdue=(False,) * 5 + (True,))
def promote(s, force, only, overdue, thaw=True):
    """only: one topic, whose applications stay at the source by mistake. thaw: the operator then empties `promoting`.

    overdue: the source has records beyond its retention, as Kafka often has. Here a grace period keeps them."""
    link, options = standby_of(s), s.brokers.changed
    given(not (overdue and (force or only)))
    if overdue or (not force and any(t.queued for t in s.model.all_topics())):
        restart(s, 'stop', options | (OVERDUE if overdue else {}))  # that also ends the members of the HTTP workers
    standby_status(s)

    status = link.status()
    rows = status['partitions']
    followed = {row['topic'] for row in rows}
    matching = followed & {only} if only else followed - {'_schemas'}
    taken = followed & ({only, SCHEDULED} if only == DUE else {only})
    body = {'topics': only or '*', 'force': force}
    last = resumed(s, body)
    response = matching and order(s, body)
    if response:
        let_expiry_run()
        source, standby, found = compared(s)
        check_groups(s, source, standby, matching, force)
        agenda = take_schedule_over(s, standby, found, force) if only in (None, DUE) else None
        if agenda:  # it has judged the newest records, which the source's scheduler goes on writing
            found = [d for d in found if d.kind != 'records' or d.topic not in (DUE, SCHEDULED)]
            is_named = f'topic delete {SCHEDULED}' in str(messages(response))
            demand(is_named, 12, 'second-scheduler', "a promotion conceals the source's scheduler", response)

        found = [d for d in found if d.topic not in link.promoted and (not only or d.topic in taken)]
        judge(s, [d for d in found if not was_skipped(d, rows)], messages(response), force, last, status)
        if link.view:
            settle(s, lambda: view_complaints(s, read_side(link.other)))

    if response and not only:
        move(s, rows, agenda)
        return

    if response:
        standby = compared(s)[1]
        for topic in sorted(taken):
            link.promoted[topic] = origins_of(s, topic, standby.topics[topic])
            link.frozen[topic] = standby.acls_on(topic, '*')
        link.other.saved = {}  # going back would undo the promotion
    if overdue:
        restart(s, 'stop', options)
    if thaw:
        link.set({'promoting': None})
