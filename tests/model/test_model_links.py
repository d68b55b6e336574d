"""Whole examples with a second broker, and the sequences that have found bugs of links. They are too slow for the gate."""

import pytest
import test_model
from session import Session


@pytest.mark.parametrize(('name', 'seed'), [('follow', 1), ('follow', 2), ('forward', 2), ('forward', 4)])
def test_example(d, name, seed):
    test_model.test_example(d, name, seed)


def test_schema_ids_leap_after_the_way_back(d):
    with Session(d, fast=True) as s:
        s.create()
        s.register()
        s.follow()
        s.standby_status()
        s.interrupt()
        s.register()
        s.promote(force=True)
        s.follow()
        s.promote()
        s.register()
