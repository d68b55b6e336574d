"""Lost files, repairs, and copies of a directory."""

from mishaps import write_off_reported
from mixups import cut
from sequence import Sequence, scene


def test_a_moved_partition_outlasts_its_mislaid_pack():
    with Sequence(seeds=1, nodes=3, ledger=1, options={'wal.rotation.size': '2MB'}) as s:
        for which in 1, 2:
            s.move_ledger(which=which)
        s.mislay_packs(which=2)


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


def go_on(s):
    """Nobody has to accept the loss."""
    s.start_nodes()
    s.ledger.await_service()
    write_off_reported(s, s.brokers.log(1))


@scene(nodes=3, ledger=1, options={'shards': 3})
def test_a_repair_in_a_cluster_uses_no_offset_again(s):
    cut(s, b'<entry ', b'<entry ')
    go_on(s)


@scene(seeds=8, nodes=3, ledger=1)
def test_a_partition_whose_creation_is_cut_off_uses_no_offset_again(s):
    cut(s, b'_ledger')
    go_on(s)


@scene(nodes=3, ledger=1)
def test_a_repair_warns_of_a_gap_in_the_metadata(s):
    cut(s, b'_ledger', b'_ledger')
    assert "this node's metadata may differ from the others'" in s.brokers.log(1)
