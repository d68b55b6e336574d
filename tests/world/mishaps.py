"""Files are lost or damaged, and nodes start on old snapshots. The operator follows the manual.

Replicated records must stay. Others may be lost, but each loss must be reported."""

import copy
import fnmatch
import math
import random
import re
import time

import files
from ledger import MARK, TOPIC, node_of, problems
from membership import order, settle
from outages import AFTER, make_room, starts
from steps import operation
from verdicts import given, require, same

from lib import until, web
from lib.waiting import check_settled

BLOCK = 4096
DAMAGES = 'lose', 'flip', 'garble', 'zero', 'truncate'
PATTERNS = 'wal/*.wal', 'wal/*.wal', 'packs/*.pack', 'packs/*.pack', 'packs/*', 'wal/*', '*'
NOTED_S = 2  # "a log's last second": chronik-failures(7)
SCRUBBED_S = 5  # a start, and a pass over the ledger's packs


def damage(s, node, path, how):
    """Most of a file may be unused, so it mostly hits a record, and often one of the last."""
    marks = [mark.start() for mark in MARK.finditer(files.read(path))]
    at = random.choice(random.choice((marks, marks[-12:], [0], None)) or range(files.size(path)))
    start = at // BLOCK * BLOCK
    length = min(BLOCK, files.size(path) - start)
    s.brokers.note(node, f'FAULT {how} {path} at {at}')

    if how == 'lose':
        files.remove(path)
    elif how == 'truncate':
        files.truncate(path, start)
    elif how == 'flip':
        files.write(path, bytes([files.read(path)[at] ^ 1 << random.randrange(8)]), at)
    else:
        files.write(path, random.randbytes(length) if how == 'garble' else bytes(length), start)


def reveal_damage(s, node):
    """A reader finds damaged records. Only a scrub reads the packed entries that have none."""
    b, options = s.brokers, s.brokers.changed
    b.stop('stop', node)
    b.changed = options | {'log.scrub.interval.ms': 1000}
    b.start(node)
    b.changed = options

    time.sleep(SCRUBBED_S)
    s.ledger.audit(node)


def keep_one_intact(s, node):
    """Damage stays hidden until it is read. Before the last intact node is hit, another one repairs itself."""
    others = [other for other in s.ledger.spoilt if other != node]
    if len(others) == s.ledger.replicas - 1:
        reveal_damage(s, others.pop(0))
    s.ledger.spoilt = [*others, node]


def await_calm(s):
    """ "That repair needs both other replicas to be up": chronik-problems(7). A repair may begin at any time."""
    if not s.brokers.single:
        settle(s)
    time.sleep(NOTED_S)

    for node in s.brokers.founders if s.ledger.replicas > 1 else ():
        check_settled(web.metric(s.brokers.http(node), 'chronik_replicas_damaged') == 0, node)


def shut_down(s, node, how):
    given(not s.model.all_topics())
    make_room(s)
    if s.ledger.replicas > 1:
        keep_one_intact(s, node)

    s.wait(lambda: await_calm(s), 'a damaged replica is not repaired')
    if how == 'kill':
        s.brokers.kill(node, loss='none')
    else:
        s.brokers.stop(how, node)
    s.brokers.disk(node).sync()  # the marks of how far the log was synced await the kernel's write-back


def replace_directory(s, node, by):
    files.remove(s.brokers.path(node, 'data'))
    files.rename(by, s.brokers.path(node, 'data'))


def is_reported(said, partition, offset):
    """By fsck, or in a node's log."""
    lines = '\n'.join(re.findall(f'partition {partition} of topic {TOPIC}.*', said))
    ranges = [(int(first), int(last)) for first, last in re.findall(r'offsets (\d+) to (\d+)', lines)]
    ranges += [(int(first), int(first) + int(n) - 1) for n, first in re.findall(r'(\d+) offsets from (\d+)', lines)]
    ranges += [(int(first), math.inf) for first in re.findall(r'from offset (\d+) on', lines)]
    ranges += [(int(first), math.inf) for first in re.findall(r'which ends at offset (\d+)', lines)]
    return any(first <= offset <= last for first, last in ranges)


def accept_halt(s, node):
    """ "A node runs on outdated data" in chronik-problems(7)."""
    if s.ledger.replicas == 1 and not s.brokers.single and s.ledger.refusal() and 'node-halted' in problems(s, node):
        s.tolerates('sole_replica_halts')
        s.ledger.snapshots.clear()  # "The right directory must never return afterwards"
        accept = {'accept-loss': 'true'}
        s.wait(lambda: s.client('http', node).ask('POST /admin/recover', **accept), 'a loss cannot be accepted')
        until(lambda: not files.exists(s.brokers.path(node, 'data/halted')), 'an accepted halt does not end')

        # The node may have lost the end of a move too.
        if s.ledger.has_moved and s.ledger.refusal() and 'partition-leaderless' in problems(s, node):
            s.tolerates('leaderless_after_a_halt')
            s.wait(lambda: s.client('http', node).ask('POST /admin/recover', yes='true'), 'a recovery fails')


def write_off_reported(s, said):
    gone = s.ledger.missing()
    same([place for place in gone if not is_reported(said, *place)], [], 23, 'records are lost without a report')
    require(not gone or s.ledger.replicas == 1, 1, 'replicated records are lost', sorted(gone))
    if gone:
        s.tolerates('loss_is_reported')
    s.ledger.write_off(gone)


def go_past(s, epochs, node=1):
    """The sole replicas of a node that has started again have later leader epochs than those that clients knew."""
    if s.ledger.replicas > 1:
        return

    s.ledger.await_service()
    leaders = s.wait(lambda: s.ledger.client().leaders(TOPIC), 'the ledger has no leaders')
    reused = [p for p, epoch in enumerate(s.ledger.epochs()) if leaders[p] == node and epoch <= epochs[p]]
    same(reused, [], 5, 'a leader epoch is used again')


