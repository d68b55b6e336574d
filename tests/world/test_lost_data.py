"""A node loses synced data: its last block, the end of its log, or all since a snapshot."""

import copy
import struct
import time

import files
from ledger import KB, TOPIC, problems
from membership import settle
from mishaps import BLOCK, NOTED_S, replace, replace_directory
from outages import has_ended, starts
from sequence import Sequence, scene

from lib import until, web
from lib.leaders import create, create_on

cluster = scene(nodes=3, ledger=3, options={'wal.budget.bytes': '8MB'})
tiered = scene(nodes=3, ledger=3, store=True, options={'object.store.local.bytes': 1, 'wal.rotation.ms': 1000})


def start(s, *nodes):
    for node in nodes:
        s.brokers.start(node)
    until(lambda: all(map(s.brokers.ready, nodes)), f'nodes {nodes} do not get ready')


def kill(s, *nodes):
    s.brokers.kill(*nodes or list(s.brokers.processes), loss='none')


def write(s, rounds=1, size=KB):
    """Returns the last entry."""
    s.ledger.await_service()
    for _ in range(rounds):
        s.wait(lambda: s.ledger.append(s.ledger.client(), size), 'the ledger takes no records')
    return max(s.ledger.entries())


def write_without(s, node):
    write(s)
    settle(s)
    kill(s, node)
    return write(s)


def block_of(s, node, entry):
    """The WAL file with this entry, and the start and end of its block."""
    (path,) = (
        p for p in files.walk(s.brokers.path(node, 'data/wal')) if p.endswith('.wal') and entry.value in files.read(p)
    )
    log, begin = files.read(path), BLOCK

    while (end := begin + struct.unpack_from('<I', log, begin + 36)[0]) <= log.index(entry.value):
        begin = end
    return path, begin, end


def start_unsure(s, node):
    b, logged = s.brokers, len(s.brokers.log(node))
    b.changed = {'http.port': (port := b.new_ports()[0])}
    b.start(node)
    b.changed = {}

    until(lambda: 'the last write to the log is incomplete' in b.log(node)[logged:], 'the log passes for whole')
    until(lambda: web.metric(f'127.0.0.1:{port}', 'chronik_replicas_unsure') > 0, 'no replica is unsure')


def catch_up(s, node):
    s.start_nodes()
    s.ledger.audit()
    settle(s)

    until(lambda: not files.exists(s.brokers.path(node, 'data/wal/torn')), 'the node stays unsure')
    assert web.metric(s.brokers.http(node), 'chronik_replicas_unsure') == 0
    assert 'some nodes are still down' not in s.brokers.log(node)


# A damaged last block looks like a torn write


def tear_last_block(s):
    """Only node 2 has that block then, and only node 2 is down. Later blocks would prove that it was synced."""
    write_without(s, 3)
    s.ledger.append(s.ledger.client(), partitions=[0])
    s.brokers.kill(1, 2, loss='all')

    last = max(s.ledger.entries())
    path, _, end = block_of(s, 1, last)
    files.write(path, b'?', files.read(path).index(last.value))
    files.write(path, bytes(files.size(path) - end), end)

    s.brokers.start(3)
    start_unsure(s, 1)
    return last


@cluster
def test_the_others_wait_for_the_node_with_a_torn_block(s):
    tear_last_block(s)
    s.brokers.kill(1, loss='all')  # its next start finds nothing torn
    start_unsure(s, 1)
    time.sleep(20)

    catch_up(s, 1)
    kill(s, 2)
    write(s)


@cluster
def test_the_wait_begins_with_the_second_node(s):
    tear_last_block(s)
    s.brokers.kill(1, 3, loss='all')
    start_unsure(s, 1)
    time.sleep(2 * 60)

    s.brokers.start(3)
    time.sleep(50)
    catch_up(s, 1)


@cluster
def test_they_do_not_wait_for_ever(s):
    last = tear_last_block(s)
    time.sleep(70)  # the ledger is newer than the checkpoint, so its replicas start only when the metadata has a leader
    assert s.ledger.client().leaders(TOPIC).count(-1) == 0
    s.brokers.said(1, 'some nodes are still down')

    s.ledger.logs[0].end -= 1
    assert list(s.ledger.missing().values()) == [last]

    s.ledger.write_off(s.ledger.missing())
    write(s)
    s.ledger.audit()


# The leader of an idle partition restarts at once, and its replica is damaged


def restart_at_once(s):
    s.load()
    time.sleep(30)
    node = s.ledger.client().leaders(TOPIC)[0]
    kill(s, node)
    s.brokers.disk(node).sync()

    record = next(iter(s.ledger.logs[0].entries.values())).value
    for path in files.walk(s.brokers.path(node, 'data/wal')):
        if record in files.read(path):
            files.write(path, b'?', files.read(path).index(record))

    s.start_nodes()
    time.sleep(10)
    assert s.ledger.takes(s.ledger.client())
    s.brokers.said(node, 'replica-damaged')


@scene(nodes=3, ledger=3, options={'shards': 1})
def test_an_idle_partition_replaces_a_damaged_leader(s):
    restart_at_once(s)


@scene(seeds=3, nodes=3, ledger=3, options={'shards': 4})
def test_it_does_so_on_any_shard(s):
    restart_at_once(s)


# Node 3 loses the end of its log, and starts with node 2, which never had it


def lose_log_end(s, is_zeroed):
    entry = write_without(s, 2)
    write(s)
    time.sleep(NOTED_S)
    kill(s)

    path, begin, _ = block_of(s, 3, entry)
    size = files.size(path)
    files.truncate(path, begin)
    files.truncate(path, size if is_zeroed else begin)

    s.brokers.start(2)
    start_unsure(s, 3)
    time.sleep(20)
    catch_up(s, 3)


