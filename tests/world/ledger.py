"""The ledger is a topic with megabytes of numbered records, which the model leaves out. The steps for disks use it.

Only some steps read it all. Unlike the model, it can go on after a loss."""

import re
import struct
import time
from dataclasses import dataclass, field
from typing import NamedTuple

import files
from disks import LOSSES
from interfaces.kafka import TIMEOUT_MS, one
from steps import operation
from verdicts import Refused, Unknown, given, require, same
from workload import Client

from lib import raw
from lib.waiting import NotYet, check_settled

TOPIC, PARTITIONS = '_ledger', 12
KB, MB = 1000, 1000000
UNRELATED = {'backup-repaired', 'deletion-pending', 'disk-low', 'restart-loop', 'view-paused', 'view-waiting'}
MARK = re.compile(rb'<entry (\d+)>')


class Entry(NamedTuple):
    number: int
    size: int
    partition: int
    written: float  # when its request had ended

    @property
    def value(self):
        return (b'<entry %d>' % self.number).ljust(self.size, b'.')


@dataclass
class Log:
    start: int = 0
    end: int = 0  # beyond each offset that a client has seen
    entries: dict = field(default_factory=dict)  # by offset


class Ledger:
    def __init__(self, s, replicas):
        self.s, self.replicas, self.logs = s, replicas, [Log() for _ in range(PARTITIONS)]
        self.unsure, self.trimmed = {}, {}  # number → entry. An unsure one may appear at any time
        self.cursor, self.snapshots = None, {}
        self.outdated_cursor = None  # the one that existed when a single node started on a snapshot
        self.has_moved = False
        self.spoilt = []  # the nodes whose replicas may have damage that nobody has found, the earliest first
        self.is_refused = False  # for a minute, and nothing has made room since

        s.brokers.losses = LOSSES
        for name in [name for name in s.brokers.options if name.endswith('check.interval.ms')]:
            del s.brokers.options[name]  # the model's short ones make idle hours dear

    def create(self):
        new = {'Name': TOPIC, 'NumPartitions': PARTITIONS, 'ReplicationFactor': self.replicas}
        new['Configs'] = [{'Name': 'retention.ms', 'Value': '-1'}]
        self.s.wait(lambda: self.client().call('CreateTopics', 4, Topics=[new], timeoutMs=TIMEOUT_MS), 'no ledger')
        self.s.wait(lambda: self.s.agreed('kafka', lambda api: api.topics()), 'no ledger')

    def client(self):
        return Client(self.s.brokers, max(self.s.brokers.processes))

    def entries(self):
        return [entry for log in self.logs for entry in log.entries.values()]

    def live_bytes(self):
        return sum(entry.size for entry in (*self.entries(), *self.unsure.values()))

    # Writing

    def append(self, c, size=KB, partitions=range(PARTITIONS)):
        """One record for each partition."""
        leaders = c.leaders(TOPIC)
        for node in sorted({leaders[p] for p in partitions}):
            self.send(c, node, {p: Entry(next(self.s.numbers), size, p, 0) for p in partitions if leaders[p] == node})

    def send(self, c, node, entries):
        data = [{'Index': p, 'Records': raw.batch([entry.value])} for p, entry in entries.items()]
        request = {'Acks': -1, 'TimeoutMs': TIMEOUT_MS, 'TopicData': [{'Name': TOPIC, 'PartitionData': data}]}
        self.unsure |= {entry.number: entry for entry in entries.values()}

        for result in c.call('Produce', 11, node, **request)['Responses'][0]['PartitionResponses']:
            log, offset = self.logs[result['Index']], result['BaseOffset']
            require(offset >= log.end, 5, 'an offset is used again', f'{result}, before {log.end}')
            self.confirm(log, offset, entries[result['Index']].number)

    def confirm(self, log, offset, number):
        entry = self.unsure.pop(number)  # one that a snapshot brings back keeps its time
        log.entries[offset] = entry._replace(written=entry.written or time.time())
        log.end = max(log.end, offset + 1)

    def takes(self, c, *how):
        try:
            self.append(c, *how)
        except (NotYet, Unknown):
            return False
        return True

    def await_service(self):
        def is_served():
            time.sleep(0.3)
            check_settled(self.takes(self.client()), problems(self.s))

        self.s.wait(is_served, 'a healed node takes no records')

    def trim(self, partitions):
        """To their `start`. A restore may have undone that."""
        c, self.is_refused = self.client(), False
        for p in partitions:
            self.s.wait(lambda: c.trim(TOPIC, p, self.logs[p].start), 'a trim is refused')

    # Reading

    def bound(self, c, p, node, timestamp):
        listed = c.call('ListOffsets', 1, node, ReplicaId=-1, Topics=one(TOPIC, p, Timestamp=timestamp))
        return listed['Topics'][0]['Partitions'][0]['Offset']

    def epochs(self):
        """The leader epoch of each partition."""

        def ask():
            (topic,) = self.client().call('Metadata', 12, Topics=[{'Name': TOPIC}])['Topics']
            return [p['LeaderEpoch'] for p in sorted(topic['Partitions'], key=lambda p: p['PartitionIndex'])]

        return self.s.wait(ask, 'the ledger has no leaders')

    def read(self, c, p, first, replica=None):
        """offset → batch. replica: the node that is read, if not the leader."""
        node, found = c.leaders(TOPIC)[p], {}
        position, end = max(first, self.bound(c, p, node, -2)), self.bound(c, p, node, -1)
        require(end >= self.logs[p].end, 5, 'the end offset has gone back', (p, end, self.logs[p].end))

        source, rack = (replica, f'rack{replica}') if replica else (node, '')
        while position < end:
            asked = [{'Partition': p, 'FetchOffset': position, 'PartitionMaxBytes': MB // 2}]
            response = c.call('Fetch', 11, source, RackId=rack, Topics=[{'Topic': TOPIC, 'Partitions': asked}])
            data, at = response['Responses'][0]['Partitions'][0]['Records'], 0
            check_settled(data, f'a fetch of partition {p} at {position} is empty')

            while at < len(data):
                offset, length, attributes, last, count = struct.unpack_from('>qi9xhi30xi', data, at)
                if count and not attributes:
                    found[offset] = data[at : at + 12 + length]
                at, position = at + 12 + length, offset + last + 1
        return found

    def refusal(self):
        """Returns the error if a read keeps failing for half a minute. It also reads records whose trim was lost."""
        c, unread = self.client(), list(range(PARTITIONS))
        for pause in 0, 1, 2, 4, 8, 16:
            time.sleep(pause)
            try:
                while unread:
                    self.read(c, unread[-1], 0)
                    unread.pop()
                return None
            except (NotYet, Refused, Unknown) as e:
                error = e
        return error

    def missing(self, replica=None):
        """Reads all. Returns the entries that are gone, by partition and offset. Wrong records are never excused."""
        gone, c = {}, self.client()
        for p, log in enumerate(self.logs):
            found = self.s.wait(lambda: self.read(c, p, log.start, replica), 'the ledger cannot be read')
            gone |= {(p, offset): entry for offset, entry in log.entries.items() if offset not in found}

            for offset, batch in found.items():
                mark = MARK.search(batch)
                if mark and offset not in log.entries and int(mark[1]) in self.unsure:
                    self.confirm(log, offset, int(mark[1]))

                entry = log.entries.get(offset)
                require(entry and batch.endswith(entry.value + b'\0'), 1, 'a record is wrong', (p, offset, mark, entry))
        return gone

    def audit(self, replica=None):
        same(sorted(self.missing(replica)), [], 1, 'the ledger lacks records')

    def write_off(self, gone):
        for p, offset in gone:
            entry = self.logs[p].entries.pop(offset)
            self.unsure[entry.number] = entry


def numbers_in(top):
    """Those of the entries in these files, once for each copy."""
    return [int(number) for path in files.walk(top) for number in MARK.findall(files.read(path))]


def problems(s, *nodes):
    """The codes that these nodes list, or all that run, as far as they can explain a refusal or a stall."""
    statuses = [s.client('http', node).ask('GET /admin/status') for node in nodes or s.brokers.processes]
    return {p['code'] for status in statuses for p in status['problems'] if p['severity'] != 'unfit'} - UNRELATED


def node_of(s, which):
    """For a step that needs the ledger and all nodes."""
    given(s.ledger and len(s.brokers.processes) == len(s.brokers.founders))
    return s.brokers.founders[(which - 1) % len(s.brokers.founders)]


@operation('ledger', weight=1)
def audit(s):
    given(s.ledger)
    s.ledger.audit()


@operation('ledger', weight=4, first=(0, 3, 7, 11), count=(1, 1, 4, PARTITIONS), keep=(0, 0, 0.5))
def trim_ledger(s, first, count, keep):
    """It works on a full disk too."""
    given(s.ledger and s.ledger.entries())
    for p in ((first + i) % PARTITIONS for i in range(count)):
        log = s.ledger.logs[p]
        if offsets := sorted(log.entries)[: round(len(log.entries) * (1 - keep))]:
            log.start = offsets[-1] + 1
            s.ledger.trim([p])
            s.ledger.trimmed |= {entry.number: entry for entry in map(log.entries.pop, offsets)}


@operation('ledger', weight=3)
def tail(s):
    """A reader over HTTP gets all records since its last visit, or is told of a loss. It keeps a refused cursor."""
    given(s.ledger)
    cursor, since = s.ledger.cursor or ('end', time.time())
    try:
        rows, _, lost, _ = s.wait(lambda: s.admin('http').poll(TOPIC, cursor), 'a cursor stalls')
    except Refused as e:
        require(e.args[0] in (410, 416) and 'mishaps' in s.features, 6, 'a cursor is refused', e)
        s.tolerates('cursor_is_refused' if e.args[0] == 410 else 'cursor_is_beyond_the_end')
        return

    told = {gap['partition'] for gap in lost}
    new = {(p, at) for p, log in enumerate(s.ledger.logs) for at, e in log.entries.items() if e.written > since}
    skipped = sorted(place for place in new - {row[:2] for row in rows} if place[0] not in told)
    is_outdated = (cursor, since) == s.ledger.outdated_cursor
    if skipped and not (is_outdated and s.tolerates('notices_an_older_directory')):
        same(skipped, [], 6, 'a cursor skips records silently')

    s.ledger.audit()  # or a record with an unknown outcome would count as new later
    s.ledger.cursor = s.wait(lambda: s.admin('http').poll(TOPIC, 'end'), 'a cursor stalls')[3], time.time()
