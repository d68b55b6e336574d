"""A node begins under a clock that is far ahead, so it has no reason to doubt that clock."""

import pytest
from sequence import Sequence


@pytest.mark.parametrize('restarts', [False, True])
def test_a_correction_survives_a_power_cut(restarts):
    with Sequence(seeds=1, clock=True, store=True) as s:
        s.set_clock()
        s.produce(via='http')
        s.back_up()
        s.recover()

        s.set_clock(days=0)
        if restarts:
            s.restart()
        s.create(topic='t2', config={'retention.ms': '172800000'})
        s.produce(topic='t2')
        s.produce_once(via='http')

        s.set_clock()
        s.restart()
        s.retry(via='http')


def test_a_recovered_node_ages_a_producer_by_its_wrong_clock():
    for via in 'kafka', 'http':
        with Sequence(clock=True, store=True) as s:
            s.back_up()
            s.set_clock()
            s.recover()
            s.produce(via='http')
            s.produce_once(via=via)
            s.erase()
            s.retry(via=via, optional=via == 'kafka')
