"""What clients find at one side of a link, and how a standby differs from its source.

The reference model does not predict a copy, which may lag by any amount. So both sides are read, and compared."""

import json
import math
import re
from dataclasses import dataclass
from typing import NamedTuple

from interfaces.kafka import GROUP_CONFIG
from reference import CLEANED, LEFT_OUT, OWNED, QUEUE
from steps import ODD_NAMES
from verdicts import Refused

from lib.waiting import NotYet

GUARDS = {'confluent.value.schema.validation': 'true', 'max.message.bytes': '2000'}
BROKER_CONFIG, OFFSETS_RETENTION = 4, 'offsets.retention.minutes'
# Kinds of differences
SETTINGS = (
    'topic-option',
    'topic-guard',
    'compaction',
    'retention',
    'group-option',
    'broker-option',
    'acl',
    'revoked',
    'authorizer',
    'view',
)
LOSS = r'los[est]|lack|no copy|not copied|diverged|gone|left out|miss'


class Log(NamedTuple):
    start: int
    end: int
    rows: list


class Found(NamedTuple):
    id: bytes
    logs: list
    options: dict  # name → (value, whether the topic sets it)

    @property
    def rows(self):
        return {row for log in self.logs for row in log.rows}

    @property
    def compacts(self):
        return 'compact' in self.options['cleanup.policy'][0]


@dataclass
class Side:
    topics: dict  # name → Found
    commits: dict  # (group, topic, partition) → offset. Those of the queue are its start offsets
    queued: set  # the topics in which the queue has a state, even without a start offset
    group_options: dict  # group → its options, as in `Found`
    denials: set | None  # None: it has no authorizer
    subjects: dict
    schemas: dict
    views: set
    grants: set  # the topics, or '*', that carol may read
    commit_minutes: float  # so long an idle group keeps its commits
    positions: dict  # of the producer `outbox`

    def acls_on(self, *names):
        """Each as (the right that is denied or 'grant', name)."""
        return {acl for acl in (self.denials or set()) | {('grant', name) for name in self.grants} if acl[1] in names}


class Difference(NamedTuple):
    """kind: a failure has it in brackets. words: patterns that one message must all have, to tell of it.

    grave: a planned promotion must refuse. at: the first (partition, offset) that it concerns."""

    kind: str
    subject: str
    words: tuple
    grave: bool = False
    topic: str | None = None
    at: tuple | None = None

    def is_in(self, messages):
        return any(all(re.search(word, message, re.IGNORECASE) for word in self.words) for message in messages)


def named(name):
    return rf'(?<![\w.]){re.escape(name)}(?!\w)'


def messages(response):
    """Each warning, note, difference or line of a report as one text."""
    lists = [v for name, v in response.items() if isinstance(v, list) and name not in ('partitions', 'groups')]
    return [' '.join(map(str, item.values())) if isinstance(item, dict) else item for items in lists for item in items]


def read_topics(s):
    api = s.admin('kafka')
    listed = {name: t for name, t in api.topics().items() if name[0] != '_' or name == LEFT_OUT}
    options = api.options(listed)
    try:
        return {
            name: Found(topic_id, [Log(*api.log(name, p, node)) for p, node in enumerate(leaders)], options[name])
            for name, (topic_id, leaders) in listed.items()
        }
    except Refused as e:  # a link has moved a partition's start between two requests
        raise NotYet(e) from None


def read_positions(s):
    return {where: at for where, at in s.admin('kafka').commits('__producer.outbox').items() if at >= 0}


def read_side(s):
    """Commits come first: a link copies them after the records."""
    api, web = s.admin('kafka'), s.admin('http')
    commits = {(group, *where): at for group in ODD_NAMES for where, at in api.commits(group).items()}
    starts = web.commits(QUEUE) if api.has_group(QUEUE) else {}
    commits |= {(QUEUE, *where): at for where, at in starts.items() if at is not None and at >= 0}
    queued = {topic for (topic, _), at in starts.items() if at is not None}

    subjects, schemas = {}, {}
    for version in web.ask('GET /registry/schemas'):
        subjects.setdefault(version['subject'], []).append(version['id'])
        schemas[version['id']] = json.loads(version['schema'])

    denials, grants = (api.denials(), api.grants()) if s.brokers.users else (None, set())
    views = {view['name'] for view in web.sql('SHOW VIEWS')[0]}
    options, positions = api.options([QUEUE, OWNED, *ODD_NAMES], GROUP_CONFIG), read_positions(s)
    minutes = int(api.options([str(api.node)], BROKER_CONFIG)[str(api.node)][OFFSETS_RETENTION][0])
    minutes = math.inf if minutes < 0 else minutes
    return Side(read_topics(s), commits, queued, options, denials, subjects, schemas, views, grants, minutes, positions)


def firsts(rows):
    """The lowest (partition, offset) of each partition."""
    return dict(sorted((row[:2] for row in rows), reverse=True)).items()


def newest(rows):
    """The rows that compaction must keep."""
    return set({(row[0], row[2]): row for row in sorted(rows, key=lambda row: row[:2])}.values())


def unequal_options(source, copy):
    return [name for name, (value, is_set) in source.items() if is_set and copy.get(name, [None])[0] != value]


