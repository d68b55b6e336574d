"""A change holds only for what its preview has shown: the header Chronik-Preview, and the questions of chronik-ctl."""

import contextlib
import json
import os
import pty
import select
import socket
import struct
import subprocess

import pytest

from lib import Daemon, links, raw, scheduled, secured, security
from lib.ctl import CTL, PATIENCE_S, ctl, environment
from lib.secured import ask, basic
from lib.typed import client

KEY = {'X-API-Key': 'key'}
OPTIONS = ['--admin-api-key', 'key', '--undo-ms', '86400000', '--offsets-topic-num-partitions', '1']
DAY_MS = 86400_000


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    with Daemon(str(tmp_path_factory.mktemp('previews')), *OPTIONS) as broker:
        broker.call = client(broker, KEY)
        yield broker


def write(b, topic, count, age_ms=0):
    if count:
        record = {'key': 'k', 'value': 'v', 'timestamp': scheduled.now_ms() - age_ms}
        b.call(f'POST topics/{topic}/records', {'records': [record] * count})


def create(b, topic, count=0, config=None, age_ms=0):
    """Deletes a topic of this name first. Returns the id."""
    ask(b, f'DELETE /admin/topics/{topic}?purge=true', KEY)
    b.call('POST topics', {'topic': topic, 'partitions': 1, 'config': config or {}}, 201)
    write(b, topic, count, age_ms)
    return b.call(f'GET topics/{topic}/deletion')['id']


def messages(b, topic):
    return b.call(f'GET topics/{topic}/deletion')['messages']


def naming(*previews, login=KEY):
    return {**login, 'Chronik-Preview': json.dumps(previews)}


# ---- the header ----


@pytest.mark.parametrize(
    'facts, status',
    [
        ({'same': {'messages': 2, 'final': None}, 'at_most': {'messages': 2}, 'at_least': {'bytes': 1}}, 200),
        ({'at_most': {'messages': 3}, 'at_least': {'restorable_for_ms': DAY_MS}}, 200),
        ({'same': {'id': 'b0yfQ0mVQ3mzYtDbXh0d5g'}}, 412),
        ({'same': {'messages': '2'}}, 412),
        ({'at_most': {'messages': 1}}, 412),
        ({'at_most': {'absent': 1}}, 412),
        ({'at_least': {'restorable_for_ms': DAY_MS + 1}}, 412),
        ({'status': 404}, 412),
        ({'path': '/admin/topics/none/deletion'}, 412),
        ({'path': '/admin/topics/none/deletion', 'status': 404}, 200),
        ({'path': '/admin/topics/t', 'same': {'partitions': [{'end': 2}], 'config': {'undo.ms': str(DAY_MS)}}}, 200),
        ({'path': '/admin/topics/t', 'same': {'partitions': [{'end': 1}]}}, 412),
        ({'path': '/admin/topics/t', 'same': {'partitions': []}}, 412),
        ({'path': '/_topics/t/records'}, 400),
        ({'path': '/admin/topics/t x'}, 400),
        ({'path': '/admin/' + 'x' * 3000}, 400),
        ({'at_most': {'messages': 'many'}}, 400),
        ({'atmost': {}}, 400),
    ],
)
def test_a_change_needs_all_facts_of_its_previews(b, facts, status):
    create(b, 't', 2)
    previews = {'path': '/admin/topics'}, {'path': '/admin/topics/t/deletion', **facts}
    answer = ask(b, 'DELETE /admin/topics/t', naming(*previews))
    assert answer.status == status, answer
    assert ask(b, 'GET /admin/topics/t', KEY).status == (404 if status == 200 else 200)
    assert status == 200 or 'nothing was changed' in answer.body['error']


def test_the_header_is_never_ignored(b):
    create(b, 't')
    preview = {'path': '/admin/topics/t/deletion'}
    assert ask(b, 'DELETE /admin/topics/t', {**KEY, 'Chronik-Preview': '[{'}).status == 400
    assert ask(b, 'DELETE /admin/topics/t', naming(*[preview] * 65)).status == 400
    assert ask(b, 'POST /_topics/t/records', naming(preview), 'v').status == 400
    assert ask(b, 'GET /admin/topics', naming(preview, login={})).status == 401
    assert messages(b, 't') == 0


