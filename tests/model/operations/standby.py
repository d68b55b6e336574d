"""A second broker follows the one that the applications use: "Following" in chronik-links(7)."""

import collections
import json
import math
import re
import time
from dataclasses import dataclass, field

from interfaces.kafka import ALLOW, GROUP_CONFIG
from reference import CLEANED, DEAD_LETTERS, DUE, GUARDED, KEYS, LEFT_OUT, QUEUE, SCHEDULED, Topic
from refusals import unless
from sites import (
    GUARDS,
    LOSS,
    SETTINGS,
    Difference,
    committed,
    differences,
    firsts,
    messages,
    named,
    newest,
    read_side,
    read_topics,
)
from steps import ODD_NAMES, TOPICS, check, operation
from verdicts import Refused, given

from lib.registry import record
from lib.waiting import SLOWNESS, check_settled

from .linking import GOING_BACK, Link, connect, demand, interrupt, reconnect, restart_with, settle, unlisted_problems
from .restarts import let_expiry_run
from .risks import concealed_risks, groups_ahead, leaks, uncounted
from .schedule import ensure
from .topics import compact, id_text

SYNCS = 'groups,retention,acls', 'groups,acls', 'groups', 'retention', '', None, None
COPY_VIEW = '_w'
OPEN_COPIES = 'open:*'  # without it, no Kafka client could read a standby that has no users
STALE_S = 0.8 * SLOWNESS  # after five seconds on the brokers' clocks, a lag without news is unknown
QUICK_CLEANING = {'cleanup.policy': 'compact', 'segment.ms': '500', 'delete.retention.ms': '5000'}


@dataclass
class Copy:
    """What the standby has shown of one topic so far."""

    archive: bool
    compacted: bool
    rows: set = field(default_factory=set)
    owed: dict = field(default_factory=dict)  # partition → the offset from which it must get each record


class Standby(Link):
    def __init__(self, s, other, proxy):
        super().__init__(s, other, other, proxy)
        self.copies = {}  # by the topic id at the standby
        self.ids = collections.defaultdict(set)  # name → the ids that it has had at the source; None for a deletion
        self.first_ids = set()  # of the source's first topics that the link follows
        self.promoted = {}  # name → the ids of the source's topics that it may be a copy of
        self.frozen = {}  # name → the ACLs that covered it at its promotion
        self.local_grants = (
            other.wait(other.admin('kafka').grants, 'no ACLs are listed') if other.brokers.users else set()
        )
        self.moved, self.schemas = set(), {}  # groups; the source's schemas that the standby has had
        self.granted = set()  # the values that a grant on either side gave carol while their topic lived
        self.view = None  # the name and id of the copy that COPY_VIEW reads, and the table that it joins
        self.awaited = set()  # values for which that view must wait for its table
        self.unread = set()  # (group, topic, partition): its commit was before the copy's start at the source too
        self.compacted = set()  # (topic, partition): the copy may be compacted, although its source never was
        self.interrupted = None  # the last promotion, if the operator has left it waiting
        self.met_stranger = False  # another cluster has responded, and the source perhaps not since
        self.logged = {node: len(other.brokers.log(node)) for node in other.brokers.founders}
        self.had_retention, self.source_has_acls = False, s.brokers.users

    def set(self, options):
        if options.get('sync') and not self.source_has_acls:
            options = options | {'sync': options['sync'].removesuffix(',acls')}
        super().set(options)
        self.had_retention |= self.syncs('retention')

    def syncs(self, what):
        sync = self.options.get('sync')
        return what in ('groups' if sync is None else sync)

    @property
    def accepts(self):
        return self.options.get('accept') not in (None, OPEN_COPIES)

    def log(self):
        """The standby's, since the link began."""
        return ''.join(self.other.brokers.log(node)[at:] for node, at in self.logged.items())

    def other_went_back(self):
        self.copies, self.schemas, self.view = {}, {}, None
        self.set(self.options)


def standby_of(s):
    given(isinstance(s.link, Standby))
    return s.link


