"""Metadata lists an ended node until producers of librdkafka have found their groups' new coordinators. README.md says why."""

import contextlib

import pytest

from lib import client_python

client_python.need()
from committers import count_hangs

from lib import Cluster

LISTED_S = 9  # from the node's last heartbeat
SILENCE_S = 2  # the greatest age of that heartbeat at the kill


@pytest.mark.parametrize('in_order', [False, True], ids=['kill', 'stop'])
def test_no_producer_hangs_after_a_nodes_end(folder, in_order):
    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        cluster.start_all()
        hung, listed_s = count_hangs(cluster, 2, [f'group-{n}' for n in range(30)], in_order)
    assert listed_s > LISTED_S - SILENCE_S, f'the node left Metadata after {listed_s:.1f} s, and {hung} producers hang'
    assert hung == 0, f'STUCK {hung} producers in send_offsets_to_transaction'
