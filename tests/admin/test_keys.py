"""An operator finds, retries and skips the stopped keys of an ordered queue: over HTTP, and with chronik-ctl."""

import contextlib
import json
import os
import re
import subprocess
import time

import pytest
from stopped_keys import KEY, OPTIONS, add, coded, create, end, letters, stop, take

from lib import Cluster, Daemon, leaders, manual, secured, until
from lib.ctl import CTL, ctl, environment, listed, typed
from lib.ordered import node_of, nodes_of
from lib.secured import ask
from lib.typed import client

ADMIN = {'CHRONIK_ADMIN_API_KEY': 'key'}
ODD = '\x1b[2J\u202e"<b>\n'


@pytest.fixture
def b(d):
    with Daemon(d, *OPTIONS) as broker:
        yield broker


def group(b, *argv, **more):
    return ctl(b.kafka, 'group', *argv, **ADMIN, **more)


def states(b):
    return [(k['key'], k['state'], k['offset']) for k in client(b, KEY)('GET groups/jobs/keys')['keys']]


def place(offset, partition=0):
    return {'topic': 'jobs', 'partition': partition, 'offset': offset}


def test_an_http_worker_keeps_order(b):
    create(b)
    add(b, 'aabab')
    first = take(b, 2)
    assert sorted(first) == [(0, 0), (0, 2)]

    end(b, [first[0, 0]], 'release&delay=0s')
    end(b, [first[0, 2]], 'accept')
    for offsets in [0, 4], [1], [3]:
        jobs = take(b, len(offsets))
        assert sorted(jobs) == [(0, offset) for offset in offsets]
        end(b, jobs.values(), 'accept')
    assert states(b) == []


def test_the_list_has_stopped_keys_first_and_then_the_longest_backlogs(b):
    call = client(b, KEY)
    create(b, partitions=2)
    add(b, [*'ab', *'c' * 5, *(f'k{n}' for n in range(60))])
    add(b, [*'ddd', *'eeee', *(f'm{n}' for n in range(60))], partition=1)
    jobs = take(b, 125)
    end(b, [jobs[0, 1], jobs[1, 0]], 'reject', 'no such customer')
    end(b, [jobs[0, 0]], 'release&delay=1h')

    found = call('GET groups/jobs/keys')
    assert (found['count'], found['stopped'], len(found['keys'])) == (125, 2, 100)
    assert [(k['key'], k['state'], k['behind'], k['reason']) for k in found['keys'][:5]] == [
        ('d', 'stopped', 2, 'no such customer'),
        ('b', 'stopped', 0, 'no such customer'),
        ('c', 'running', 4, None),
        ('e', 'running', 3, None),
        ('a', 'delayed', 0, None),
    ]
    assert [k['key'] for k in call('GET groups/jobs/keys?key=m59')['keys']] == ['m59']
    assert call('GET groups/jobs/keys?topic=jobs&partition=1')['count'] == 62

    table = group(b, 'keys', 'jobs', words=['the first 100 of 125 keys'])
    assert re.fullmatch(r'jobs +1 +d +stopped +0 +1 +2 +\d+s +no such customer', table.splitlines()[1])
    assert listed(b.kafka, 'group', 'keys', 'jobs', **ADMIN) == found


def test_a_retry_keeps_the_place_and_a_skip_is_safe_to_repeat(b):
    call = client(b, KEY)
    create(b)
    add(b, 'aaab')
    stop(b, 2)

    assert call('POST groups/jobs/keys/retry', {'key': 'a'}) == {'retried': 1}
    assert 'not stopped: its job at offset 0' in call('POST groups/jobs/keys/skip', {'key': 'a'}, 409)['error']
    assert stop(b, 1) == [(0, 0)] and letters(b) == []

    assert call('POST groups/jobs/keys/skip', {'key': 'a'}) == place(0)
    assert letters(b) == ['a'] and stop(b, 1) == [(0, 1)]
    for body in place(0), {**place(0), 'key': 'a'}, {**place(1), 'key': 'b'}:
        call('POST groups/jobs/keys/skip', body, 404)

    assert call('POST groups/jobs/keys/retry', {}) == {'retried': 2}
    assert call('POST groups/jobs/keys/retry', {}) == {'retried': 0}
    assert sorted(take(b, 2)) == [(0, 1), (0, 3)] and letters(b) == ['a']


