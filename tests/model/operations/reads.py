"""Whole reads, queries, and cursors that stay open across steps."""

from reference import KEYS
from refusals import Doubtful, unless
from steps import ANYWAY, TOPICS, USERS, operation
from verdicts import given, require, same


def by_partition(rows):
    """Keeps each partition's order."""
    return sorted(rows, key=lambda row: row[0])


def covers(gaps, row):
    return any(gap['partition'] == row[0] and gap['from'] <= row[1] < gap['to'] for gap in gaps)


def reads(s, topic, call, valid=True):
    return s.attempt(call, valid, [('READ', topic)], repeatable=True)


@operation(weight=3, via=('http', 'kafka', 'ctl', 'library', 'sql', 'search'), user=USERS, topic=TOPICS, anyway=ANYWAY)
def read(s, topic, anyway):
    t = s.model.topics.get(topic)
    given(t or (anyway and s.via != 'library'))  # its consumer waits for a missing topic

    if t and s.via == 'ctl' and not s.model.may(s.user, 'READ', topic):
        # Where the offsets show an empty range, it fetches nothing, and so meets no denial.
        if s.attempt(lambda: s.api.read(topic), unless(denied=t.expected([])) and None, repeatable=True):
            same(s.result, [], 10, 'a denied user can read')
    elif reads(s, topic, lambda: s.api.read(topic), unless(missing=not t, unknown_table=not t and s.via == 'sql')):
        same(by_partition(s.result), t.expected(s.result), 3, f'{s.via} gives other records')


@operation('reads', via=('search',), user=USERS, topic=TOPICS, key=tuple(KEYS))
def search(s, topic, key):
    t = s.live(topic)
    if reads(s, topic, lambda: s.api.read(topic, q=f'key:{key}')):
        same(s.result, [row for row in t.expected(s.result) if row[2] == key], 9, 'a search differs from a scan')


@operation('reads', via=('http', 'library'), user=USERS, topic=TOPICS)
def latest(s, topic):
    t = s.live(topic)
    if not reads(s, topic, lambda: s.api.sql(f'SELECT _key, _value FROM latest({topic})')):
        return

    rows, warnings = s.result
    seen, newest = sorted((r['_key'], r['_value']) for r in rows), {r.key: r.value for r in t.visible()}

    # Timestamps decide between partitions, and the model has none. After a warning, the last record of any may win.
    if any(f'Keys of {topic} are in several partitions' in w for w in warnings):
        s.tolerates('key_in_several_partitions')
        lasts = {(r.partition, r.key): r for r in t.visible()}.values()
        newest |= {r.key: r.value for r in lasts if r.value == dict(seen).get(r.key)}

    expected = sorted((key, value) for key, value in newest.items() if value)
    same(seen, expected, 9, 'latest() differs from the newest record of each key')


def discard_outdated_cursor(s, t):
    """A restore has lost some of the cursor's partitions. It is refused until they are added again."""
    topic_id, cursor, positions, _ = s.cursors[t.name]
    is_added_again = cursor in s.outdated_cursors and t.id == topic_id and len(positions) <= len(t.partitions)
    if is_added_again and s.tolerates('added_again_after_a_restore'):
        s.outdated_cursors.remove(cursor)
        del s.cursors[t.name]


@operation('reads', weight=4, via=('http',), user=USERS, topic=TOPICS, limit=(1000, 2), keep=(True, False))
def poll(s, topic, limit, keep):
    """keep: the reader keeps a cursor that is refused."""
    t = s.model.topics.get(topic)
    if t and topic in s.cursors:
        discard_outdated_cursor(s, t)

    if topic in s.cursors:
        topic_id, cursor, positions, seen = s.cursors[topic]
    else:
        topic_id, cursor, seen = s.live(topic).id, 'start', set()
        positions = dict(enumerate(p.start for p in s.live(topic).partitions))

    is_current = t and t.id == topic_id
    valid = unless(partition=len(positions) > len(t.partitions)) if is_current else Doubtful('cursor_is_refused')
    if not reads(s, topic, lambda: s.api.poll(topic, cursor, limit), valid):
        if not keep:
            s.cursors.pop(topic, None)
        return

    require(is_current, 6, 'a cursor passes to another topic', s.result)
    reused = s.inherited_cursors.get(cursor, [])
    rows, skipped, lost, cursor = s.result
    positions = dict.fromkeys(range(len(t.partitions)), 0) | positions  # the new cursor names each partition

    unread = [r for r in t.records if r.state == 'committed' and r.offset >= positions.get(r.partition, 0)]
    expected = sorted({r.row for r in unread} & set(t.expected(rows)))
    same(by_partition(rows), expected, 6, 'a cursor gives other records')

    for r in unread:
        told = covers(skipped, r.row)
        require(told == t.is_trimmed(r), 6, 'a cursor misreports what it skips', (r, skipped))
        if told or r in t.visible():
            positions[r.partition] = r.offset + 1

    # A gap is told once, even if the transaction of its records is still open.
    for r in t.records:
        if covers(skipped, r.row) and t.is_trimmed(r):
            positions[r.partition] = max(positions.get(r.partition, 0), r.offset + 1)

    stored = {r.row for r in t.records}
    wronged = [row for row in stored if covers(lost, row) and not covers(reused, row)]
    require(not wronged, 6, 'a cursor calls a record lost', lost)
    for row in seen - stored:
        told = any(gap['partition'] == row[0] for gap in lost + skipped)
        require(told, 6, 'a cursor conceals a loss', row)
    s.cursors[topic] = topic_id, cursor, positions, seen & stored | set(rows)
