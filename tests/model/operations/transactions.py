"""One transactional producer, whose transaction stays open across steps."""

from interfaces.kafka import TRANSACTIONAL_ID, one
from reference import KEYS, Transaction
from refusals import Doubtful, unless
from steps import KILLS, ODD_NAMES, TOPICS, check, operation
from verdicts import given, require, same

from lib.waiting import check_settled


def new_producer(s):
    """Aborts the open transaction."""
    producer = s.wait(lambda: s.admin('kafka').new_producer(TRANSACTIONAL_ID), 'a producer cannot start')
    if s.model.transaction:
        s.model.end_transaction(commit=False)
    return producer


def begun(s):
    s.model.transaction = s.model.transaction or Transaction(new_producer(s))
    return s.model.transaction


def goes_on(s, call):
    """After a refusal, the producer starts again."""
    valid = not s.model.transaction.disturbed or Doubtful('transaction_loses_a_topic')
    done = s.attempt(call, valid, repeatable=True)
    if not done:
        new_producer(s)
    return done


@operation('transactions', weight=6, blames=4, via=('kafka',), topic=TOPICS, key=tuple(KEYS))
def produce_in_transaction(s, topic, key):
    t = s.live(topic)
    transaction, partition, values = begun(s), t.partition_of(key), s.new_values(1)
    sequence = sum(other is t and r.partition == partition for other, r in transaction.records)

    def send():
        added = [{'Name': topic, 'Partitions': [partition]}]
        s.api.transact('AddPartitionsToTxn', 3, transaction.producer, prefix='V3AndBelow', Topics=added)
        return s.api.produce(topic, key, values, (*transaction.producer, sequence), transactional_id=TRANSACTIONAL_ID)

    if goes_on(s, send):
        (record,) = t.append(key, values, 'open')
        transaction.records.append((t, record))
        same(s.result, record.offset, 1, 'a write reports another offset')


@operation('transactions', weight=3, blames=4, via=('kafka',), topic=TOPICS, group=ODD_NAMES)
def commit_in_transaction(s, topic, group):
    t = s.live(topic)
    transaction, offset = begun(s), t.partitions[0].end

    def send():
        node, topics = s.api.coordinator(group), one(topic, 0, CommittedOffset=offset)
        s.api.transact('AddOffsetsToTxn', 3, transaction.producer, GroupId=group)
        s.api.transact('TxnOffsetCommit', 3, transaction.producer, node, GroupId=group, Topics=topics)

    if goes_on(s, send):
        transaction.commits[t, group, 0] = offset


@operation('transactions', weight=3, blames=4, via=('kafka',), kill_ms=KILLS, how=('commit',) * 4 + ('abort', 'fence'))
def end_transaction(s, how):
    transaction = s.model.transaction
    given(transaction)

    def end():
        s.api.transact('EndTxn', 4, transaction.producer, Committed=how != 'abort')

    if how == 'fence':
        new_producer(s)
        s.attempt(end, unless(fenced=True), repeatable=True)
    elif goes_on(s, end):
        s.model.end_transaction(how == 'commit')

        # Only a topic that its user has deleted takes its part of a transaction with it.
        due = [(t, r) for t, r in transaction.records if r.state == 'committed' and t not in s.model.purged]
        readable = {t.name for t, _ in due if t not in s.model.deleted}
        hidden = {t.name for t, _ in due if t.replaced}
        require(not (readable and hidden), 4, 'a transaction commits in part', f'in {readable}, not in {hidden}')


@operation('transactions', weight=1, blames=4, via=('kafka',))
def abort_and_reuse_sequence(s):
    """librdkafka does this if it aborts before it hears that its last record is stored."""
    transaction = s.model.transaction
    given(transaction and transaction.records and not transaction.disturbed)
    t, last = transaction.records[-1]
    sequence = sum(other is t and r.partition == last.partition for other, r in transaction.records) - 1
    values = s.new_values(1)

    def send():
        added = [{'Name': t.name, 'Partitions': [last.partition]}]
        s.api.transact('AddPartitionsToTxn', 3, transaction.producer, prefix='V3AndBelow', Topics=added)
        once = (*transaction.producer, sequence)
        return s.api.produce(t.name, last.key, values, once, last.partition, transactional_id=TRANSACTIONAL_ID)

    if goes_on(s, lambda: s.api.transact('EndTxn', 4, transaction.producer, Committed=False)):
        s.model.end_transaction(commit=False)
        if s.attempt(send, None, repeatable=True):
            require(s.result > last.offset, 4, 'a record is acknowledged as a repeat of an aborted one', s.result)
        new_producer(s)


@check
def check_transaction(s):
    """Markers reach the partitions after the response."""
    if 'transactions' in s.features:
        state = s.admin('kafka').transaction_state()
        check_settled(not state.startswith('Prepare'), state)
        same(state == 'Ongoing', bool(s.model.transaction), 4, 'a transaction is in another state')
