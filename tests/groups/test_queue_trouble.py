"""A queue's trouble stops no other records or groups, and the log and the description name it. A user's limits hold for queues."""

import glob
import gzip
import json
import os
import time
import types

from lib import Daemon, queues, raw, setups, until
from lib.ctl import ctl, listed
from lib.messages import call
from lib.queues import ACCEPT, REJECT, RELEASE, Member, Queue, batch_of
from lib.secured import RIGHTS, ask, connect, metric
from lib.security import allow

KEY = {'X-API-Key': 'let-me-in'}
OPTIONS = [*queues.OPTIONS, '--admin-api-key', 'let-me-in', '--group-share-max-partition-max-record-locks', '10000']
TOPIC_OPTION, ENABLED = 'errors.deadletterqueue.topic.name', ('errors.deadletterqueue.group.enable', 'true')
TOPIC_DENIED, INVALID_CONFIG, GROUP_FULL, SESSION_LIMIT = 29, 40, 81, 133
TOPIC, BROKER, GROUP = 2, 4, 32
LEADS = setups.NAME not in ('cluster', 'bystander')


def trouble(b, group, partition=0):
    answer = until(lambda: (a := ask(b, f'GET /admin/groups/{group}', KEY)).status == 200 and a)
    return answer.body['partitions'][partition].get('trouble', '')


def make_letter_topic(q, *configs):
    assert q.c.create_topic(f'dlq.{q.name}', replication=-1, configs=[ENABLED, *configs]) == 0


def reject(q, first, count):
    m = Member(q)
    assert len(m.take(count)) == count and m.ack((first, first + count - 1, REJECT)) == 0
    return m


def files_with(text, *patterns):
    def has(path):
        try:
            with open(path, 'rb') as f:
                return text in f.read()
        except (FileNotFoundError, IsADirectoryError):
            return False

    return [path for pattern in patterns for path in glob.glob(pattern, recursive=True) if has(path)]


def damage(text, paths):
    for path in paths:
        with open(path, 'r+b') as f:
            os.pwrite(f.fileno(), b'!', f.read().index(text))


def move_to_packs(b, q, d, text):
    until(
        lambda: (
            q.c.produce('filler', raw.batch([b'x' * 100000]))
            and files_with(text, f'{d}/packs/*.*')
            and len(glob.glob(f'{d}/packs/*.pack')) > 2
        ),
        'no packs are made',
    )
    assert b.stop() == 0


def test_a_member_that_does_not_fetch_is_named(d):
    def described():
        q.heartbeat()
        return trouble(b, 'jobs')

    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka)
        q.add(3)
        m, q.epoch = Member(q, 'm'), 0
        until(q.heartbeat)
        assert m.take(1) == {0: 1} and m.ack((0, 0, ACCEPT)) == 0 and described() == '', 'it has just fetched'

        assert m.take(1) == {1: 1}
        q.configure(share_record_lock_duration_ms=100)
        time.sleep(0.1)
        assert described() == '', 'it works on a job'

        assert m.ack((1, 1, ACCEPT)) == 0
        text = described()
        assert 'nobody fetches them. The partition is assigned to member m (client ' in text and '127.0.0.1' in text
        assert (
            text
            in listed(b.kafka, 'group', 'describe', 'jobs', '--long', CHRONIK_ADMIN_API_KEY='let-me-in')[0]['cause']
        )

        assert b.stop() == 0
        b.start()
        q.connect(b.kafka)
        assert until(described) == text, 'the queue is not in memory'

        q.epoch = -1
        assert until(lambda: [described()]) == [''], 'the member has left'


# ---- damage


def passes_the_damage(b, q):
    """Offsets 1 to 12000 are unreadable. These are more than may be unfinished."""
    q.connect(b.kafka)
    m = Member(q)
    assert m.take(3) == {0: 1, 12001: 1, 12002: 1} and m.ack((0, 0, ACCEPT), (12001, 12002, ACCEPT)) == 0
    assert q.progress() == (1, 12000), 'LOST: the damaged records were skipped'
    assert 'Offsets 1 to 12000 are damaged' in trouble(b, 'jobs')
    assert ask(b, 'GET /_page/groups/jobs', KEY).body['says'] == 'Some messages cannot be delivered.'