def copy_id(s, topic):
    """The link may just be creating the copy, and a cluster's nodes learn of it one after the other."""

    def id_at(api):
        return api.topics().get(topic, [None])[0]

    other = standby_of(s).other
    topic_id = s.wait(lambda: other.agreed('kafka', id_at), 'the standby lists no topics')
    given(topic_id)
    return topic_id


def has_one_history(s, topic):
    return len(s.link.ids[topic]) == 1 and not s.link.has_seen(s, *GOING_BACK)


def without_old_starts(link, found):
    """No trim has passed a commit that was copied from before the copy's start. It only lags once the group reads on."""
    for d in found:
        key = d.subject, d.topic, d.at and d.at[0]
        if d.kind == 'unread-commit':
            link.unread.add(key)

        is_old = d.kind == 'trimmed-past' and key in link.unread
        yield d._replace(kind='commit', words=(named(d.subject),)) if is_old else d


def compare(s):
    """Returns the source, the standby, and their differences."""
    standby, source = read_side(s.link.other), read_side(s)
    written = {name: committed(t) for name, t in s.model.topics.items()}
    found = without_old_starts(s.link, differences(source, standby, s.model, s.link.local_grants, s.link.compacted))
    found = [d for d in found if d.kind != 'deleted-commit' or d.subject not in s.link.moved]
    for name, origins in s.link.promoted.items():
        if name in source.topics and source.topics[name].id not in origins:
            found.append(Difference('shadowed-topic', name, (named(name), LOSS), True))

    for name, t in standby.topics.items():
        copy = s.link.copies.setdefault(t.id, Copy(not s.link.had_retention and name != SCHEDULED, t.compacts))
        rows = copy.rows | t.rows
        gone = (newest(rows) if copy.compacted else rows) - t.rows
        demand(not (copy.archive and gone), 1, 'archive', 'an archive loses records', (name, gone))

        copy.rows = rows
        copy.owed = {p: log.end for p, log in enumerate(t.logs) if log.rows} | copy.owed
        if copy.archive and name in written and has_one_history(s, name) and not s.model.topics[name].compacted:
            missed = [r for r in written[name] - rows if r[0] in copy.owed and r[1] >= copy.owed[r[0]]]
            passed = firsts(r for r in missed if r[1] < min(t.logs[r[0]].end, source.topics[name].logs[r[0]].start))
            if not s.model.transaction:
                found += [Difference('skipped-records', name, (named(name), LOSS), False, name, at) for at in passed]
    return source, standby, found


def doubts_source(row):
    """A lower epoch may also come from stale metadata, so the copy waits instead of stopping."""
    return row['state'] == 'waiting' and 'epoch has gone back' in row['reason']


def has_cause(s, row, source):
    """Whether the state in a partition's status is true."""
    topic, state = row['topic'], row['state']
    if state == 'gone' and s.link.met_stranger and not s.link.proxy.up:
        return True  # only a response of the source can disprove it
    if state in ('gone', 'diverged') or doubts_source(row):
        return not has_one_history(s, topic) or (topic, state) == (CLEANED, 'diverged')
    if state == 'overtaken':
        return not has_one_history(s, topic) or source.topics[topic].logs[row['partition']].start > row['position']
    if state == 'paused':
        return s.link.paused
    return state == 'following' or (
        state in ('waiting', 'starting') and not (s.link.proxy.up and topic in source.topics)
    )


def explains(row, d):
    """A stop explains missing data. It explains other settings only if the copy belongs to another topic."""
    return row['state'] == 'gone' or ((row['stopped'] or doubts_source(row)) and d.kind not in SETTINGS)


def without_source(status):
    """The copies whose source topic the comparison has not found. A copy that stopped earlier does not say `gone`."""
    names = [d['name'] for d in status.get('differences', [])]
    return [name.removeprefix('source:') for name in names if name.startswith('source:')]


