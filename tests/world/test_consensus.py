"""Elections and replicas, while disks forget or get lost, and networks break."""

import pytest
from sequence import Sequence


def test_a_diverged_replica_is_repaired_after_many_elections():
    with Sequence(seeds=2, nodes=3) as s:
        s.diverge(elections=40)


def test_a_third_node_names_the_leaders_behind_a_cut():
    with Sequence(seeds=6, nodes=3) as s:
        s.cut_two()


@pytest.mark.parametrize('fault', ['kill', 'isolate'])
def test_a_failover_is_quick(fault):
    with Sequence(seeds=1, nodes=3) as s:
        s.fail_over(fault=fault, within_s=3)


@pytest.mark.parametrize('megabytes', [4, 100])
def test_a_replacement_warns_only_of_a_small_disk(megabytes):
    with Sequence(seeds=1, nodes=3) as s:
        s.replace_disk(megabytes=megabytes)


@pytest.mark.parametrize('first', [None, 'move'])
def test_a_move_outlasts_a_lost_disk(first):
    with Sequence(seeds=1, nodes=3) as s:
        for seed in range(4):
            s.storm(first=first, second='lose_in_move', seed=seed)


@pytest.mark.parametrize('fault', ['kill', 'lose_disk'])
def test_partitions_share_little_memory_without_a_stall(fault):
    with Sequence(seeds=1, nodes=3, options={'memory.bytes': '64MB', 'wal.budget.bytes': '8MB'}) as s:
        s.catch_up(fault=fault)
