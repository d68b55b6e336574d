"""Expiry meets stops, wrong clocks, recoveries and links."""

import time

import pytest
from operations.linking import connect, restart_with
from sequence import Sequence, scene

from lib import until

DAY = 86400
KEYS = 20
SHORT = {'log.retention.ms': 60000, 'offsets.retention.minutes': 1}


def with_mortals(**setup):
    s = Sequence(seeds=1, aging=True, **setup)
    s.create()
    s.produce_once()
    s.commit()
    s.create(topic='t2')
    s.produce(topic='t2')
    s.delete(topic='t2')
    return s


def test_a_deleted_topic_expires_after_a_restart():
    with with_mortals() as s:
        s.restart()
        s.idle()


@pytest.mark.parametrize('bug', [None, 'purges-on-jump'])
def test_a_clock_that_is_corrected_in_time_deletes_nothing(bug):
    s = with_mortals(bug=bug)
    s.jump_and_return()
    s.jump_and_return(restarts=True)
    s.idle(seconds=8 * DAY)

    found = s.violation()
    assert 'deleted topics differ' in found if bug else not found, found


def test_expiry_waits_a_day_after_a_long_stop():
    with with_mortals() as s:
        s.switch_off(days=10)
        s.idle_until_due()
        s.idle()


def test_expiry_waits_a_day_after_a_recovery():
    with with_mortals(store=True) as s:
        s.back_up()
        s.idle(seconds=8 * DAY)
        s.recover()
        s.idle_until_due()
        s.idle()