def is_told(link, status, d):
    rows = [row for row in status['partitions'] if row['topic'] == d.topic]
    own = [row for row in rows if not d.at or row['partition'] == d.at[0]]
    if d.is_in(messages(status)) or any(explains(row, d) for row in own):
        return True
    if d.topic in without_source(status):
        return True

    if d.kind in ('left-out', 'producer') and not status['partitions']:  # there is nothing to compare
        return True
    if d.kind in ('group-option', 'trimmed-past', 'producer'):
        return not link.syncs('groups') or (d.kind == 'trimmed-past' and d.subject in link.moved)
    if d.kind.endswith('commit'):
        states = [group['state'] for group in status.get('groups', []) if group['group'] == d.subject]
        return not link.syncs('groups') or not rows or bool(set(states) - {'ready'})
    if d.kind.endswith('records') and any(row['lost'] for row in own):
        return True

    return not rows and any(note['subject'] == d.topic for note in status['notes'])


def joinable(s, standby, t, table):
    """The values whose key came to the table before them, behind a stop of its copy, and has arrived since."""

    def age(value):
        return int(re.search(r'\d+', value)[0])

    if not (has_one_history(s, table) and table in standby.topics):
        return set()

    stops = {
        r['partition']: r['position'] for r in s.link.status()['partitions'] if r['topic'] == table and r['stopped']
    }
    records, due = s.model.topics[table].records, set()
    for *_, key, value in t.rows:
        matches = [r for r in records if r.key == key]
        if not (value and matches and all(r.value and age(r.value) < age(value) for r in matches)):
            continue

        if all(r.offset >= stops.get(r.partition, math.inf) for r in matches):
            s.link.awaited.add(value)
        if not stops and s.link.works and matches[-1].row in standby.topics[table].rows:
            due.add(value)
    return due & s.link.awaited


def view_complaints(s, standby):
    topic, topic_id, table = s.link.view
    t = standby.topics.get(topic)
    if not (t and t.id == topic_id):
        return

    rows = [json.loads(value)['copy'] for *_, value in s.link.other.admin('kafka').read(COPY_VIEW)]
    shown = next(v for v in s.link.other.admin('http').sql('SHOW VIEWS')[0] if v['name'] == COPY_VIEW)
    due = joinable(s, standby, t, table) if table else {value for *_, value in t.rows if value}
    if (len(set(rows)) < len(rows) and not table) or (due - set(rows) and not shown['reason']):
        yield (
            'joined-copy' if table else 'copy-view',
            'a view differs from the copies that it reads',
            (rows, due, shown),
        )


def held_commits(s, source, status, found):
    """Without transactions, a group whose own topics are complete must get its commits."""
    if not (s.link.syncs('groups') and s.link.works) or 'transactions' in s.features:
        return

    troubled = {row['topic'] for row in status['partitions'] if row['state'] != 'following'} | set(s.link.promoted)
    troubled |= {d.topic for d in found if d.kind in ('topic', 'partitions', 'unread-commit')}
    exempt = {group for group, topic, _ in source.commits if topic in troubled} | s.link.moved
    for d in found:
        if d.kind == 'commit' and d.subject not in exempt:
            yield 'held-commit', 'a commit waits for a topic that its group does not read', d


def late_commits(s, source, standby, status):
    for key, offset in source.commits.items() if s.link.works and s.link.syncs('groups') else ():
        group, topic, partition = key
        if topic not in s.link.promoted or group in s.link.moved or not has_one_history(s, topic):
            continue

        is_late = partition < len(standby.topics[topic].logs) and offset > standby.commits.get(key, 0)
        if is_late and all(note['subject'] != f'group {group}' for note in status['notes']):
            yield 'late-commit', 'the status conceals a commit that a promoted topic lacks', key


def acl_complaints(s, source, standby, status):
    """A promoted topic keeps its ACLs. A mirror gets those that name it, until its own promotion begins."""
    link = s.link
    for topic, acls in link.frozen.items():
        changed = acls ^ standby.acls_on(topic, '*')
        if not has_one_history(s, topic):  # wildcards follow again once the source has deleted the topic
            changed = {acl for acl in changed if acl[1] != '*'}
        demand(not changed, 10, 'thawed-acl', "the source changes a promoted topic's ACLs", (topic, changed))

    if not (link.works and link.syncs('acls') and link.other.brokers.users):
        return

    # The source may have deleted all topics that the first mirrors came from. The link then asks before it takes ACLs.
    if 'acls:source' in str(status['notes']) and not link.first_ids & {t.id for t in source.topics.values()}:
        return

    begun = status['options'].get('promoting', '').split(',')
    for topic in sorted({row['topic'] for row in status['partitions'] if row['state'] == 'following'} - set(begun)):
        is_revoked = topic in standby.grants - source.grants - link.local_grants
        if '*' not in begun and (is_revoked or source.acls_on(topic) - standby.acls_on(topic)):
            yield 'stale-acl', 'the ACLs of a mirror do not follow its source', (topic, standby.acls_on(topic))