def serves(s, node):
    """Otherwise the node has refused to start or to read, and is down."""
    if not starts(s, node):
        return False

    accept_halt(s, node)
    if refusal := s.ledger.refusal():
        listed = problems(s, node)
        require('data-damaged' in listed, 22, 'a node refuses reads, and lists no damage', (listed, refusal))
        s.tolerates('damage_refuses_reads')
        s.brokers.stop('stop', node)
    return not refusal


def replace(s, node):
    s.ledger.snapshots.clear()
    files.remove(s.brokers.path(node, 'data'))
    s.brokers.start(node)
    order(s, 'replace', node)
    s.ledger.spoilt = [other for other in s.ledger.spoilt if other != node]


def repair(s, node, cut_after):
    b, anyway = s.brokers, ['anyway'] * (not s.brokers.single)
    code, said = b.fsck(node)
    require(code != 0, 23, 'fsck misses damage that stops a node', said)

    for word in 'cut', 'quarantine':
        if cut_after is not None:
            b.interrupt(node, cut_after, 'fsck', word, *anyway, '--data-dir', b.path(node, 'data'))
        code, said = b.fsck(node, word, *anyway)
    require(code == 0, 11, 'a repair fails', said)


def repair_unopened(s, node, path):
    """No reader opens a pack without records. If it cannot be opened, any later start may refuse reads of its empty offsets."""
    b = s.brokers
    b.stop('stop', node)
    logged = len(b.log(node))
    if re.search(f'{path.rpartition("/")[2]}(: .* says more| is missing)', b.fsck(node)[1]):
        repair(s, node, None)

    require(serves(s, node), 11, 'a node does not serve again')
    write_off_reported(s, b.log(node)[logged:])
    s.ledger.await_service()


def restore_identity(s, node, backup):
    """No repair makes this file. Only a single node has a spare, and each backup has it."""
    b, path = s.brokers, s.brokers.path(node, 'data/identity')
    advice = '`cp identity.copy identity`' if b.single else 'restore the file from a backup'
    code, said = b.fsck(node)
    require(code != 0 and advice in said, 23, 'fsck gives no advice for a damaged identity', said)

    files.remove(path)
    files.write(path, files.read(f'{path}.copy') if b.single else backup)


def restore_key(s, node, backup):
    """A node that needs no TLS may start with a damaged key, but fsck reports it."""
    if 'identity.pem is damaged. Restore it' in s.brokers.fsck(node)[1]:
        files.remove(path := s.brokers.path(node, 'data/identity.pem'))
        files.write(path, backup)


@operation(
    'mishaps', 8, which=(1, 2, 3), pattern=PATTERNS, how=DAMAGES, stop=('kill', 'stop'), cut_after=(None,) * 20 + AFTER
)
def spoil_file(s, which, pattern, how, stop, cut_after):
    """cut_after: the power fails at that call of each first repair."""
    b, node = s.brokers, node_of(s, which)
    data, epochs = b.path(node, 'data'), s.ledger.epochs()
    shut_down(s, node, stop)
    logged, spoilt = len(b.log(node)), None

    if paths := [path for path in fnmatch.filter(files.walk(data), f'{data}/{pattern}') if files.size(path) > 0]:
        intact = files.read(spoilt := random.choice(paths))
        damage(s, node, spoilt, how)
        if spoilt == f'{data}/identity.pem':
            restore_key(s, node, intact)

    if s.ledger.replicas > 1:
        if not starts(s, node) and s.tolerates('damaged_node_is_replaced'):
            replace(s, node)
    elif not serves(s, node):
        if spoilt == f'{data}/identity' and s.tolerates('identity_has_no_repair'):
            restore_identity(s, node, intact)
        else:
            repair(s, node, cut_after)
        require(serves(s, node), 11, 'a repaired node does not serve')

    s.start_nodes()
    write_off_reported(s, b.log(node)[logged:])
    s.ledger.await_service()
    go_past(s, epochs, node)

    is_unrepaired = spoilt and spoilt.endswith('.pack') and not files.exists(f'{spoilt}.damaged')
    if is_unrepaired and s.ledger.replicas == 1:
        repair_unopened(s, node, spoilt)


@operation('mishaps', weight=4, which=(1, 2, 3))
def take_snapshot(s, which):
    """Of the running node's volume."""
    node = node_of(s, which)
    given(not s.brokers.store and not s.ledger.snapshots)

    s.ledger.audit()
    files.remove(s.brokers.path(node, 'older'))
    files.copy(s.brokers.path(node, 'data'), s.brokers.path(node, 'older'))
    s.ledger.snapshots[node] = copy.deepcopy(s.ledger.logs)


@operation('mishaps', weight=3)
def start_on_snapshot(s):
    """A single node without a store continues from the snapshot's offsets. A cluster notices the loss."""
    given(node_of(s, 1) and s.ledger.snapshots and not s.model.all_topics())

    epochs = s.ledger.epochs()
    node, logs = s.ledger.snapshots.popitem()
    shut_down(s, node, 'kill')
    replace_directory(s, node, s.brokers.path(node, 'older'))
    logged = len(s.brokers.log(node))
    s.start_nodes()

    if s.brokers.single and s.tolerates('older_directory_reuses_offsets'):
        s.ledger.logs, s.ledger.outdated_cursor = logs, s.ledger.cursor
    accept_halt(s, node)
    write_off_reported(s, s.brokers.log(node)[logged:])
    if not s.brokers.single:
        go_past(s, epochs, node)