@cluster
def test_a_truncated_log_elects_nobody(s):
    lose_log_end(s, is_zeroed=False)


@cluster
def test_a_zeroed_log_elects_nobody(s):
    lose_log_end(s, is_zeroed=True)


@cluster
def test_a_truncated_earlier_file_loses_nothing(s):
    """The node refuses to start, unless a pack has replaced the file."""
    path, begin, _ = block_of(s, 3, write_without(s, 2))
    c = s.ledger.client()
    while block_of(s, 3, max(s.ledger.entries()))[0] == path:
        s.ledger.append(c, 100 * KB, [0])
    kill(s)
    files.truncate(path, begin)

    s.brokers.start(2)
    if not starts(s, 3):
        assert 'cannot start' in s.brokers.log(3)
        start(s, 1)
    s.ledger.audit()


# Node 3 goes back to a snapshot


def snapshot(s):
    time.sleep(NOTED_S)
    s.ledger.audit()
    files.copy(s.brokers.path(3, 'data'), s.brokers.path(3, 'older'))
    s.ledger.snapshots[3] = copy.deepcopy(s.ledger.logs)


@cluster
def test_a_node_on_a_snapshot_is_told_and_catches_up(s):
    create(s.brokers, '_single', 3, 1)
    snapshot(s)
    write_without(s, 2)
    s.start_nodes()
    write_without(s, 3)

    replace_directory(s, 3, s.brokers.path(3, 'older'))
    catch_up(s, 3)
    assert 'node 3 has lost entries that it had synced' in s.brokers.log(1) + s.brokers.log(2)
    s.brokers.said(3, 'reports that this node has lost synced data')
    s.brokers.said(3, 'partitions whose only replica is here are halted')
    until(lambda: 'node-halted' in problems(s, 1) & problems(s, 3), 'the status is silent')

    kill(s, 1)
    write(s)
    s.ledger.audit()


def restart_only(s, *nodes):
    kill(s)
    start(s, *nodes)
    s.ledger.audit()


def go_on_without_node_1(s):
    """Nodes 2 and 3 cannot notice the loss."""
    time.sleep(NOTED_S)
    kill(s)
    replace_directory(s, 3, s.brokers.path(3, 'older'))
    s.ledger.logs, s.ledger.unsure = s.ledger.snapshots[3], {}
    start(s, 2, 3)


@cluster
def test_a_node_says_that_it_gives_up_committed_entries(s):
    write_without(s, 2)
    snapshot(s)
    write(s, 2)
    go_on_without_node_1(s)
    for _ in range(3):  # their terms pass node 1's
        restart_only(s, 2, 3)

    s.brokers.start(1)
    s.brokers.said(1, f'partition 0 of topic {TOPIC} gives up')


def diverge(s):
    """Node 1 cannot truncate entries that its checkpoint has as committed. Returns whether it runs after its return."""

    def checkpoints():
        return {name for name in files.names(s.brokers.path(1, 'data/wal')) if name.endswith('.checkpoint')}

    write(s)
    before = checkpoints()
    while len(checkpoints() - before) < 2:  # the first may have begun earlier
        write(s, 4, 40 * KB)
    evict(s, 1)

    go_on_without_node_1(s)
    write(s, 4)
    evict(s, 2)

    assert starts(s, 1) or 'replace-node 1' in s.brokers.log(1)
    s.ledger.audit()
    return not has_ended(s, 1)


def evict(s, node):
    if s.brokers.store:
        until(
            lambda: web.metric(s.brokers.http(node), 'chronik_store_evicted_bytes_total'), 'no records leave the disk'
        )


@cluster
def test_a_term_that_was_used_twice_is_noticed(s):
    snapshot(s)
    restart_only(s, 1, 3)
    assert not diverge(s)

    replace(s, 1)
    catch_up(s, 1)


@cluster
def test_a_node_with_higher_terms_is_not_elected(s):
    snapshot(s)
    restart_only(s, 1, 3)
    restart_only(s, 1, 3)
    assert not diverge(s)


@cluster
def test_a_node_with_more_metadata_does_not_get_ready(s):
    """Its commit index is above the leader's, but for other entries."""
    restart_only(s, 1, 3)
    snapshot(s)
    for name in 'abc':
        assert create_on(s.brokers, name, [1], 30000) == 0
    assert not diverge(s)


def copy_anew(s):
    """The metadata must not differ. A first upload changes it, and so does a node's first producer id."""
    write(s)
    evict(s, 1)
    restart_only(s, 1, 3)
    for node in 1, 3:
        s.wait(s.client('kafka', node).new_producer, 'a producer cannot start')
    snapshot(s)
    assert diverge(s)

    s.brokers.said(1, f'partition 0 of topic {TOPIC} has diverged')
    s.brokers.said(1, f'partition 0 of topic {TOPIC} is repaired')
    until(lambda: 1 in s.admin('kafka').leaders(TOPIC), 'node 1 does not lead again')
    s.ledger.audit()


@cluster
def test_a_diverged_partition_is_copied_anew(s):
    copy_anew(s)


@tiered
def test_a_partition_with_segments_of_both_logs_is_copied_anew(s):
    copy_anew(s)


def test_a_reader_notices_a_copy_of_a_running_node():
    with Sequence(seeds=1, ledger=1) as s:
        s.take_snapshot()
        s.load()
        s.tail()
        s.start_on_snapshot()
        s.load(rounds=12)
        s.tail()
