"""The shapes that a log takes as it ages, each as a topic of one single node. Of the set-ups, only `shards` applies.

    with shapes.built(d) as aged:
        for topic in aged.topics.values():              # modelled_topic.py
            assert read(aged.broker.kafka, topic.name) == topic.visible(read_committed=True)

The node goes through EVENTS once. A shape is a function that yields each event that it waits for. A restore or a cut
leaves a gap in every topic, so a shape names the event after which its topic is created. In the end, each topic must
be stored as its layout says. A restart or a compaction after that changes some layouts."""

import contextlib
import os
import pathlib
import shutil
import typing

from . import clock, links, setups, web
from .ctl import ctl
from .losses import LEAP
from .modelled_topic import EARLIEST_LOCAL, Topic
from .programs import clean_env, run
from .record_batches import GZIP
from .waiting import PATIENCE_S, check_status, until

PLAIN = {'remote.storage.enable': 'false'}
COMPACT = {'cleanup.policy': 'compact', 'delete.retention.ms': '0'}
TIERED = {'remote.storage.enable': 'true'}
LARGE = 600_000  # two such batches exceed the clients' default limit for a partition
PROMOTION_GAPS = 9  # a forced promotion leaves one gap, and two for each number that restores have taken
OPTIONS = [
    '--expiry-grace-ms=0',
    '--object-store-local-bytes=1',
    '--log-retention-check-interval-ms=100',
    '--group-initial-rebalance-delay-ms=0',
    '--offsets-topic-num-partitions=1',
    '--transaction-state-log-num-partitions=1',
    *['--shards=4'] * (setups.NAME == 'shards'),
]


class Shape(typing.NamedTuple):
    steps: typing.Callable
    layout: str
    configs: dict
    after: str | None
    is_mirror: bool


SHAPES = {}


def shape(layout, configs=PLAIN, after='restore', is_mirror=False):
    """layout: see Topic.check. A mirror's topic is at the link's source until the promotion."""

    def add(steps):
        name = 'mirror-' * is_mirror + steps.__name__.replace('_', '-')
        SHAPES[name] = Shape(steps, layout, configs, after, is_mirror)

    return add


# ---- retention and storage


@shape('data data')
def trimmed_inside_a_batch(t, aged):
    t.write('a b c d')
    t.write('e')
    t.trim(2)


@shape('')
def all_expired(t, aged):
    t.write('a b')
    yield 'repair'
    t.alter({'retention.ms': '1'})
    t.expect_start(2)
    t.alter({'retention.ms': '-1'})


@shape('data', after='erase')
def restored_topic(t, aged):
    t.write('a b')
    admin(t.broker, f'DELETE /admin/topics/{t.name}')
    admin(t.broker, f'POST /admin/deleted-topics/{t.name}/restore', {})


@shape('data data data', TIERED)
def store_packs_and_wal(t, aged):
    t.write('a b')
    yield 'seal'
    t.await_offset(EARLIEST_LOCAL, 2)
    t.alter({'remote.log.copy.disable': 'true'})
    packed = t.write('c d')
    yield 'promote'
    logged = t.write('e f')
    assert t.offset(EARLIEST_LOCAL) == 2 and aged.files_with(packed, 'packs') and aged.files_with(logged, 'wal')


# ---- transactions


def transact(t, *commits):
    for n, commit in enumerate(commits):
        t.begin(f'a b{n}')
        t.finish(commit)


@shape('data abort data commit')
def last_commit(t, aged):
    transact(t, False, True)


@shape('data commit data abort')
def last_abort(t, aged):
    transact(t, True, False)


@shape('data commit thinned commit', COMPACT)
def last_commit_compacted(t, aged):
    transact(t, True)
    t.begin('c -a')
    t.finish(commit=True)


@shape('data commit hole abort', COMPACT)
def last_abort_compacted(t, aged):
    transact(t, True, False)


@shape('hole data', COMPACT)
def expired_markers(t, aged):
    transact(t, True, False)
    t.write('a b0')


@shape('data', after='erase')
def trimmed_inside_an_open_transaction(t, aged):
    t.begin('a b c')
    t.trim(1)


@shape('data gap data', after='second_restore')
def gap_before_an_open_transaction(t, aged):
    t.write('a b')
    yield 'repair'
    t.begin('c d')


@shape('data empty data', COMPACT)
def empty_before_an_open_transaction(t, aged):
    end_with_tombstones(t)
    yield 'erase'
    t.begin('e f')


@shape('data hole data', COMPACT, after='repair')
def hole_before_an_open_transaction(t, aged):
    end_with_tombstones(t)
    t.begin('e f')


@shape('thinned data', COMPACT, after='repair')
def thinned_before_an_open_transaction(t, aged):
    t.write('a b c -c')
    t.begin('e f')


# ---- compaction


