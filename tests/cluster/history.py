"""Judges what clients of a cluster saw while nodes and connections failed.

A record is (producer, number); each producer counts its own. Times are those of one monotonic clock.

  acked    (partition, offset, record, when): acknowledged then. Offset -1: the broker no longer knew where it was.
  sent     all records that producers sent: each of them may be in the log, whether it was acknowledged or not
  seen     reader → (partition, offset, record), in the order in which that reader saw them
  ends     (partition, offset, asked): the end of a partition, as a client that asked at that time was told
  commits  (partition, offset, done): a group's commit that had succeeded by then
  doubtful (partition, offset): a commit without an answer. It counts at some time, or never
  looks    (partition, offset, asked, answered): the group's offset, as a client was told
  logs     (node, partition, [(offset, record)]): the whole partition in the end, read while that node led it"""

import collections
import dataclasses


@dataclasses.dataclass
class History:
    acked: list = dataclasses.field(default_factory=list)
    sent: set = dataclasses.field(default_factory=set)
    seen: dict = dataclasses.field(default_factory=lambda: collections.defaultdict(list))
    ends: list = dataclasses.field(default_factory=list)
    commits: list = dataclasses.field(default_factory=list)
    doubtful: set = dataclasses.field(default_factory=set)
    looks: list = dataclasses.field(default_factory=list)
    logs: list = dataclasses.field(default_factory=list)


def name(record):
    return f'record {record[1]} of producer {record[0]}' if record else 'no record'


def copies(history):
    """The first copy of each partition, by offset; and where other copies differ from it."""
    first, found = {}, []
    for node, partition, log in history.logs:
        log = dict(log)
        its, mine = first.setdefault(partition, (node, log))
        if log == mine:
            continue
        at = min(o for o in {*log, *mine} if log.get(o) != mine.get(o))
        found.append(
            f'DIFFERENT partition {partition} offset {at}: {name(mine.get(at))} on node {its}, {name(log.get(at))} on node {node}'
        )
    return {partition: log for partition, (_, log) in first.items()}, found


def in_log(partition, log, sent):
    """Each record once, in its producer's order, with no offset left out."""
    at, last, where = 0, {}, {}
    for offset, record in sorted(log.items()):
        if offset != at:
            yield f'HOLE partition {partition}: offset {offset} comes after {at - 1}'
        at = offset + 1
        if record not in sent:
            yield f'STRANGER partition {partition} offset {offset}: {name(record)} was never sent'
        if record in where:
            yield f'DOUBLED partition {partition}: {name(record)} is at {where[record]} and at {offset}'
        elif record[1] < last.get(record[0], -1):
            yield f'REORDERED partition {partition} offset {offset}: {name(record)} comes after {last[record[0]]}'
        where[record] = offset
        last[record[0]] = max(record[1], last.get(record[0], -1))


def acknowledged(history, logs):
    where = {(partition, record): offset for partition, log in logs.items() for offset, record in log.items()}
    for partition, offset, record, _ in history.acked:
        at = where.get((partition, record))
        if at is None:
            yield f'LOST partition {partition}: {name(record)}, acknowledged at offset {offset}; {name(logs.get(partition, {}).get(offset))} is there'
        elif offset not in (-1, at):
            yield f'MOVED partition {partition}: {name(record)}, acknowledged at offset {offset}, is at {at}'


def consumed(history, logs):
    for reader, records in history.seen.items():
        last = {}
        for partition, offset, record in records:
            there = logs.get(partition, {}).get(offset)
            if there != record:
                yield f'UNCOMMITTED partition {partition} offset {offset}: {reader} saw {name(record)}; {name(there)} is there in the end'
            # Members of a group begin anew where another one has committed.
            if not reader.startswith('member') and offset != last.get(partition, -1) + 1:
                yield f'SKIPPED partition {partition}: {reader} saw offset {offset} after {last.get(partition, -1)}'
            last[partition] = offset


def floors(events):
    """partition → function: the highest offset of those (partition, offset, when) that came before a time."""
    found = collections.defaultdict(lambda: ([], []))
    for partition, offset, when in sorted(events, key=lambda e: e[2]):
        times, highest = found[partition]
        times.append(when)
        highest.append(max(offset, highest[-1]) if highest else offset)
    return found


def before(floor, when):
    import bisect

    times, highest = floor
    n = bisect.bisect_left(times, when)
    return highest[n - 1] if n else -1


def stale(history):
    acked = floors((partition, offset + 1, when) for partition, offset, _, when in history.acked)
    for partition, offset, asked in history.ends:
        floor = before(acked[partition], asked)
        if offset < floor:
            yield f'STALE partition {partition}: it was said to end at {offset}, after offset {floor - 1} had been acknowledged'


def committed(history):
    done = floors(
        [*history.commits, *((partition, offset, answered) for partition, offset, _, answered in history.looks)]
    )
    for partition, offset, asked, _ in history.looks:
        floor = before(done[partition], asked)
        if offset < floor and (partition, offset) not in history.doubtful:
            yield f'BACK partition {partition}: the group is at {offset}, after it had been at {floor}'


def judge(history):
    """What is wrong, one line for each; none: all is well."""
    logs, found = copies(history)
    for partition, log in sorted(logs.items()):
        found += in_log(partition, log, history.sent)
    return [*found, *acknowledged(history, logs), *consumed(history, logs), *stale(history), *committed(history)]