def test_clients_may_leave_during_the_check(b):
    create(b, 't')
    previews = json.dumps([{'path': '/admin/topics/t/deletion'}] * 63 + [{'path': '/admin/topics/t', 'status': 404}])
    request = (
        f'DELETE /admin/topics/t HTTP/1.1\r\nHost: localhost\r\nX-API-Key: key\r\nChronik-Preview: {previews}\r\n\r\n'
    )
    host, port = b.addresses['http'].split(':')
    for _ in range(50):
        with socket.create_connection((host, int(port))) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
            connection.sendall(request.encode())
            ask(b, 'GET /health')
    assert messages(b, 't') == 0


def test_a_patch_takes_the_topics_id(b):
    old, new = create(b, 't'), create(b, 't')
    for change in {'partitions': 2}, {'config': {'retention.ms': '5000'}}:
        b.call(f'PATCH topics/t?id={old}', change, 409)
        assert b.call('GET topics/t')['config']['retention.ms'] != '5000'
        b.call(f'PATCH topics/t?id={new}', change)


def test_an_append_takes_an_idempotency_key(b):
    create(b, 't')
    request = 'POST /admin/topics/t/records', {**KEY, 'Idempotency-Key': 'once'}, {'records': [{'value': 'v'}]}
    assert [ask(b, *request).body['partitions'] for _ in range(2)] == [
        [{'partition': 0, 'offset': 0}],
        [{'partition': 0, 'offset': 0, 'duplicate': True}],
    ]
    assert ask(b, request[0], request[1], {'records': [{'value': 'other'}]}).status >= 400
    assert messages(b, 't') == 1


def test_a_preview_is_read_with_the_callers_rights_and_address(d):
    with Daemon(d, *OPTIONS, '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS') as b:
        b.call = client(b, KEY)
        b.call('POST users', {'user': 'bob', 'password': 'secret'}, 201)
        right = {'principal': 'User:bob', 'operation': 'DELETE', 'resource': 'topic', 'name': 'mine'}
        b.call('PATCH acls', {'add': [{**right, 'host': '127.0.0.1'}]})
        for topic in 'mine', 'theirs':
            create(b, topic)

        for topic, status in ('theirs', 412), ('mine', 200):
            preview = {'path': f'/admin/topics/{topic}/deletion', 'same': {'messages': 0}}
            assert ask(b, 'DELETE /admin/topics/mine', naming(preview, login=basic('bob'))).status == status


# ---- chronik-ctl ----


def answering(b, command, *meanwhile, answers=()):
    """Runs the command at a terminal. Each function runs while one question is open, which then gets its answer, or a yes."""
    ours, theirs = pty.openpty()
    env = environment(b.kafka, CHRONIK_ADMIN_API_KEY='key')
    seen, steps, typed = b'', list(meanwhile), iter(answers)
    with subprocess.Popen([CTL, *command.split()], stdin=theirs, stdout=theirs, stderr=theirs, env=env) as process:
        os.close(theirs)
        try:
            while select.select([ours], [], [], PATIENCE_S)[0]:
                try:
                    seen += os.read(ours, 65536)
                except OSError:
                    break
                if seen.endswith(b'[y/N] '):
                    assert steps, f'one question too many: {seen}'
                    steps.pop(0)()
                    os.write(ours, next(typed, b'y\n'))
            code = process.wait(PATIENCE_S)
        finally:
            process.kill()
            os.close(ours)
    assert not steps, seen
    return code, seen.decode()


def nothing():
    pass


def refused(b, command, meanwhile):
    code, seen = answering(b, command, meanwhile)
    assert code == 1 and ('since the preview' in seen or 'preview is out of date' in seen), seen


def accepted(b, command):
    code, seen = answering(b, command, nothing)
    assert code == 0, seen


@pytest.mark.parametrize(
    'command',
    [
        'topic delete t',
        'topic delete t --purge',
        'topic trim t --to end',
        'config set t retention.ms=1d',
        'topic alter t -c retention.ms=1d',
        'group reset fresh -t t --to end',
    ],
)
def test_a_topic_is_created_again_during_the_question(b, command):
    def fresh():
        create(b, 't', 3, {'retention.ms': '-1'}, 3 * DAY_MS)

    fresh()
    refused(b, command, fresh)
    assert messages(b, 't') == 3 and b.call('GET topics/t')['config']['retention.ms'] == '-1'
    accepted(b, command)