def test_mistakes_get_clear_errors(b):
    call = client(b, KEY)
    assert 'no such share group' in call('GET groups/jobs/keys', status=404)['error']
    create(b, partitions=2)
    add(b, 'a')
    add(b, 'a', partition=1)
    stop(b, 2)
    until(lambda: ask(b, 'POST /_queues/plain/take?topic=jobs&wait=1s', KEY).body['jobs'])

    for request, body, status, words in [
        ('GET groups/jbos/keys', None, 404, 'no such share group'),
        ('POST groups/jbos/keys/retry', {}, 404, 'no such share group'),
        ('GET groups/plain/keys', None, 409, 'keeps no order'),
        ('POST groups/plain/keys/retry', {}, 409, 'keeps no order'),
        ('GET groups/jobs/keys?topic=jbos', None, 404, 'no such topic or partition'),
        ('POST groups/jobs/keys/retry', {'topic': 'jobs', 'partition': 2}, 404, 'no such topic or partition'),
        ('POST groups/jobs/keys/retry', {'key': 'A'}, 404, 'no unfinished job'),
        ('POST groups/jobs/keys/retry', {'kye': 'a'}, 400, 'kye'),
        ('POST groups/jobs/keys/retry', {'key': None}, 400, 'key'),
        ('POST groups/jobs/keys/retry', {'partition': 0}, 400, 'needs its topic'),
        ('POST groups/jobs/keys/skip', {}, 400, 'name the job'),
        ('POST groups/jobs/keys/skip', {'offset': 0}, 400, 'needs its topic'),
        ('POST groups/jobs/keys/skip', {'key_base64': '?'}, 400, 'not base64'),
        ('POST groups/jobs/keys/skip', {'key': 'a'}, 409, 'stopped in 2 partitions'),
    ]:
        assert words in call(request, body, status)['error'], request

    for argv, code, words in [
        ('keys jbos', 1, 'did you mean jobs?'),
        ('keys plain', 1, 'keeps no order'),
        ('retry plain --key a', 1, 'keeps no order'),
        ('retry jobs --key A', 1, 'key A is not stopped'),
        ('retry jobs --key a --out-of-order', 2, 'not dead letters'),
        ('skip jobs -y', 2, 'name a stopped job by --key'),
        ('skip jobs --key a --key b -y', 2, 'only once'),
        ('skip jobs --key a -y', 2, 'choose with --topic and --partition'),
        ('skip jobs --offset 0 -y', 2, 'needs --topic and --partition'),
        ('skip jobs --key a -t jobs -p 1', 2, 'Nothing was changed'),
        ('skip jobs --key a -t jobs -p 1 --dry-run', 0, 'stopped'),
        ('retry jobs --dry-run', 0, 'stopped'),
    ]:
        group(b, *argv.split(), code=code, words=[words])
    assert states(b) == [('a', 'stopped', 0)] * 2


