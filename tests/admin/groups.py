"""Groups in trouble, for the tests of tools."""

from lib import consumer_groups, queues, raw, until


def busy_queue(address):
    """The share group `jobs`. Of ten records, 0 and 4 are accepted, 1 is delayed, 2 lacks its dead letter, and 3, 5 and 6 are locked."""
    q = queues.Queue(
        address,
        share_redelivery_delay_ms=300000,
        share_record_lock_duration_ms=60000,
        errors_deadletterqueue_topic_name='dlq.jobs',
    )
    q.add(10)
    member = queues.Member(q)
    member.take(7)
    assert member.ack((0, 2, queues.ACCEPT, queues.RELEASE, queues.REJECT), (4, 4, queues.ACCEPT)) == 0
    return q, member


def rebalancing(address):
    """The consumer group `billing`. Returns the member that has both partitions, and has yet to learn of the second member."""
    assert raw.Connection(address).create_topic('orders', 2, replication=-1) == 0
    first, second = (consumer_groups.Member(address, 'billing', name, 'orders') for name in 'ab')
    until(lambda: first.partitions() == [0, 1])
    until(
        lambda: (
            second.partitions() == [] and consumer_groups.describe(address, 'billing')['GroupState'] == b'Reconciling'
        )
    )
    return first