def end_with_tombstones(t, attributes=0):
    t.write('a b c d', attributes)
    t.write('-a -c', attributes)


@shape('data thinned', COMPACT)
def thinned_last(t, aged):
    t.write('a b')
    t.write('c d -a')


@shape('thinned', COMPACT)
def thinned_last_compressed(t, aged):
    t.write('a b c d -d -a', GZIP, padding=100)


@shape('thinned data', COMPACT)
def thinned_then_records(t, aged):
    t.write('a b c -c')
    yield 'erase'
    t.write('d e')


@shape('thinned', COMPACT | {'cleanup.policy': 'compact,delete'} | PLAIN)
def trimmed_after_the_last_record(t, aged):
    t.write('a b c -c')
    yield 'erase'
    t.trim(2)


@shape('data empty', COMPACT)
def empty_last(t, aged):
    end_with_tombstones(t)


@shape('data empty', COMPACT)
def empty_last_compressed(t, aged):
    end_with_tombstones(t, GZIP)


@shape('data empty data', COMPACT)
def empty_ends_the_packs(t, aged):
    end_with_tombstones(t)
    yield 'erase'
    t.write('e f')


@shape('hole empty', COMPACT)
def all_keys_deleted(t, aged):
    t.write('a b')
    t.write('-a -b')


@shape('thinned empty', COMPACT)
def erased_key(t, aged):
    erased = t.write('a b c')
    until(lambda: aged.files_with(erased, '*'), 'no file has the record')  # it may be on its way into a pack
    t.write('-c')
    yield 'erase'
    assert not aged.files_with(erased, '*')


# ---- restores


@shape('data gap', after='second_restore')
def gap_at_the_end(t, aged):
    t.write('a b c')


