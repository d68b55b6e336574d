"""Whole examples with a second broker, and the sequences that have found bugs of links. They are too slow for the gate."""

import pytest
import test_model
from session import Session
from sites import read_topics

from lib import until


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


def test_validation_outlives_a_move(d):
    with Session(d, fast=True) as s:
        s.register()
        s.guard()
        s.follow()
        s.promote()


def test_a_link_copies_or_names_each_option(d):
    with Session(d, fast=True) as s:
        s.create(config={'searchable': 'true'})
        s.follow()
        s.promote()


def test_an_archive_keeps_what_its_source_keeps(d):
    with Session(d, fast=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.follow(sync='')
        s.standby_status()
        s.configure(config={'cleanup.policy': 'delete'})
        s.produce(count=3)
        s.promote()


def test_a_promotion_names_overdue_records(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow()
        s.standby_status()
        s.promote(overdue=True)


def test_a_link_names_records_before_its_start(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow(start='latest')
        s.promote()


def test_a_link_names_the_options_of_a_queue(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.take()
        s.follow()
        s.promote()


def test_a_denial_outlives_a_move(d):
    with Session(d, fast=True, users=True) as s:
        s.create()
        s.deny()
        s.follow(sync='groups')
        s.promote()


def test_a_link_names_a_missing_authorizer(d):
    with Session(d, fast=True, users=True) as s:
        s.create()
        s.follow(on='open')
        s.promote()


def test_a_link_names_a_view(d):
    with Session(d, fast=True) as s:
        s.create()
        s.create_view()
        s.follow()
        s.promote()


def test_a_link_names_a_topic_without_a_copy(d):
    with Session(d, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.follow()
        s.standby_status()
        s.delete(topic='t2')
        s.promote(force=True, only='t2')
        s.create(topic='t2')
        s.promote()


def test_an_archive_keeps_its_schemas(d):
    with Session(d, fast=True) as s:
        s.register()
        s.follow(sync='')
        s.standby_status()
        s.purge_subject()
        s.register(subject='a+b')
        s.standby_status()


def test_a_diverged_copy_stays_stopped(d):
    with Session(d, fast=True) as s:
        s.follow()
        s.miss_tombstone()
        s.standby_status()
        s.other_side()
        s.promote()


def test_the_count_of_lost_records_outlives_a_restart(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow(sync='')
        s.standby_status()
        s.overtake()
        s.standby_status()
        s.skip_stopped()
        s.standby_status()
        s.other_side()
        s.standby_status()


def test_a_stopped_partition_holds_back_no_other_group(d):
    with Session(d, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.produce()
        s.follow()
        s.standby_status()
        s.overtake(topic='t2')
        s.standby_status()
        s.commit()
        s.standby_status()


def test_a_failover_skips_no_copied_record(d):
    """The outage must begin after the trim is copied and before the commit is, so it is tried several times."""
    with Session(d, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.commit()
        for _ in range(3):
            s.follow()
            s.produce(count=3)
            s.standby_status()
            s.produce_in_transaction(topic='t2')
            s.commit(lag=1)
            s.standby_status()
            s.trim(keep=1)
            s.produce()
            s.interrupt()
            s.promote(force=True)


def test_a_view_waits_for_a_copied_table(d):
    with Session(d, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.follow()
        s.standby_status()
        s.view_copy(table='t2')
        s.overtake(topic='t2')
        s.standby_status()
        s.produce()
        s.standby_status()
        s.skip_stopped()
        s.standby_status()


def test_an_edge_notices_a_recovered_target(d):
    with Session(d, fast=True, store=True) as s:
        s.create()
        s.forward()
        s.produce()
        s.forwarding_status()
        s.other_side(does='back_up')
        s.produce()
        s.forwarding_status()
        s.other_side(does='recover')
        s.produce()
        s.forwarding_status()


def test_an_idle_edge_notices_a_target_on_an_older_directory(d):
    with Session(d, fast=True) as s:
        s.create()
        s.forward()
        s.produce()
        s.forwarding_status()
        s.other_side(does='copy_directory')
        s.produce()
        s.forwarding_status()
        s.other_side(does='start_on_copy')
        s.forwarding_status()


def test_an_edge_notices_a_deleted_topic_at_its_target(d):
    with Session(d, fast=True) as s:
        s.create()
        s.forward()
        s.produce()
        s.forwarding_status()
        s.delete_at_target()
        s.produce()
        s.forwarding_status()


def test_an_idle_edge_notices_a_deleted_topic_at_its_target(d):
    with Session(d, fast=True) as s:
        s.create()
        s.forward()
        s.produce()
        s.forwarding_status()
        s.delete_at_target()
        s.forwarding_status()


def test_a_copy_waits_for_a_source_whose_epoch_has_gone_back(d):
    with Session(d, fast=True) as s:
        s.create()
        s.follow()
        s.copy_directory()
        for _ in range(3):
            s.restart(how='stop')
        s.produce()
        s.standby_status()
        s.start_on_copy()
        s.standby_status()


def test_an_edge_warns_of_foreign_schema_ids(d):
    with Session(d, fast=True) as s:
        s.register()
        s.forward()
        s.produce_avro()
        s.forwarding_status()


def test_a_link_names_a_deleted_commit(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.commit()
        s.follow()
        s.standby_status()
        s.delete_group()
        s.promote()


def test_a_deleted_commit_that_skips_no_record_is_no_difference(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.commit()
        s.follow()
        s.standby_status()
        s.overtake()
        s.standby_status()
        s.skip_stopped()
        until(lambda: read_topics(s.link.other)['t1'].logs[0].start > 0)
        s.delete_group()
        s.standby_status()


def test_a_forced_promotion_names_a_transaction_whose_commit_it_has_missed(d):
    with Session(d, fast=True) as s:
        s.follow()
        s.produce(via='http')
        s.produce_in_transaction()
        s.standby_status()
        s.interrupt()
        s.end_transaction()
        s.promote(force=True)


def test_a_copy_of_a_stopped_node_has_no_gap_after_a_long_run(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce_in_transaction()
        until(lambda: s.brokers.files.exists(s.brokers.path(1, 'data') + '/running'), 'the directory is not synced')
        s.copy_directory()
        s.start_on_copy()
