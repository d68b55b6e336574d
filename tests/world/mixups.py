"""The operator mislays files, or mixes up copies of a directory. Nothing may be destroyed before that is put right."""

import fnmatch
import time

import files
from aging import GAP_MIN
from ledger import KB, TOPIC, node_of
from membership import settle
from mishaps import BLOCK, go_past, repair, replace_directory, shut_down
from outages import resume, starts
from steps import operation
from verdicts import given, require

from lib import copies, until


def run_briefly(s, node, changed=None, writes=0):
    """Returns whether it starts. The ledger does not note these records."""
    b = s.brokers
    usual, b.changed = b.changed, b.changed | (changed or {})
    has_started = starts(s, node)
    b.changed = usual

    if has_started:
        for _ in range(writes):
            with copies.connection(b, node) as c:
                c.create_topic(f'_other{next(s.numbers)}')
        time.sleep(5)
        b.stop('stop', node)
    return has_started


@operation('mishaps', weight=1, which=(1, 2, 3))
def move_ledger(s, which):
    """Its first partition is large enough to arrive as a pack with a source."""
    node = node_of(s, which)
    given(not s.brokers.single and s.ledger.replicas == 1 and not s.ledger.snapshots)
    s.ledger.await_service()
    c = s.ledger.client()
    for _ in range(20):
        s.wait(lambda: s.ledger.append(c, 500 * KB, [0]), 'the ledger takes no records')

    with copies.connection(s.brokers, node) as admin:
        copies.reassign(admin, node, TOPIC)
    s.ledger.has_moved = True
    until(lambda: c.leaders(TOPIC)[0] == node, 'a partition does not move')
    settle(s)


@operation('mishaps', weight=2, which=(1, 2, 3))
def mislay_packs(s, which):
    """The catalog and the rosters are lost. Packs with a source come back after two starts."""
    b, node = s.brokers, node_of(s, which)
    given(s.ledger.replicas == 1)
    shut_down(s, node, 'kill')

    paths = files.walk(b.path(node, 'data/packs'))
    packs = {p: files.read(p) for p in paths if p.endswith('.pack') and p.removesuffix('pack') + 'wal' in paths}
    for path in *packs, *fnmatch.filter(paths, '*/catalog*'), *fnmatch.filter(paths, '*.roster'):
        files.remove(path)
    for _ in range(2):
        run_briefly(s, node)

    for path, content in packs.items():
        files.write(path, content)
    resume(s)


@operation('mishaps', weight=2, counts=(False, True))
def accept_snapshot(s, counts):
    """With the operator's consent, a single node uses no offset again. counts: the consent has a number of gaps."""
    given(node_of(s, 1) and s.brokers.single and s.ledger.snapshots)
    lacking = max(
        (now.end - old.end + GAP_MIN) // (2 * GAP_MIN) for old, now in zip(s.ledger.snapshots[1], s.ledger.logs)
    )
    given(counts or not (lacking and s.tolerates('skips_an_earlier_gap')))

    epochs = s.ledger.epochs()
    _, logs = s.ledger.snapshots.popitem()
    shut_down(s, 1, 'kill')
    replace_directory(s, 1, s.brokers.path(1, 'older'))
    if s.brokers.fsck(1)[0] != 0:  # a start bears some damage that accept-loss refuses
        repair(s, 1, None)
    files.write(s.brokers.path(1, 'data/accept-loss'), b'%d\n' % (lacking + 1) if counts else b'')

    for log, lost in zip(logs, s.ledger.logs):
        log.end = lost.end
    s.ledger.logs = logs
    resume(s)
    go_past(s, epochs)


def spoil_log(s, first, last=None):
    """Node 1 stops, and loses the blocks from the bytes `first` to `last`, or all but the final one."""
    s.ledger.await_service()
    shut_down(s, 1, 'kill')
    (path,) = (p for p in files.walk(s.brokers.path(1, 'data/wal')) if p.endswith('.wal') and first in files.read(p))
    log = files.read(path)

    behind = log.rindex(last) + BLOCK if last else len(log.rstrip(b'\0'))
    begin, end = log.index(first) // BLOCK * BLOCK, behind // BLOCK * BLOCK
    files.write(path, b'?' * (end - begin), begin)


def cut(s, first, last=None):
    spoil_log(s, first, last)
    repair(s, 1, None)


def fork(s):
    """Stops the single node, and returns the paths of two copies of its directory."""
    given(node_of(s, 1) and s.brokers.single and not s.brokers.store)
    shut_down(s, 1, 'stop')
    paths = [s.brokers.path(1, name) for name in ('first', 'second')]
    for path in paths:
        files.remove(path)
        files.copy(s.brokers.path(1, 'data'), path)
    return paths


@operation('mishaps', weight=1, runs=(4, 1, 2), opens=(1, 3))
def copy_over_data(s, runs, opens):
    data, backup = fork(s)
    for _ in range(runs):
        run_briefly(s, 1, {'data.dir': data}, writes=9)
    for _ in range(opens):
        run_briefly(s, 1, {'data.dir': backup})

    files.copy(backup, data)
    _, said = s.brokers.run(1, 'fsck', '--data-dir', data)
    require('copied over' in said, 23, 'fsck misses a mix of two directories', said)
    resume(s)


@operation('mishaps', weight=1, runs=(4, 0, 1))
def join_store_on_snapshot(s, runs):
    """The snapshot is from before the first store, and runs without it at first."""
    data, snapshot = fork(s)
    files.make_directory(path := s.brokers.path(1, f'store{next(s.numbers)}'))
    store = {'object.store.url': f'file://{path}', 'object.store.tiering': 'false'}
    store['object.store.upload.rate'] = '0'  # Only a finished backup shows that the snapshot is older.
    require(run_briefly(s, 1, store | {'data.dir': data}, writes=1), 11, 'a node cannot get its first store')

    for path in [data, snapshot] * runs:
        run_briefly(s, 1, {'data.dir': path}, writes=1)
    require(not run_briefly(s, 1, store | {'data.dir': snapshot}), 5, 'a node starts on an older directory')
    require(run_briefly(s, 1, store | {'data.dir': data}), 11, 'the right directory is refused')
    resume(s)