def test_a_doubled_yes_does_not_answer_the_next_question(b):
    create(b, 't', 3, {'retention.ms': '-1'}, 3 * DAY_MS)

    def write():
        ctl(b.kafka, 'produce', 't', 'new')

    code, seen = answering(b, 'topic delete t --purge', write, nothing, answers=[b'y\ny\n', b'n\n'])
    assert code == 1 and messages(b, 't') == 4, seen


def test_another_option_changes_during_the_question(b):
    create(b, 't', 3, {'retention.ms': '-1', 'cleanup.policy': 'compact'}, 3 * DAY_MS)
    b.call('PATCH topics/t', {'config': {'retention.ms': str(2 * DAY_MS)}})
    shorten = {'config': {'retention.ms': '3600000'}}
    refused(b, 'config set t cleanup.policy=delete', lambda: b.call('PATCH topics/t', shorten))
    assert b.call('GET topics/t')['config']['cleanup.policy'] == 'compact'


@pytest.mark.parametrize(
    'command',
    [
        'config set t retention.ms=1h',
        'config unset t retention.ms',
        'config set t retention.bytes=1',
        'topic alter t -c cleanup.policy=compact',
    ],
)
def test_a_loss_that_has_grown_takes_a_second_answer(b, command):
    def write_more():
        assert b.call('GET topics/t')['config'] == before
        write(b, 't', 50, 30 * DAY_MS)

    create(b, 't', 3, {'retention.ms': '-1'}, 30 * DAY_MS)
    before = b.call('GET topics/t')['config']
    code, seen = answering(b, command, write_more, write_more)
    assert code == 0 and 'may lose more records' in seen and ' 53 ' in seen and 'any more' in seen, seen
    assert b.call('GET topics/t')['config'] != before


def test_fresh_records_take_no_second_answer(b):
    create(b, 't', 3, {'retention.ms': '-1'}, 3 * DAY_MS)
    code, seen = answering(b, 'config set t retention.ms=1h', lambda: write(b, 't', 50))
    assert code == 0 and b.call('GET topics/t')['config']['retention.ms'] == '3600000', seen


def test_a_promised_restore_ends_during_the_question(b):
    create(b, 't', 1)
    refused(b, 'topic delete t', lambda: b.call('PATCH topics/t', {'config': {'undo.ms': '0'}}))
    assert messages(b, 't') == 1


def test_a_topic_that_is_being_written_takes_two_answers(b):
    create(b, 't')
    code, seen = answering(b, 'topic delete t --purge', lambda: write(b, 't', 1000), lambda: write(b, 't', 1))
    assert code == 0 and 'is being written' in seen and '1000' in seen and 'those that still arrive' in seen, seen
    b.call('GET topics/t', status=404)


def trim_and_write(b, topic, count, age_ms=0):
    """Replaces all records of the topic by as many new ones."""
    assert messages(b, topic) == count
    end = b.call(f'GET topics/{topic}')['partitions'][0]['end']
    b.call(f'POST topics/{topic}/trim', {'offsets': [{'partition': 0, 'offset': end}]})
    write(b, topic, count, age_ms)


@pytest.mark.parametrize(
    'command, words',
    [
        ('topic delete hid --purge', 'is being written'),
        ('topic restore hid --replace', 'is being written'),
        ('config set hid retention.ms=1h', 'may lose more records'),
        ('config set hid cleanup.policy=compact', 'may lose more records'),
    ],
)
def test_a_trim_hides_no_new_records(b, command, words):
    def replace_all():
        trim_and_write(b, 'hid', 5, 3 * DAY_MS)

    ask(b, 'DELETE /admin/deleted-topics/hid', KEY)
    create(b, 'hid')
    b.call('DELETE topics/hid')
    create(b, 'hid', 5, {'retention.ms': '-1'}, 3 * DAY_MS)
    code, seen = answering(b, command, replace_all, replace_all)
    assert code == 0 and words in seen, seen


def test_a_mere_trim_takes_no_second_answer(b):
    create(b, 't', 5)
    code, seen = answering(b, 'topic delete t', trim_to(b, 3))
    assert code == 0, seen