def check_archived_schemas(s, source, standby):
    link = s.link
    link.schemas |= {
        number: schema for number, schema in standby.schemas.items() if source.schemas.get(number) == schema
    }
    for number in set(link.schemas) - set(standby.schemas) if not link.had_retention else ():
        try:
            link.other.admin('http').ask('GET /registry/schemas/ids/{}', number)
        except Refused as e:
            demand(False, 1, 'archived-schema', 'an archive loses a schema', e)


def exposures(s, status):
    """Once the copying of ACLs has stopped, or with a grant that was made here, the verdict must tell of further readers."""
    link = s.link
    if not link.works or link.options.get('accept'):
        return

    has_stopped = link.has_seen(s, 'set_sync', 'promote', 'wave', *GOING_BACK)
    following = {row['topic'] for row in status['partitions'] if row['state'] == 'following'}
    for user, topic in leaks(s, link.other, status, None if link.has_seen(s, *GOING_BACK) else link.granted):
        if topic == DEAD_LETTERS and link.promoted:  # their readers need READ on a topic whose ACLs are this side's now
            continue
        if topic in following and (has_stopped or (user == 'carol' and {topic, '*'} & link.local_grants)):
            yield from uncounted(status, r'open \d+ topic', (user, topic))
        else:
            yield 'leak', 'a user reads more than at the source', (user, topic)


def stale_options(s, source, standby, topics):
    """A group with copied commits has the source's options and no others. One without commits gains those that it lacks."""
    link = s.link
    if not (link.works and link.syncs('groups') and topics) or link.accepts:
        return

    for group in sorted({*ODD_NAMES, QUEUE} - link.moved):
        there, here = ({k: v for k, (v, is_set) in x.group_options[group].items() if is_set} for x in (source, standby))
        read = {topic for name, topic, _ in source.commits if name == group}
        is_lacking = not read and group != QUEUE and there.keys() - here.keys()
        if is_lacking or (read & topics and there != here):
            yield 'stale-option', 'the options of a group do not follow its source', (group, there, here)


def complaints(s):
    link = s.link
    source, standby, found = compare(s)
    status = link.status()
    current = {row['topic'] for row in status['partitions'] if has_one_history(s, row['topic'])}
    current -= {row['topic'] for row in status['partitions'] if row['state'] != 'following'}

    check_archived_schemas(s, source, standby)
    yield from unlisted_problems(link, status)
    yield from held_commits(s, source, status, found)
    yield from late_commits(s, source, standby, status)
    yield from acl_complaints(s, source, standby, status)
    yield from concealed_risks(link, status, found, groups_ahead(source, standby, current))
    yield from exposures(s, status)
    yield from stale_options(s, source, standby, current)
    if link.view:
        yield from view_complaints(s, standby)

    for row in status['partitions']:
        if not has_cause(s, row, source):
            yield f'false-{row["state"]}', 'the state of a copy has no cause', row
        elif row['state'] == 'following' and not link.works:
            yield 'outage', 'the status conceals an interruption', row
        elif row['state'] == 'following' and row['lag']:
            yield 'lag', 'a copy does not catch up', row

    for note in status['notes'] if SCHEDULED in link.promoted else ():
        if note['subject'] == DUE and re.search('send .* again', str(note)):
            yield 'resent-copies', "the status asks to send a scheduler's copies again", note

    for topic in without_source(status) if link.works else ():
        if has_one_history(s, topic):
            yield 'false-source', 'the status misses a topic that the source has', topic

    for d in found if link.works else ():
        is_due = d.topic not in link.promoted or (d.kind == 'records' and has_one_history(s, d.topic))
        if is_due and not is_told(link, status, d):
            yield d.kind, 'the status conceals a difference', d


