"""Topics are created, changed, deleted and restored: chronik-undo(7)."""

import base64

from reference import UNMODELLED, Partition
from refusals import Doubtful, unless
from steps import ANY_TOPIC, ANYWAY, EVERYWHERE, KILLS, TOPICS, USERS, check, operation
from verdicts import Refused, given, require, same

from lib.waiting import check_settled

INVALID = {'searchable': 'true', 'retention.ms': 'soon'}
CONFIGS = (
    {'searchable': 'true'},
    {'searchable': 'false'},
    {'retention.ms': '172800000'},
    {'cleanup.policy': 'compact'},
    {'cleanup.policy': 'compact,delete'},
    {'cleanup.policy': 'delete'},
    INVALID,
)
OPTIONS = sorted({name for config in CONFIGS for name in config})
UNDO = 'http', 'http', 'library', 'ctl'


def id_text(topic):
    return base64.urlsafe_b64encode(topic.id).decode().rstrip('=')


def unless_backlog(s, topic, **reasons):
    """The validity of a call that deletes records. A link's backlog may be any part of a forwarded topic."""
    if not (s.link and s.link.forwards and topic in s.model.topics):
        return unless(**reasons)
    return unless(**reasons | {'policy': True}) if any(reasons.values()) else Doubtful('backlog_stays')


def makes_expiry_due(s, topic, config):
    """By a clock that is ahead and trusted, the clients' records are a month old. A retention that is asked for has no grace."""
    t = s.model.topics.get(topic)
    has_retention = 'retention.ms' in config or (t and 'retention.ms' in t.config and 'cleanup.policy' in config)
    return s.model.trusts_wrong_clock and has_retention and config != INVALID


def await_partitions(s, topic, count, try_again):
    """After an unknown outcome, new partitions may be committed but hidden, until each has a leader."""

    def is_decided():
        try:
            try_again(s.admin('kafka'))
        except Refused:
            listed = s.agreed('kafka', lambda api: api.topics())
            check_settled(topic in listed and len(listed[topic][1]) == count)

    if s.alternative:
        s.wait(is_decided, 'new partitions stay hidden')


@operation(
    weight=4,
    via=EVERYWHERE,
    user=USERS,
    kill_ms=KILLS,
    topic=ANY_TOPIC,
    partitions=(1, 2),
    config=({},) * 4 + CONFIGS,
    anyway=ANYWAY,
)
def create(s, topic, partitions, config, anyway):
    given((anyway or topic not in s.model.topics) and not makes_expiry_due(s, topic, config))
    valid = unless(name=topic not in TOPICS, taken=topic in s.model.topics, config=config == INVALID)
    if s.attempt(lambda: s.api.create(topic, partitions, config), valid, [('CREATE', topic)]):
        await_partitions(s, topic, partitions, lambda api: api.create(topic, partitions, config, dry_run=True))
        s.model.create(topic, partitions, config, s.user)


@operation('layout', via=EVERYWHERE, kill_ms=KILLS, topic=TOPICS, partitions=(2, 3, 4))
def grow(s, topic, partitions):
    t = s.live(topic)
    added = partitions - len(t.partitions)
    given(added)

    if s.attempt(lambda: s.api.grow(topic, partitions), unless(partitions=added < 0)):
        await_partitions(s, topic, partitions, lambda api: api.grow(topic, partitions, dry_run=True))
        t.partitions += [Partition() for _ in range(added)]
        t.grown = True


@operation('layout', via=EVERYWHERE, kill_ms=KILLS, topic=ANY_TOPIC, config=CONFIGS)
def configure(s, topic, config):
    given(not makes_expiry_due(s, topic, config))
    valid = unless(name=topic not in TOPICS, missing=topic not in s.model.topics, config=config == INVALID)
    if s.attempt(lambda: s.api.configure(topic, config), valid):
        s.model.topics[topic].configure(config)


@operation(
    'layout',
    via=('kafka', 'http', 'ctl'),
    user=USERS,
    kill_ms=KILLS,
    topic=TOPICS,
    partition=(0, 1),
    keep=(0, 1, 3, -1),
)
def trim(s, topic, partition, keep):
    t = s.live(topic)
    given(partition < len(t.partitions))
    offset = t.partitions[partition].end - keep
    given(offset > t.partitions[partition].start)

    valid = unless_backlog(s, topic, offset=keep < 0, policy='delete' not in t.policy)
    if s.attempt(lambda: s.api.trim(topic, partition, offset), valid, [('DELETE', topic)]):
        t.partitions[partition].start = offset


