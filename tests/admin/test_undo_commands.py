"""Undoing a deletion as people and programs do it: chronik-ctl, the routes, their rights, and the previews."""

import contextlib
import json
import pathlib
import re
import time
from collections.abc import Callable
from typing import Any

import pytest

from lib import (
    NODES,
    Cluster,
    Daemon,
    client_python,
    consumer_groups,
    reserve,
    secured,
    security,
    setups,
    typed,
    until,
    web,
)
from lib import ctl as commands
from lib.ctl import OtherOutcome

client_python.need()
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient

HOUR_MS = 3600000
KEY = {'X-API-Key': 'secret'}
OPTIONS = ['--admin-api-key', 'secret', '--offsets-topic-num-partitions', '2']
UNDO = [*OPTIONS, '--undo-ms', '1d']
KEY_ADVICE = 'the key in the variable CHRONIK_ADMIN_API_KEY: it is admin.api.key, or the content of the file admin.key'


def access(b: Daemon) -> dict[str, str]:
    """The variables with which chronik-ctl may change something over HTTP. The gateway adds a login."""
    return (
        {'CHRONIK_HTTP_PORT': b.addresses['http'].split(':')[1]}
        if setups.NAME == 'secure'
        else {'CHRONIK_ADMIN_API_KEY': 'secret'}
    )


def ctl(b: Daemon, *argv: str, **more: Any) -> Any:
    return commands.ctl(b.kafka, *argv, '--timeout=50', **access(b), **more)


def at_terminal(b: Daemon, command: str, answer: str) -> tuple[str, int]:
    return commands.typed(
        b.kafka, ' '.join(f'{k}={v}' for k, v in access(b).items()) + f' chronik-ctl {command} --timeout=50', answer
    )


def routes(b: Daemon) -> Callable[..., Any]:
    """Repeats a GET while a leader is being elected."""
    call = typed.client(b, KEY)
    return lambda request, *more: (
        until(lambda: call(request, *more)) if request.startswith('GET') else call(request, *more)
    )


def fill(b: Daemon, topic: str, partitions: int, *options: str) -> None:
    """Each partition gets six records that are five hours old, and then four new ones."""
    ctl(b, 'topic', 'create', topic, '-p', str(partitions), '-c', 'retention.ms=-1', *options)
    for partition in range(partitions):
        for count, age_ms in (6, 5 * HOUR_MS), (4, 0):
            lines = [
                {'key': f'k{i}', 'value': f'{partition}-{age_ms}-{i}', 'timestamp': int(time.time() * 1000) - age_ms}
                for i in range(count)
            ]
            ctl(
                b,
                'produce',
                topic,
                '-p',
                str(partition),
                '--json',
                given=''.join(json.dumps(line) + '\n' for line in lines).encode(),
            )


def state(b: Daemon, topic: str) -> tuple[Any, ...]:
    """The records, the options and the group's offsets, as Kafka's clients see them."""
    with contextlib.closing(Consumer({**client_python.common(str(b.kafka)), 'group.id': 'billing'})) as consumer:
        offsets = [p.offset for p in consumer.committed([TopicPartition(topic, p) for p in range(3)], 50)]
    return sorted(ctl(b, 'consume', topic, '--json').splitlines()), ctl(b, 'config', 'get', topic), offsets


def committed(b: Daemon, group: str, topic: str) -> int:
    answer = consumer_groups.ask(
        b.kafka,
        group,
        'OffsetFetch',
        8,
        Groups=[{'GroupId': group, 'Topics': [{'Name': topic, 'PartitionIndexes': [0]}]}],
    )
    return int(answer['Topics'][0]['Partitions'][0]['CommittedOffset'])


def commit(b: Daemon, group: str, topic: str, offset: int) -> None:
    until(lambda: ctl(b, 'group', 'reset', group, '-t', topic, '--to', str(offset), '-y'), transient=OtherOutcome)


def deleted(b: Daemon) -> Any:
    return json.loads(until(lambda: ctl(b, 'topic', 'list', '--deleted', '--json')))


def gone(b: Daemon, topic: str) -> None:
    until(lambda: topic not in ctl(b, 'topic', 'list').split())


