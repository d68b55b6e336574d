"""chronik-ctl, /admin, the page's data and the metrics show every type of group."""

import json
import os
import resource
import signal
import socket
import subprocess

import pytest
from groups import busy_queue, rebalancing

from lib import Daemon, consumer_groups, queues, setups, until
from lib.ctl import CTL, OtherOutcome, ctl, environment, listed, typed
from lib.secured import ask, basic, metric
from lib.security import AUTHORIZER, allow
from lib.waiting import check_settled, check_status

KEY = {'X-API-Key': 'let-me-in'}
OPTIONS = [*queues.OPTIONS, '--admin-api-key', 'let-me-in']
COUNTS = {'waiting': 3, 'locked': 3, 'delayed': 1, 'archiving': 1}
LEADS = setups.NAME not in ('cluster', 'bystander')


def get(b, path, who=KEY):
    answer = ask(b, f'GET {path}', who)
    check_status(answer.status, 200, answer)
    return answer.body


def has(found, **wanted):
    check_settled(wanted.items() <= found.items(), ((wanted, found)))
    return found


def says(b, group, sentence):
    return until(lambda: has(get(b, f'/_page/groups/{group}'), says=sentence))


def is_listed(b, group, kind, lag):
    has(*listed(b.kafka, 'group', 'list'), group=group, type=kind, lag=lag)
    has(*get(b, '/_page/groups')['groups'], group=group, type=kind, lag=lag)
    has(*get(b, '/admin/groups')['groups'], group=group, type=kind)
    assert (
        not LEADS
        or metric(b, f'chronik_groups_by_type{{type="{kind}"}}', KEY) == metric(b, 'chronik_groups_by_type', KEY) == 1
    )


