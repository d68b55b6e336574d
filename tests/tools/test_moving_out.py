"""MirrorMaker 2 moves topics to Kafka 4, with the manual's mirror.properties and with the one of 0.1.3 and 0.1.4."""

import pathlib

import pytest
from moving import COMPACTED, FOR_ONE_NODE, RECIPE, TARGET_OPTION, Move, chronik, kafka

from lib import ROOT

SAVED = pathlib.Path(ROOT, 'tests/tools/released/mirror.properties').read_text()


@pytest.mark.parametrize('recipe', [SAVED, RECIPE], ids=['saved', 'manual'])
def test_topics_arrive_with_their_records_and_options(d, recipe):
    with chronik(d) as old, kafka(d, '4.4.0', TARGET_OPTION) as new:
        old.create('orders', {})
        old.create('searched', {**COMPACTED, 'searchable': 'true'})
        if recipe == RECIPE:
            old.create('jobs', {'retention.group': 'workers'})

        move = Move(d, old, new, recipe, FOR_ONE_NODE)
        with move.mirror_maker():
            move.wait_for_records()
        move.compare()