@operation(
    'following',
    weight=10,
    sync=SYNCS,
    on=(*['empty'] * 4, 'former', 'open', 'own schemas'),
    start=(*[None] * 4, 'latest'),
)
def follow(s, sync, on, start, nodes=1):
    """on: the standby is empty, is the source of the last promotion, has no authentication, or has a schema."""
    given(s.brokers.fast and not s.link and (on != 'former' or s.former))
    proxy, options = connect(s, s)
    if on == 'former':
        other = s.former
        restart_with(other, options)
    else:
        cluster = {'nodes': nodes, 'store': False} if nodes > 1 else {}
        other = s.open_other(options, users=s.brokers.users and on != 'open', **cluster)

    if on == 'own schemas':
        other.wait(lambda: other.admin('http').register('own', record(('own', 'int', 0))), 'no schema is registered')
    if on == 'former':
        for topic in other.wait(lambda: read_side(other), 'a side cannot be read').topics:
            other.wait(lambda: other.admin('kafka').delete(topic), 'a topic is not deleted')

    s.link, s.former = Standby(s, other, proxy), None
    accept = OPEN_COPIES if s.brokers.users and not other.brokers.users else None
    s.link.set({'follow': '*', 'sync': sync, 'start': start, 'paused': 'false', 'accept': accept})


@operation('standby clusters', weight=10, sync=SYNCS)
def follow_with_cluster(s, sync):
    follow(s, sync, 'empty', None, nodes=3)


@operation('standby clusters', weight=5, which=(1, 2, 3), how=('kill', 'stop'))
def standby_node(s, which, how):
    """Stops a node of the standby, or starts the one that is down."""
    other = standby_of(s).other
    if len(other.brokers.processes) < len(other.brokers.founders):
        other.start_node()
    else:
        other.stop_node(which=which, how=how)


@operation('following', weight=14)
def standby_status(s):
    """Each difference must end, or the status must tell of it."""
    link = standby_of(s)
    settle(s, lambda: complaints(s))
    link.met_stranger &= not link.works


@operation('following', weight=1, sync=SYNCS)
def set_sync(s, sync):
    standby_of(s).set({'sync': sync})


@operation('following', weight=1, option=tuple(GUARDS))
def guard(s, option):
    api = s.admin('kafka')
    if GUARDED not in s.wait(api.topics, 'no topics are listed'):
        api.create(GUARDED, 1, {})
    api.configure(GUARDED, {option: GUARDS[option]})


@operation('following', weight=1)
def create_left_out(s):
    ensure(s, LEFT_OUT, 1, {})


@operation('following', group=ODD_NAMES, timeout_ms=('50000', '55000', None))
def tune_group(s, group, timeout_ms):
    option = {'consumer.session.timeout.ms': timeout_ms}
    s.attempt(lambda: s.admin('kafka').configure(group, option, GROUP_CONFIG), repeatable=True)


@operation('following', topic=TOPICS, key=tuple(KEYS))
def stall(s, topic, key):
    """A connection stays open without responses, while the source gets a record. The status gets no time to settle."""
    t, link, api = s.live(topic), standby_of(s), s.admin('kafka')
    given(link.works and has_one_history(s, topic))

    def row():
        rows = link.status()['partitions']
        return next((r for r in rows if (r['topic'], r['partition']) == (topic, t.partition_of(key))), {})

    standby_status(s)
    given(row().get('state') == 'following')
    link.proxy.plan('Fetch', 'silence')
    link.proxy.wait_for_cuts()

    values = s.new_values(1)
    s.attempt(lambda: api.produce(topic, key, values))
    (record,) = t.append(key, values)
    time.sleep(STALE_S)

    last = row()
    demand(last['lag'] != 0 or last['position'] > record.offset, 12, 'stale-lag', 'the lag is 0 without a record', last)
    interrupt(s, 'cut')
    reconnect(s)


