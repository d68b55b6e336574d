"""Shrunk sequences for the bugs of known_bugs.py. A fix moves its test to test_model_finds.py,
or for a link to test_model_links.py."""

import contextlib

import pytest
from known_bugs import KNOWN
from session import Session
from verdicts import Violation


@contextlib.contextmanager
def known(bug, symptom=None):
    """A strict expected failure, of these steps and with this symptom. If KNOWN lacks the bug, they must pass."""
    if bug not in KNOWN:
        yield
        return

    with pytest.raises(Violation, match=symptom or rf'\[{bug}\]'):
        yield
    pytest.xfail(KNOWN[bug])


def test_latest_has_a_key_once_after_partitions_are_added(d):
    with Session(d) as s:
        s.create()
        s.produce()
        s.grow()
        s.produce()
        with known('latest-twice', 'differs from the newest record'):
            s.latest()


def test_a_program_creates_no_topic_by_a_refused_write(d):
    with Session(d, program='library') as s, known('refused-time', 'the topics differ'):
        s.produce(via='library', flaw='timestamp')


def test_validation_outlives_a_move(d):
    with Session(d, fast=True) as s:
        s.register()
        s.guard()
        s.follow()
        with known('topic-guard'):
            s.promote()


def test_a_link_copies_or_names_each_option(d):
    with Session(d, fast=True) as s:
        s.create(config={'searchable': 'true'})
        s.follow()
        with known('topic-option'):
            s.promote()


def test_an_archive_keeps_what_its_source_keeps(d):
    with Session(d, fast=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.follow(sync=None)
        s.standby_status()
        s.configure(config={'cleanup.policy': 'delete'})
        s.produce(count=3)
        with known('compaction'):
            s.promote()


def test_a_promotion_names_overdue_records(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow()
        s.standby_status()
        with known('retention'):
            s.promote(overdue=True)


def test_a_link_names_records_before_its_start(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow(start='latest')
        with known('early-records'):
            s.promote()


def test_a_link_names_the_options_of_a_queue(d):
    with Session(d, fast=True, excused=KNOWN.keys() & {'topic-option'}) as s:
        s.create()
        s.produce()
        s.take()
        s.follow()
        with known('group-option'):
            s.promote()


def test_a_denial_outlives_a_move(d):
    with Session(d, fast=True, users=True) as s:
        s.create()
        s.deny()
        s.follow(sync='groups')
        with known('acl'):
            s.promote()


def test_a_link_names_a_missing_authorizer(d):
    with Session(d, fast=True, users=True) as s:
        s.create()
        s.follow(on='open')
        with known('authorizer'):
            s.promote()


def test_a_link_names_a_view(d):
    with Session(d, fast=True, excused=KNOWN.keys() & {'topic-option'}) as s:
        s.create()
        s.create_view()
        s.follow()
        with known('view'):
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
        with known('shadowed-topic'):
            s.promote()


def test_an_archive_keeps_its_schemas(d):
    with Session(d, fast=True) as s:
        s.register()
        s.follow(sync=None)
        s.standby_status()
        s.purge_subject()
        s.register(subject='a+b')
        with known('archived-schema'):
            s.standby_status()


def test_a_link_names_a_deleted_commit(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.commit()
        s.follow()
        s.standby_status()
        s.delete_group()
        with known('deleted-commit'):
            s.promote()


def test_a_diverged_copy_stays_stopped(d):
    with Session(d, fast=True) as s:
        s.follow()
        s.miss_tombstone()
        s.standby_status()
        s.other_side()
        with known('stale-key'):
            s.promote()


def test_the_count_of_lost_records_outlives_a_restart(d):
    with Session(d, fast=True) as s:
        s.create()
        s.produce()
        s.follow(sync=None)
        s.standby_status()
        s.overtake()
        s.standby_status()
        s.skip_stopped()
        s.standby_status()
        s.other_side()
        with known('skipped-records'):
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
        with known('held-commit'):
            s.standby_status()


def test_a_failover_skips_no_copied_record(d):
    """The outage must begin after the trim is copied and before the commit is, so it is tried several times."""
    with Session(d, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.commit()
        with known('trimmed-past'):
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
        with known('joined-copy'):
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
        with known('target-went-back'):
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
        with known('target-went-back'):
            s.forwarding_status()


def test_an_edge_notices_a_deleted_topic_at_its_target(d):
    with Session(d, fast=True) as s:
        s.create()
        s.forward()
        s.produce()
        s.forwarding_status()
        s.delete_at_target()
        s.produce()
        with known('target-topic-deleted'):
            s.forwarding_status()


def test_an_edge_warns_of_foreign_schema_ids(d):
    with Session(d, fast=True) as s:
        s.register()
        s.forward()
        s.produce_avro()
        with known('forwarded-schema'):
            s.forwarding_status()
