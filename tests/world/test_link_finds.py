"""The sequences with which the hunt has found a bug of links, or a mistake in their model."""

from sequence import Sequence


def test_a_copy_stays_gone_until_its_source_responds():
    with Sequence(seeds=1, fast=True) as s:
        s.create()
        s.follow()
        s.come_back_empty()
        s.interrupt()
        s.standby_status()
        s.reconnect()
        s.standby_status()


def test_a_promotion_need_not_repeat_what_a_skip_has_lost():
    with Sequence(seeds=1, fast=True) as s:
        s.create()
        s.produce()
        s.follow(sync=None)
        s.standby_status()
        s.overtake()
        s.standby_status()
        s.skip_stopped()
        s.promote()
