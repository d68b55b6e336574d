"""What a scheduling topic has been told, and what its target may and must have: chronik-schedule(7). It calls no broker.

All times are milliseconds on the clients' clock."""

import math
import re
import time
from dataclasses import dataclass, field

from verdicts import require, same

PARTITIONS = 3  # of a target
HOLE = r'topic {} lacks its records from offset (\d+)'
LOST_COPIES = r'partition (\d+) of topic {} has lost copies from offset (\d+)'


def now_ms():
    return time.time() * 1000


def java_hash(key):
    """Murmur2, as Java's partitioner uses it."""
    data, factor, mask = key.encode(), 0x5BD1E995, 0xFFFFFFFF
    h, whole = 0x9747B28C ^ len(data), len(data) // 4 * 4
    for at in range(0, whole, 4):
        k = int.from_bytes(data[at : at + 4], 'little') * factor & mask
        h = (h * factor ^ (k ^ k >> 24) * factor) & mask

    if whole < len(data):
        h = (h ^ int.from_bytes(data[whole:], 'little')) * factor & mask
    h = (h ^ h >> 13) * factor & mask
    return (h ^ h >> 15) & 0x7FFFFFFF


@dataclass(eq=False)
class Entry:
    key: str | None
    value: str | None  # unique, or a tombstone
    due_ms: int
    offset: int | None = None  # None: it is not acknowledged yet, or the interface tells none
    acknowledged_ms: float = math.inf
    later: list = field(default_factory=list)  # the entries of its key that came while it could still wait
    withdrawal: str | None = None  # by its offset: 'done' or 'unsure'
    is_cancelled: bool = False  # in time, so it must never arrive
    is_sure: bool = True  # no reported loss covers it
    may_repeat: bool = False
    may_have_a_twin: bool = False  # its first try may be stored too, at another offset
    is_transactional: bool = False  # then its commit is the acknowledgement
    place: tuple | None = None  # of its copy

    @property
    def headers(self):
        return [('trace', f'of {self.value}'), ('empty', '')]

    @property
    def must_arrive(self):
        return self.is_sure and not self.later and not self.withdrawal


class Agenda:
    """A writer repeats each record until it is acknowledged, and only then sends the next one of that key."""

    def __init__(self, target, expires=False):
        self.target, self.topic, self.expires = target, f'{target}.scheduled', expires
        self.entries, self.lead_ms = [], 0  # lead_ms: so far has a node's clock been ahead, at most
        self.has_trimmed, self.created_ms = False, None

    def jobs(self):
        return [e for e in self.entries if e.value is not None]

    def may_be_due(self, entry, at_ms):
        return entry.due_ms <= at_ms + self.lead_ms

    def surely_waiting(self):
        return [e for e in self.jobs() if e.must_arrive and not self.may_be_due(e, now_ms())]

    def has_ended(self, entry):
        return bool(entry.place) or entry.is_cancelled or entry.withdrawal == 'done'

    def missing(self, due_ms):
        return [e for e in self.jobs() if e.must_arrive and not e.place and max(e.due_ms, e.acknowledged_ms) <= due_ms]

    # Writes

    def add(self, key, value, delay_s=0):
        entry = Entry(key, value, int(now_ms() + delay_s * 1000))
        for earlier in self.jobs():
            if key and earlier.key == key and not any(e.is_sure for e in earlier.later):
                earlier.later.append(entry)

        self.entries.append(entry)
        return entry

    def acknowledge(self, entry, offset):
        entry.offset, entry.acknowledged_ms = offset, now_ms()
        for earlier in self.entries:
            earlier.is_cancelled |= entry in earlier.later and not self.may_be_due(earlier, now_ms())

    # Copies

    def judge(self, copies):
        """copies: all that the target has just given."""
        read_ms, jobs, found = now_ms(), {e.value: e for e in self.jobs()}, {}
        for copy in copies:
            entry = jobs.get(copy.value)
            require(entry, 17, 'a target has a record that nobody has scheduled', copy)
            self.judge_one(entry, copy, read_ms)
            found.setdefault(entry, []).append((copy.partition, copy.offset))

        for entry in jobs.values():
            places = found.get(entry, [])
            require(len({*places, entry.place} - {None}) <= 1 or entry.may_repeat, 17, 'a record comes twice', entry)
            require(places or not entry.place or self.expires, 1, 'a copy has gone', entry)
            entry.place = entry.place or next(iter(places), None)

    def judge_one(self, entry, copy, read_ms):
        require(not entry.is_cancelled and entry.withdrawal != 'done', 18, 'a cancelled record arrives', (entry, copy))
        is_due = self.may_be_due(entry, read_ms) and copy.timestamp >= entry.due_ms
        require(is_due, 17, 'a record comes early', (entry, copy, read_ms))

        same(copy.key, entry.key, 17, 'a copy has another key')
        if entry.key:
            same(copy.partition, java_hash(entry.key) % PARTITIONS, 17, "a copy misses its key's partition")

        *headers, origin = copy.headers
        same(headers, [*entry.headers, ('chronik.schedule.due', str(entry.due_ms))], 17, 'a copy has other headers')
        if entry.offset is not None and not entry.may_have_a_twin:
            same(origin, ('chronik.schedule.origin', f'{self.topic}:{entry.offset}'), 17, 'a copy has another origin')

    # Losses

    def lose_target(self):
        """Its copies go with it. A record that was due may have been among them."""
        self.entries = [e for e in self.entries if not e.place]
        for e in self.entries:
            e.is_sure &= not self.may_be_due(e, now_ms())

    def lose_topic(self):
        """Its records never arrive, and the next topic of the name uses their offsets again."""
        for e in self.entries:
            e.offset = None
            if not self.has_ended(e):
                e.withdrawal = 'unsure' if self.may_be_due(e, now_ms()) else 'done'

    def go_back(self, report):
        """After a restore or a forced promotion. Only the new log lines in `report` excuse a loss or a repeat.

        Returns the first offset that the scheduling topic has lost, or None."""
        hole = min(map(int, re.findall(HOLE.format(re.escape(self.topic)), report)), default=None)
        lost = {int(p): int(first) for p, first in re.findall(LOST_COPIES.format(re.escape(self.target)), report)}

        for e in self.entries if hole is not None else ():
            e.is_sure &= e.offset is not None and e.offset < hole
            e.may_repeat |= self.may_be_due(e, now_ms())
            e.withdrawal = e.withdrawal and 'unsure'

        for e in self.entries:
            if lost and self.has_trimmed and self.may_be_due(e, now_ms()):
                e.is_sure = e.is_sure and bool(e.place) and e.place[1] < lost.get(e.place[0], math.inf)
            e.is_cancelled &= any(later.is_sure for later in e.later)
            e.place = None
        return hole
