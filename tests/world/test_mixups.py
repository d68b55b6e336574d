"""Lost files, repairs, and copies of a directory."""

import time

import files
import pytest
from brokers import KEY
from mishaps import BLOCK, NOTED_S, accept_halt, repair, repair_unopened, write_off_reported
from mixups import cut
from sequence import Sequence, scene

from lib import messages, raw, until, web


def test_a_moved_partition_outlasts_its_mislaid_pack():
    with Sequence(seeds=1, nodes=3, ledger=1, options={'wal.rotation.size': '2MB'}) as s:
        for which in 1, 2:
            s.move_ledger(which=which)
        s.mislay_packs(which=2)


@pytest.mark.parametrize('how', ['lose', 'truncate'])
def test_a_partition_whose_move_is_cut_off_goes_on(how):
    with Sequence(seeds=1, nodes=3, ledger=1) as s:
        s.move_ledger(which=3)
        s.spoil_file(which=3, pattern='wal/*.wal', how=how)


def test_a_snapshot_from_before_the_store_is_refused():
    with Sequence(seeds=1, ledger=1) as s:
        s.join_store_on_snapshot()


def test_a_mix_of_directories_is_named():
    with Sequence(seeds=1, ledger=1) as s:
        for runs in 1, 4:
            s.copy_over_data(runs=runs)


def test_an_accepted_snapshot_uses_no_offset_again():
    with Sequence(seeds=1, ledger=1) as s:
        s.take_snapshot()
        s.load()
        s.tail()
        s.accept_snapshot()
        s.tail()


@scene(ledger=1)
def test_a_damaged_pack_without_records_is_repaired(s):
    """A repair makes such a pack. Only the catalog still describes it."""
    s.load()
    s.reboot(how='stop')
    s.brokers.stop('stop')
    for path in (packs := pack_files(s)):
        files.remove(path)
    repair(s, 1, None)
    go_on(s)

    s.brokers.stop('stop')
    empty = min(set(pack_files(s)) - set(packs))
    files.write(empty, bytes(BLOCK), files.size(empty) - BLOCK)
    go_on(s)

    repair_unopened(s, 1, empty)
    assert files.exists(f'{empty}.damaged')


def pack_files(s):
    return [path for path in files.walk(s.brokers.path(1, 'data/packs')) if path.endswith('.pack')]


def go_on(s):
    """Nobody has to accept the loss."""
    s.start_nodes()
    s.ledger.await_service()
    write_off_reported(s, s.brokers.log(1))


@scene(nodes=3, ledger=1, options={'shards': 3})
def test_a_repair_in_a_cluster_uses_no_offset_again(s):
    cut(s, b'<entry ', b'<entry ')
    go_on(s)


def lose_end_unseen(s):
    """All nodes stop, so no other one knows how long the log of node 1 was."""
    s.load()
    time.sleep(NOTED_S)
    s.brokers.kill(1, 2, 3, loss='none')

    (path,) = (p for p in files.walk(s.brokers.path(1, 'data/wal')) if b'<entry ' in files.read(p))
    files.truncate(path, files.read(path).rindex(b'<entry ') // BLOCK * BLOCK)


@scene(nodes=3, ledger=1, options={'shards': 3})
def test_a_log_that_knows_of_its_lost_end_halts_its_sole_replicas(s):
    lose_end_unseen(s)
    for _ in range(2):  # the first start overwrites the proof
        s.start_nodes()
        time.sleep(NOTED_S)
        s.brokers.kill(1, 2, 3)

    s.start_nodes()
    accept_halt(s, 1)
    go_on(s)


@scene(nodes=3, ledger=1)
def test_fsck_reports_that_end(s):
    lose_end_unseen(s)
    repair(s, 1, None)
    go_on(s)


@scene(seeds=8, nodes=3, ledger=1)
def test_a_partition_whose_creation_is_cut_off_uses_no_offset_again(s):
    cut(s, b'_ledger')
    go_on(s)


@scene(seeds=3, nodes=3, ledger=1)
def test_a_repair_warns_of_a_gap_in_the_metadata(s):
    cut(s, b'_ledger', b'_ledger')
    assert 'so that this one can copy their metadata' in s.brokers.log(1)
    go_on(s)
    s.brokers.said(1, 'the metadata is repaired')


# ---- fsck loses an option of a topic ----

RETENTION = '987654321'


def lose_option(s, *nodes):
    """Leaves all nodes down."""
    api = s.admin('kafka')
    s.wait(lambda: api.create('t', 1, {}), 'no topic')
    s.wait(lambda: api.configure('t', {'retention.ms': RETENTION}), 'no option')
    s.wait(lambda: api.create('later', 1, {}), 'no topic')
    time.sleep(NOTED_S)
    s.brokers.kill(1, 2, 3, loss='none')

    for node in nodes:
        s.brokers.disk(node).sync()
        (path,) = (p for p in files.walk(s.brokers.path(node, 'data/wal')) if RETENTION.encode() in files.read(p))
        files.write(path, b'?', files.read(path).index(RETENTION.encode()))
        assert s.brokers.fsck(node, 'cut', 'anyway')[0] == 0


def start(s, *nodes, after_s=0):
    for node in nodes:
        s.brokers.start(node)
    time.sleep(after_s)
    until(lambda: all(map(s.brokers.ready, s.brokers.processes)))


def has_option(s, node):
    asked = [{'ResourceType': 2, 'ResourceName': 't', 'ConfigurationKeys': ['retention.ms']}]
    c = raw.Connection(s.brokers.address_of(node))
    return RETENTION in str(messages.call(c, 'DescribeConfigs', 1, Resources=asked))


@scene(seeds=3, nodes=3, options={'shards': 2})
def test_a_repaired_node_waits_for_the_metadata_of_the_others(s):
    lose_option(s, 1)
    s.brokers.start(1)
    time.sleep(200)
    s.brokers.start(2)
    time.sleep(40)
    s.brokers.stop('stop', 1)

    start(s, 1, 3)
    assert has_option(s, 1) and 'no leader for a minute' not in s.brokers.log(1)


@scene(seeds=4, nodes=3)
def test_it_gets_the_metadata_from_a_node_that_needs_its_vote(s):
    lose_option(s, 1)
    start(s, 1, 2, after_s=60)
    assert has_option(s, 1) and has_option(s, 2) and 'goes on without' not in s.brokers.log(1)


@scene(seeds=4, nodes=3)
def test_two_repaired_nodes_get_the_metadata_from_the_third(s):
    lose_option(s, 1, 2)
    start(s, 1, 2, 3, after_s=60)
    assert all(has_option(s, node) for node in (1, 2, 3))


@scene(nodes=3)
def test_a_cluster_goes_on_without_an_entry_that_all_have_lost(s):
    lose_option(s, 1, 2, 3)
    start(s, 1, 2, 3, after_s=90)
    assert not any(has_option(s, node) for node in (1, 2, 3))

    for node in 1, 2, 3:
        s.brokers.said(node, 'check topics, options, users and ACLs')
        s.brokers.said(node, 'the metadata is repaired')


@scene(nodes=3)
def test_a_repaired_node_can_be_the_last_survivor(s):
    lose_option(s, 1)
    s.brokers.changed = {'http.port': (port := s.brokers.new_ports()[0])}
    s.brokers.start(1)
    time.sleep(10)

    status, response = web.ask(f'127.0.0.1:{port}', 'POST /admin/recover?lost=2,3&yes=true', {'X-API-Key': KEY})
    assert status == 200, response
    start(s)
    s.brokers.said(1, 'goes on without the entries')
    assert 'later' in s.wait(s.admin('kafka').topics, 'no leaders')