@shape('gap', after='second_restore')
def trimmed_inside_a_gap(t, aged):
    t.write('a b')
    yield 'restore'
    t.trim(LEAP // 2)


@shape('thinned gap', COMPACT, after='second_restore')
def thinned_then_gap(t, aged):
    t.write('a b c -c')


@shape('data commit data abort gap', after='second_restore')
def abort_then_gap(t, aged):
    transact(t, True, False)


@shape('data gap data', after='second_restore')
def gap_then_records(t, aged):
    t.write('a b')
    yield 'restore'
    t.write('c d')


@shape('data gap data', after='second_restore')
def gap_ends_the_packs(t, aged):
    t.write('a b')
    yield 'erase'
    t.write('c d')


@shape('data gap data', after='second_restore')
def gap_between_large_batches(t, aged):
    t.write('a', padding=LARGE)
    yield 'restore'
    t.write('b', padding=LARGE)


@shape('data gap gap', TIERED, after='first_restore')
def gaps_in_the_store(t, aged):
    t.write('a b')
    yield 'erase'
    t.await_offset(EARLIEST_LOCAL, t.end)


@shape('data gap gap gap gap', after='cut')
def gaps_at_the_end(t, aged):
    t.write('a b c')


@shape('data gap gap gap gap data', after='cut')
def gaps_then_records(t, aged):
    """The last offsets are beyond 2^32."""
    t.write('a b c')
    yield 'restore'
    t.write('d e')


# ---- repairs


@shape('data gap data gap gap gap gap', after=None)
def cut_wal(t, aged):
    t.write('a b')
    aged.lose(t, t.write('c', padding=10_000))
    t.end -= 1
    yield 'cut'
    t.write('d e')


@shape('data hole data')
def repaired_in_the_middle(t, aged):
    t.write('a b')
    aged.lose(t, t.write('c'))
    t.write('d e')


@shape('data hole empty')
def repaired_at_the_end(t, aged):
    t.write('a b')
    aged.lose(t, t.write('c'))
    aged.lose(t, t.write('d'))


# ---- links


@shape('data empty empty data' + ' gap' * PROMOTION_GAPS, COMPACT, after='erase', is_mirror=True)
def compacted(t, aged):
    """The link fills the hole before the source's empty batch. Kafka keeps such a batch for each idempotent producer."""
    end_with_tombstones(t)
    t.write('-a')
    yield 'compact_source'
    t.write('e f')


@shape('data' + ' gap' * PROMOTION_GAPS, {}, after='erase', is_mirror=True)
def forced(t, aged):
    t.write('a b c')


@shape('data data abort' + ' gap' * PROMOTION_GAPS, {}, after='erase', is_mirror=True)
def forced_in_a_transaction(t, aged):
    t.write('a b')
    t.begin('c d')


# ---- the node and its events


def admin(broker, request, body=None):
    status, response = web.ask(broker, request, {'X-API-Key': links.KEY}, body)
    check_status(200 if status == 202 else status, 200, response)
    return response


def compact_once(broker):
    admin(broker, 'POST /admin/compaction')
    until(lambda: admin(broker, 'GET /admin/compaction')['running'] is False, 'compaction does not end')


class Aged:
    """broker: a Daemon with the admin key links.KEY. topics: a shape's name → its Topic."""

    def __init__(self, directory, broker, source):
        self.data, self.store = f'{directory}/data', f'{directory}/store'
        self.broker, self.source = broker, source
        self.topics, self.doomed = {}, []

    def topics_at(self, broker):
        return [t for t in self.topics.values() if t.broker is broker]

    def files_with(self, record, folder):
        found = []
        for path in pathlib.Path(self.data).glob(f'{folder}/*'):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                found += [path] * (record.value in path.read_bytes())
        return found

    def lose(self, topic, record):
        """The next cut or repair finds the record damaged."""
        topic.records.remove(record)
        self.doomed.append(record)

    @contextlib.contextmanager
    def stopped_for(self, *command):
        assert self.broker.stop(timeout=PATIENCE_S) == 0
        yield
        done = run(*command, '--data-dir', self.data, env=self.broker.env, timeout=PATIENCE_S)
        assert done.returncode == 0, done
        self.broker.start()

    def cut(self):
        with self.stopped_for('fsck', 'cut'):
            record = self.doomed.pop()
            (path,) = self.files_with(record, 'wal')
            os.truncate(path, path.read_bytes().index(record.value))
        for t in self.topics.values():
            t.expect_gap()

    def restore(self, gaps=1):
        """A stop makes a backup, so no record is lost."""
        with self.stopped_for('backup', 'restore', f'file://{self.store}', '--yes'):
            shutil.rmtree(self.data)
        for t in self.topics.values():
            t.expect_gap(gaps)

    def first_restore(self):
        """The cut has used up a number."""
        self.restore(gaps=2)

    second_restore = restore

    def seal(self):
        compact_once(self.broker)

    def repair(self):
        self.broker.env = clean_env()  # the clock catches up
        with self.stopped_for('fsck', 'quarantine'):
            for record in self.doomed:
                for path in self.files_with(record, 'packs'):
                    path.write_bytes(path.read_bytes().replace(record.value, record.value.upper()))

    def compact(self, broker):
        """The first round removes overwritten records, and the second tombstones."""
        for _ in range(2):
            compact_once(broker)
        for t in self.topics_at(broker):
            if 'compact' in t.configs.get('cleanup.policy', ''):
                t.expect_compaction()

    def erase(self):
        self.compact(self.broker)
        for path in pathlib.Path(self.data).glob('packs/*.damaged'):
            path.unlink()
        # It exits with 3, since bytes remain in the batches that other shapes trim.
        ctl(self.broker.kafka, 'erase', '--admin-api-key', links.KEY, code=3, patience_s=PATIENCE_S)

    def compact_source(self):
        self.compact(self.source)

    def promote(self):
        link, mirrors = links.Link(self.broker, 'old'), self.topics_at(self.source)
        link.set(follow=','.join(t.name for t in mirrors))
        for t in mirrors:
            link.caught_up(t.name, {0: t.end})
            t.broker = self.broker

        until(lambda: link.command('promote', '*', force=True)['done'])
        for t in mirrors:
            if t.open_from is not None:
                t.expect_marker(commit=False)
            t.expect_gap(PROMOTION_GAPS)


EVENTS = 'cut first_restore second_restore restore seal repair erase compact_source promote'


def life(aged, name, topic_name, headers):
    """Yields the events that the shape waits for."""
    steps, _, configs, after, is_mirror = SHAPES[name]
    if after:
        yield after

    topic = aged.topics[name] = Topic(aged.source if is_mirror else aged.broker, topic_name, headers)
    topic.create(configs)
    yield from steps(topic, aged) or ()


@contextlib.contextmanager
def built(directory, *options, pattern='{}', headers=()):
    """Yields an Aged. pattern: turns a shape's name into its topic's. headers: pairs, for each record."""
    os.makedirs(f'{directory}/store')
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(links.other_side(f'{directory}/source', '--admin-api-key', links.KEY))
        flags = *OPTIONS, f'--object-store-url=file://{directory}/store', *links.flags('old', source.kafka), *options
        # Markers stay for ten minutes at least, so the node begins in the past.
        past = clock.faketime(FAKETIME='-20m', FAKETIME_DONT_FAKE_MONOTONIC='1')
        aged = Aged(directory, stack.enter_context(links.other_side(f'{directory}/data', *flags, env=past)), source)

        lives = [life(aged, name, pattern.format(name), headers) for name in SHAPES]
        awaited = {steps: next(steps) for steps in lives}
        for event in EVENTS.split():
            getattr(aged, event)()
            awaited |= {steps: next(steps, None) for steps in lives if awaited[steps] == event}
        assert not any(awaited.values())

        for name, topic in aged.topics.items():
            topic.check(SHAPES[name].layout)
        yield aged