def test_odd_keys_stay_text_and_can_be_named(b):
    call = client(b, KEY)
    create(b)
    add(b, [ODD, b'\xff\0', '', 'x' + 'ü' * 2000, (7).to_bytes(8, 'big')])
    stop(b, 5, ODD + 'second line')

    found = call('GET groups/jobs/keys')['keys']
    assert [(k['key'], k.get('key_base64'), k['key_bytes']) for k in found[:4]] == [
        (ODD, None, len(ODD.encode())),
        (None, coded(b'\xff\0'), 2),
        ('', None, 0),
        ('x' + 'ü' * 511, None, 4001),
    ]

    for options in '', '--json':
        seen, code = typed(b.kafka, f'chronik-ctl group keys jobs --admin-api-key key {options}')
        assert code == 0 and '\x1b' not in seen and '\u202e' not in seen, seen
    table = group(b, 'keys', 'jobs', words=[r'\x1b[2J', r'\xff\x00', '""', 'ü…'])
    assert len(table.splitlines()) == 6 and '\x1b' not in table

    group(b, 'retry', 'jobs', '--key', ODD)
    group(b, 'retry', 'jobs', '--key', 'ff00', '--key-type', 'hex')
    group(b, 'retry', 'jobs', '--key', '')
    assert sorted(take(b, 3)) == [(0, 0), (0, 1), (0, 2)]
    group(b, 'skip', 'jobs', '--key', '7', '--key-type', 'long', '-y', words=['skipped job jobs/0/4'])
    group(b, 'skip', 'jobs', '-t', 'jobs', '-p', '0', '--offset', '3', '-y', words=['skipped job jobs/0/3'])
    assert len(letters(b)) == 2


def test_the_manuals_commands(b):
    (commands,) = manual.examples('chronik-ctl.1', 'Stopped keys')
    show, retry, skip = (f'{line} --admin-api-key key' for line in commands.replace('workers', 'jobs').splitlines())
    create(b)
    add(b, ['order-7'] * 2)
    stop(b, 1)

    assert re.search('order-7 +stopped', typed(b.kafka, show)[0])
    assert typed(b.kafka, retry) == ('retried 1 stopped key\n', 0) and stop(b, 1) == [(0, 0)]
    assert typed(b.kafka, skip, 'y\n')[1] == 0 and letters(b) == ['order-7'] and sorted(take(b, 1)) == [(0, 1)]


def test_a_late_yes_does_not_skip_the_next_job(b):
    create(b)
    add(b, 'aa')
    stop(b, 1)

    ours, theirs = os.openpty()
    argv = [CTL, 'group', 'skip', 'jobs', '--key', 'a']
    with subprocess.Popen(argv, stdin=theirs, stdout=theirs, stderr=theirs, env=environment(b.kafka, **ADMIN)) as late:
        os.close(theirs)
        with open(ours, 'r+b', buffering=0) as terminal:
            seen = b''
            while not seen.endswith(b'[y/N] '):
                seen += terminal.read(4096)
            assert b'Make job jobs/0/0 a dead letter' in seen

            group(b, 'skip', 'jobs', '--key', 'a', '-y')
            stop(b, 1)
            terminal.write(b'y\n')
            assert late.wait(60) == 1
    assert states(b) == [('a', 'stopped', 1)]


def test_dead_letters_are_sent_again_only_out_of_order(b):
    create(b)
    add(b, 'aab')
    stop(b, 2)
    group(b, 'skip', 'jobs', '--key', 'a', '-y')

    group(b, 'retry', 'jobs', '-y', words=['retried 1 stopped key'])
    group(b, 'retry', 'jobs', '-y', words=['no key is stopped', '--out-of-order'])
    assert client(b, KEY)('GET groups/jobs')['lag'] == 2

    group(b, 'retry', 'jobs', '--out-of-order', '-y')
    assert client(b, KEY)('GET groups/jobs')['lag'] == 3


def test_a_skip_says_that_it_drops_or_why_it_waits(b):
    create(b, 'errors.deadletterqueue.topic.name=dlq.absent')
    add(b, 'ab')
    stop(b, 2)
    group(b, 'skip', 'jobs', '--key', 'a', '-y', code=1, words=['may still take effect', 'dlq.absent'])
    assert states(b) == [('a', 'skipping', 0), ('b', 'stopped', 1)]

    ctl(b.kafka, 'config', 'set', '--group', 'jobs', 'errors.deadletterqueue.topic.name=')
    until(lambda: not client(b, KEY)('GET groups/jobs/keys')['dead_letters'])
    group(b, 'skip', 'jobs', '--key', 'b', code=2, words=['Drop job jobs/0/1 for good'])


