"""The sequences with which the hunt has found a bug of links, or a mistake in their model."""

import time

from reference import CLEANED
from sequence import Sequence, scene
from sites import read_side, read_topics
from test_link_status import linked

from lib import until

GAP = 1 << 30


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
        s.follow(sync='')
        s.standby_status()
        s.overtake()
        s.standby_status()
        s.skip_stopped()
        s.promote()


@scene(fast=True)
def test_a_restored_source_topic_is_the_origin_of_its_promoted_copy(s):
    s.create()
    s.produce()
    s.follow()
    s.standby_status()

    s.delete()
    s.create()
    s.wave(force=True)
    s.standby_status()

    s.restore(replace=True)
    time.sleep(3)  # until the link has withdrawn its note on the other topic
    s.standby_status()


@scene(fast=True)
def test_the_status_tells_that_a_stopped_copy_has_lost_its_source(s):
    def reason():
        time.sleep(3)
        return {d['name']: d['reason'] for d in s.link.status()['differences']}.get(f'source:{CLEANED}', '')

    s.follow()
    s.miss_tombstone()
    assert reason() == ''

    s.admin('kafka').delete(CLEANED)
    s.compare()  # the model notes the deletion
    assert 'may exist only here' in reason()

    s.admin('kafka').create(CLEANED, 1, {'delete.retention.ms': '5000'})
    assert 'gets no copy' in reason()
    assert [row['state'] for row in s.link.status()['partitions']] == ['diverged']
    s.standby_status()


@scene(store=True)
def test_a_forced_promotion_leaps_over_a_gap_that_the_copy_has_yet_to_get(s):
    def end_at(side):
        return side.admin('kafka').log('t1', 0, 1)[1]

    s.create()
    for _ in range(3):
        s.produce()
    s.back_up()
    s.recover()
    for _ in range(5):
        s.produce()

    link = linked(s, s.open_other(), s, {'follow': 't1', 'bytes.per.second': 1})
    until(lambda: any(row['end'] for row in link.status()['partitions']))
    link.proxy.down()
    link.owner.restart(how='kill')
    assert end_at(link.owner) < GAP < end_at(s)

    until(lambda: link.ask('POST', '/promote', body={'topics': 't1', 'force': True})['done'])
    assert end_at(link.owner) > end_at(s) + GAP // 2


@scene(fast=True)
def test_a_transaction_at_the_source_hides_no_late_commit(s):
    for topic in 't1', 't2':
        s.create(topic=topic)
        s.produce(topic=topic)
    s.commit(topic='t2')
    s.follow(sync='groups')
    s.wave()

    s.commit()
    s.commit_in_transaction()
    time.sleep(3)

    status = s.link.status()
    assert [group['state'] for group in status['groups']] == ['waiting']
    assert ['A transaction at the source' in note['reason'] for note in status['notes']] == [True]

    s.end_transaction(how='abort')
    time.sleep(3)
    assert ['It is at offset 1' in note['reason'] for note in s.link.status()['notes']] == [True]


def test_a_cursor_goes_back_to_the_end_of_a_topic_that_was_promoted_earlier():
    with Sequence(seeds=1, fast=True) as s:
        s.create()
        s.create(topic='t2')
        s.follow()
        s.wave(topic='t2')
        s.produce(topic='t2')
        s.poll(topic='t2')
        s.promote()
        s.produce(topic='t2')
        s.poll(topic='t2')


def test_a_queue_without_a_start_offset_has_its_options_compared():
    with Sequence(fast=True) as s:
        s.follow()
        s.produce(via='rest')
        s.take()
        s.delete(via='http')
        s.produce(via='bulk')
        s.standby_status()
        s.wave()


def test_a_standby_may_go_back_to_a_time_with_a_view():
    with Sequence(seeds=1, fast=True) as s:
        s.create()
        s.follow()
        s.standby_status()
        s.view_copy()
        s.other_side(does='copy_directory')
        s.other_side(does='start_on_copy')
        s.view_copy(optional=True)


def test_a_new_copy_follows_a_policy_that_its_source_has_by_mistake():
    """The first steps only time the standby's cleaner."""
    with Sequence(program='library', fast=True) as s:
        s.follow(sync='retention')
        s.produce(via='http', count=3)
        s.promote()
        s.read(via='search')
        s.pause(count=2)
        s.miss_tombstone()
        s.produce(via='rest', topic='t2', count=3)
        s.start_by_mistake(options={'log.cleanup.policy': 'compact'})
        s.standby_status()


def test_a_repeated_promotion_only_lists_a_denial_from_its_wait():
    with Sequence(seeds=1, fast=True, users=True) as s:
        s.create()
        s.follow()
        s.produce_in_transaction()
        s.wave()
        s.end_transaction()
        s.deny(right='DELETE', topic='*')
        s.wave()


def test_a_commit_in_a_gap_before_the_start_of_a_copy_blocks_its_promotion():
    with Sequence(seeds=1, fast=True, store=True) as s:
        s.create()
        s.back_up()
        s.recover()
        s.commit(lag=2)
        s.follow(start='latest')
        s.promote()


def test_a_target_that_has_lost_only_duplicates_is_still_watched():
    with Sequence(fast=True, store=True) as s:
        s.forward()
        s.produce(via='http')
        s.other_side()
        s.other_side(does='back_up')
        s.send_again()
        s.other_side(does='recover')
        s.delete_at_target()
        s.forwarding_status()


