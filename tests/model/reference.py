"""What a broker must hold, by the manual. It calls no broker. A deep copy of it stands for a backup."""

from collections import Counter
from dataclasses import dataclass, field

from agenda import Agenda

VIEW, DEAD_LETTERS = 'v', 'dlq.q_.._r_s-c61c3fcb'  # topics that the broker writes
GUARDED, CLEANED, TYPED = 'guarded', 'cleaned', 'typed'  # topics with validation, expiring tombstones, and Avro
COPIED = 'copied'  # the output of a shared client's transactions
DUE, UNIQUE = 'due', 'unique'  # the target of scheduled records; a queue of unique jobs
SCHEDULED = f'{DUE}.scheduled'
LATER, OWNED, OWNED_LETTERS = (
    'later',
    'owned',
    'dlq.own',
)  # bob's scheduling topic; its target and queue; the dead letters
ORDERED = 'ordered'  # a queue with share.order=key
LEFT_OUT = '_orders'  # a user's topic that the pattern * does not match
UNMODELLED = VIEW, DEAD_LETTERS, GUARDED, CLEANED, TYPED, COPIED, DUE, SCHEDULED, UNIQUE
UNMODELLED += f'dlq.{DUE}', f'dlq.{UNIQUE}', LATER, OWNED, OWNED_LETTERS
UNMODELLED += ORDERED, f'{ORDERED}.scheduled', f'dlq.{ORDERED}', 'dlq.pickers'
QUEUE = 'q/../r s'
UNKNOWN = 'unknown'  # an offset's owner, after a member or a transaction may have committed it
KEYS = {'k1': 1684045097, 'k2': 380483553, 'k3': 1676809936}  # with the hashes of Java's partitioner


@dataclass
class Record:
    partition: int
    offset: int
    key: str
    value: str | None  # unique, or a tombstone
    state: str = 'committed'  # or open, aborted
    job: str = 'waiting'  # or locked, unsure (the lock may be lost), finished
    may_expire: bool = False  # a tombstone beyond delete.retention.ms

    @property
    def row(self):
        return self.partition, self.offset, self.key, self.value


@dataclass
class Partition:
    start: int = 0
    end: int = 0  # read from the broker after each step, since markers and recoveries take offsets
    expired: int = 0  # no record is left below it


@dataclass(eq=False)
class Topic:
    name: str
    partitions: list
    config: dict
    id: bytes | None = None  # read from the broker once
    creator: str = 'admin'
    records: list = field(default_factory=list)  # in the order of writing, with the trimmed ones
    commits: dict = field(default_factory=dict)  # (group, partition) → offset
    committers: dict = field(default_factory=dict)  # by the same keys: the offset's owner, None, or UNKNOWN
    commit_counts: Counter = field(default_factory=Counter)  # by the same keys; each commit renews its age
    missed: dict = field(default_factory=dict)  # commit_counts when a reader asked for the deleted topic's offsets
    grown: bool = False
    compacted: bool = False  # now or earlier
    replaced: bool = False  # a restore has deleted it
    undeleted: bool = False  # a restore has brought it back
    expendable: bool = False  # it was deleted when the disk was full
    queued: bool = False  # the queue has asked for its jobs

    @property
    def policy(self):
        return self.config.get('cleanup.policy', 'delete')

    def configure(self, config):
        self.config.update(config)
        self.compacted |= 'compact' in config.get('cleanup.policy', '')

    def committer(self, group, partition):
        return self.committers.get((group, partition), UNKNOWN) if (group, partition) in self.commits else None

    def partition_of(self, key):
        return KEYS[key] % len(self.partitions)

    def append(self, key, values, state='committed'):
        p = self.partition_of(key)
        added = [Record(p, self.partitions[p].end + i, key, value, state) for i, value in enumerate(values)]
        self.records += added
        self.partitions[p].end += len(added)
        return added

    def is_trimmed(self, record):
        return record.offset < self.partitions[record.partition].start

    def visible(self):
        """The records for read_committed. An open transaction hides all behind its first."""
        found, blocked = [], set()
        for r in self.records:
            if r.state == 'open':
                blocked.add(r.partition)
            elif r.state == 'committed' and r.partition not in blocked and not self.is_trimmed(r):
                found.append(r)
        return found

    def newest(self):
        return list({(r.partition, r.key): r for r in self.visible()}.values())

    def required(self):
        """The visible records that compaction must keep."""
        if not self.compacted:
            return self.visible()
        return [r for r in self.newest() if not r.may_expire]

    def expected(self, seen):
        """The sorted rows of a whole read. Those that compaction may remove count if the read has them."""
        keys = {(row[0], row[2]) for row in seen}  # a tombstone must outlast its key's older records
        due = self.required() + [r for r in self.newest() if (r.partition, r.key) in keys]
        return sorted({r.row for r in due} | {r.row for r in self.visible()} & set(seen))