def test_descriptions_count_only_in_ordered_groups(b):
    call = client(b, KEY)
    create(b)
    add(b, [*'aaa', None])
    jobs = take(b, 2)
    end(b, [jobs[0, 0]], 'reject')
    until(lambda: ask(b, 'POST /_queues/plain/take?topic=jobs&wait=1s', KEY).body['jobs'])

    counts = {'behind': 2, 'stopped': 1, 'keyless': 1}
    described, page = call('GET groups/jobs'), ask(b, 'GET /_page/groups/jobs', KEY).body
    (by_ctl,) = listed(b.kafka, 'group', 'describe', 'jobs', **ADMIN)
    for one in described, described['partitions'][0], page['rows'][0], by_ctl:
        assert counts.items() <= one.items(), one
    assert page['says'] == 'A key is stopped.'
    group(b, 'describe', 'jobs', words=['1 stopped key, 2 jobs behind another of the same key, 1 without a key'])

    for one in call('GET groups/plain'), *listed(b.kafka, 'group', 'describe', 'plain', **ADMIN):
        assert not counts.keys() & one.keys()


def test_a_key_without_jobs_gets_a_note_and_the_queues_trouble(b):
    note = 'group jobs knows no unfinished job of this key'
    create(b)
    add(b, 'a')
    job = take(b, 1)
    assert 'state' not in group(b, 'keys', 'jobs', '--key', 'z', words=[note]).lower()

    end(b, job.values(), 'reject')
    trouble = until(lambda: client(b, KEY)('GET groups/jobs')['partitions'][0].get('trouble'))
    group(b, 'keys', 'jobs', '--key', 'z', words=[note, f'jobs/0: {trouble}'])
    assert listed(b.kafka, 'group', 'keys', 'jobs', '--key', 'z', **ADMIN)['keys'] == []


def post(b, path, body, **headers):
    return ask(b, f'POST /_topics/{path}', {**KEY, **headers}, body)


def arrived(b, count):
    """Waits for so many records in the topic jobs, and returns them as KEY:VALUE."""
    lines = ctl(b.kafka, 'consume', 'jobs', '--from', '0', '--follow', '--count', str(count), '--json').splitlines()
    return [f'{r["key"]}:{r["value"]}' for r in map(json.loads, lines)]


@pytest.mark.parametrize('how', ['own name', 'retention.group', 'compacted'])
def test_scheduled_jobs_of_one_key_all_arrive(b, how):
    options = {'retention.group': ['-c', 'retention.group=workers'], 'compacted': ['-c', 'cleanup.policy=compact']}
    ctl(b.kafka, 'topic', 'create', 'jobs', '--partitions', '1', *options.get(how, []))
    ctl(b.kafka, 'config', 'set', '--group', 'workers' if how == 'retention.group' else 'jobs', 'share.order=key')
    at = str(int(time.time() * 1000) + 3000)

    ctl(b.kafka, 'produce', 'jobs', '--key', 'a', '--at', at, '1', '2')
    ctl(b.kafka, 'produce', 'jobs', '--key', 'a', '--at', at, '3', **ADMIN)
    assert post(b, f'jobs/records?at={at}&key=a', '4').status == 200
    for is_retry in False, True:
        lines = '{"key":"a","value":"5"}\n{"key":"a","value":"6"}'
        answer = post(b, f'jobs/records?at={at}&envelope=true', lines, **{'Idempotency-Key': 'once'})
        assert answer.status == 200 and 'replaced' not in answer.body and ('duplicate' in answer.body) == is_retry
    assert arrived(b, 6) == [f'a:{n}' for n in '123456']


