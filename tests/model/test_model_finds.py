"""Shrunk sequences with which the model has found a bug."""

from session import Session


def test_commits_go_with_their_topic_despite_a_kill(d):
    """The kill must come between two fsyncs, so it is tried at many times."""
    with Session(d) as s:
        s.restart(options={'undo.ms': 0})
        for i in range(48):
            s.create()
            s.commit()
            s.delete(kill_ms=0.5 * 1.2 ** (i % 16))


def test_readers_pass_a_gap_before_an_open_transaction(d):
    with Session(d, store=True) as s:
        s.create(config={'cleanup.policy': 'compact'})
        s.produce()
        s.back_up()
        s.recover()
        s.produce_in_transaction()
        s.compact()


def test_a_record_is_no_repeat_of_an_aborted_one(d):
    with Session(d) as s:
        s.create()
        s.produce_in_transaction()
        s.produce_in_transaction()
        s.abort_and_reuse_sequence()


def test_a_restore_splits_no_transaction(d):
    with Session(d) as s:
        s.create()
        s.delete()
        s.create()
        s.create(topic='t2')
        s.produce_in_transaction()
        s.produce_in_transaction(topic='t2')
        s.restore(replace=True)
        s.end_transaction()


def test_a_replaced_topic_keeps_no_part_of_a_transaction(d):
    with Session(d) as s:
        s.create(topic='t2')
        s.produce_in_transaction(topic='t2')
        s.create()
        s.delete()
        s.create()
        s.produce_in_transaction()
        s.restore(replace=True)
        s.delete()
        s.end_transaction()
        s.restore(which=0)
        s.restore(which=0, replace=True)


def test_a_cluster_lists_no_offset_of_a_purged_topic(d):
    with Session(d, nodes=3) as s:
        s.create()
        s.commit()
        s.delete()
        s.create()
        s.commit_in_transaction()
        s.restore(which=0, replace=True)
        s.purge()
        s.delete()
        s.end_transaction()


def test_a_recreated_topic_takes_commits(d):
    with Session(d) as s:
        s.create()
        s.commit_in_transaction()
        s.delete()
        s.create()
        s.commit()


def test_a_recovery_repeats_no_schema_id(d):
    with Session(d, store=True) as s:
        s.back_up()
        s.register()
        s.recover()
        s.register()


def test_commits_outlive_a_clock_jump(d):
    with Session(d, clock=True) as s:
        s.create()
        s.commit()
        s.set_clock()


def test_idempotency_keys_outlive_a_clock_jump(d):
    with Session(d, clock=True) as s:
        s.create()
        s.produce_once(via='http')
        s.set_clock()
        s.retry(via='http')
        s.restart()
        s.retry(via='http')


def test_deleted_topics_outlive_a_restart_during_a_clock_jump(d):
    with Session(d, clock=True) as s:
        s.create()
        s.delete()
        s.set_clock()
        s.restart()
        s.set_clock()


def test_records_outlive_a_restart_during_a_clock_jump(d):
    with Session(d, clock=True) as s:
        s.create()
        s.produce()
        s.take()
        s.set_clock()
        s.restart(how='stop')
        s.set_clock()


def test_a_program_takes_its_cleanup_policy_back(d):
    with Session(d, program='library') as s:
        s.create()
        s.produce()
        s.start_by_mistake(options={'log.cleanup.policy': 'compact'})
        s.restart(program='chronikd')
        s.trim()


def test_a_second_erasure_removes_a_topic_that_was_purged_since(d):
    with Session(d) as s:
        s.create()
        s.create(topic='t2')
        s.produce()
        s.produce(topic='t2')
        s.delete()
        s.erase()
        s.purge()
        s.erase()


def test_a_backup_is_awaited_after_the_clock_has_gone_back(d):
    with Session(d, clock=True, store=True) as s:
        s.restart(options={'object.store.upload.rate': 100000})
        s.create()
        s.set_clock()
        s.back_up()
        s.set_clock(days=0)
        s.produce(via='http', count=3000)
        s.back_up()
        s.recover()


def test_a_refused_write_creates_no_topic(d):
    with Session(d) as s:
        s.produce(via='http', flaw='partition')


def test_a_view_obeys_a_denied_write(d):
    with Session(d, users=True) as s:
        s.create()
        s.create_view(user='bob')
        s.deny(right='WRITE', topic='v')
        s.produce()


def test_a_plus_in_a_path_is_a_plus(d):
    with Session(d) as s:
        s.create()
        s.commit(group='a b')
        s.delete_group(via='http', group='a+b')


def test_latest_has_a_key_once_after_partitions_are_added(d):
    with Session(d) as s:
        s.create()
        s.produce()
        s.grow()
        s.produce()
        s.latest()


def test_a_program_creates_no_topic_by_a_refused_write(d):
    with Session(d, program='library') as s:
        s.produce(via='library', flaw='timestamp')


def test_a_denied_user_gets_no_record_from_ctl(d):
    with Session(d, users=True) as s:
        s.deny()
        s.create()
        s.read(via='ctl', user='bob')
        s.produce()
        s.read(via='ctl', user='bob')


def test_a_cursor_tells_of_trimmed_records_of_an_open_transaction(d):
    with Session(d) as s:
        s.create()
        s.grow()
        s.poll()
        s.produce_in_transaction()
        s.trim(partition=1)
        s.poll()
        s.end_transaction()
        s.poll()


def test_the_tool_resets_a_group_with_which_it_read_before_a_restore(d):
    with Session(d) as s:
        s.create()
        s.produce()
        s.consume(via='ctl')
        s.delete()
        s.create()
        s.produce()
        s.consume(via='ctl')
        s.restore(replace=True)
        s.commit(via='ctl')