def test_a_queue_is_counted_reset_and_deleted(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        q, _member = busy_queue(b.kafka)
        has(*says(b, 'jobs', 'Dead letters cannot be written.')['rows'], next=1, lag=8, **COUNTS)
        (row,) = has(get(b, '/admin/groups/jobs'), type='share', lag=8, **COUNTS)['partitions']
        assert 'dlq.jobs' in has(row, offset=1, end=10, **COUNTS)['dead_letter_error']
        assert not LEADS or {name: metric(b, f'chronik_queue_{name}_records', KEY) for name in COUNTS} == COUNTS
        is_listed(b, 'jobs', 'share', 8)
        has(*listed(b.kafka, 'group', 'describe', 'jobs')[0]['partitions'], start=1, end=10, lag=8)
        ctl(b.kafka, 'group', 'reset', 'jobs', '--to', '-2', '-y')
        assert q.progress() == (8, 2)
        has(get(b, '/admin/groups/jobs'), lag=2, waiting=2, locked=0)  # the leader still has the old window
        ctl(b.kafka, 'group', 'delete', 'jobs', '-y')
        assert ask(b, 'GET /admin/groups/jobs', KEY).status == 404
        ctl(b.kafka, 'topic', 'delete', 'jobs', '-y')
        until(lambda: metric(b, 'chronik_queue_locked_records', KEY) == metric(b, 'chronik_groups_by_type', KEY) == 0)


def test_the_page_explains_a_stuck_queue(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        q = queues.Queue(b.kafka, share_partition_max_record_locks=100)
        q.add(100, 5)
        q.epoch = 0
        q.heartbeat()
        member = queues.Member(q)
        member.take(100)
        says(b, 'jobs', 'All locks are taken.')
        has(*listed(b.kafka, 'group', 'describe', 'jobs')[0]['assignments'], partitions=1)
        for _ in range(2):
            assert member.ack((7, 7, queues.RELEASE)) == 0 and 7 in member.take(1)
        has(says(b, 'jobs', 'A message fails again and again.'), look='jobs/0/7')


def test_a_member_keeps_a_partition(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        first = rebalancing(b.kafka)
        (group,) = listed(b.kafka, 'group', 'describe', 'billing')
        old, new = group['assignments']
        assert old['epoch'] < new['epoch'] == group['target_epoch'], group
        has(get(b, '/admin/groups/billing'), type='consumer', members=2, epoch=group['epoch'])
        (kept,) = first.partitions()
        assert old['gives_up'] == new['waits_for'] == f'orders/{1 - kept}', group
        assert [
            r['partition']
            for r in says(b, 'billing', 'A member has not given up a partition.')['rows']
            if r.get('revoking')
        ] == [1 - kept]
        is_listed(b, 'billing', 'consumer', 0)


def test_a_streams_group_lacks_a_topic(d):
    def join():
        topology = {
            'SubtopologyId': '0',
            'SourceTopics': ['t'],
            'StateChangelogTopics': [{'Name': 'log', 'TopicConfigs': [{'Key': 'retention.ms', 'Value': '-1'}]}],
        }
        return consumer_groups.ask(
            b.kafka,
            'app',
            'StreamsGroupHeartbeat',
            1,
            GroupId='app',
            MemberId='a',
            ProcessId='p',
            RebalanceTimeoutMs=300000,
            ActiveTasks=[],
            StandbyTasks=[],
            WarmupTasks=[],
            UserEndpoint={'Host': 'a', 'Port': 1},
            Topology={'Subtopologies': [topology]},
        )

    with Daemon(f'{d}/data', *OPTIONS, '--group-streams-initial-rebalance-delay-ms=0') as b:
        has(join(), ErrorCode=0)
        says(b, 'app', 'A topic of the application is missing.')
        ctl(b.kafka, 'group', 'describe', 'app', words=['NotReady', 'a streams group', 'waits for topic t,'])
        ctl(b.kafka, 'topic', 'create', 't', '-p', '2')
        until(lambda: join()['ActiveTasks'])
        (group,) = listed(b.kafka, 'group', 'describe', 'app')
        assert [(p['topic'], p['partition']) for p in group['partitions']] == [('t', 0), ('t', 1)], group
        is_listed(b, 'app', 'streams', 0)


def test_a_streams_member_keeps_a_task(d):
    def heartbeat(name, **fields):
        return has(
            consumer_groups.ask(b.kafka, 'app', 'StreamsGroupHeartbeat', 1, GroupId='app', MemberId=name, **fields),
            ErrorCode=0,
        )

    def join(name):
        return heartbeat(
            name,
            ProcessId=name,
            RebalanceTimeoutMs=300000,
            ActiveTasks=[],
            StandbyTasks=[],
            WarmupTasks=[],
            Topology={'Subtopologies': [{'SubtopologyId': '0', 'SourceTopics': ['narrow', 'wide']}]},
        )

    def moves():
        return [(m['gives_up'], m['waits_for']) for m in listed(b.kafka, 'group', 'describe', 'app')[0]['assignments']]

    with Daemon(f'{d}/data', *OPTIONS, '--group-streams-initial-rebalance-delay-ms=0') as b:
        for topic, count in ('narrow', '1'), ('wide', '2'):
            ctl(b.kafka, 'topic', 'create', topic, '-p', count)
        epoch = until(lambda: (answer := join('a'))['ActiveTasks'] and answer['MemberEpoch'])
        until(lambda: join('b')['MemberEpoch'] > epoch)
        before = moves()
        kept = heartbeat('a', MemberEpoch=epoch)['ActiveTasks']
        inputs = 'wide/1' if kept[0]['Partitions'] == [0] else 'narrow/0,wide/0'
        assert before == moves() == [(inputs, None), (None, inputs)], (before, moves())
        join('c')
        until(lambda: join('b') and join('c') and moves()[0] == (f'{inputs}?', None))
        heartbeat('a', MemberEpoch=epoch, ActiveTasks=kept, StandbyTasks=[], WarmupTasks=[])
        assert moves()[0] == (None, None), moves()


def test_consume_accepts_only_printed_records(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        values, consume = [str(i) for i in range(1200)], ['consume', 't', '--share', '-g', 'q']
        ctl(b.kafka, 'topic', 'create', 't', '-p', '2')
        for p in 0, 1:
            ctl(b.kafka, 'produce', 't', '-p', str(p), '-z', 'gzip', *values[p::2])
        ctl(b.kafka, *consume, '--from', 'start', code=2, words=['group reset q --share --topic t --to start'])
        ctl(b.kafka, 'group', 'reset', 'q', '--share', '--topic', 't', '--to', 'start', '-y')
        assert typed(b.kafka, f'chronik-ctl {" ".join(consume)} >/dev/full')[1] == 1
        first = ctl(b.kafka, *consume, '-n', '3').split()
        is_listed(b, 'q', 'share', 1197)
        assert sorted(first + ctl(b.kafka, *consume).split(), key=int) == values
        has(*listed(b.kafka, 'group', 'list'), state='Empty', lag=0)


def test_a_broken_output_uses_few_attempts(d):
    def consume(output, **more):
        r = subprocess.run(
            [CTL, 'consume', 'jobs', '--share', '-g', 'jobs'],
            stdout=output,
            stderr=subprocess.PIPE,
            text=True,
            env=environment(b.kafka),
            timeout=60,
            check=False,
            **more,
        )
        assert r.returncode == 1, r
        return r.stderr

    def fill_the_disk():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))

    with Daemon(f'{d}/data', *OPTIONS) as b:
        q = queues.Queue(b.kafka)
        q.add(3)
        reader, writer = os.pipe()
        os.close(reader)
        with open(writer, 'wb') as closed, open('/dev/full', 'wb') as full, open(f'{d}/output', 'wb') as file:
            assert consume(closed) == '' and 'No space left' in consume(full)
            assert 'used an attempt: jobs/0/0 (delivery 1);' in consume(file, preexec_fn=fill_the_disk)
        assert queues.Member(q).take(3) == {0: 2, 1: 1, 2: 1}


def test_questions_count_the_waiting_letters(d):
    def asks(words, *command, **env):
        until(lambda: ctl(b.kafka, 'group', *command, code=2, words=[words], **env) is not None, transient=OtherOutcome)

    with Daemon(f'{d}/data', *OPTIONS) as b:
        q = queues.Queue(b.kafka, partitions=2, errors_deadletterqueue_topic_name='dlq.jobs')
        q.add(5)
        member = queues.Member(q)
        assert member.take(3) and member.ack((0, 2, queues.REJECT)) == 0
        for command in ['delete', 'jobs'], ['delete', 'jobs', '-t', 'jobs'], ['reset', 'jobs', '--to', 'end']:
            asks(', and discard 3 waiting dead letters of group jobs?', *command)
        asks('to these offsets?', 'reset', 'jobs', '--to', 'end', '-p', '1')
        with socket.socket() as deaf:
            deaf.bind(('127.0.0.1', 0))
            asks('discard up to 5 waiting dead letters', 'delete', 'jobs', CHRONIK_HTTP_PORT=str(deaf.getsockname()[1]))
        ctl(b.kafka, 'group', 'reset', 'jobs', '--to', 'end', '--dry-run', words=['would discard 3 waiting'])


def test_dead_letters_are_retried_once(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        q, option = queues.Queue(b.kafka), 'errors.deadletterqueue.topic.name'
        ctl(b.kafka, 'group', 'retry', 'jobs', code=1, words=[option])
        ctl(b.kafka, 'topic', 'create', 'dlq.jobs', '-p', '1', '-c', 'errors.deadletterqueue.group.enable=true')
        ctl(b.kafka, 'config', 'set', '-g', 'jobs', f'{option}=dlq.jobs')
        until(
            lambda: (
                {'option': option, 'value': 'dlq.jobs', 'set_by': 'group'}
                in listed(b.kafka, 'config', 'get', '-g', 'jobs')
            )
        )
        ctl(b.kafka, 'produce', 'jobs', '-k', 'key', '-H', 'h=v', 'bare', 'copied')
        member = queues.Member(q)
        member.take(2)
        for offset, copy in enumerate(['false', 'true']):
            q.configure(errors_deadletterqueue_copy_record_enable=copy)
            assert member.ack((offset, offset, queues.REJECT)) == 0
            q.letters(offset + 1)
        ctl(b.kafka, 'group', 'retry', 'jobs', code=2, words=['--yes'])
        assert listed(b.kafka, 'group', 'retry', 'jobs', '-y') == [{'topic': 'jobs', 'partition': 0, 'letters': 2}]
        assert listed(b.kafka, 'group', 'retry', 'jobs', '-y') == []
        for group, topic in ('others', 'jobs'), ('jobs', 'elsewhere'):
            ctl(
                b.kafka,
                'produce',
                'dlq.jobs',
                'x',
                *(f'--header=__dlq.errors.{h}' for h in (f'group={group}', f'topic={topic}', 'partition=0')),
            )
        ctl(b.kafka, 'group', 'retry', 'jobs', '-y', code=1, words=['dlq.jobs/0/3 is skipped'])
        again = map(json.loads, ctl(b.kafka, 'consume', 'jobs', '--from', '2', '--json').splitlines())
        assert [(r['key'], r['value'], r['headers']) for r in again] == [
            ('key', value, [['h', 'v']]) for value in ('bare', 'copied')
        ]


def test_a_user_needs_describe_on_group_and_topic(d):
    with Daemon(f'{d}/data', *OPTIONS, '--authorizer-class-name', AUTHORIZER, '--super-users', 'User:ANONYMOUS') as b:
        q, _member = busy_queue(b.kafka)
        bob, paths = basic('bob'), ['/admin/groups/jobs', '/_page/groups/jobs']
        assert ask(b, 'POST /admin/users', KEY, {'user': 'bob', 'password': 'secret'}).status == 201
        until(lambda: [ask(b, f'GET {path}', bob).status for path in paths] == [403, 403])
        assert get(b, '/admin/groups', bob)['groups'] == get(b, '/_page/groups', bob)['groups'] == []
        allow(q.c, 'bob', 'DESCRIBE', 'group', 'jobs')
        until(lambda: has(get(b, paths[0], bob), partitions=[], locked=0) and has(get(b, paths[1], bob), rows=[]))
        allow(q.c, 'bob', 'DESCRIBE', 'topic', 'jobs')
        until(lambda: has(get(b, paths[0], bob), **COUNTS) and has(*get(b, paths[1], bob)['rows'], **COUNTS))


def test_may_stop_and_shrink(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        ctl(f'{b.kafka},{b.kafka}', 'cluster', 'may-stop', code=2, words=['one node'])
        ctl(b.kafka, 'cluster', 'shrink', '5', code=2, words=['--yes'])
        ctl(b.kafka, 'cluster', 'shrink', '5', '--wait', '-y', *OPTIONS[-2:])
        ctl(b.kafka, 'cluster', 'may-stop', '--wait', *OPTIONS[-2:])


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built')