def committed(topic):
    """The rows of a topic in the reference model, with the deleted ones."""
    return {r.row for r in topic.records if r.state == 'committed'}


def record_differences(name, t, copy, modelled, compacted):
    """modelled: the source's topic in the reference model, if it is there. compacted: as in `Standby`."""

    def loss(kind, at=None):
        return Difference(kind, name, (named(name), LOSS), True, name, at)

    if not copy:
        yield Difference('left-out', name, (named(name),), topic=name) if name == LEFT_OUT else loss('topic')
        return

    if len(copy.logs) < len(t.logs):
        yield Difference('partitions', name, (named(name), 'partitions'), True, name)

    # A forced promotion aborts an open transaction. So the copy can show later records, which the source still hides.
    latest = newest(t.rows | (copy.rows & committed(modelled) if modelled else set())) & t.rows
    due = latest if t.compacts or copy.compacts or (modelled and modelled.compacted) else t.rows
    due = {row for row in due if (name, row[0]) not in compacted} | latest
    missing = {row for row in due - copy.rows if row[0] < len(copy.logs)}
    early = {row for row in missing if row[1] < copy.logs[row[0]].start}
    for at in firsts(missing - early):
        yield loss('records', at)
    for at in firsts(early):
        yield Difference('early-records', name, (named(name), 'start'), False, name, at)

    for at in firsts(copy.rows - committed(modelled)) if modelled else ():
        yield loss('foreign-records', at)
    if name == CLEANED and {key for *_, key, value in newest(copy.rows) if value} - {row[2] for row in t.rows}:
        yield loss('stale-key')


def option_differences(name, t, copy):
    def of(kind, option, grave):
        return Difference(kind, option, (named(name), re.escape(option)), grave, name)

    if copy.compacts and not t.compacts:
        yield of('compaction', 'cleanup.policy', True)
    if copy.options['retention.ms'][0] == '1' and 'delete' in copy.options['cleanup.policy'][0] and t.rows & copy.rows:
        yield of('retention', 'retention', False)

    for option in unequal_options(t.options, copy.options):
        if not option.startswith('view.'):  # these are the view's definition
            yield of('topic-guard' if option in GUARDS else 'topic-option', option, option in GUARDS)


def commit_differences(source, standby):
    for key in source.commits | standby.commits:
        group, topic, partition = key
        there, here = source.commits.get(key), standby.commits.get(key)
        t, copy, at = source.topics.get(topic), standby.topics.get(topic), (partition, there)
        if not (t and copy and partition < min(len(t.logs), len(copy.logs))):
            continue

        start = copy.logs[partition].start
        if there is None:
            if here > start:  # otherwise it hides no record
                yield Difference('deleted-commit', group, (named(group),), False, topic, at)
            continue

        if any(there <= row[1] < start for row in t.logs[partition].rows):
            yield Difference('unread-commit', group, (named(group),), True, topic, at)
        elif here is not None and here < start <= there and group != QUEUE:  # its consumers would jump to the end
            yield Difference('trimmed-past', group, (named(group), 'start|skip'), True, topic, at)
        elif here is None or max(here, start) != max(there, start):
            yield Difference('commit', group, (named(group),), True, topic, at)


def differences(source, standby, model, local_grants, compacted):
    for name, t in source.topics.items():
        yield from record_differences(name, t, standby.topics.get(name), model.topics.get(name), compacted)
        if name in standby.topics:
            yield from option_differences(name, t, standby.topics[name])
    yield from commit_differences(source, standby)

    for topic in sorted(source.queued & standby.topics.keys()):
        for option in unequal_options(source.group_options[QUEUE], standby.group_options[QUEUE]):
            yield Difference(
                'group-option', QUEUE, (named(QUEUE), named(option)), option == 'share.isolation.level', topic
            )

    if source.positions:
        yield Difference('producer', 'outbox', ('outbox',), True)

    if standby.commit_minutes < source.commit_minutes:
        for topic in sorted(source.topics.keys() & standby.topics.keys()):
            yield Difference('broker-option', OFFSETS_RETENTION, (re.escape(OFFSETS_RETENTION),), True, topic)

    if source.denials is not None and standby.denials is None:
        yield from (Difference('authorizer', 'ACL', ('enforce|authorizer',), True, topic) for topic in standby.topics)

    # A denial of WRITE is the way to stop the source's producers.
    for right, name in (source.denials or set()) - (standby.denials or set()):
        for topic in sorted(source.topics.keys() - {LEFT_OUT}) if name == '*' else {name} & source.topics.keys():
            yield Difference('acl', 'ACL', ('ACL',), right != 'WRITE', topic)

    for topic in sorted(source.topics.keys() & standby.topics.keys()):
        if {topic, '*'} & standby.grants and not {topic, '*'} & source.grants and source.denials is not None:
            yield Difference('revoked', 'ACL', ('ACL',), not {topic, '*'} & local_grants, topic)

    if any(standby.schemas.get(number) != schema for number, schema in source.schemas.items()):
        yield Difference('schema', 'schema', ('schema',), topic='_schemas')

    for view in source.views - standby.views:
        yield Difference('view', 'view', (named(view), 'view'), topic=view)
