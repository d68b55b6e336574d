"""Consumer groups and their committed offsets."""

from reference import UNKNOWN
from refusals import Doubtful
from steps import KILLS, ODD_NAMES, TOPICS, USERS, check, operation
from verdicts import given, require, same

from .reads import by_partition

VIA = 'kafka', 'kafka', 'http', 'http', 'ctl'
MAY_BE_GONE = Doubtful('group_without_offsets')


def is_pending(s, group):
    return any(group in key for key in s.model.pending_commits())


@operation(
    'groups',
    weight=5,
    via=VIA,
    user=USERS,
    kill_ms=KILLS,
    topic=TOPICS,
    group=ODD_NAMES,
    partition=(0, 0, 1),
    lag=(0, 1, 2),
)
def commit(s, topic, group, partition, lag):
    t = s.live(topic)
    given(partition < len(t.partitions))
    offset = max(t.partitions[partition].start, t.partitions[partition].end - lag)

    valid = s.via == 'kafka' or bool(s.model.commits(group)) or MAY_BE_GONE  # tools need not create a group
    needs = [('COMMIT', (t, group, partition)) if s.model.restricts else ('READ', topic)]
    given(not (s.model.restricts and s.user == 'bob' and t.committer(group, partition) == UNKNOWN))

    if s.attempt(lambda: s.api.commit(group, topic, partition, offset), valid, needs, repeatable=True):
        has_key = s.via == 'http' and s.user == 'admin'
        s.model.commit(t, group, partition, offset, None if has_key else s.user)


@operation('groups', weight=1, via=('ctl', 'library', 'library'), topic=TOPICS, group=ODD_NAMES)
def consume(s, topic, group):
    """A member joins, reads to the end, commits and leaves."""
    t = s.live(topic)
    given(not is_pending(s, group))  # it would wait for the transaction

    def unread(rows):
        return [row for row in rows if row[1] >= t.commits.get((group, row[0]), 0)]

    rows = by_partition(s.api.read(topic, group))
    same(rows, unread(t.expected(rows)), 6, 'a group gets other records')

    visible = t.visible()
    later = unread(r.row for r in t.records if r not in visible and r.state != 'aborted' and not t.is_trimmed(r))
    commits = s.wait(lambda: s.admin('kafka').commits(group), 'a group has no coordinator')
    t.commits |= {(group, p): offset for (name, p), offset in commits.items() if name == topic}
    t.committers |= {(group, p): UNKNOWN for p in range(len(t.partitions))}
    require(unread(rows + later) == later, 6, 'a member commits another position than it has read', (rows, commits))


@operation('groups', weight=1, via=('http', 'library'), group=ODD_NAMES)
def describe_group(s, group):
    expected = s.model.commits(group)
    if s.attempt(lambda: s.api.commits(group), bool(expected) or MAY_BE_GONE, repeatable=True):
        same(s.result, expected, 3, f'{s.via} gives other commits')


@operation('groups', via=VIA, group=ODD_NAMES)
def delete_group(s, group):
    if s.attempt(lambda: s.api.delete_group(group), bool(s.model.commits(group)) or MAY_BE_GONE):
        s.model.delete_group(group)


@check
def check_commits(s):
    if s.features & {'groups', 'transactions'}:
        seen = {group: s.admin('kafka').commits(group) for group in ODD_NAMES}
        same(seen, {group: s.model.commits(group) for group in ODD_NAMES}, 6, 'the commits differ')