def test_a_forced_promotion_after_an_empty_source_names_the_options_that_it_has_not_compared():
    with Sequence(users=True, program='library', fast=True) as s:
        s.guard()
        s.follow()
        s.copy_directory()
        s.come_back_empty()
        s.start_on_copy()
        s.promote(force=True)


def test_a_forced_promotion_may_come_before_the_first_comparison():
    with Sequence(fast=True) as s:
        s.follow(on='own schemas', seed=397)
        s.register(seed=512)
        s.standby_status(seed=468)
        s.create(seed=858)
        s.promote(force=True, seed=898)


def test_a_forced_promotion_names_a_moved_group_that_is_behind_the_start():
    with Sequence(fast=True) as s:
        s.follow()
        s.create(partitions=2)
        s.commit()
        s.promote(force=True)
        s.follow(start='latest')
        s.move_group()
        s.commit()
        s.promote(force=True)


@scene(fast=True)
def test_a_receipt_does_not_vouch_for_records_that_the_target_has_lost(s):
    s.create()
    s.forward()
    s.forwarding_status()

    s.link.proxy.plan('EndTxn', 'response', then_down=True)
    s.produce()
    s.link.proxy.wait_for_cuts()
    s.delete_at_target()

    s.reconnect()
    s.forwarding_status()
    until(lambda: read_topics(s.link.other)['t1'].rows)


def test_a_forced_promotion_knows_no_lag_of_a_source_that_has_gone_back():
    with Sequence(fast=True) as s:
        s.follow()
        s.guard()
        s.produce(via='bulk')
        s.copy_directory()
        s.promote(overdue=True)
        s.produce(via='http')
        s.start_on_copy()
        s.produce_once()
        s.wave(force=True)


def test_an_overtaken_partition_is_skipped_beside_a_diverged_one():
    with Sequence(store=True, fast=True) as s:
        s.follow()
        s.create(partitions=2)
        s.back_up()
        s.produce_once(key='k3')
        s.recover()
        s.overtake(key='k2')
        s.promote()
        s.skip_stopped()


def test_a_forced_promotion_of_one_topic_may_not_know_its_newest_queue():
    with Sequence(fast=True) as s:
        s.follow()
        s.produce(via='http')
        s.commit_in_transaction()
        s.standby_status()
        s.take()
        s.produce(via='rest', topic='t2')
        s.take(topic='t2')
        s.promote(force=True, only='t2')


def test_a_forced_promotion_may_come_before_the_comparison_with_a_restored_source():
    with Sequence(fast=True) as s:
        s.produce(via='bulk')
        s.copy_directory()
        s.produce(via='http')
        s.follow()
        s.interrupt()
        s.trim(via='kafka')
        s.promote()
        s.reconnect()
        s.other_side()
        s.start_on_copy()
        s.promote(force=True)


@scene(fast=True)
def test_a_commit_from_before_the_start_of_a_copy_lags_in_an_outage(s):
    s.create()
    s.produce(count=3)
    s.commit(lag=2)
    s.follow(start='latest', sync='groups')
    until(lambda: read_side(s.link.other).commits)
    s.standby_status()

    s.interrupt()
    s.other_side()
    s.commit(lag=0)
    s.promote(force=True)


def forward_reused_offsets(s, count):
    """The target has a backup with an older record from the partition, which the restored edge has added again."""
    s.create()
    s.forward()
    s.back_up()
    s.grow(partitions=2)
    s.produce(via='http', key='k1')
    s.forwarding_status()
    s.recover()
    s.other_side(does='back_up')
    s.grow(partitions=3)
    s.produce(via='http', key='k3', count=count)
    s.forwarding_status()


def test_an_older_record_with_the_same_offset_disproves_no_loss_of_a_target():
    for is_deleted_here in False, True:
        with Sequence(store=True, fast=True) as s:
            forward_reused_offsets(s, 1)
            if is_deleted_here:
                s.trim(partition=1, keep=0)
            s.other_side(does='recover')
            s.forwarding_status()


@scene(store=True, fast=True)
def test_older_records_with_the_same_offsets_locate_no_loss_of_a_target(s):
    forward_reused_offsets(s, 3)
    s.other_side(does='recover')
    time.sleep(30)

    (row,) = (row for row in s.link.status()['partitions'] if row['partition'] == 1)
    assert row['state'] == 'diverged' and "--to 0' sends all records" in row['reason'], row


def test_a_topic_can_be_deleted_before_its_link_has_taken_it():
    with Sequence(fast=True) as s:
        s.produce(via='http')
        s.forward()
        s.delete(via='kafka')
        s.forwarding_status()


def test_a_promoted_topic_compacts_behind_its_aborted_transaction():
    with Sequence(seeds=1, fast=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.produce(key='k3')
        s.produce_in_transaction()
        s.follow(sync='')
        s.produce(key='k3')
        s.wave(force=True)
        s.other_side(does='compact')
        s.standby_status()


def test_another_clusters_topics_thaw_no_acl():
    with Sequence(seeds=3, fast=True, users=True) as s:
        s.create(topic='t1')
        s.create(topic='t2')
        s.grant(topic='*')
        s.follow()
        s.wave(topic='t2', force=True, thaw=True)
        s.revoke()
        s.come_back_empty()
        s.standby_status()


def test_a_promoted_queue_gets_its_default_dead_letter_topic():
    with Sequence(seeds=1, fast=True) as s:
        s.create()
        s.produce(count=3)
        s.take(limit=3)
        s.follow()
        s.standby_status()
        s.promote()
        s.produce()
        s.take()
        s.acknowledge(which=-1, outcome='reject')