@operation('following', weight=1, subject=ODD_NAMES)
def purge_subject(s, subject):
    given(subject in s.model.subjects)
    for permanent in 'false', 'true':
        s.attempt(lambda: s.api.ask('DELETE /registry/subjects/{}', subject, permanent=permanent))
    for number in s.model.subjects.pop(subject):
        s.model.schemas.pop(number, None)


@operation('following', weight=1)
def miss_tombstone(s):
    """It comes and goes during an outage. Afterwards the operator lets the source keep its tombstones longer."""

    def is_cleaned():
        api.produce(CLEANED, 'k2', s.new_values(1))
        compact(s)
        let_expiry_run()
        check_settled('k1' not in [row[2] for row in api.read(CLEANED)])

    api = s.admin('kafka')
    given(standby_of(s).works and CLEANED not in api.topics())
    api.create(CLEANED, 1, QUICK_CLEANING)
    s.wait(lambda: api.produce(CLEANED, 'k1', s.new_values(1)), 'a topic takes no record')
    standby_status(s)

    interrupt(s, 'cut')
    api.produce(CLEANED, 'k1', [None])
    s.wait(is_cleaned, 'a tombstone stays')
    reconnect(s)
    standby_status(s)
    api.configure(CLEANED, {'delete.retention.ms': '86400000'})


@operation('following', topic=TOPICS, key=tuple(KEYS))
def overtake(s, topic, key):
    """During an outage, the source gets two records, and deletes the first."""
    t, api = s.live(topic), s.admin('kafka')
    given(standby_of(s).works and not t.compacted)

    values = s.new_values(2)
    interrupt(s, 'cut')
    for value in values:
        s.attempt(lambda: api.produce(topic, key, [value]))
    kept = t.append(key, values)[-1]
    if s.model.view:
        s.compare()  # the view may read the first record before the trim

    s.attempt(lambda: api.trim(topic, kept.partition, kept.offset))
    t.partitions[kept.partition].start = kept.offset
    reconnect(s)


def has_noticed(status, topic):
    notes = {note['subject'] for note in status['notes']}
    return 'new topics' in notes or any(row['topic'] == topic for row in status['partitions'])


@operation('following', weight=2, blames=8)
def come_back_empty(s):
    """The source starts without its volume, as another cluster, and gets a topic. Then the operator mounts the volume."""

    def acls():
        api = link.other.admin('kafka')
        return s.wait(lambda: (api.acls(None, ALLOW), api.denials()), 'no ACLs are listed') if has_acls else None

    def await_status(condition):
        s.wait(lambda: check_settled(condition(link.status())), 'a link does not notice another cluster')

    link, files, data = standby_of(s), s.brokers.files, s.brokers.path(1, 'data')
    given(s.brokers.single and not s.brokers.store and link.works)
    standby_status(s)
    given(any(row['state'] == 'following' for row in link.status()['partitions']))
    has_acls, stray = link.other.brokers.users, f'stray{next(s.numbers)}'

    s.brokers.stop('stop')  # the directory of a killed node would return as a copy, with a gap
    files.rename(data, s.brokers.path(1, 'volume'))
    s.start_nodes()
    await_status(lambda status: any(row['state'] == 'gone' for row in status['partitions']))
    link.met_stranger = True

    before = acls()
    s.admin('kafka').create(stray, 1, {})
    if s.brokers.users:
        s.admin('kafka').set_grant(stray, True)
    await_status(lambda status: has_noticed(status, stray))
    time.sleep(1.5 * SLOWNESS)  # nothing shows a round that changes no ACL
    demand(acls() == before, 10, 'foreign-acl', "another cluster changes the standby's ACLs", (before, acls()))

    s.brokers.stop('kill')
    files.remove(data)
    files.rename(s.brokers.path(1, 'volume'), data)
    s.start_nodes()

    standby = link.other
    if stray in s.wait(standby.admin('kafka').topics, 'the standby lists no topics'):
        s.wait(lambda: standby.admin('kafka').delete(stray), 'a topic is not deleted')