def test_a_large_damaged_batch_takes_no_room(d):
    with Daemon(d, *OPTIONS, '--wal-rotation-size', '1MB', '--wal-budget-bytes', '64MB') as b:
        q = Queue(b.kafka)
        assert q.c.create_topic('filler') == 0
        for values in ([b'before'], [b'to be damaged'] + [b''] * 11999, [b'after'] * 2):
            assert q.c.produce('jobs', raw.batch(values))[0] == 0
        move_to_packs(b, q, d, b'to be damaged')
        damage(b'to be damaged', files_with(b'to be damaged', f'{d}/packs/*.*'))
        b.start()
        passes_the_damage(b, q)


def test_a_lost_segment_is_passed_at_once(d):
    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data',
        *OPTIONS,
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ) as b:
        q = Queue(b.kafka)

        def store(text, *batches):
            for values in batches:
                assert q.c.produce('jobs', raw.batch(values))[0] == 0
            until(
                lambda: (
                    [p for p in files_with(text, f'{d}/store/**') if '/backup/' not in p]
                    and not files_with(text, f'{d}/data/packs/*')
                ),
                'the records stay on the disk',
            )

        store(b'first of all', [b'first of all'])
        store(b'last to be lost', *[[b'to be lost'] * 1000] * 11, [b'last to be lost'] * 1000)
        q.add(2)
        assert b.stop() == 0
        for path in files_with(b'to be lost', f'{d}/store/**'):
            os.unlink(path)
        b.start()
        passes_the_damage(b, q)


# ---- records that are given up


def test_a_record_without_a_letter_is_logged_and_counted(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_delivery_count_limit=2, errors_deadletterqueue_topic_name='')
        q.add(1)
        m = reject(q, 0, 1)
        assert b.says(
            'share group jobs, partition 0 of topic jobs: the record at offset 0 was given up without a dead letter'
        )
        q.add(1)
        for _ in range(2):
            assert m.take(1) and m.ack((1, 1, RELEASE)) == 0
        q.configure(errors_deadletterqueue_topic_name='dlq.jobs')
        q.add(2)
        assert m.take(2) and m.ack((2, 3, REJECT)) == 0 and metric(b, 'chronik_queue_dropped_total', KEY) == 2
        q.configure(errors_deadletterqueue_topic_name='')
        until(lambda: metric(b, 'chronik_queue_dropped_total', KEY) == 4, 'letters that are skipped do not count')
        assert b.stop() == 0 and '3 records between offsets 1 and 3 were given up' in b.logged()


# ---- waiting letters