def trim_to(b, offset):
    return lambda: b.call('POST topics/t/trim', {'offsets': [{'partition': 0, 'offset': offset}]})


@pytest.mark.parametrize(
    'command', ['group reset to -t t --to start', 'group reset to -t t --to 2', 'group copy of to']
)
def test_a_group_is_not_moved_to_an_offset_that_is_trimmed_during_the_question(b, command):
    create(b, 't', 5)
    for group, offset in ('of', 1), ('to', 5):
        raw.Connection(b.kafka).commit(group, 't', offset)

    refused(b, command, trim_to(b, 3))
    assert b.call('GET groups/to')['partitions'][0]['offset'] == 5
    accepted(b, command)
    assert b.call('GET groups/to')['partitions'][0]['offset'] == 3


def test_a_trim_up_to_the_new_offset_stops_no_reset(b):
    create(b, 't', 5)
    code, seen = answering(b, 'group reset to -t t --to 3', trim_to(b, 3))
    assert code == 0 and b.call('GET groups/to')['partitions'][0]['offset'] == 3, seen


@pytest.mark.parametrize('start, words', [(3, 'deleted 2 offsets in 1 partition'), (5, 'deleted 0 offsets')])
def test_a_trim_counts_only_the_offsets_that_were_left(b, start, words):
    create(b, 't', 5)
    code, seen = answering(b, 'topic trim t --to end', trim_to(b, start))
    assert code == 0 and words in seen and messages(b, 't') == 0, seen


@pytest.mark.parametrize('is_written', [False, True])
def test_the_retention_changes_during_a_deletions_question(b, is_written):
    create(b, 't', 1)
    steps = [lambda: write(b, 't', 1)] * is_written + [
        lambda: b.call('PATCH topics/t', {'config': {'retention.ms': '-1'}})
    ]
    code, seen = answering(b, 'topic delete t', *steps)
    assert code == 1 and 'the retention of topic t has changed since the preview' in seen, seen
    assert messages(b, 't') == 1 + is_written


def create_schedule(b):
    create(b, 'sms')
    create(b, 'sms.later', config={'schedule.target': 'sms'})


def schedule(b, value, key=b'cart'):
    with contextlib.closing(raw.Connection(b.kafka)) as c:
        scheduled.send(c, scheduled.Job(scheduled.now_ms() + DAY_MS, value, key), topic='sms.later')


def waiting(b):
    return [record['value'] for record in b.call('GET topics/sms.later/schedule?values=true')['records']]


@pytest.mark.parametrize('is_new_topic', [False, True])
def test_a_cancel_hits_only_the_shown_record(b, is_new_topic):
    def replace():
        if is_new_topic:
            create_schedule(b)
        schedule(b, b'second')

    create_schedule(b)
    schedule(b, b'first')
    refused(b, 'schedule cancel sms cart', replace)
    assert waiting(b) == ['second']

    code, seen = answering(b, 'schedule cancel sms cart', lambda: schedule(b, b'other', b'other'))
    assert code == 0 and 'second' in seen and waiting(b) == ['other'], seen


@pytest.mark.parametrize('record', ['cart', '--offset 0'])
def test_a_cancel_asks_nothing_about_a_record_to_come(b, record):
    create_schedule(b)
    code, seen = answering(b, f'schedule cancel sms {record}')
    assert code == 1 and 'no record with' in seen, seen

    schedule(b, b'first')
    accepted(b, f'schedule cancel sms {record}')
    assert waiting(b) == []


def test_a_deletion_counts_the_scheduled_records(b):
    create(b, 'mail')
    create(b, 'later', config={'schedule.target': 'mail'})
    with contextlib.closing(raw.Connection(b.kafka)) as c:
        scheduled.send(c, *[scheduled.Job(scheduled.now_ms() + DAY_MS, b'v')] * 2, topic='later')

    for topic in 'mail', 'later':
        ctl(b.kafka, 'topic', 'delete', topic, code=2, words=['topic later keeps 2 waiting records'])


