"""Files are lost or damaged, and nodes start on old snapshots. The operator follows the manual.

Replicated records must stay. Others may be lost, but each loss must be reported."""

import copy
import fnmatch
import math
import random
import re
import time

import files
from ledger import MARK, node_of, problems
from membership import order, settle
from outages import AFTER, make_room, resume, starts
from steps import operation
from verdicts import Refused, given, require, same

BLOCK = 4096
DAMAGES = 'lose', 'flip', 'garble', 'zero', 'truncate'
PATTERNS = 'wal/*.wal', 'wal/*.wal', 'packs/*.pack', 'packs/*.pack', 'packs/*', 'wal/*', '*'
NOTED_S = 2  # "a log's last second": chronik-failures(7)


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


def shut_down(s, node, how):
    given(not s.model.all_topics())
    make_room(s)
    if not s.brokers.single:
        settle(s)

    time.sleep(NOTED_S)
    if how == 'kill':
        s.brokers.kill(node, loss='none')
    else:
        s.brokers.stop(how, node)


def replace_directory(s, node, by):
    files.remove(s.brokers.path(node, 'data'))
    files.rename(by, s.brokers.path(node, 'data'))


def reported(said):
    """The ranges of offsets that fsck calls lost. It names streams, which a client cannot tell apart."""
    ranges = [(int(first), int(last)) for first, last in re.findall(r'offsets (\d+) to (\d+)', said)]
    ranges += [(int(first), int(first) + int(n) - 1) for n, first in re.findall(r'(\d+) offsets from (\d+)', said)]
    ranges += [(int(first), math.inf) for first in re.findall(r'from offset (\d+) on', said)]
    return ranges + [(0, math.inf)] * ('whatever was created in the lost blocks' in said)


def serves_all(s, node):
    """Otherwise the node has refused to start or to read, and is down."""
    if not starts(s, node):
        return False

    try:
        s.ledger.audit()
    except Refused as e:
        time.sleep(5)
        require(problems(s), 22, 'a node refuses reads, and lists no problem', e)
        s.brokers.stop('stop', node)
    return node in s.brokers.processes


def repair(s, node, cut_after):
    """Returns fsck's messages, or None if it refuses."""
    b, anyway = s.brokers, ['anyway'] * (not s.brokers.single)
    code, said = b.fsck(node)
    require(code != 0, 23, 'fsck misses damage that stops a node', said)

    for word in 'cut', 'quarantine':
        if cut_after is not None:
            said += b.interrupt(node, cut_after, 'fsck', word, *anyway, '--data-dir', b.path(node, 'data'))
        code, more = b.fsck(node, word, *anyway)
        said += more
    return said if code == 0 else None


def accept_repair(s, said):
    s.start_nodes()
    gone, ranges = s.ledger.missing(), reported(said)
    silent = [place for place in gone if not any(first <= place[1] <= last for first, last in ranges)]
    same(silent, [], 23, 'a repair loses records that it does not report')

    s.ledger.write_off(gone)


@operation(
    'mishaps', 8, which=(1, 2, 3), pattern=PATTERNS, how=DAMAGES, stop=('kill', 'stop'), cut_after=(None,) * 20 + AFTER
)
def spoil_file(s, which, pattern, how, stop, cut_after):
    """cut_after: the power fails at that call of each first repair."""
    b, node = s.brokers, node_of(s, which)
    data, intact = b.path(node, 'data'), b.path(node, 'intact')
    shut_down(s, node, stop)
    files.copy(data, intact)

    if paths := [path for path in fnmatch.filter(files.walk(data), f'{data}/{pattern}') if files.size(path) > 0]:
        damage(s, node, random.choice(paths), how)

    if s.ledger.replicas > 1:
        if not starts(s, node):
            files.remove(data)
            b.start(node)
            order(s, 'replace', node)
    elif not serves_all(s, node):
        if said := repair(s, node, cut_after):
            accept_repair(s, said)
        else:
            replace_directory(s, node, intact)

    files.remove(intact)
    s.ledger.snapshots.clear()
    resume(s)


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
    given(node_of(s, 1) and s.ledger.snapshots)
    node, logs = s.ledger.snapshots.popitem()
    shut_down(s, node, 'kill')
    replace_directory(s, node, s.brokers.path(node, 'older'))
    s.start_nodes()

    time.sleep(5)
    if s.brokers.single:
        s.ledger.logs = logs
    elif 'node-halted' in problems(s, node):
        accept = {'accept-loss': 'true'}
        s.wait(lambda: s.client('http', node).ask('POST /admin/recover', **accept), 'a loss cannot be accepted')

        gone = s.ledger.missing()
        kept = [(p, offset) for p, offset in gone if offset in logs[p].entries or s.ledger.replicas > 1]
        same(kept, [], 1, 'the ledger lacks records')
        s.ledger.write_off(gone)
    s.ledger.audit()