def test_a_client_deletes_and_a_person_restores(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        fill(b, 'orders', 3, '-c', 'max.message.bytes=5000')
        commit(b, 'billing', 'orders', 7)
        before = state(b, 'orders')
        assert len(before[0]) == 30 and 'max.message.bytes' in before[1] and before[2] == [7, 7, 7], before
        if setups.NAME == 'store':
            until(lambda: all(p['stored_end'] == 10 for p in routes(b)('GET topics/orders/partitions')['partitions']))
        plan = routes(b)('GET topics/orders/deletion')
        assert plan['messages'] == 30 and plan['bytes'] > 300 and plan['restorable_for_ms'] == 24 * HOUR_MS, plan
        admin = AdminClient(client_python.common(str(b.kafka)))
        admin.delete_topics(['orders'])['orders'].result(50)
        (one,) = deleted(b)
        assert (one['topic'], one['id'], one['user'], one['partitions'], one['offsets']) == (
            'orders',
            plan['id'],
            f'User:{setups.USER}',
            3,
            30,
        ), one
        assert one['until_ms'] - one['deleted_ms'] == 24 * HOUR_MS and one['bytes'] > 300, one
        assert re.search(
            rf'^orders +{one["id"]} +User:\w+ +20\S+Z +20\S+Z +3 +30 +\d+$',
            ctl(b, 'topic', 'list', '--deleted', 'ord*'),
            re.MULTILINE,
        )
        for line, word in ('restore o', 'orders'), ('purge orders --id ', one['id']):
            offered = commands.ctl(b.kafka, 'complete', '--', f'chronik-ctl --timeout 50 topic {line}', **access(b))
            assert offered.startswith(f'{word}\tdeleted 20'), offered
        until(
            lambda: ctl(b, 'topic', 'restore', 'orders', '--dry-run').startswith(
                'would restore topic orders with 30 offsets'
            ),
            transient=OtherOutcome,
        )
        assert deleted(b) == [one]
        report = json.loads(
            ctl(
                b,
                'topic',
                'restore',
                'orders',
                '--json',
                '-y',
                words=['restart the readers that began since the deletion'],
            )
        )
        assert report['id'] == one['id'] and report['groups_to_restart'] == [] and deleted(b) == [], report
        until(lambda: state(b, 'orders') == before, lambda: str(state(b, 'orders')))
        ctl(b, 'topic', 'restore', 'orders', code=1, words=['topic orders exists', 'restored already'])
        ctl(
            b,
            'topic',
            'restore',
            'other',
            code=1,
            words=['there is no deleted topic other', 'final, or it has expired or was purged', 'log says which'],
        )


def test_a_deletion_says_what_it_knows(d: str) -> None:
    with Daemon(d, *OPTIONS, '--undo-ms', '0') as b, reserve() as closed:
        for topic in 'abcdef':
            ctl(b, 'topic', 'create', topic, *['-c', 'undo.ms=3d'] * (topic not in 'af'))
        seen, code = at_terminal(b, 'topic delete a -y', '')
        assert code == 0 and 'deleted topic a for good: undo.ms is 0' in seen, seen
        assert ctl(b, 'topic', 'delete', 'b', '-y', words=['To undo that until 20', 'topic restore b --id=']) == ''
        seen, code = at_terminal(b, 'topic delete c', 'y\n')
        assert code == 0 and re.search(r'can be restored for 3 days.*\? \[y/N\].*topic restore c', seen, re.DOTALL), (
            seen
        )
        ctl(b, 'topic', 'delete', 'd', '--purge', code=2, words=['for good? Nothing was changed'])
        ctl(b, 'topic', 'delete', 'd', '--purge', '-y')
        assert [t['topic'] for t in deleted(b)] == ['c', 'b']
        no_http = f'CHRONIK_HTTP_PORT={closed.getsockname()[1]} chronik-ctl topic delete -y'
        seen, code = commands.typed(b.kafka, f'{no_http} e --purge')
        assert code == 1 and 'nothing was deleted' in seen and KEY_ADVICE in seen, seen
        assert commands.typed(b.kafka, f'{no_http} f --purge') == ('chronik-ctl: deleted topic f for good\n', 0)
        assert commands.typed(b.kafka, f'{no_http} e') == (
            'chronik-ctl: deleted topic e. The broker has not told whether that can be undone\n',
            0,
        )
        ctl(b, 'topic', 'purge', 'b', code=2, words=['Remove 1 deleted topic for good?'])
        ctl(b, 'topic', 'purge', 'b', 'x', '-y', code=1, words=['there is no deleted topic x'])
        assert [
            t['topic'] for t in json.loads(ctl(b, 'topic', 'purge', '[bc]', 'x', '--if-exists', '-y', '--json'))
        ] == ['c', 'b']
        assert [t['topic'] for t in deleted(b)] == ['e']
        ctl(b, 'topic', code=2, words=['topic what?'])


def test_a_script_hears_of_a_final_deletion_and_of_the_key(d: str) -> None:
    if setups.NAME == 'secure':
        pytest.skip('the gateway adds a login')
    with Daemon(d, *UNDO) as b:
        for topic in 'abc':
            ctl(b, 'topic', 'create', topic, *['-c', 'undo.ms=0'] * (topic == 'a'))
        commands.ctl(b.kafka, 'topic', 'delete', 'a', '-y', words=['deleted topic a for good: undo.ms is 0'])
        commands.ctl(
            b.kafka, 'topic', 'delete', 'b', '-y', words=['To undo that', 'a restore needs the admin key', KEY_ADVICE]
        )
        commands.ctl(b.kafka, 'topic', 'delete', 'c', '-y', '--purge', code=1, words=[KEY_ADVICE])
        commands.ctl(b.kafka, 'topic', 'delete', 'c', '-y', '--purge', '--admin-api-key=wrong', code=1)
        commands.ctl(b.kafka, 'topic', 'delete', '--admin-api-key', 'secret', 'c', '-y', '--purge')
        listed = commands.ctl(b.kafka, 'topic', 'list', '--deleted', '--json', '--admin-api-key=secret')
        assert [t['topic'] for t in json.loads(listed)] == ['b']


def test_a_restore_names_its_losses(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        fill(b, 't', 1)
        for group in 'early', 'late':
            commit(b, group, 't', 7)
        ctl(b, 'topic', 'delete', 't', '-y')
        gone(b, 't')
        until(
            lambda: (
                committed(b, 'late', 't') == -1
                and ctl(b, 'topic', 'restore', 't', '--dry-run', words=['may be in: group late\n'])
            ),
            transient=OtherOutcome,
        )
        until(
            lambda: (
                ctl(
                    b,
                    'topic',
                    'restore',
                    't',
                    '-c',
                    'retention.ms=1h',
                    code=2,
                    words=['about 6 of the 10 offsets', 'Nothing was changed'],
                )
                == ''
            ),
            transient=OtherOutcome,
        )
        ctl(b, 'topic', 'restore', 't', '-c', 'retention.ms=soon', code=1, words=['retention.ms'])
        ctl(b, 'topic', 'create', 't')
        ctl(b, 'produce', 't', 'x', 'y')
        commit(b, 'late', 't', 1)
        until(
            lambda: ctl(b, 'topic', 'restore', 't', code=1, words=['another topic with 2 offsets', '--replace']) == '',
            transient=OtherOutcome,
        )
        ctl(
            b,
            'topic',
            'restore',
            't',
            '--replace',
            code=2,
            words=['in the place of the present one? Nothing was changed'],
        )
        ctl(b, 'topic', 'restore', 't', '--replace', '--dry-run', words=['has the name now would be deleted'])
        seen, code = at_terminal(b, 'topic restore t --replace -c retention.ms=7d', 'y\n')
        assert (
            code == 0
            and 'may be in: group late' in seen
            and 'early' not in seen
            and 'restored topic t with 10 offsets' in seen
        ), seen
        until(
            lambda: (
                ctl(b, 'config', 'get', 't', 'retention.ms') == '604800000\n'
                and len(ctl(b, 'consume', 't').split()) == 10
            )
        )
        assert [committed(b, group, 't') for group in ('early', 'late')] == [7, 7]
        (small,) = deleted(b)
        ctl(
            b, 'topic', 'restore', 't', '--replace', '-y', code=1, words=['was restored already', f'--id={small["id"]}']
        )
        ctl(b, 'topic', 'delete', 't', '-y')
        gone(b, 't')
        ctl(
            b,
            'topic',
            'restore',
            't',
            '--dry-run',
            words=[f'newest deletion of t, with the id {deleted(b)[0]["id"]}', '1 older deletion'],
        )
        ctl(b, 'topic', 'restore', 't', f'--id={small["id"]}', '-y')
        until(lambda: ctl(b, 'consume', 't') == 'x\ny\n')


def renew(b: Daemon, topic: str, *values: str) -> None:
    """Deletes the topic, and makes it again with these records."""
    ctl(b, 'topic', 'delete', topic, '-y')
    gone(b, topic)
    ctl(b, 'topic', 'create', topic)
    if values:
        ctl(b, 'produce', topic, *values)


def test_running_consumers_prevent_a_restore(d: str) -> None:
    """They would carry their positions over from another topic of the name, and skip or repeat records."""
    with Daemon(d, *UNDO, '--group-initial-rebalance-delay-ms', '0') as b:
        call, restore = routes(b), 'POST deleted-topics/t/restore'

        def plan(topic: str) -> Any:
            return until(
                lambda: (
                    'missing'
                    not in (answer := call(f'POST deleted-topics/{topic}/restore', {'replace': True, 'dry_run': True}))
                    and answer
                )
            )

        for topic in 't', 'empty', 'trimmed', 'purged':
            ctl(b, 'topic', 'create', topic)
            ctl(b, 'produce', topic, 'a', 'b', 'c')
            renew(b, topic, *['x', 'y'] * (topic != 'empty'))
        ctl(b, 'topic', 'trim', 'trimmed', '--to', 'end', '-y')
        ctl(b, 'topic', 'delete', 'purged', '--purge', '-y', words=['1 older deletion of purged can still be restored'])
        assert (
            consumer_groups.Member(b.kafka, 'others', 'm', 'empty', 'trimmed', 'purged').heartbeat()['ErrorCode'] == 0
        )
        assert (
            plan('empty')['groups_reading']
            == plan('trimmed')['groups_reading']
            == plan('purged')['groups_reading']
            == ['others']
        )
        ctl(
            b,
            'topic',
            'restore',
            'trimmed',
            '--replace',
            '--accept-skips',
            '-y',
            words=['group others', 'also restart older readers'],
        )

        with contextlib.closing(
            Consumer({**client_python.common(str(b.kafka)), 'group.id': "it's", 'auto.offset.reset': 'earliest'})
        ) as consumer:
            consumer.subscribe(['t'])
            until(lambda: (m := consumer.poll(0.1)) is not None and m.value() == b'y')
            assert plan('t')['groups_reading'] == ["it's"]
            assert until(lambda: call(restore, {'replace': True}, 409))['groups_reading'] == ["it's"]
            ctl(
                b,
                'topic',
                'restore',
                't',
                '--replace',
                '-y',
                code=1,
                words=["group it's", 'stop these consumers first', '--accept-skips'],
            )
            assert ctl(b, 'consume', 't') == 'x\ny\n'
        until(lambda: plan('t')['groups_reading'] == [])
        seen, code = at_terminal(b, 'topic restore t --replace -y', '')
        assert code == 0 and "may be in: group it's" in seen, seen
        until(lambda: ctl(b, 'consume', 't') == 'a\nb\nc\n' and committed(b, "it's", 't') == -1)


def test_hints_and_guards(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        fill(b, 't', 1)
        ctl(
            b,
            'config',
            'set',
            't',
            'undo.ms=7',
            code=2,
            words=['7 milliseconds; days are written 7d', 'Nothing was changed'],
        )
        for value in '0', '7d':
            ctl(b, 'config', 'set', 't', f'undo.ms={value}')
        ctl(b, 'topic', 'delete', 't', '-y')
        gone(b, 't')
        for command in ('topic', 'describe', 't'), ('consume', 't'), ('produce', 't', 'x'):
            until(
                lambda command=command: (
                    ctl(b, *command, code=1, words=['To undo that: chronik-ctl topic restore t']) == ''
                ),
                transient=OtherOutcome,
            )
        ctl(b, 'produce', 't', 'x', code=1, words=['nothing was written', 'chronik-ctl topic create t'])
        ctl(b, 'topic', 'undelete', 't', code=2, words=['did you mean: chronik-ctl topic restore'])
        ctl(b, 'topic', 'delete', 't', '--purge', '-y', code=1, words=['chronik-ctl topic purge t'])
        ctl(b, 'topic', 'delete', 't', '--purge', '--if-exists', '-y', words=['chronik-ctl topic purge t'])
        ctl(b, 'topic', 'restore', 't', '-c', 'undo.ms=7', code=2, words=['7 milliseconds'])
        seen, code = at_terminal(b, 'topic restore t -c cleanup.policy=compact', 'n\n')
        assert code == 1 and 'only the newest record of each key' in seen and len(deleted(b)) == 1, seen


def test_previews_agree_with_retention(d: str) -> None:
    with Daemon(d, *UNDO, '--log-retention-check-interval-ms', '100') as b:
        call = routes(b)
        fill(b, 't', 2)
        if setups.NAME == 'store':
            until(lambda: all(p['stored_end'] == 10 for p in call('GET topics/t/partitions')['partitions']))
        for query, count in (
            ('', 0),
            (f'retention.ms={HOUR_MS}', 12),
            (f'retention.ms={6 * HOUR_MS}', 0),
            ('retention.ms=0', 20),
            ('retention.bytes=0', 20),
            ('retention.bytes=100000&retention.ms=default', 0),
            ('retention.ms=0&cleanup.policy=compact', 0),
        ):
            told = call(f'GET topics/t/expiry?{query}')
            assert (told['messages'], told['messages_total'], told['bytes'] > 0) == (count, 20, count > 0), (
                query,
                told,
            )
        for query in 'retention.ms=7d', 'retention.hours=1', 'cleanup.policy=x':
            call(f'GET topics/t/expiry?{query}', None, 400)
        call('GET topics/none/expiry', None, 404)
        seen, code = at_terminal(b, 'config set t retention.bytes=0KB', 'n\n')
        assert code == 1 and re.search(r'^t +20 +20$', seen, re.MULTILINE), seen
        assert (
            ctl(
                b,
                'config',
                'set',
                't',
                'retention.ms=1h',
                words=['retention deletes about 12 of 20 offsets in topic t'],
            )
            == ''
        )
        until(lambda: call('GET topics/t/deletion')['messages'] == 8)


def test_wrong_requests_change_nothing(d: str) -> None:
    with Daemon(d, *UNDO) as b:
        call, ids = routes(b), {}
        for name in 'a', 'b':
            call('POST topics', {'topic': name}, 201)
            call(f'DELETE topics/{name}?purge=yes', None, 400)
            ids[name] = call(f'DELETE topics/{name}')['id']
        for query, status in ('id=', 400), ('id=x', 400), (f'ID={ids["a"]}', 400), (f'id={ids["b"]}', 404):
            call(f'DELETE deleted-topics/a?{query}', None, status)
        for body, status in (
            ({'id': 'x'}, 400),
            ({'id': ids['b']}, 404),
            ({'dryrun': True}, 400),
            ({'config': []}, 400),
            ({'config': {'a': {}}}, 400),
            ({'config': {'colour': 'red'}}, 400),
            ({'dry_run': True}, 200),
        ):
            call('POST deleted-topics/a/restore', body, status)
        call('POST deleted-topics/a/restore?replace=true', None, 400)
        assert [(t['topic'], t['user']) for t in call('GET deleted-topics')['topics']] == [
            ('b', 'Key:admin'),
            ('a', 'Key:admin'),
        ]
        assert call('POST deleted-topics/a/restore')['id'] == ids['a']
        call('DELETE deleted-topics/a', None, 404)
        assert 'purge' in call('DELETE topics/a?purge=true')['final'] and call('GET deleted-topics?topic=a') == {
            'topics': []
        }
        assert call('DELETE deleted-topics/b') == {'purged': [ids['b']]}


def test_rights(d: str) -> None:
    if setups.NAME == 'secure':
        pytest.skip('it has its own users')
    users = [
        '--sasl-users',
        'alice:secret,bob:secret,carol:secret',
        '--super-users',
        'User:alice',
        '--authorizer-class-name',
        security.AUTHORIZER,
    ]
    with Daemon(f'{d}/data', *UNDO, *users, '--audit-log', f'{d}/audit') as b:
        alice, bob, carol = (typed.client(b, secured.basic(user)) for user in ('alice', 'bob', 'carol'))

        def allow(user: str, operation: str, resource: str = 'topic', name: str = 't') -> None:
            alice(
                'PATCH acls',
                {'add': [{'principal': f'User:{user}', 'operation': operation, 'resource': resource, 'name': name}]},
            )

        restore = 'POST deleted-topics/t/restore'
        alice('POST topics', {'topic': 't'}, 201)
        for path in 'deletion', 'expiry':
            carol(f'GET topics/t/{path}', None, 403)
        allow('bob', 'DELETE')
        bob('DELETE topics/t')
        assert [t['user'] for t in until(lambda: bob('GET deleted-topics'))['topics']] == ['User:bob'] and carol(
            'GET deleted-topics'
        ) == {'topics': []}
        bob(restore, {}, 403)
        for user in 'bob', 'carol':
            allow(user, 'CREATE')
        carol(restore, {'dry_run': True}, 403)
        carol('DELETE deleted-topics/t', None, 403)
        bob(restore, {'config': {'retention.ms': -1}}, 403)
        bob(restore, {})
        bob('DELETE topics/t')
        allow('carol', 'ALTER', 'cluster', 'kafka-cluster')
        carol(restore, {'replace': True}, 403)
        carol(restore, {})
        alice('DELETE topics/t')
        bob('DELETE deleted-topics/t')
        audit = pathlib.Path(f'{d}/audit')
        until(lambda: 'PurgeTopic' in audit.read_text())
        changes = re.findall(r'.*(?:RestoreTopic|PurgeTopic).*', audit.read_text())
        assert [re.search(r'User:(\w+)', line)[1] for line in changes] == ['bob', 'carol', 'bob'], changes

        for _ in range(2):
            alice('POST topics', {'topic': 't'}, 201)
            until(
                lambda: (
                    consumer_groups.ask(
                        b.kafka,
                        'secret',
                        'OffsetCommit',
                        7,
                        'alice',
                        GroupId='secret',
                        GenerationIdOrMemberEpoch=-1,
                        Topics=[{'Name': 't', 'Partitions': [{}]}],
                    )['Topics'][0]['Partitions'][0]['ErrorCode']
                    == 0
                )
            )
            alice('DELETE topics/t')
        oldest = until(lambda: alice('GET deleted-topics'))['topics'][-1]['id']
        assert consumer_groups.Member(b.kafka, 'secret', 'm', 't', user='alice').heartbeat()['ErrorCode'] == 0
        told = until(lambda: 'missing' not in (answer := carol(restore, {'id': oldest, 'dry_run': True})) and answer)
        assert (told['hidden_groups_to_restart'], told['hidden_groups_reading']) == (1, 1) and 'secret' not in str(
            told
        ), told


def test_each_node_answers(d: str) -> None:
    if setups.NAME != 'single':
        pytest.skip('it has its own cluster')
    with contextlib.closing(Cluster(d, relayed=False, options=UNDO)) as cluster:
        cluster.start_all()

        def ask(node: int, request: str, body: object = None) -> tuple[int, Any]:
            with open(cluster.path(node, 'ready')) as f:
                return web.ask(
                    '127.0.0.1:' + re.search(r'http=\S+:(\d+)', f.read())[1],
                    request.replace(' ', ' /admin/'),
                    KEY,
                    body,
                )

        until(lambda: all(n['up'] and n['version'] for n in ask(2, 'GET status')[1]['nodes']))
        commands.ctl(cluster.address, 'topic', 'create', 't', '-p', '3', '-r', '1')
        for partition in '012':
            commands.ctl(cluster.address, 'produce', 't', '-p', partition, 'a', 'b')
        for node in NODES:
            assert ask(node, 'DELETE topics/t')[0] == 200
            for other in NODES:
                assert len(ask(other, 'GET deleted-topics')[1]['topics']) == 1, 'a node answers from old metadata'
                until(lambda other=other: ask(other, 'GET deleted-topics')[1]['topics'][0]['messages'] == 6)
            assert ask(node % 3 + 1, 'POST deleted-topics/t/restore')[0] == 200
            until(lambda node=node: ask(node % 3 + 1, 'GET topics/t/deletion')[1]['messages'] == 6)
        assert ask(1, 'DELETE topics/t')[0] == 200
        cluster.kill(3)
        until(lambda: all(ask(node, 'POST deleted-topics/t/restore', {'dry_run': True})[0] == 200 for node in (1, 2)))
        status, told = ask(1, 'GET deleted-topics')
        assert status == 503 and told['topics'][0]['messages'] is None, told
        commands.ctl(
            cluster.address_of(1),
            'topic',
            'restore',
            't',
            code=2,
            words=['it is unknown how much'],
            CHRONIK_ADMIN_API_KEY='secret',
        )
        status, told = ask(2, 'POST deleted-topics/t/restore')
        assert status == 200 and told['expiring_messages'] is None and told['missing'], told
        assert ask(1, 'DELETE topics/t')[0] == 200
        cluster.kill(2)
        until(lambda: 'majority' in ask(1, 'DELETE deleted-topics/t')[1]['error'])
        until(lambda: 'majority' in ask(1, 'POST deleted-topics/t/restore')[1]['error'])
