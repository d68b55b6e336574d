"""The broker that the applications use forwards its topics to a second one: "Forwarding" in chronik-links(7)."""

import collections

from reference import TYPED
from sites import LOSS, Difference, messages, named, read_topics
from steps import TOPICS, check, operation
from verdicts import given, require, same

from lib.cutter import WAYS
from lib.registry import record

from .linking import GOING_BACK, Link, connect, restart_with, settle, unlisted_problems

# The target must keep each record, and the model's client has no codecs.
TARGET_OPTIONS = {'topic.cleanup.policy': 'delete', 'topic.compression.type': 'uncompressed'}


class Forwarding(Link):
    forwards = True

    def __init__(self, s, other, proxy):
        super().__init__(s, other, s, proxy)
        self.committed = set()  # all values that a consumer here could ever have read
        self.owed = set()  # those that a topic has had while it was forwarded
        self.repeatable = set()  # those that may arrive twice
        self.endangered = {}  # value → the fault of the target that may have taken it
        self.faults, self.has_foreign_ids = set(), False

    def target_loses(self, fault, values):
        self.faults.add(fault)
        self.has_foreign_ids = False
        self.endangered = dict.fromkeys(values, fault) | self.endangered
        self.repeatable |= values

    def other_went_back(self):
        self.target_loses('target-went-back', self.committed)


def forwarding_of(s):
    given(isinstance(s.link, Forwarding))
    return s.link


def values_of(s, topic):
    return {r.value for t in (*s.model.all_topics(), *s.model.purged) if t.name == topic for r in t.records}


def check_arrivals(s, name, found):
    """Returns the values at the target."""
    link, arrived = s.link, [value for log in found.logs for *_, value in log.rows if value]
    require(set(arrived) <= link.committed, 4, 'the target has uncommitted records', set(arrived) - link.committed)

    if link.options['delivery'] == 'exactly-once':
        twice = {value for value, count in collections.Counter(arrived).items() if count > 1}
        require(twice <= link.repeatable, 1, 'a record is forwarded twice', twice - link.repeatable)
        if twice:
            s.tolerates('forwarded_twice')

    places = {value: i for i, value in enumerate(dict.fromkeys(arrived)) if value not in link.repeatable}
    orders = collections.defaultdict(list)
    for r in s.model.topics[name].records if name in s.model.topics else ():
        if r.value in places:
            orders[r.partition, r.key].append(places[r.value])
    for order in orders.values():
        same(order, sorted(order), 1, 'the records of a key are forwarded in another order')
    return set(arrived)


def is_told(link, status, t, r, is_live):
    if Difference('', t.name, (named(t.name), LOSS)).is_in(messages(status)):
        return True

    rows = [row for row in status['partitions'] if (row['topic'], row['partition']) == (t.name, r.partition)]
    if not link.works:  # the link cannot know what the target has lost
        return r.value in link.endangered or (is_live and all(row['lag'] != 0 or row['lost'] for row in rows))
    return any(row['stopped'] or row['lost'] for row in rows)


def complaints(s):
    link = s.link
    status, target = link.status(), read_topics(link.other)
    arrived = {name: check_arrivals(s, name, found) for name, found in target.items() if name != TYPED}
    yield from unlisted_problems(link, status)

    for row in status['partitions']:
        if row['stopped'] and not link.faults and row['topic'] != TYPED:
            yield f'false-{row["state"]}', 'forwarding stops without a cause', row

    reasons = [row['reason'] for row in status['partitions'] if row['topic'] == TYPED]
    if link.has_foreign_ids and link.works and 'schema' not in str(messages(status) + reasons):
        yield 'forwarded-schema', 'the status conceals that the target reads records by another schema', TYPED

    for t in (*s.model.all_topics(), *s.model.purged):
        is_live = t in s.model.topics.values()
        due = link.owed | {r.value for r in t.required() if is_live}
        for r in t.records:
            is_missing = r.value and r.state == 'committed' and r.value in due - arrived.get(t.name, set())
            if is_missing and (is_live or r.value not in link.endangered) and not is_told(link, status, t, r, is_live):
                yield (
                    link.endangered.get(r.value, 'unsent'),
                    'the status conceals that the target lacks records',
                    (t.name, r),
                )


@operation('forwarding', weight=10, delivery=('exactly-once', 'exactly-once', 'at-least-once'))
def forward(s, delivery):
    given(s.brokers.fast and not s.link)
    other = s.open_other()
    proxy, options = connect(s, other)
    restart_with(s, options)

    s.link, s.saved = Forwarding(s, other, proxy), {}
    s.link.set({'forward': 't*', 'edge': 'e', 'delivery': delivery, 'paused': 'false'} | TARGET_OPTIONS)


@operation('forwarding', weight=14)
def forwarding_status(s):
    """Each committed record must arrive, or the status must tell why it does not."""
    forwarding_of(s)
    settle(s, lambda: complaints(s))


@operation('forwarding', weight=3, request=('EndTxn', 'Produce', 'AddPartitionsToTxn'), way=WAYS)
def cut_at(s, request, way):
    link = forwarding_of(s)
    given(not link.proxy.cuts_due and (request == 'Produce' or link.options['delivery'] == 'exactly-once'))
    link.proxy.plan(request, way)


@operation('forwarding', weight=1, topic=TOPICS)
def delete_at_target(s, topic):
    api = forwarding_of(s).other.admin('kafka')
    given(topic in s.wait(api.topics, 'the target lists no topics'))
    api.delete(topic)
    s.link.target_loses('target-topic-deleted', values_of(s, topic))


@operation('forwarding', weight=1)
def produce_avro(s):
    """The record's schema id has another meaning at the target."""
    link, api = forwarding_of(s), s.admin('kafka')
    given(1 in s.model.schemas and TYPED not in api.topics() and not link.faults)
    s.attempt(lambda: link.other.admin('http').register('own', record(('own', 'int'))))

    api.create(TYPED, 1, {})
    s.attempt(lambda: api.produce(TYPED, 'k1', ['\0\0\0\0\1\2']))
    link.has_foreign_ids = True


@operation('forwarding', weight=1)
def replace_target(s):
    link = forwarding_of(s)
    link.proxy.down()
    link.other.brokers.stop('kill')

    link.other = s.open_other()
    link.proxy, options = connect(s, link.other)
    restart_with(s, options)
    link.target_loses('target-replaced', link.committed)


@operation('forwarding', weight=5, topic=TOPICS)
def send_again(s, topic):
    """The remedy for a target that lacks records. It cannot bring back those that are deleted here."""
    link, t = forwarding_of(s), s.live(topic)
    given(link.works and sum(row['topic'] == topic for row in link.status()['partitions']) == len(t.partitions))
    link.ask('POST', '/reset', body={'topics': topic, 'to': 'earliest'})

    link.repeatable |= values_of(s, topic)
    link.owed -= {r.value for r in t.records}
    for r in t.records:
        link.endangered.pop(r.value, None)
    s.saved = {}  # going back would undo the remedy


@check
def note_owed_records(s):
    link = s.link
    if not isinstance(link, Forwarding):
        return

    if s.steps[-1][0] in GOING_BACK:
        link.repeatable |= link.committed
        link.owed, link.has_foreign_ids = set(), False
        link.set(link.options)

    # An existing topic's records become a backlog only once the link has marked it.
    forwarded = {row['topic'] for row in link.status()['partitions'] if 'not taken the topic yet' not in row['reason']}
    for name, t in s.model.topics.items():
        link.committed |= {r.value for r in t.records if r.state == 'committed'}
        if name in forwarded:
            link.owed |= {r.value for r in t.required()}
