"""The faults of disks that must lose nothing: power cuts, failed calls, hangs and slowness. Each strikes under load."""

import errno
import time

from disks import CHANGES, NAME, READ, SYNC, WRITE
from ledger import KB, node_of, problems
from steps import operation
from verdicts import given, require

from lib import until

MINUTE = 60
EXIT_START, EXIT_STORAGE = 1, 3
CALLS = {'change': CHANGES, 'sync': SYNC, 'write': WRITE, 'name': NAME, 'read': READ}
AFTER = 0, 1, 2, 3, 4, 5, 7, 10, 13, 17, 22, 30, 45  # so many calls pass before the fault
OPTIONS = (
    {},
    {'shards': 3},
    {'wal.rotation.size': '10MB'},
    {'wal.rotation.size': '500KB'},
    {'object.store.local.bytes': 1},
    {'object.store.upload.rate': '50KB'},
    {'object.store.upload.rate': '200KB'},
    {'object.store.backup.keep.ms': '2h'},
)


def make_room(s):
    """ "Free space before you restart a node": chronik-problems(7)."""
    s.ledger.is_refused = False
    for disk in s.brokers.disks.values():
        disk.resize()


def has_ended(s, node):
    """A node may end because of its disk, with a message. It is down then."""
    b = s.brokers
    if node in b.processes and b.processes[node].poll() is not None:
        code = b.processes.pop(node).returncode
        require(code in (EXIT_START, EXIT_STORAGE), 11, 'a node ends without an error', code)
        s.tolerates('node_ends_with_its_disk')
    return node not in b.processes


def starts(s, node, or_else=lambda: False):
    """Returns whether the node runs, once it is ready or `or_else` holds."""
    s.brokers.start(node)
    until(lambda: has_ended(s, node) or or_else() or s.brokers.ready(node), 'a node neither starts nor ends')
    return not has_ended(s, node)


def provoke(s, node, disk, during):
    """Keeps the node busy until the disk's fault strikes, for a while at most."""
    if during == 'start':
        starts(s, node, lambda: disk.strikes)
        return

    c = s.ledger.client()
    if disk is s.brokers.store_disk:
        s.client('http', node).ask('POST /admin/backup')
    for _ in range(16):
        if not disk.strikes:
            s.ledger.takes(c, 20 * KB)


def prepare(s, which, of, during='load'):
    """Returns the node and the disk. The model's transaction must not time out meanwhile."""
    node = node_of(s, which)
    given((of == 'node' or s.brokers.store) and not (s.model.transaction and time.monotonic() > 10 * MINUTE))

    make_room(s)
    if during == 'start':
        s.brokers.kill(node)
    return node, s.brokers.disk(node) if of == 'node' else s.brokers.store_disk


def resume(s):
    s.client.cache_clear()
    s.start_nodes()
    s.ledger.await_service()
    s.ledger.audit()


PLACES = {'which': (1, 2, 3), 'of': ('node', 'node', 'store'), 'after': AFTER}
DURING = 'load', 'load', 'start'


@operation('ledger', blames=8, how=('kill', 'stop'), options=OPTIONS)
def reboot(s, how, options):
    node_of(s, 1)
    make_room(s)
    s.brokers.stop(how)
    s.brokers.changed = options
    s.start_nodes()


@operation('outages', 6, 8, calls=('change', 'sync', 'name'), during=DURING, everywhere=(False, True), **PLACES)
def power_fails(s, which, of, calls, after, during, everywhere):
    """The disk hangs first, so the power fails within that call."""
    b, (node, disk) = s.brokers, prepare(s, which, of, during)
    disk.hang(CALLS[calls], after)
    provoke(s, node, disk, during)

    b.cut_power(*(list(b.processes) if everywhere else [node]))
    if b.store and not b.processes:
        b.store_disk.crash('some')
    disk.heal()
    resume(s)


@operation('outages', 6, 8, calls=tuple(CALLS), during=DURING, count=(1, 1, 3, 1000), error=('EIO', 'ENOSPC'), **PLACES)
def calls_fail(s, which, of, calls, after, during, count, error):
    """The node goes on, or ends with an error. One failed call is no damage."""
    node, disk = prepare(s, which, of, during)
    logged = len(s.brokers.log(node))
    disk.fail(CALLS[calls], after, count, errno.EIO if calls == 'read' else getattr(errno, error))
    provoke(s, node, disk, during)

    time.sleep(2)
    disk.heal()
    time.sleep(1)
    until(lambda: has_ended(s, node) or (s.brokers.ready(node) and s.ledger.takes(s.ledger.client())), 'no service')

    if has_ended(s, node):
        require(of == 'node' or during == 'start', 11, 'a node ends because of its store')
        s.brokers.disk(node).crash('some' if after % 2 else 'none')
    resume(s)

    said = s.brokers.log(node)[logged:]
    require(count > 1 or '[data-damaged]' not in said, 22, 'one failed call is taken for damage', said)

    if 'data-damaged' in problems(s, node) and s.tolerates('damage_stays_until_a_restart'):
        s.brokers.stop('stop', node)
        resume(s)
        require('data-damaged' not in problems(s, node), 22, 'a restart on a sound disk leaves damage')


@operation('outages', blames=8, calls=tuple(CALLS), seconds=(None, None, 0.05, 4), **PLACES)
def disk_stalls(s, which, of, calls, after, seconds):
    """seconds: each fsync takes so long. None: the calls hang."""
    node, disk = prepare(s, which, of)
    if seconds:
        disk.slow(seconds)
    else:
        disk.hang(CALLS[calls], after)
    provoke(s, node, disk, 'load')

    end = time.monotonic() + MINUTE
    while disk.strikes and not problems(s):
        if s.ledger.takes(s.ledger.client()) and seconds:
            break
        require(time.monotonic() < end, 22, 'a node stalls for a minute, and lists no problem')
        time.sleep(1)

    disk.heal()
    resume(s)
