"""The broker that the applications use forwards its topics to a second one: "Forwarding" in chronik-links(7)."""

import collections
import re
import time

from reference import KEYS, TYPED
from sites import LOSS, Difference, messages, named, read_topics
from steps import TOPICS, check, operation
from verdicts import given, require, same

from lib.cutter import WAYS
from lib.registry import record
from lib.waiting import SLOWNESS, check_settled

from .linking import GOING_BACK, Link, connect, demand, other_side, restart_with, settle, unlisted_problems

# The target must keep each record, and the model's client has no codecs.
TARGET_OPTIONS = {'topic.cleanup.policy': 'delete', 'topic.compression.type': 'uncompressed'}
CHECKED_S = SLOWNESS  # an edge has checked its target by then. Nothing shows a check that finds no loss


class Forwarding(Link):
    forwards = True

    def __init__(self, s, other, proxy):
        super().__init__(s, other, s, proxy)
        self.committed = set()  # all values that a consumer here could ever have read
        self.owed = set()  # those that a topic has had while it was forwarded
        self.repeatable = set()  # those that may arrive twice
        self.endangered = {}  # value → the fault of the target that may have taken it
        self.consumed = collections.defaultdict(list)  # topic → the values that the target has delivered and deleted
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


def values_in(found):
    return [value for log in found.logs for *_, value in log.rows if value]


def check_arrivals(s, name, found):
    """Returns the values at the target."""
    link, arrived = s.link, s.link.consumed[name] + values_in(found)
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
            is_missing = (
                r.value and r.state == 'committed' and r.value in due - arrived.get(t.name, set(link.consumed[t.name]))
            )
            if is_missing and (is_live or r.value not in link.endangered) and not is_told(link, status, t, r, is_live):
                yield (
                    link.endangered.get(r.value, 'unsent'),
                    'the status conceals that the target lacks records',
                    (t.name, r),
                )


@operation('forwarding', weight=10, delivery=('exactly-once', 'exactly-once', 'at-least-once'), spread=(False, True))
def forward(s, delivery, spread):
    """spread: the target has the topics already, with three partitions."""
    given(s.brokers.fast and not s.link)
    other = s.open_other()
    for topic in sorted(set(TOPICS)) if spread else ():
        other.admin('kafka').create(topic, 3, {'compression.type': 'uncompressed'})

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


def at_target(s):
    return s.wait(lambda: read_topics(s.link.other), 'the target cannot be read')


@operation('forwarding', topic=TOPICS)
def consume_at_target(s, topic):
    """The target's consumers read all records, which are then deleted."""
    link = forwarding_of(s)
    given(link.works and not link.proxy.cuts_due)
    forwarding_status(s)

    found = at_target(s).get(topic)
    given(found)
    consume(s, topic, found)


def consume(s, topic, found):
    link = s.link
    for p, log in enumerate(found.logs):
        if log.rows:
            s.wait(lambda: link.other.admin('kafka').trim(topic, p, log.rows[-1][1] + 1), 'the target deletes nothing')
    link.consumed[topic] += values_in(found)


@operation('forwarding', consumed=(False, True))
def fail_target_over(s, consumed):
    """The target's standby has all records, and deletes what the target deletes. The edge moves there, and accepts it.

    consumed: the target has deleted all its records before."""

    def is_complete():
        there, here = ({n: [log[:2] for log in t.logs] for n, t in read_topics(x).items()} for x in (link.other, new))
        check_settled(there == here, (there, here))

    link = forwarding_of(s)
    given(link.works and not link.faults and not link.proxy.cuts_due and link.options['delivery'] == 'exactly-once')
    forwarding_status(s)
    given(at_target(s) and TYPED not in at_target(s))

    link.proxy.down()
    had = {value for found in at_target(s).values() for value in values_in(found)}
    for topic, found in at_target(s).items() if consumed else ():
        consume(s, topic, found)

    proxy, options = connect(s, link.other)
    new = s.open_other(options)
    standby = Link(s, new, new, proxy)
    standby.set({'follow': 't*', 'sync': 'retention', 'accept': 'open:*'})
    s.wait(is_complete, 'a standby does not catch up')

    promotion = {'topics': 't*', 'force': True}
    s.wait(lambda: check_settled(standby.ask('POST', '/promote', body=promotion)['done']), 'no promotion ends')
    standby.ask('DELETE')
    proxy.down()
    link.other.brokers.stop('kill')

    link.other, link.has_foreign_ids = new, False
    link.proxy, options = connect(s, new)
    restart_with(s, options)
    link.faults.add('target-moved')
    for row in s.wait(lambda: stopped_or_done(link), 'forwarding neither stops nor ends'):
        if row['state'] == 'gone':
            link.ask('POST', '/skip', body={'topics': row['topic'], 'partition': row['partition']})

    s.wait(lambda: stopped_or_done(link), 'forwarding neither stops nor ends')
    again = consumed and had & {value for found in at_target(s).values() for value in values_in(found)}
    demand(not again, 1, 'consumed-again', 'a skip sends records that the target has delivered', again)
    forwarding_status(s)


def stopped_or_done(link):
    """Returns the status's rows, once a round of checks has passed."""
    time.sleep(CHECKED_S)
    rows = link.status()['partitions']
    check_settled(all(row['stopped'] or row['state'] == 'forwarding' for row in rows), rows)
    return rows


@operation('forwarding', topic=TOPICS)
def lose_last_records(s, topic):
    """The target goes back by one record of each key. The operator follows the advice of the status."""

    def produce_each_key():
        for key in KEYS:
            values = s.new_values(1)
            s.attempt(lambda: s.admin('kafka').produce(topic, key, values))
            t.append(key, values)
        s.compare()
        forwarding_status(s)

    link, t = forwarding_of(s), s.live(topic)
    given(link.works and not link.proxy.cuts_due and not link.other.brokers.store)

    produce_each_key()
    link.other.saved.pop('copy', None)
    other_side(s, 'copy_directory')
    produce_each_key()
    other_side(s, 'start_on_copy')
    follow_advice(s, s.wait(lambda: stopped_or_done(link), 'forwarding neither stops nor ends'))


def follow_advice(s, rows):
    """A reset to the first lost record sends no record that the target has. The target may have been replaced since the loss."""

    def values_at_target(topic):
        found = at_target(s).get(topic)
        return values_in(found) if found else []

    link = s.link
    for row in rows:
        if not (advice := re.search(r"--to (\d+)' sends them again", row['reason'])):
            continue

        topic, p = row['topic'], row['partition']
        own = {r.value for r in s.model.topics[topic].records if r.partition == p}
        before = [value for value in values_at_target(topic) if value in own]
        link.ask('POST', '/reset', body={'topics': topic, 'partition': p, 'offset': int(advice[1])})
        s.wait(lambda: stopped_or_done(link), 'forwarding neither stops nor ends')

        after = values_at_target(topic)
        again = {value for value in before if after.count(value) > before.count(value)}
        is_exact = link.options['delivery'] == 'exactly-once'
        demand(not (again and is_exact), 1, 'advised-reset', 'the advised reset duplicates records', again)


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
