"""A deleted topic makes no node unhealthy, and holds up no transaction and no change of nodes for more than a minute."""

from lib import leaders, members, raw, until
from lib.changing import Changing, changing
from lib.deleted import answer, delete, deleted, only_stay, purges, restore
from lib.messages import call
from lib.waiting import check_code


def where(cluster: Changing, node: int) -> str:
    return f'127.0.0.1:{members.http_port(cluster, node)}'


def make_on(cluster: Changing, topic: str, *nodes: int) -> None:
    until(lambda: leaders.create_on(cluster, topic, nodes, 30000) in (0, leaders.TOPIC_EXISTS))
    until(lambda: leaders.at_leader(cluster, topic, 0, lambda c: c.produce(topic, raw.batch([b'x']))[0]) == 0)
    c = raw.Connection(cluster.address_of(1))
    undo = [
        {
            'ResourceType': 2,
            'ResourceName': topic,
            'Configs': [{'Name': 'undo.ms', 'ConfigOperation': 0, 'Value': '86400000'}],
        }
    ]
    until(lambda: call(c, 'IncrementalAlterConfigs', 0, Resources=undo)['Responses'][0]['ErrorCode'] == 0)


def hide(cluster: Changing, topic: str) -> None:
    assert 'restorable_until_ms' in delete(where(cluster, 1), topic)


def all_purges(cluster: Changing, reason: str) -> float:
    return sum(purges(where(cluster, n), reason) for n in cluster.members if n in cluster.processes)


def begin_transaction(cluster: Changing, topics: list[str]) -> tuple[raw.Connection, dict]:
    """Its coordinator is node 1 or node 2."""

    def coordinator(name: str) -> int:
        found = call(raw.Connection(cluster.address_of(1)), 'FindCoordinator', 1, Key=name, KeyType=1)
        check_code(found['ErrorCode'])
        return found['NodeId']

    name, node = next(
        (name, node) for name in map(str, range(100)) if (node := until(lambda name=name: coordinator(name))) in (1, 2)
    )
    c = raw.Connection(cluster.address_of(node))
    ids = until(
        lambda: (
            (a := call(c, 'InitProducerId', 1, TransactionalId=name, TransactionTimeoutMs=600000))['ErrorCode'] == 0
            and a
        )
    )
    who = {'TransactionalId': name, 'ProducerId': ids['ProducerId'], 'ProducerEpoch': ids['ProducerEpoch']}
    joins = {
        **{f'V3AndBelow{k}': v for k, v in who.items()},
        'V3AndBelowTopics': [{'Name': t, 'Partitions': [0]} for t in topics],
    }
    until(
        lambda: all(
            t['ResultsByPartition'][0]['PartitionErrorCode'] == 0
            for t in call(c, 'AddPartitionsToTxn', 0, **joins)['ResultsByTopicV3AndBelow']
        )
    )
    return c, who


def test_health_and_a_replacement(d: str) -> None:
    with changing(d) as cluster:
        make_on(cluster, 'pair', 1, 2)
        make_on(cluster, 'only', 3)
        make_on(cluster, 'safe', 1, 2, 3)
        until(lambda: answer(where(cluster, 1), 'GET /admin/may-stop')['blocking_count'] == 1)
        for topic in 'pair', 'only', 'safe':
            hide(cluster, topic)
        until(lambda: answer(where(cluster, 1), 'GET /admin/may-stop')['may_stop'])
        cluster.replace(3)
        only_stay(where(cluster, 1), 'pair', 'safe')
        assert any('topic only is purged: the disk of node 3 is given up' in cluster.log(n) for n in (1, 2))
        restore(where(cluster, 3), 'safe')
        cluster.settled()
        assert leaders.at_leader(cluster, 'safe', 0, lambda c: leaders.read_all(c, 'safe', 0))[0] == b'x'


def test_an_offline_deleted_topic_holds_up_no_transaction_on_its_name(d: str) -> None:
    with changing(d) as cluster:
        make_on(cluster, 't', 3)
        hide(cluster, 't')
        make_on(cluster, 't', 1)
        c, who = begin_transaction(cluster, ['t'])
        cluster.kill(3)
        until(lambda: call(c, 'EndTxn', 1, **who, Committed=True)['ErrorCode'] == 0)
        again = {'TransactionalId': who['TransactionalId'], 'TransactionTimeoutMs': 1000}
        until(lambda: call(c, 'InitProducerId', 1, **again)['ErrorCode'] == 0)
        assert deleted(where(cluster, 1)) == ['t'], 'the transaction has waited for the purge'


def test_a_transaction_and_a_removal_wait_for_a_minute(d: str) -> None:
    """Both wait in the same minute."""
    with changing(d) as cluster:
        cluster.add(4)
        make_on(cluster, 'marked', 3)
        make_on(cluster, 'wide', 1, 2, 3, 4)
        make_on(cluster, 'moves', 1, 2, 4)
        c, who = begin_transaction(cluster, ['marked'])
        for topic in 'marked', 'wide', 'moves':
            hide(cluster, topic)
        members.change(cluster, 1, 'remove-node', '4')
        until(lambda: all(4 not in p['replicas'] for p in members.status(cluster, 1)['partitions']))
        until(
            lambda: (
                members.metric(cluster, 4, 'chronik_deleted_partitions') == 3
                and members.whole(cluster, 1, [1, 2, 3, 4])
            )
        )
        cluster.kill(3)
        until(lambda: call(c, 'EndTxn', 1, **who, Committed=True)['ErrorCode'] == 0)
        until(lambda: 'marked' not in deleted(where(cluster, 1)), 'the transaction waits')
        cluster.start(3)
        until(lambda: 'wide' not in deleted(where(cluster, 1)), 'the removal waits')
        cluster.members = [1, 2, 3]
        cluster.settled()
        logs = ''.join(cluster.log(n) for n in (1, 2, 3, 4))
        assert (
            'topic marked is purged: a transaction has waited' in logs
            and 'topic wide is purged: the removal of a node' in logs
        )
        assert all_purges(cluster, 'transaction') == 1
        until(
            lambda: (
                call(c, 'InitProducerId', 1, TransactionalId=who['TransactionalId'], TransactionTimeoutMs=1000)[
                    'ErrorCode'
                ]
                == 0
            )
        )
