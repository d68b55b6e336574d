"""Edges forward through broken connections to a Chronik that has the habits of other brokers."""

import pytest

from lib import client_python

client_python.need()
from edges import Edge, Target, check
from habits import EVENT_HUBS, REDPANDA, Habits

from lib.cutter import WAYS

OF_FOLLOWING = {'retention-by-arrival', 'roles'}


def forward_with_cuts(edge, line, apis):
    for way in WAYS:
        for api in apis:
            edge.drain()
            line.plan(api, way)
            edge.write()
            line.wait_for_cuts()

    edge.crash()
    edge.write()


@pytest.mark.parametrize('habits', [*zip(REDPANDA + EVENT_HUBS), REDPANDA, EVENT_HUBS], ids='+'.join)
def test_exactly_once(d, habits):
    with Target(d) as hq, Habits(hq.address, *habits) as line:
        hq.create('t', 3)
        with Edge(d, line.address) as edge:
            forward_with_cuts(edge, line, ('AddPartitionsToTxn', 'Produce', 'EndTxn'))
            check(hq, edge)

            assert edge.total('lost') == 0
            assert edge.total('resent') == 0 or 'no-markers' in habits  # an aborted receipt is gone there
            assert any(line.shown.values()) or set(habits) <= OF_FOLLOWING


@pytest.mark.parametrize('habits', [REDPANDA, EVENT_HUBS], ids='+'.join)
def test_at_least_once(d, habits):
    with Target(d) as hq, Habits(hq.address, *habits) as line:
        hq.create('t', 3)
        with Edge(d, line.address, delivery='at-least-once') as edge:
            forward_with_cuts(edge, line, ('Produce',))
            check(hq, edge, doubles=None)