@operation('following', weight=3)
def skip_stopped(s):
    link = standby_of(s)
    rows = [row for row in link.status()['partitions'] if row['state'] == 'overtaken']
    given(rows and link.works)
    if link.view:
        time.sleep(0.5 * SLOWNESS)  # nothing shows that a view has gone on without its table

    for row in rows:  # another partition of its topic may have diverged, which no skip mends
        try:
            link.ask('POST', '/skip', body={'topics': row['topic'], 'partition': row['partition']})
        except Refused:  # the link may have noticed meanwhile that its source's topic is gone
            now = {(r['topic'], r['partition']): r['state'] for r in link.status()['partitions']}
            if now[row['topic'], row['partition']] not in ('gone', 'diverged'):
                raise


@operation('following', topic=TOPICS, undo=(False, True))
def delete_copy(s, topic, undo):
    """undo: the operator restores it, in place of the copy that the link has created meanwhile."""
    topic_id = copy_id(s, topic)
    given(topic not in s.link.promoted)

    s.attempt(lambda: s.link.other.admin('kafka').delete(topic))
    s.link.awaited.clear()
    if undo:
        standby_status(s)
        s.attempt(
            lambda: s.link.other.admin('http').restore(topic, id_text(Topic(topic, [], {}, topic_id)), True, False)
        )


@operation('following', weight=1, topic=TOPICS)
def write_to_copy(s, topic):
    copy_id(s, topic)
    given(topic not in s.link.promoted)
    s.attempt(lambda: s.link.other.admin('kafka').produce(topic, 'k1', s.new_values(1)), unless(policy=True))


@operation('following', weight=1, topic=TOPICS, group=ODD_NAMES)
def move_group(s, topic, group):
    """The group reads the copy to its end."""
    copy_id(s, topic)
    api = s.link.other.admin('kafka')
    s.attempt(lambda: api.commit(group, topic, 0, api.log(topic, 0, api.leaders(topic)[0])[1]))
    s.link.moved.add(group)


@operation('following', weight=1, topic=TOPICS, table=(None, 't2'))
def view_copy(s, topic, table):
    topic_id = copy_id(s, topic)
    given(not s.link.view and table != topic and (not table or copy_id(s, table)))
    given(COPY_VIEW not in s.wait(s.link.other.admin('kafka').topics, 'the standby lists no topics'))  # from a backup

    join = f'JOIN latest({table}) b ON a._key = b._key' if table else ''
    query = f'SELECT a._value AS copy FROM {topic} a {join} WHERE a._value IS NOT NULL'
    if s.attempt(lambda: s.link.other.admin('http').sql(f'CREATE MATERIALIZED VIEW {COPY_VIEW} AS {query}')):
        s.link.view = topic, topic_id, table


@check
def note_topic_ids(s):
    if isinstance(s.link, Standby):
        listed = s.admin('kafka').topics()
        s.link.first_ids = s.link.first_ids or {topic_id for name, (topic_id, _) in listed.items() if name[0] != '_'}
        for name in {*listed, *(name for name, ids in s.link.ids.items() if ids)}:
            s.link.ids[name].add(listed[name][0] if name in listed else None)


@check
def note_granted_values(s):
    """A grant for * would also have covered the deleted topics."""
    if isinstance(s.link, Standby) and s.brokers.users and s.link.other.brokers.users:
        grants = s.admin('kafka').grants() | s.link.other.admin('kafka').grants()
        everything = [*s.model.all_topics(), *s.model.purged]
        topics = everything if '*' in grants else [t for name, t in s.model.topics.items() if name in grants]
        s.link.granted |= {r.value for t in topics for r in t.records}


@check
def note_mistaken_compaction(s):
    """A copy follows its source's policy. Only a partition that has records at such a change gets a grace period."""
    link, (step, arguments) = s.link, s.steps[-1]
    is_mistake = step == 'start_by_mistake' and 'log.cleanup.policy' in arguments.get('options', {})
    if not (is_mistake and isinstance(link, Standby) and link.works):
        return

    spared = set()
    for name, t in read_topics(link.other).items():
        rows = link.copies[t.id].rows if t.id in link.copies else ()
        spared |= {(name, p) for p, offset, *_ in rows if offset >= t.logs[p].start}
    link.compacted |= {(name, p) for name, t in s.model.topics.items() for p in range(len(t.partitions))} - spared