def test_a_scheduled_job_without_an_id_is_cancelled_by_its_offset(b):
    call = client(b, KEY)
    create(b)
    offset = post(b, 'jobs/records?in=1h&key=a', 'x').body['partitions'][0]['offset']
    page = call('GET topics/jobs.scheduled/schedule')
    assert page['ordered'] and [(r['key'], r['copy_key']) for r in page['records']] == [(None, 'a')]
    ctl(b.kafka, 'schedule', 'list', 'jobs', words=['a (no id)'], **ADMIN)

    tombstone = '{"key":"a","value":null}'
    assert call('POST topics/jobs.scheduled/schedule/cancel', {'key': 'a'}) == {'cancelled': False}
    assert post(b, 'jobs/records?in=1h&envelope=true', tombstone).status == 400
    ctl(b.kafka, 'produce', 'jobs', '--in', '1h', '--json', given=tombstone.encode(), code=1, words=['--offset'])
    ctl(b.kafka, 'schedule', 'cancel', 'jobs', 'a', '-y', code=1, words=['may still wait', '--offset'], **ADMIN)

    ctl(b.kafka, 'schedule', 'cancel', 'jobs', '--offset', str(offset), '-y', **ADMIN)
    assert call('GET topics/jobs.scheduled/schedule')['waiting'] == 0


def test_an_erasure_names_a_scheduled_job_without_an_id(b):
    create(b)
    assert post(b, 'jobs/records?in=1h&key=alice', 'x').status == 200

    until(lambda: ask(b, 'POST /admin/erase', KEY, {'keys': ['alice']}).status < 300)
    until(lambda: client(b, KEY)('GET erase')['state'] == 'done')
    assert 'scheduled records with a named key' in str(client(b, KEY)('GET erase')['remains'])


def test_a_key_in_the_scheduling_topic_itself_is_an_id(b):
    call = client(b, KEY)
    create(b)
    ctl(b.kafka, 'produce', 'jobs.scheduled', '--key', 'a', '--in', '1h', 'replaced')
    assert post(b, 'jobs.scheduled/records?in=1h&key=a', 'kept').status == 200

    found = call('GET topics/jobs.scheduled/schedule?values=true')['records']
    assert [(r['key'], r['value']) for r in found] == [('a', 'kept')]
    ctl(b.kafka, 'schedule', 'cancel', 'jobs', 'a', '-y', **ADMIN)


def has_problem(b):
    return 'queue-key-stopped' in {p['code'] for p in ask(b, 'GET /admin/check', KEY).body['problems']}


@pytest.mark.parametrize('first', ['check', 'metric', 'description'])
def test_a_stopped_key_shows_after_a_restart_without_workers(b, first):
    def counted():
        """Over all nodes, since the group's coordinator counts."""
        return sum(secured.metric(node, 'chronik_queue_stopped_keys', KEY) for node in nodes_of(b))

    create(b)
    add(b, 'aab')
    stop(b, 2)
    b.kill()
    b.start()

    if first == 'description':
        described = until(lambda: client(b, KEY)('GET groups/jobs'))
        assert described['stopped'] == 2 and 'group keys' in described['partitions'][0]['trouble']
        assert 'Dead letters wait' not in described['partitions'][0]['trouble']
    if first == 'metric':
        until(lambda: counted() == 2)
    until(lambda: has_problem(b))
    check = subprocess.run([CTL, 'check'], env=environment(b.kafka, **ADMIN), capture_output=True, check=False)
    assert b'warning queue-key-stopped' in check.stdout

    group(b, 'retry', 'jobs', words=['retried 2 stopped keys'])
    until(lambda: not has_problem(b) and counted() == 0)


def test_an_idle_directory_has_the_same_commands(d):
    with Daemon(d, *OPTIONS) as b:
        create(b)
        add(b, 'ab')
        stop(b, 2)
        assert b.stop() == 0

    def at_directory(*argv, words):
        ctl(b.kafka, '-d', d, 'group', *argv, words=[words])

    at_directory('keys', 'jobs', words='stopped')
    at_directory('skip', 'jobs', '--key', 'a', '-y', words='skipped job jobs/0/0')
    at_directory('retry', 'jobs', words='retried 1 stopped key')
    at_directory('keys', 'jobs', words='waiting')