def test_a_tombstone_goes_after_its_compaction():
    with Sequence(seeds=1, aging=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.produce()
        s.produce(count=0)
        s.compact()
        s.idle(seconds=2 * DAY)


def test_compaction_empties_a_partition_before_retention():
    with Sequence(seeds=1, aging=True) as s:
        s.create(config={'cleanup.policy': 'compact,delete'})
        s.produce(count=0)
        s.compact()
        s.idle(seconds=8 * DAY)


def link(owner, remote, options):
    proxy, address = connect(owner, remote)
    restart_with(owner, address | {f'link.l.{name}': value for name, value in options.items()})
    return proxy


def values(s):
    s.renew_clients()
    return [row[3] for row in s.admin('kafka').read('t1')] if 't1' in s.admin('kafka').topics() else []


@scene(options=SHORT)
def test_a_backlog_expires_only_after_it_is_forwarded(s):
    target = s.open_other()
    proxy = link(s, target, {'forward': 't1', 'topic.compression.type': 'uncompressed'})
    proxy.down()
    s.create()
    s.produce(count=3)
    written = values(s)

    time.sleep(300)
    assert values(s) == written

    proxy.up = True
    until(lambda: values(target) == written and not values(s), 'the backlog does not move')


@scene(options=SHORT)
def test_an_archive_outlives_the_records_and_commits_of_its_source(s):
    standby = s.open_other(SHORT)
    s.create()
    s.produce(count=3)
    s.commit(lag=1)
    written = values(s)
    link(standby, s, {'follow': 't1', 'sync': 'groups'})

    time.sleep(300)
    assert (values(s), s.admin('kafka').commits('a b')) == ([], {})
    assert (values(standby), standby.admin('kafka').commits('a b')) == (written, {('t1', 0): 2})


def test_a_partition_with_only_a_gap_has_nothing_to_expire():
    with Sequence(seeds=1, aging=True, store=True) as s:
        s.create(partitions=2, config={'retention.ms': '172800000'})
        s.produce()
        s.back_up()
        s.recover()
        s.idle(seconds=3 * DAY)


def test_a_corrected_jump_is_not_trusted_after_another():
    with with_mortals() as s:
        s.jump_and_return(days=2, seconds=10, restarts=True)
        s.jump_and_return(days=3650, seconds=10, restarts=True)


@scene(defaults=True)
def test_compaction_keeps_up_with_a_trickle_behind_a_long_history(s):
    """Packs are merged before their new records are due. Nearly all offsets of the merged one are then compacted, but few bytes."""

    def write(key, count=1):
        s.wait(lambda: s.admin('kafka').produce('t1', key, ['value'] * count, partition=0), 'a write fails')

    def dirt():
        s.renew_clients()
        return s.wait(lambda: s.admin('http').ask('GET /admin/compaction'), 'there is no report')['partitions']

    s.wait(lambda: s.admin('kafka').create('t1', 1, {'cleanup.policy': 'compact'}), 'there is no topic')
    for key in range(KEYS):
        write(str(key), 200)

    for hour in range(8 * KEYS):
        time.sleep(3600)
        if hour >= 6 * KEYS:
            before = dirt()
            s.brokers.stop('stop')
            s.start_nodes()
            assert dirt() == before, hour

        assert len(values(s)) <= 2 * KEYS + 2, hour
        write('0')


@scene(aging=True, nodes=3)
def test_a_paused_view_gets_its_own_advice_for_expired_records(s):
    s.create()
    s.produce()
    s.create_view()
    time.sleep(20)  # it commits its position
    s.admin('http').sql('ALTER MATERIALIZED VIEW v PAUSE')
    s.model.view.may_pause = True

    s.produce(count=3)
    for _ in range(6):
        s.idle()

    problems = [p for node in (1, 2, 3) for p in s.client('http', node).ask('GET /admin/status')['problems']]
    (cause,) = (p['cause'] for p in problems if p['code'] == 'unread-expired')
    assert 'Resume or drop the view' in cause, cause


@pytest.mark.parametrize('is_down', [False, True])
def test_an_idle_cluster_lists_only_true_problems(is_down):
    with with_mortals(nodes=3) as s:
        for _ in range(3):
            s.restart()
        if is_down:
            s.stop_node()
        for _ in range(3):
            s.idle()


def test_a_deleted_topic_expires_on_time_after_a_corrected_jump():
    with Sequence(seeds=1, aging=True) as s:
        s.create()
        s.delete()
        s.idle_until_due()
        s.jump_and_return(seconds=10, restarts=True)


def test_a_marker_ages_while_its_topic_is_deleted():
    with Sequence(seeds=1, aging=True, nodes=3) as s:
        s.create()
        s.produce_in_transaction()
        s.delete()
        s.idle()
        s.idle_until_due()
        s.restore()
        for _ in range(3):
            s.idle()
        s.idle_until_due(which=-1, optional=True)  # it applies if the model dates the marker by the restore


@scene(aging=True, nodes=3)
def test_a_transaction_that_has_timed_out_does_not_hang(s):
    s.create(partitions=3)
    for key in 'k1', 'k2', 'k3':
        s.produce_in_transaction(key=key)
    s.commit_in_transaction()

    time.sleep(s.ages.limits['transaction.max.timeout.ms'] + 60)  # no client wakes the partitions' leaders
    assert not any('transaction-hanging' in s.brokers.log(node) for node in s.brokers.founders)


def test_a_view_copies_a_record_that_appears_and_expires_in_one_wait():
    with Sequence(seeds=1, aging=True) as s:
        s.create(config={'retention.ms': '172800000'})
        s.create_view()
        s.produce_in_transaction()
        s.produce()
        s.idle(seconds=3 * DAY)


def test_retention_goes_on_in_the_wal_after_a_gap_at_the_end_of_a_pack():
    with Sequence(seeds=1, aging=True, store=True, options={'wal.rotation.ms': 20 * DAY * 1000}) as s:
        s.create(config={'retention.ms': '172800000'})
        s.produce()
        s.idle(seconds=DAY / 3)
        s.produce()  # it expires by itself, so the start stays before the gap
        s.back_up()
        s.recover()
        s.restart()
        s.idle(seconds=DAY / 3)
        s.produce()
        s.idle(seconds=3 * DAY)


@pytest.mark.parametrize('is_recovery', [False, True])
def test_a_shortened_retention_ends_the_grace_of_a_restore(is_recovery):
    with Sequence(seeds=1, aging=True, store=is_recovery) as s:
        s.create()
        s.produce()
        s.idle(seconds=3 * DAY)
        s.produce()  # or the recovered node would doubt its clock
        for name in ('back_up', 'recover') if is_recovery else ('delete', 'restore'):
            getattr(s, name)()
        s.configure(config={'retention.ms': '172800000'})


def test_a_restore_gives_no_grace_to_a_later_policy():
    with Sequence(seeds=1, aging=True) as s:
        s.create(config={'cleanup.policy': 'compact', 'retention.ms': '3600000'})
        s.produce()
        s.idle(seconds=DAY / 12)
        s.delete()
        s.restore()
        s.configure(config={'cleanup.policy': 'delete'})
        s.idle(seconds=3600)


def test_the_grace_of_a_recovery_covers_later_records():
    with Sequence(seeds=1, aging=True, store=True) as s:
        s.create(config={'retention.ms': '3600000'})
        s.produce()
        s.back_up()
        s.recover()
        s.produce()
        s.idle(seconds=DAY / 3)


@scene(aging=True, store=True)
def test_a_gap_expires_with_the_record_before_it_in_a_merged_pack(s):
    s.create(config={'retention.ms': '172800000'})
    s.produce()
    s.idle(seconds=DAY / 3)
    s.back_up()
    s.recover()
    for _ in range(9):  # each leaves a small pack
        s.produce(via='http', topic='t2')
        s.idle(seconds=3600)

    s.produce()
    s.idle(seconds=1.4 * DAY)
    start, end, rows = s.admin('kafka').log('t1', 0, 1)
    assert 1 < start == end - 1 and len(rows) == 1, (start, end, rows)


def test_a_gap_of_compaction_expires_with_the_record_before_it():
    with Sequence(aging=True) as s:
        s.create(config={'cleanup.policy': 'compact,delete'})
        s.produce_in_transaction()
        s.switch_off(days=10)
        s.produce_in_transaction()
        s.restart()
        s.idle()


def test_a_long_stop_does_not_prolong_a_new_tombstone():
    with Sequence(seeds=1, aging=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.switch_off(days=10)
        s.produce()
        s.produce(count=0)
        s.produce(key='k2')
        s.compact()
        s.idle(seconds=DAY // 3)
        s.idle()


def compact_under_a_wrong_clock(s, restarts):
    """A tombstone then stays for its whole day from the correction, and no longer."""
    s.create(config={'cleanup.policy': 'compact'})
    for key, count in ('k1', 1), ('k1', 0), ('k2', 1):
        s.produce(key=key, count=count)

    s.brokers.set_clock_error(1, 3650 * DAY)
    s.compact()
    time.sleep(1200)  # the clock's reading is stored

    if restarts:
        s.brokers.stop('stop')
    s.brokers.set_clock_error(1, 0)
    s.start_nodes()
    time.sleep(120)
    s.restart(options={'shards': 3})

    time.sleep(DAY - 300)
    assert len(s.admin('kafka').read('t1')) == 2
    time.sleep(DAY / 8 + 600)
    assert len(s.admin('kafka').read('t1')) == 1


@scene(aging=True)
def test_a_corrected_clock_prolongs_no_tombstone(s):
    compact_under_a_wrong_clock(s, restarts=False)


@scene(aging=True)
def test_a_clock_that_is_corrected_during_a_stop_prolongs_no_tombstone(s):
    s.restart(options={'shards': 3})
    compact_under_a_wrong_clock(s, restarts=True)


def compact_under_a_trusted_clock(s):
    s.create(config={'cleanup.policy': 'compact'})
    s.brokers.set_clock_error(1, 3650 * DAY)
    time.sleep(2 * DAY)

    for key, count in ('k1', 1), ('k1', 0), ('k2', 1):
        s.produce(key=key, count=count)
    s.compact()
    s.brokers.set_clock_error(1, 0)


@scene(aging=True)
def test_a_tombstone_forgets_a_wrong_date(s):
    compact_under_a_trusted_clock(s)
    time.sleep(2 * DAY)
    assert len(s.admin('kafka').read('t1')) == 1


@scene(aging=True)
def test_a_clock_that_is_set_back_by_mistake_shortens_no_tombstone(s):
    s.restart(options={'log.cleaner.delete.retention.ms': 5 * DAY * 1000})
    s.create(config={'cleanup.policy': 'compact'})
    for key, count in ('k1', 1), ('k1', 0), ('k2', 1):
        s.produce(key=key, count=count)
    s.compact()

    s.brokers.set_clock_error(1, -3650 * DAY)
    time.sleep(DAY)
    s.brokers.stop('kill')
    s.start_nodes()
    time.sleep(DAY)
    s.brokers.set_clock_error(1, 0)

    time.sleep(2.9 * DAY)
    assert len(s.admin('kafka').read('t1')) == 2
    time.sleep(DAY)
    assert len(s.admin('kafka').read('t1')) == 1


@scene(aging=True)
def test_tombstones_lose_a_wrong_date_with_the_catalog(s):
    compact_under_a_trusted_clock(s)
    s.brokers.stop('stop')
    s.brokers.files.remove(s.brokers.path(1, 'data/packs/catalog'))
    s.start_nodes()

    time.sleep(2 * DAY)
    assert len(s.admin('kafka').read('t1')) == 1