@dataclass
class Transaction:
    producer: tuple  # id and epoch
    records: list = field(default_factory=list)  # (topic, record)
    commits: dict = field(default_factory=dict)  # (topic, group, partition) → offset
    disturbed: bool = False  # one of its topics was deleted, so the broker may refuse to go on

    def topics(self):
        return {topic for topic, *_ in (*self.records, *self.commits)}


@dataclass
class View:
    source: Topic
    owner: str
    rows: list = field(default_factory=list)
    allowed: set = field(default_factory=set)  # the values that it could read while its owner had the permissions
    may_pause: bool = False


@dataclass
class Model:
    topics: dict = field(default_factory=dict)  # by name
    deleted: list = field(default_factory=list)  # restorable, the oldest first
    purged: list = field(default_factory=list)
    transaction: Transaction | None = None
    view: View | None = None
    agenda: Agenda | None = None
    unique: dict = field(default_factory=dict)  # (interface, name) → the job's offset, and its earliest time
    subjects: dict = field(default_factory=dict)  # name → the id of each version
    schemas: dict = field(default_factory=dict)  # id → schema
    denials: set = field(default_factory=set)  # bob's: (operation, topic)
    restricts: bool = False  # there are no ACLs, and bob was added at run time
    trusts_wrong_clock: bool = False  # a recovered node has no reading from before the clock's jump
    births: dict = field(default_factory=dict)  # where things expire: thing → the time at which it came
    ends: dict = field(default_factory=dict)  # there, (topic id, partition) → the end offsets that it has had

    def all_topics(self):
        return [*self.topics.values(), *self.deleted]

    def deletions(self, name):
        return [t for t in self.deleted if t.name == name]

    def may(self, user, operation, name):
        """Beside Kafka's operations there are PURGE, and COMMIT, whose name is (topic, group, partition)."""
        if user == 'admin':
            return True
        if self.restricts:
            return self.owners(operation, name) <= {user}
        return not self.denials & {(operation.replace('PURGE', 'DELETE'), n) for n in (name, '*')}

    def owners(self, operation, name):
        """The users to whom the things belong that the operation would delete or reset."""
        if operation == 'COMMIT':
            return {name[0].committer(*name[1:])} - {None}
        if operation not in ('DELETE', 'PURGE'):
            return set()

        if name == VIEW:
            return {self.view.owner}
        live = [self.topics[name]] if name in self.topics else []
        return {t.creator for t in live + self.deletions(name) * (operation == 'PURGE')}

    def create(self, name, partitions, config, creator='admin'):
        self.topics[name] = Topic(name, [Partition() for _ in range(partitions)], {}, creator=creator)
        self.topics[name].configure(config)
        return self.topics[name]

    def delete(self, name, final=False, replaced=False):
        topic = self.topics.pop(name)
        topic.replaced, topic.expendable = replaced, False
        (self.purged if final else self.deleted).append(topic)

        self.doubt_locks([topic])
        if self.transaction and topic in self.transaction.topics():
            self.transaction.disturbed = True

    def restore(self, topic):
        if topic.name in self.topics:
            self.delete(topic.name, replaced=True)

        self.deleted.remove(topic)
        self.topics[topic.name], topic.replaced, topic.undeleted = topic, False, True

    def purge(self, name):
        for topic in self.deletions(name):
            self.purge_one(topic)

    def purge_one(self, topic):
        self.deleted.remove(topic)
        self.purged.append(topic)

    def pending_commits(self):
        return self.transaction.commits if self.transaction else {}

    def commits(self, group):
        return {(t.name, p): at for t in self.topics.values() for (g, p), at in t.commits.items() if g == group}

    def commit(self, topic, group, partition, offset, user=UNKNOWN):
        """As in Kafka, it wins over an earlier commit of an open transaction."""
        earlier = None if user == UNKNOWN else topic.committer(group, partition)
        topic.committers[group, partition] = earlier or user
        topic.commits[group, partition] = offset
        topic.commit_counts[group, partition] += 1
        self.pending_commits().pop((topic, group, partition), None)

    def delete_group(self, group):
        for commits in self.pending_commits(), *(t.commits for t in self.all_topics()):
            for key in [key for key in commits if group in key]:
                del commits[key]

    def end_transaction(self, commit):
        ended, self.transaction = self.transaction, None
        for _, record in ended.records:
            record.state = 'committed' if commit else 'aborted'

        if commit:
            for key, offset in ended.commits.items():
                self.commit(*key, offset)

    def doubt_locks(self, topics=None):
        for topic in topics or self.all_topics():
            for record in topic.records:
                if record.job == 'locked':
                    record.job = 'unsure'