def test_a_missing_partition_is_never_taken_for_a_healthy_one(d):
    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as c:
        c.start_all()
        b = node_of(c, 1)
        leaders.create(c, 'jobs', 3, 1)
        ctl(b.kafka, 'config', 'set', '--group', 'jobs', 'share.order=key')
        on = {nodes[0]: partition for partition, (_, nodes, _) in leaders.partitions(c, 1, 'jobs').items()}
        add(b, 'a', on[2])
        add(b, 'b', on[3])
        stop(b, 2)
        c.kill(3)

        def partial():
            found = ask(b, 'GET /admin/groups/jobs/keys?partial=true', KEY).body
            return len(found['keys']) == 1 and found

        found, call = until(partial), client(b, KEY)
        assert found['stopped'] is None and on[3] in [m['partition'] for m in found['missing']]
        call('GET groups/jobs/keys', status=503)
        assert 'nothing was changed' in call('POST groups/jobs/keys/skip', {'key': 'b'}, 503)['error']
        group(b, 'keys', 'jobs', code=1, words=[f'jobs/{on[3]} is missing, and may have stopped keys'])

        group(b, 'retry', 'jobs', '--key', 'a', words=['retried 1 stopped key'])
        group(b, 'retry', 'jobs', code=1, words=['is missing'])


def test_a_worker_may_retry_and_skip_and_the_audit_log_has_no_key(d):
    def as_bob(request, body=None):
        method, path = request.split()
        return ask(b, f'{method} /admin/groups/jobs/keys{path[1:]}', secured.basic('bob'), body)

    def allow(operation, resource, name):
        secured.change_acl(b, 'add', 'bob', operation, name, resource)

    def refuses_all():
        for request in ('GET .', None), ('POST ./retry', {}), ('POST ./skip', {'key': 'secret-a'}):
            answer = as_bob(*request)
            assert answer.status == 403 and 'other' not in answer.body['error'], answer

    def login(user):
        properties = 'security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', f'sasl.username={user}'
        return [f'-X{one}' for one in (*properties, 'sasl.password=secret')]

    with Daemon(f'{d}/data', *OPTIONS, *secured.RIGHTS, '--audit-log', f'{d}/audit') as b:
        ctl(b.kafka, 'config', 'set', '--group', 'jobs', 'share.order=key', *login('alice'))
        for topic, keys in ('jobs', ['secret-a', 'secret-b']), ('other', ['secret-c']):
            assert ask(b, 'POST /admin/topics', KEY, {'topic': topic, 'partitions': 1}).status == 201
            add(b, keys, topic=topic)
            stop(b, len(keys), topic=topic)

        for right in ('DESCRIBE', 'group', 'jobs'), ('READ', 'group', 'jobs'), ('DESCRIBE', 'topic', 'jobs'):
            allow(*right)
            refuses_all()
            assert as_bob('GET .?topic=jobs').status == 403
        allow('READ', 'topic', 'jobs')
        until(lambda: as_bob('GET .?topic=jobs').status == 200)
        refuses_all()
        assert as_bob('GET .?topic=jobs').body['stopped'] == 2

        allow('READ', 'topic', 'other')
        until(lambda: as_bob('GET .').status == 200)
        ctl(b.kafka, 'group', 'skip', 'jobs', '--key', 'secret-b', '-y', *login('bob'))
        assert as_bob('POST ./retry', {'key': 'secret-a'}).body == {'retried': 1}
        ctl(b.kafka, 'group', 'retry', 'jobs', *login('bob'), words=['retried 1 stopped key'])
        assert b.stop() == 0

    with open(f'{d}/audit') as f:
        lines = [line for line in map(json.loads, f) if '/keys/' in line.get('name', '')]
    assert [(x['principal'], x['name'].split('/')[-1], x['change']) for x in lines if x['event'] == 'changed'] == [
        ('User:bob', 'skip', 'offset 1 of jobs/0'),
        ('User:bob', 'retry', 'offset 0 of jobs/0'),
        ('User:bob', 'retry', 'all stopped keys'),
    ]