def test_a_group_takes_only_its_share_of_memory(d):
    """Each record of the careless group needs a span of its own, since its neighbours are in another state."""
    with Daemon(d, *OPTIONS, '--shards', '1') as b:
        healthy = Queue(b.kafka, 'healthy')
        healthy.add(1)
        worker = Member(healthy)
        assert worker.take(1) and worker.ack((0, 0, ACCEPT)) == 0
        q = Queue(
            b.kafka,
            'careless',
            200,
            errors_deadletterqueue_topic_name='dlq.missing',
            share_partition_max_record_locks=10000,
            share_redelivery_delay_ms=250000,
        )
        jobs = raw.batch([b''] * 10000)
        for number in range(200):
            assert q.c.produce('careless', jobs, number)[0] == 0
            m = Member(q, partition=number)
            count = len(
                until(lambda m=m: m.fetch(10000, MaxWaitMs=500), 'a queue without unfinished records stands still')
            )
            assert m.ack((0, count - 1, *[REJECT, RELEASE] * (count // 2))) == 0
            m.c.close()
            if count < 10000:
                break
        assert 'its share of the shard' in trouble(b, 'careless', number) and b.says(
            'share group careless: New records wait'
        )
        assert 'dlq.missing' in trouble(b, 'careless') and metric(b, 'chronik_queue_memory_bytes', KEY) < 32 << 20
        healthy.add(2000)
        assert len(until(lambda: worker.fetch(2000, MaxWaitMs=500))) == 2000
        new = Queue(b.kafka, 'new')
        new.add(1000)
        member = Member(new)
        assert len(until(lambda: member.fetch(1000, MaxWaitMs=500))) == 1000 and trouble(b, 'new') == ''
        ctl(b.kafka, 'group', 'delete', 'careless', '-y')
        until(
            lambda: (
                metric(b, 'chronik_queue_memory_bytes', KEY) < 1 << 20
                and metric(b, 'chronik_queue_archiving_records', KEY) == 0
            ),
            'a deleted group keeps its queues',
        )


def test_a_queue_at_its_limit_says_so(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', share_partition_max_record_locks=10000)
        q.add(10001)
        m = reject(q, 0, 10000)
        assert m.fetch() == {} and until(lambda: '10,000 delivered ones are unfinished' in trouble(b, 'jobs'))
        assert not LEADS or metric(b, 'chronik_queue_memory_bytes', KEY) < 10000, (
            'waiting letters need memory one by one'
        )
        make_letter_topic(q)
        assert m.take(1) == {10000: 1}
        until(lambda: q.c.end_offset('dlq.jobs') == (0, 10000) and trouble(b, 'jobs') == '')


def test_no_letter_follows_a_deletion_or_a_reset(d):
    with Daemon(d, *OPTIONS) as b:
        for name, command in (('deleted', ['delete', 'deleted']), ('reset', ['reset', 'reset', '--to', 'end'])):
            q = Queue(b.kafka, name, errors_deadletterqueue_topic_name=f'dlq.{name}')
            q.add(3)
            reject(q, 0, 3).c.close()
            until(lambda name=name: 'letters wait, because' in trouble(b, name))
            ctl(b.kafka, 'group', *command, '-y')
            make_letter_topic(q)
            until(lambda: metric(b, 'chronik_queue_memory_bytes', KEY) == 0, 'the queue stays in memory')
            assert q.c.end_offset(f'dlq.{name}') == (0, 0)


def test_a_compacted_topic_takes_no_letters(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        make_letter_topic(q, ('cleanup.policy', 'compact'))
        ctl(b.kafka, 'config', 'set', '-g', 'other', f'{TOPIC_OPTION}=dlq.jobs', code=1, words=['is compacted'])
        assert q.c.produce('jobs', raw.batch([b'one', b'two'], key=b'same'))[0] == 0
        reject(q, 0, 2)
        until(lambda: 'cleanup.policy=delete' in trouble(b, 'jobs'), 'LOST: compaction keeps one letter for each key')
        ctl(b.kafka, 'config', 'set', 'dlq.jobs', 'cleanup.policy=delete', '-y')
        assert [value for _, value, _ in q.letters(2)] == [b'one', b'two']


def alter(q, *resources, api='IncrementalAlterConfigs'):
    """A resource is (type, name, {option: value}). The answer has (code, message) for each."""
    asked = [
        {'ResourceType': kind, 'ResourceName': name, 'Configs': [{'Name': k, 'Value': v} for k, v in options.items()]}
        for kind, name, options in resources
    ]
    answers = {
        r['ResourceName'].decode(): (r['ErrorCode'], (r['ErrorMessage'] or b'').decode())
        for r in call(q.c, api, 1, Resources=asked)['Responses']
    }
    return [answers[name] for _, name, _ in resources]


def test_a_letter_topic_is_not_changed_to_compaction(d):
    def is_refused(answer, group, remedy):
        return answer[0] == INVALID_CONFIG and f'dead letters of group {group}.' in answer[1] and remedy in answer[1]

    compact, default = {'cleanup.policy': 'delete,compact'}, (BROKER, '', {'log.cleanup.policy': 'compact'})
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        for api in 'AlterConfigs', 'IncrementalAlterConfigs':
            assert is_refused(*alter(q, (TOPIC, 'dlq.jobs', compact), api=api), 'jobs', TOPIC_OPTION)
        answer = ask(b, 'PATCH /admin/topics/dlq.jobs', KEY, {'config': compact})
        assert answer.status == 400 and 'dead letters of group jobs.' in json.dumps(answer.body), answer
        assert is_refused(*alter(q, default), 'jobs', 'cleanup.policy=delete on topic dlq.jobs')
        assert q.c.create_topic('dlq.both', replication=-1) == 0
        topic, group = alter(q, (TOPIC, 'dlq.both', compact), (GROUP, 'both', {TOPIC_OPTION: 'dlq.both'}))
        assert is_refused(topic, 'both', TOPIC_OPTION) and group[0] == 0
        assert [
            code
            for code, _ in alter(q, *((TOPIC, name, {'cleanup.policy': 'delete'}) for name in ('dlq.jobs', 'dlq.both')))
        ] == [0, 0]
        assert alter(q, default)[0][0] == 0
        assert is_refused(*alter(q, (TOPIC, 'dlq.jobs', dict([ENABLED])), api='AlterConfigs'), 'jobs', TOPIC_OPTION), (
            'it inherits the default'
        )
        q.configure(errors_deadletterqueue_topic_name='')
        assert alter(q, (TOPIC, 'dlq.jobs', compact))[0][0] == 0


def test_the_description_warns_before_a_letter_is_due(d):
    def says(text):
        until(
            lambda: text in trouble(b, 'jobs') if text else trouble(b, 'jobs') == '',
            lambda: f'not {text!r}: {trouble(b, "jobs")!r}',
        )

    with Daemon(d, *OPTIONS) as b:
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        make_letter_topic(q)
        for option, bad, good, text in (
            (
                ENABLED[0],
                'false',
                'true',
                f'will wait, because topic dlq.jobs cannot take them: set its option {ENABLED[0]}',
            ),
            ('max.message.bytes', '1000', '2000000', 'get no copy: raise max.message.bytes of topic dlq.jobs'),
            ('retention.ms', '60000', '-1', 'expire sooner'),
            ('retention.bytes', '1000', '-1', 'expire sooner'),
        ):
            for value, expected in (bad, text), (good, ''):
                assert alter(q, (TOPIC, 'dlq.jobs', {option: value}))[0][0] == 0
                says(expected)
        ctl(b.kafka, 'topic', 'delete', 'dlq.jobs', '-y')
        says('will wait, because topic dlq.jobs cannot take them: it does not exist')
        q.add(1)
        reject(q, 0, 1)
        says('The dead letters wait, because')
        assert b.stop() == 0
        b.start()
        says("wait for the group's next fetch")


# ---- group retry


def values_from(b, topic, offset):
    return ctl(b.kafka, 'consume', topic, '--from', str(offset)).split()


def limit_records(q, size):
    limit = {'ResourceType': 2, 'ResourceName': q.name, 'Configs': [{'Name': 'max.message.bytes', 'Value': str(size)}]}
    assert (
        call(q.c.aside(q.leader()), 'IncrementalAlterConfigs', 1, Resources=[limit])['Responses'][0]['ErrorCode'] == 0
    )


def write_letters(q, *topics):
    """One letter for each of these sources. Its copy is its offset."""
    first = q.c.end_offset('dlq.jobs')[1]
    for offset, topic in enumerate(topics, first):
        headers = {
            b'__dlq.errors.group': b'jobs',
            b'__dlq.errors.topic': topic.encode(),
            b'__dlq.errors.partition': b'0',
        }
        assert q.c.produce('dlq.jobs', raw.batch([b'%d' % offset], headers=headers))[0] == 0


def add_source(b, topic):
    q = Queue(b.kafka, topic)
    ctl(b.kafka, 'group', 'reset', 'jobs', '-t', topic, '--to', 'start', '-y')
    return q


def test_retry_passes_a_record_that_its_topic_refuses(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        make_letter_topic(q)
        q.add(1)
        for batch in (batch_of(b'k', b'a' * 100000, (b'h', b'v'), gzip.compress), raw.batch([os.urandom(5000)])):
            assert q.c.produce('jobs', batch)[0] == 0
        q.add(150)
        reject(q, 0, 153)
        q.letters(153)
        limit_records(q, 4000)
        for _ in range(2):
            ctl(
                b.kafka,
                'group',
                'retry',
                'jobs',
                '-y',
                code=1,
                words=['dlq.jobs/0/2 is skipped: topic jobs refuses its record'],
            )
        assert sorted(values_from(b, 'jobs', 153)) == sorted(['a' * 100000, *map(str, [0, *range(3, 153)])]), (
            'DOUBLED or LOST'
        )
        limit_records(q, 100000)
        assert listed(b.kafka, 'group', 'retry', 'jobs', '-y') == [{'topic': 'jobs', 'partition': 0, 'letters': 1}], (
            'LOST: a skipped letter'
        )
        assert listed(b.kafka, 'group', 'retry', 'jobs', '-y') == [] and q.c.end_offset('jobs') == (0, 306), (
            'DOUBLED or LOST'
        )


def test_retry_remembers_skipped_letters(d):
    retry = 'group', 'retry', 'jobs'
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        write_letters(q, 'jobs', 'late', 'never', 'late', 'jobs', 'late', 'no name')
        ctl(
            b.kafka,
            *retry,
            '-y',
            code=1,
            words=['dlq.jobs/0/1 is skipped: its topic late does not exist', 'skipped 5 letters'],
        )
        add_source(b, 'late')
        write_letters(q, 'jobs')
        ctl(
            b.kafka,
            *retry,
            '-y',
            code=1,
            words=['dlq.jobs/0/2 is skipped', 'dlq.jobs/0/6 is skipped', 'skipped 2 letters'],
        )
        write_letters(q, 'jobs')
        ctl(b.kafka, *retry, '--forget-skipped', code=2, words=['Give up'])
        assert [(row['first'], row['last']) for row in listed(b.kafka, *retry, '--forget-skipped', '-y')] == [
            (2, 2),
            (6, 6),
        ]
        ctl(b.kafka, *retry, '-y')
        assert (values_from(b, 'jobs', 0), values_from(b, 'late', 0)) == (['0', '4', '7', '8'], ['1', '3', '5']), (
            'DOUBLED or LOST'
        )


def test_retry_ends_when_its_list_is_full(d):
    with Daemon(d, *OPTIONS, '--offset-metadata-max-bytes', '16') as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        write_letters(q, *['late', 'jobs'] * 6)
        for _ in range(2):
            ctl(b.kafka, 'group', 'retry', 'jobs', '-y', code=1, words=['is full', '--forget-skipped'])
        add_source(b, 'late')
        ctl(b.kafka, 'group', 'retry', 'jobs', '-y')
        assert [int(value) for topic in ('late', 'jobs') for value in values_from(b, topic, 0)] == [
            *range(0, 12, 2),
            *range(1, 12, 2),
        ], 'DOUBLED or LOST'


def test_retry_keeps_its_progress(d):
    with Daemon(d, *OPTIONS, *RIGHTS[-2:], '--allow-everyone-if-no-acl-found', 'true') as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        other = add_source(b, 'closed')
        write_letters(q, 'jobs', 'closed', 'jobs')
        allow(q.c, 'bob', 'READ', 'topic', 'closed')  # and so all others have no right on it
        until(
            lambda: all(
                row['topic'] != 'closed' for row in listed(b.kafka, 'group', 'describe', 'jobs')[0]['partitions']
            )
        )
        ctl(
            b.kafka,
            'group',
            'retry',
            'jobs',
            '-y',
            code=1,
            words=['closed: Topic authorization failed', 'goes on with letter dlq.jobs/0/1'],
        )
        allow(q.c, 'ANONYMOUS', 'READ', 'topic', 'closed')
        for _ in range(2):
            ctl(b.kafka, 'group', 'retry', 'jobs', '-y', code=1, words=['goes on with letter dlq.jobs/0/1'])
        allow(q.c, 'ANONYMOUS', 'WRITE', 'topic', 'closed')
        ctl(b.kafka, 'group', 'retry', 'jobs', '-y')
        assert (q.c.end_offset('jobs'), other.c.end_offset('closed')) == ((0, 2), (0, 1)), 'DOUBLED or LOST'


def test_retry_sends_no_record_of_a_later_topic(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        older = raw.batch([b'older than the letters'])
        q.add(2)
        reject(q, 0, 2).c.close()
        headers = {name.encode(): value for name, value in q.letters(2)[1][2].items() if not name.endswith('topic.id')}
        ctl(
            b.kafka,
            'produce',
            'dlq.jobs',
            '--json',
            given=json.dumps(
                {'headers': [[k.decode(), v.decode()] for k, v in headers.items()], 'value': None}
            ).encode(),
        )  # as an earlier release writes it
        ctl(b.kafka, 'topic', 'delete', 'jobs', '-y')
        q = Queue(b.kafka)
        assert q.c.produce('jobs', older)[0] == 0
        q.add(1)
        ctl(
            b.kafka,
            'group',
            'retry',
            'jobs',
            '-y',
            code=1,
            words=[
                'dlq.jobs/0/0 is skipped: it has no copy, and its topic has been deleted',
                'dlq.jobs/0/2 is skipped: it has no copy, and the record',
            ],
        )
        assert q.c.end_offset('jobs') == (0, 2), 'DOUBLED'


def test_retry_passes_a_damaged_record(d):
    with Daemon(d, *OPTIONS, '--wal-rotation-size', '1MB', '--wal-budget-bytes', '64MB') as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        make_letter_topic(q)
        assert q.c.create_topic('filler') == 0
        for value in (b'to be damaged', b'intact'):
            assert q.c.produce('jobs', raw.batch([value]))[0] == 0
        reject(q, 0, 2)
        until(lambda: q.progress() == (2, 0))
        move_to_packs(b, q, d, b'to be damaged')
        damage(b'to be damaged', files_with(b'to be damaged', f'{d}/packs/*.*'))
        b.start()
        ctl(
            b.kafka,
            'group',
            'retry',
            'jobs',
            '-y',
            code=1,
            words=['dlq.jobs/0/0 is skipped: it has no copy, and its record is damaged'],
        )
        assert values_from(b, 'jobs', 2) == ['intact']


# ---- a user's limits


def secured_topic(b):
    """The topic's id, and connections of the super user and of bob."""
    alice = connect(b, 'alice')
    assert alice.create_topic('jobs') == 0 and alice.produce('jobs', raw.batch([b'job'])) == (0, 0)
    allow(alice, 'bob', 'READ', 'topic', 'jobs')
    allow(alice, 'bob', 'ALL', 'group', '*')
    return call(alice, 'Metadata', 12, Topics=[{'Name': 'jobs'}])['Topics'][0]['TopicId'], alice, connect(b, 'bob')


def join(c, group):
    """The error code, once the coordinator has loaded. A member that has joined leaves again."""

    def beat(epoch):
        call(c, 'FindCoordinator', 3, Key=group)
        code = call(
            c, 'ShareGroupHeartbeat', 1, GroupId=group, MemberId='m', MemberEpoch=epoch, SubscribedTopicNames=['jobs']
        )['ErrorCode']
        return code not in (14, 15, 16) and [code]

    return until(lambda: beat(0))[0] or until(lambda: beat(-1))[0]


def configure(c, group, name, value):
    resource = {'ResourceType': 32, 'ResourceName': group, 'Configs': [{'Name': name, 'Value': value}]}
    return call(c, 'IncrementalAlterConfigs', 1, Resources=[resource])['Responses'][0]['ErrorCode']


def test_automatic_letter_topics_need_create_and_count(d):
    with Daemon(
        d,
        *OPTIONS,
        *RIGHTS,
        '--max-partitions-per-principal',
        '1',
        '--errors-deadletterqueue-auto-create-topics-enable',
        'true',
    ) as b:
        topic_id, alice, bob = secured_topic(b)
        allow(alice, 'bob', 'WRITE', 'topic', 'dlq.one', 'dlq.two')
        assert configure(bob, 'one', TOPIC_OPTION, 'dlq.one') == TOPIC_DENIED
        allow(alice, 'bob', 'CREATE', 'topic', 'dlq.one', 'dlq.two')
        for group in 'one', 'two':
            assert (
                configure(bob, group, 'share.auto.offset.reset', 'earliest')
                == configure(bob, group, TOPIC_OPTION, f'dlq.{group}')
                == 0
            )
            assert join(bob, group) == 0
            m = Member(types.SimpleNamespace(name=group, id=topic_id), connection=bob)
            assert m.take(1) and m.ack((0, 0, REJECT)) == 0
            until(lambda: alice.end_offset('dlq.one') == (0, 1))
        until(lambda: 'max.partitions.per.principal allows 1' in trouble(b, 'two'), 'the second topic is made')


def test_a_user_leaves_sessions_to_others(d):
    with Daemon(d, *OPTIONS, *RIGHTS, '--group-share-max-share-sessions', '20', '--shards', '2') as b:
        topic_id, alice, bob = secured_topic(b)
        q, second = types.SimpleNamespace(name='jobs', id=topic_id), connect(b, 'bob')

        def open_session(c):
            return Member(q, connection=c).request('ShareFetch', Topics=[])['ErrorCode']

        assert [open_session(c) for c in (bob, second) * 10] == [0] * 18 + [SESSION_LIMIT] * 2
        assert [open_session(alice) for _ in range(3)] == [0, 0, SESSION_LIMIT]
        bob.close()
        until(lambda: open_session(second) == 0, 'closed sessions still count')


def test_a_users_groups_are_limited(d):
    with Daemon(d, *OPTIONS, *RIGHTS, '--group-share-max-groups-per-principal', '3', '--shards', '2') as b:
        _, alice, bob = secured_topic(b)
        assert [join(bob, group) for group in 'abcda'] == [0, 0, 0, GROUP_FULL, 0]
        assert [join(alice, group) for group in 'efgh'] == [0] * 4 and join(bob, 'e') == 0
        b.kill()
        b.start()
        bob = connect(b, 'bob')
        assert [join(bob, group) for group in 'abcd'] == [0, 0, 0, GROUP_FULL], 'a restart forgets the maker'
        assert (
            call(bob, 'AlterShareGroupOffsets', 0, GroupId='d', Topics=[{'TopicName': 'jobs', 'Partitions': [{}]}])[
                'ErrorCode'
            ]
            == GROUP_FULL
        )
        assert call(bob, 'DeleteGroups', 2, GroupsNames=['a'])['Results'][0]['ErrorCode'] == 0
        assert [join(bob, group) for group in 'da'] == [0, GROUP_FULL]