def in_segments(s, t, rows):
    """Those rows that went to the object store before the topic was compacted. A node must warn of them."""
    if not s.brokers.store:
        return set()

    tiered = {row for row in rows if row[1] <= s.admin('kafka').last_tiered(t.name, row[0])}
    if tiered and s.tolerates('segments_stay_uncompacted'):
        statuses = [s.client('http', node).ask('GET /admin/status') for node in s.brokers.processes]
        codes = {problem['code'] for status in statuses for problem in status['problems']}
        check_settled('compaction-partial' in codes, f'no node warns of {tiered}')
    return tiered


@operation('layout', weight=1)
def compact(s):
    """It spares a link's backlog, and waits for replicas that are down or lag."""

    def is_idle(api):
        check_settled(not api.ask('GET /admin/compaction')['running'])

    def run():
        s.attempt(lambda: s.agreed('http', lambda api: api.ask('POST /admin/compaction')))
        s.wait(lambda: s.agreed('http', is_idle), 'compaction does not end')

        for t in due:
            left = set(s.admin('kafka').read(t.name)) - {r.row for r in t.newest()}
            left -= in_segments(s, t, left)
            require(not (left and s.brokers.single), 11, 'compaction leaves replaced records', left)
            check_settled(not left, left)

    due = [t for t in s.model.topics.values() if 'compact' in t.policy]
    if due and len(s.brokers.processes) < len(s.brokers.founders) and s.tolerates('compaction_waits'):
        due = []
    if due and s.link and s.link.forwards and s.tolerates('backlog_stays'):
        due = []
    s.wait(run, 'compaction leaves replaced records')


@operation('undo', weight=3, blames=8, via=EVERYWHERE, user=USERS, kill_ms=KILLS, topic=ANY_TOPIC, anyway=ANYWAY)
def delete(s, topic, anyway):
    given(anyway or topic in s.model.topics)
    valid = unless_backlog(s, topic, name=topic not in TOPICS, missing=topic not in s.model.topics)
    if s.attempt(lambda: s.api.delete(topic), valid, [('DELETE', topic)]):
        s.model.delete(topic, final=s.brokers.changed.get('undo.ms') == 0)


@operation(
    'undo',
    weight=5,
    blames=8,
    via=UNDO,
    kill_ms=KILLS,
    topic=TOPICS,
    which=(-1, 0),
    replace=(False, True, True),
    dry_run=(False,) * 5 + (True,),
)
def restore(s, topic, which, replace, dry_run):
    given(s.model.deletions(topic))
    t = s.model.deletions(topic)[which]

    valid = unless_backlog(s, topic, taken=topic in s.model.topics and not replace)
    if valid and 'copier' in s.handles and s.handles['copier'].name == topic:
        valid = Doubtful('restore_beside_a_member')  # it may have positions of another topic
    done = s.attempt(lambda: s.api.restore(topic, id_text(t), replace, dry_run), valid)
    if dry_run:
        s.blames = 2
    elif done:
        s.model.restore(t)


@operation('undo', weight=1, via=UNDO, user=USERS, topic=ANY_TOPIC, anyway=ANYWAY)
def purge(s, topic, anyway):
    given(anyway or s.model.deletions(topic))
    valid = unless(name=topic not in TOPICS, missing=not s.model.deletions(topic))

    # bob's purge of a name removes his own topics, and is refused for the others.
    given(not (s.model.restricts and s.user == 'bob' and len({t.creator for t in s.model.deletions(topic)}) > 1))
    if s.attempt(lambda: s.api.purge(topic), valid, [('PURGE', topic)]):
        s.model.purge(topic)


@check
def check_topics(s):
    listed = s.agreed('kafka', lambda api: api.topics())
    check_settled(all(n in s.brokers.processes for _, leaders in listed.values() for n in leaders), listed)

    topics = s.model.topics
    seen = {name: len(listed[name][1]) for name in listed if name[0] != '_' and name not in UNMODELLED}
    same(seen, {name: len(t.partitions) for name, t in topics.items()}, 1, 'the topics differ')

    for name, t in topics.items():
        t.id = t.id or listed[name][0]
        same(listed[name][0], t.id, 5, 'a topic has another id')

    configs = s.agreed('kafka', lambda api: api.configs(topics, OPTIONS))
    same(configs, {name: t.config for name, t in topics.items()}, 1, 'the options differ')

    if 'undo' in s.features:
        deleted = s.agreed('http', lambda api: api.deleted())
        for t in [t for t in s.model.deleted if t.expendable and (t.name, id_text(t)) not in deleted]:
            s.tolerates('purged_early')
            s.model.purge_one(t)
        same(deleted, sorted((t.name, id_text(t)) for t in s.model.deleted), 1, 'the deleted topics differ')
