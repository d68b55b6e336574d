"""Scheduled records together with their target's limits, ACLs, deletion and links, and with a full disk."""

import pytest
from sequence import Sequence


def test_a_record_is_refused_or_arrives():
    with Sequence(seeds=1) as s:
        for via in 'kafka', 'http':
            for size in 1500, 1850, 5000:
                s.schedule_for_a_strict_target(via=via, size=size)
            s.schedule_for_a_strict_target(via=via, key=None)


def test_a_denial_on_the_target_stops_only_that_user():
    with Sequence(seeds=1, users=True) as s:
        s.schedule(user='bob', delay=600)
        s.deny_target(owns=True)
        s.look_up(user='bob')
        s.schedule(user='bob', key='k2')
        s.cancel(user='bob', via='http')
        s.cancel_by_id(user='bob')
        s.deny_target(right='READ')
        s.look_up(user='bob')
        s.schedule(key='k3')
        s.await_schedule()


def test_a_record_is_found_and_cancelled_by_its_id():
    with Sequence(seeds=1) as s:
        s.schedule(delay=600)
        s.reschedule(delay=600)
        for _ in 'waiting', 'cancelled':
            s.look_up()
            s.cancel_by_id()


@pytest.mark.parametrize('restores', [True, False])
def test_cancels_hold_through_the_deletion_of_either_topic(restores):
    with Sequence(seeds=1) as s:
        s.schedule(key='k2', delay=600)
        s.delete_target(restores=restores)
        s.delete_target(restores=restores, by_id=True)
        s.delete_schedule(restores=restores)
        s.schedule(key='k3')
        s.await_schedule()


def test_an_erasure_names_the_records_of_a_purged_target():
    with Sequence(seeds=1) as s:
        s.schedule()
        s.erase_without_target()


@pytest.mark.parametrize('force', [False, True])
def test_a_target_takes_its_waiting_records_along(force):
    with Sequence(seeds=1, fast=True) as s:
        s.schedule(delay=600)
        s.follow()
        s.promote_target(force=force)
        s.reschedule(delay=0)
        s.await_schedule()
        s.standby_status()


def test_cancels_free_a_full_disk():
    with Sequence(seeds=1, disk=True) as s:
        s.schedule_on_full_disk()