def test_a_deletion_warns_of_scheduled_records_that_the_user_may_not_see(d):
    def warns(user, topic):
        login = 'security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', f'sasl.username={user}'
        options = [f'-X{one}' for one in (*login, 'sasl.password=secret')]
        said = subprocess.run(
            [CTL, 'topic', 'delete', topic, *options],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            env=environment(b.kafka),
            check=False,
        )
        assert said.returncode == 2 and '--yes' in said.stderr, said
        return f'scheduled records that you may not see can wait for topic {topic}' in said.stderr

    with Daemon(d, *OPTIONS, *secured.RIGHTS) as b:
        b.call = client(b, basic('alice'))
        for topic, config in ('sms', {}), ('sms.scheduled', {'schedule.target': 'sms'}):
            b.call('POST topics', {'topic': topic, 'config': config}, 201)

        secured.change_acl(b, 'add', 'bob', 'DELETE', 'sms')
        assert warns('bob', 'sms') and not warns('alice', 'sms')
        secured.change_acl(b, 'add', 'bob', 'DELETE', 'sms.scheduled')
        assert not warns('bob', 'sms.scheduled')


@pytest.mark.parametrize('is_taken', [False, True])
def test_a_restore_replaces_only_the_topic_that_it_has_shown(b, is_taken):
    create(b, 'r', 1)
    b.call('DELETE topics/r')
    if is_taken:
        create(b, 'r')
    command = 'topic restore r --replace -c cleanup.policy=compact'

    refused(b, command, lambda: create(b, 'r', 7))
    assert messages(b, 'r') == 7
    accepted(b, command)
    assert messages(b, 'r') == 1


def test_replacing_a_topic_that_is_being_written_takes_two_answers(b):
    create(b, 'busy', 2)
    b.call('DELETE topics/busy')
    create(b, 'busy', 1)

    def write_more():
        assert messages(b, 'busy') in (1, 41)
        write(b, 'busy', 40)

    code, seen = answering(b, 'topic restore busy --replace', write_more, write_more)
    assert code == 0 and 'is being written' in seen and 'with 41 offsets' in seen and 'still arrive' in seen, seen
    assert messages(b, 'busy') == 2


@pytest.mark.parametrize('command', ['group delete g', 'group delete g -t t', 'group reset g --to start'])
def test_a_group_is_created_again_during_the_question(b, command):
    def commit(offset):
        ask(b, 'DELETE /admin/groups/g', KEY)
        raw.Connection(b.kafka).commit('g', 't', offset)

    create(b, 't', 3)
    commit(1)
    refused(b, command, lambda: commit(2))
    assert b.call('GET groups/g')['partitions'][0]['offset'] == 2
    accepted(b, command)


def test_a_groups_deletion_names_the_hidden_offsets(b):
    ctl(b.kafka, 'group', 'delete', 'g', code=2, words=['also in any topics that you may not see?'])


def test_a_subject_is_created_again_during_the_question(b):
    def register(schema):
        for query in '', '?permanent=true':
            ask(b, f'DELETE /registry/subjects/s{query}', KEY)
        assert ask(b, 'POST /registry/subjects/s/versions', KEY, {'schema': schema}).status == 200

    for command in 'schema delete s', 'schema delete s --version 1', 'schema delete s --permanent':
        register('"int"')
        refused(b, command, lambda: register('"long"'))
        assert ask(b, 'GET /registry/subjects/s/versions', KEY).body == b'[1]'
        accepted(b, command)


def test_a_user_is_created_again_during_the_question(d):
    def add():
        ask(b, 'DELETE /admin/users/ann', KEY)
        assert ask(b, 'POST /admin/users', KEY, {'user': 'ann', 'password': 'secret'}).status == 201

    with Daemon(d, *OPTIONS) as b:
        add()
        refused(b, 'user delete ann', add)
        assert ask(b, 'GET /admin/users', KEY).body == {'users': ['ann']}
        accepted(b, 'user delete ann')


def test_a_link_changes_during_the_question(d):
    with links.other_side(f'{d}/other') as other:
        link = f'--link-old-bootstrap-servers={other.kafka}'
        with Daemon(f'{d}/node', *OPTIONS, link, '--link-old-follow=a') as b:
            call = client(b, KEY)
            refused(b, 'link remove old', lambda: call('PATCH links/old', {'options': {'follow': 'b'}}))
            call('GET links/old')
            accepted(b, 'link remove old')
