"""All nodes start again, also with other options or in another program. They pause. The clock jumps."""

import time

from brokers import CHECK_INTERVAL_MS
from steps import operation
from verdicts import given

from .transactions import new_producer

OPTIONS = (
    {},
    {'shards': 3},
    {'num.partitions': 2},
    {'auto.create.topics.enable': 'false'},
    {'undo.ms': 0},
    {'memory.bytes': '64MB'},
    {'default.searchable': 'true', 'wal.rotation.ms': 1000},
    {'object.store.local.bytes': 1, 'wal.rotation.ms': 1000},
)
STRICTER = {'log.retention.ms': 1}, {'log.retention.bytes': 1}, {'log.cleanup.policy': 'compact'}


def let_expiry_run():
    """Nothing shows a check that deletes nothing. On a slow machine this can miss a bug, but cannot fail."""
    time.sleep(3 * CHECK_INTERVAL_MS / 1000)


@operation('restarts', blames=8, how=('kill', 'stop'), options=OPTIONS, program=(None, None, 'chronikd', 'library'))
def restart(s, how, options, program=None):
    s.brokers.stop(how)
    s.brokers.changed = options
    if program and s.brokers.program != 'release':
        s.brokers.program = program
    s.start_nodes()


@operation('restarts', weight=1, blames=8, options=STRICTER)
def start_by_mistake(s, options):
    """Stricter options wait for a day: "Grace period" in chronik.toml(5). The operator takes them back before."""
    former = s.brokers.changed
    if s.model.view and 'log.cleanup.policy' in options:
        s.model.view.may_pause = True

    restart(s, 'stop', former | options)
    let_expiry_run()
    restart(s, 'stop', former)


@operation('restarts', weight=1, seconds=(0.7, 2.2), count=(1, 2, 3))
def pause(s, seconds, count):
    """Some nodes stand still. In a cluster, leaders may change meanwhile."""
    nodes = sorted(s.brokers.processes)[:count]
    for node in nodes:
        s.brokers.pause(node)
    time.sleep(seconds)
    for node in nodes:
        s.brokers.resume(node)

    if not s.brokers.single:
        s.model.doubt_locks()


@operation('clock', weight=1, days=(30, 0))
def set_clock(s, days):
    """The skipped time counts for no age during the grace period."""
    given(s.brokers.clock)
    s.brokers.note_clock(days * 86400)
    s.brokers.clock.set(days=days)
    let_expiry_run()

    s.is_clock_ahead = days > 0
    s.model.trusts_wrong_clock &= s.is_clock_ahead
    s.model.doubt_locks()
    if s.model.transaction:  # it may time out from now on
        new_producer(s)
