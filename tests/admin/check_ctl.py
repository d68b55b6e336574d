"""chronik-ctl with chronikd: the tasks of its manual, records of all kinds, groups with members, logins and TLS, questions at a
terminal, what it says when something is wrong, and completion. test_ctl_input.py has odd input, and tests/tools/ci_ctl has Apache Kafka."""

import json
import os
import re
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading

import pytest

from lib import Daemon, clean_env, security, until
from lib.ctl import CTL, OPTIONS, ctl, do_tasks, environment, listed, manual, typed

QUICK = ['--group-initial-rebalance-delay-ms', '0']
FLAGS = QUICK + [word for name, value in OPTIONS.items() for word in ('--' + name.replace('.', '-'), value)]


def test_the_tasks_of_the_manual(d):
    with Daemon(f'{d}/data', *FLAGS) as b:
        do_tasks(b.kafka)
        (task,) = manual('Authentication and TLS')
        seen, code = typed(b.kafka, task, 'secret\nsecret\n')
        assert code == 0 and 'secret' not in seen, seen
        assert {u['mechanism'] for u in listed(b.kafka, 'user', 'list')} == {'SCRAM-SHA-256', 'SCRAM-SHA-512'}


def test_acl_remove_names_the_access_that_remains(d):
    def has_acls(count):
        until(lambda: len(listed(b.kafka, 'acl', 'list')) == count, 'this node does not learn of the change')

    def notes(words, *others):
        """Adds the ACL and the others, and removes it. Then it removes the others."""
        for acl in words, *others:
            ctl(b.kafka, 'acl', 'add', *acl.split())
        has_acls(1 + ('consume' in words) + len(others))
        r = subprocess.run(
            [CTL, 'acl', 'remove', *words.split(), '-y'],
            capture_output=True,
            text=True,
            env=environment(b.kafka),
            check=False,
        )
        assert (r.returncode, r.stdout) == (0, ''), r
        for acl in others:
            ctl(b.kafka, 'acl', 'remove', *acl.split(), '-y')
        has_acls(0)
        return [line.removeprefix('chronik-ctl: ').removeprefix('access remains: ') for line in r.stderr.splitlines()]

    with Daemon(f'{d}/data', *FLAGS) as b:
        read = 'bob read -t orders'
        assert (
            notes(read, 'bob write -t orders', 'eve read -t orders', 'bob read -t other*', 'bob read -g orders') == []
        )
        assert sorted(notes(read, 'bob all -t ord*', '* read -t * --host 10.0.0.1')) == [
            'another ACL allows all on topic ord* to bob',
            'another ACL allows read on topic * to every user from host 10.0.0.1',
        ]
        assert notes(read, '* read -t *', 'bob all -t o* --deny') == []
        assert notes('bob describe -t ord*', 'bob write -t orders') == [
            'another ACL allows write on topic orders to bob'
        ]
        assert notes('ANONYMOUS read -t orders') == ['ANONYMOUS is in super.users, and needs no ACL']
    with Daemon(
        f'{d}/data', '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found', 'true'
    ) as b:
        opened = (
            'this leaves no ACL for {}, so everyone may do everything there {} allow.everyone.if.no.acl.found is true'
        )
        assert notes('bob consume -t orders') == [opened.format('topic orders', 'while')]
        assert notes('bob read -t ord*', 'eve read -t orders') == [opened.format('a part of topic ord*', 'while')]
        assert notes(read, 'eve read -t ord*') == []
        assert notes(read, 'ANONYMOUS alter --cluster') == [opened.format('topic orders', "if the broker's option")]


def test_reading_needs_no_right_on_a_group(d):
    with Daemon(
        f'{d}/data', '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found', 'true'
    ) as b:
        ctl(b.kafka, 'produce', 't', 'hello')
        ctl(b.kafka, 'acl', 'add', 'bob', 'read', '--group', '*')
        ctl(b.kafka, 'consume', 't', '-g', 'g', code=1)
        assert ctl(b.kafka, 'consume', 't') == 'hello\n'


def test_blank_lines_are_skipped(d):
    with Daemon(f'{d}/data', '--num-partitions', '1') as b:
        for topic, options in ('plain', []), ('keyed', ['-k', 'k']), ('split', ['-K', ':']):
            ctl(b.kafka, 'produce', topic, *options, given=b'k:a\n\nk:b\r\n\r\n')
            assert [line[-1] for line in ctl(b.kafka, 'consume', topic).splitlines()] == ['a', 'b']

        ctl(b.kafka, 'produce', 't', '--raw', given=b'a\n\n')
        ctl(b.kafka, 'produce', 't', '')
        assert ctl(b.kafka, 'consume', 't') == 'a\n\n\n'


def test_records_come_back_as_they_were(d):
    lines = [
        {
            'key': 'k',
            'value': 'a\n"\\\t\x01ü😀',
            'headers': [['h', '1'], ['h', None], ['b', {'base64': '/wA='}]],
            'timestamp': 1000000000000,
        },
        {'key': None, 'value_base64': '/wBh', 'headers': []},
        {'key': 'k', 'value': None, 'headers': []},
        {'key_base64': '/w==', 'value': '', 'headers': []},
    ]
    with Daemon(f'{d}/data', '--log-retention-ms=-1') as b:
        ctl(b.kafka, 'produce', 't', '--json', given=''.join(json.dumps(r) + '\n' for r in lines).encode())
        text = ctl(b.kafka, 'consume', 't', '--json')
        read = [json.loads(line) for line in text.splitlines()]
        assert [{k: v for k, v in r.items() if k in want} for r, want in zip(read, lines)] == lines, text
        ctl(b.kafka, 'produce', 'copy', '--json', '-z', 'zstd', given=text.encode())
        assert ctl(b.kafka, 'consume', 'copy', '--json').replace('"copy"', '"t"') == text
        assert (
            ctl(b.kafka, 'consume', 't', '-F', r'%p/%o %k=%v;', given=b'')
            == b'0/0 k=a\n"\\\t\x01' + 'ü😀'.encode() + b';0/1 =\xff\0a;0/2 k=;0/3 \xff=;'
        )
        seen, _ = typed(b.kafka, 'chronik-ctl consume t')
        assert seen == 'a\n"\\\t\\x01ü😀\n\\xff\\x00a\n\n\n', repr(seen)  # which commands no terminal
        ctl(
            b.kafka,
            'produce',
            't',
            '--json',
            code=1,
            given=b'{"value":{"a":[1]},"headers":{"x":["1","2"]}}\nhello\n',
            words=['line 2 is no record', '1 before it'],
        )
        assert ctl(b.kafka, 'consume', 't', given=b'').count(b'{"a":[1]}') == 1, (
            'LOST: the record before a refused line'
        )


def test_positions(d):
    with Daemon(f'{d}/data', '--num-partitions', '1', '--log-retention-ms=-1') as b:
        ctl(
            b.kafka,
            'produce',
            't',
            '--json',
            given=''.join(f'{{"value":"{i}","timestamp":{1766534400000 + i * 3600000}}}\n' for i in range(10)).encode(),
        )
        for argv, want in (
            (['--from', '-3'], '789'),
            (['--from', '8'], '89'),
            (['--from', 'end'], ''),
            (['-n', '2'], '01'),
            (['--from', '2025-12-24T07:00'], '789'),
            (['--from', '2025-12-24T08:30:00.5+01:00'], '89'),
            (['--from', '2025-12-24', '-n1'], '0'),
            (['--from=10s'], ''),
            (['--from', '-99', '-p', '0'], '0123456789'),
        ):
            found = ctl(b.kafka, 'consume', 't', *argv).replace('\n', '')
            assert found == want, (argv, found)
        ctl(b.kafka, 'consume', 't', '--from', 'yesterday', code=2, words=['2h for two hours ago'])
        ctl(b.kafka, 'consume', 't', '-p', '7', code=1, words=['there is no partition 7'])


def test_a_group_with_a_member(d):
    """What is followed comes at once; a group in use is not reset; an interrupt commits."""
    with Daemon(f'{d}/data', '--num-partitions', '2', *QUICK) as b:
        ctl(b.kafka, 'produce', 't', 'first', '-p', '0')
        ctl(b.kafka, 'produce', 't', 'second', '-p1')
        with subprocess.Popen(
            [CTL, 'consume', 't', '-g', 'g', '-f'], stdout=subprocess.PIPE, text=True, env=environment(b.kafka)
        ) as reader:
            assert {reader.stdout.readline(), reader.stdout.readline()} == {'first\n', 'second\n'}
            ctl(b.kafka, 'produce', 't', 'third')
            assert reader.stdout.readline() == 'third\n'
            (group,) = listed(b.kafka, 'group', 'describe', 'g')
            assert (
                group['state'] == 'Stable'
                and group['members'] == 1
                and {p['client'] for p in group['partitions']} == {'chronik-ctl'}
            ), group
            ctl(
                b.kafka,
                'group',
                'reset',
                'g',
                '--to',
                'start',
                '-y',
                code=1,
                words=['1 member', 'stop it first: chronik-ctl at'],
            )
            ctl(b.kafka, 'group', 'delete', 'g', '-y', code=1, words=['stop its members first'])
            reader.send_signal(signal.SIGINT)
            assert reader.wait(30) == 0
        assert listed(b.kafka, 'group', 'list') == [
            {'group': 'g', 'state': 'Empty', 'partitions': 2, 'lag': 0, 'type': 'classic'}
        ]
        assert ctl(b.kafka, 'consume', 't', '--group', 'g') == ''
        ctl(b.kafka, 'group', 'reset', 'g', '--to', 'start', code=2, words=['FROM', 'Nothing was changed', '--yes'])
        assert listed(b.kafka, 'group', 'reset', 'g', '--to', '-1', '--dry-run')[0]['to'] >= 0
        assert listed(b.kafka, 'group', 'list')[0]['lag'] == 0
        ctl(b.kafka, 'group', 'reset', 'g', '--to', 'start', '-y')
        assert sorted(ctl(b.kafka, 'consume', 't', '--group', 'g').split()) == ['first', 'second', 'third']
        ctl(b.kafka, 'group', 'reset', 'new', '--to', 'end', '--topic', 't', '-y')
        ctl(b.kafka, 'group', 'delete', 'g', 'new', '--yes')
        assert listed(b.kafka, 'group', 'list') == []


def test_nothing_goes_without_a_yes(d):
    with Daemon(f'{d}/data') as b:
        ctl(b.kafka, 'topic', 'create', 'orders-a', 'orders-b', 'other')
        ctl(b.kafka, 'topic', 'delete', 'other', code=2, words=['Nothing was changed', '--yes'])
        seen, code = typed(b.kafka, 'chronik-ctl topic delete other', 'n\n')
        assert code == 1 and 'nothing was changed' in seen and len(listed(b.kafka, 'topic', 'list')) == 3, seen
        seen, code = typed(b.kafka, "chronik-ctl topic delete 'orders-*'", 'y\n')
        assert (
            code == 0 and 'orders-a' in seen and [t['topic'] for t in listed(b.kafka, 'topic', 'list')] == ['other']
        ), seen
        ctl(b.kafka, 'topic', 'delete', 'orders-a', '--if-exists')
        ctl(b.kafka, 'topic', 'create', 'other', '--if-not-exists')


def test_topics_and_options(d):
    with Daemon(f'{d}/data') as b:
        ctl(
            b.kafka,
            'topic',
            'create',
            'a' * 100,
            '-p',
            '2',
            '-r',
            '1',
            '-c',
            'retention.ms=2d',
            '-c',
            'retention.bytes=1GB',
        )
        (topic,) = listed(b.kafka, 'topic', 'describe', 'a*')
        assert topic['config'] == {'retention.ms': '172800000', 'retention.bytes': '1073741824'} and topic[
            'partitions'
        ][1] == {'partition': 1, 'leader': 1, 'replicas': [1], 'in_sync': [1], 'start': 0, 'end': 0}, topic
        seen, _ = typed(b.kafka, 'chronik-ctl topic list', columns=50)
        assert {len(line) for line in seen.splitlines()} == {50} and 'aaa…  ' in seen, seen
        ctl(b.kafka, 'topic', 'alter', 'a*', '-p', '5', '--config', 'cleanup.policy=compact')
        ctl(b.kafka, 'topic', 'alter', 'a*', '-p', '5', code=1, words=['has 5 partitions already'])
        ctl(b.kafka, 'config', 'unset', 'a*', 'retention.ms', 'retention.bytes')
        assert listed(b.kafka, 'config', 'get', 'a*') == [
            {'option': 'cleanup.policy', 'value': 'compact', 'set_by': 'topic'}
        ]
        ctl(b.kafka, 'config', 'set', '--broker', 'all', 'message.max.bytes=3MB')
        assert ctl(b.kafka, 'config', 'get', '--broker', '1', 'message.max.bytes') == '3145728\n'


def test_logins_and_tls(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    subprocess.run(
        [
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'rsa:2048',
            '-nodes',
            '-days',
            '2',
            '-subj',
            '/CN=localhost',
            '-addext',
            'subjectAltName=IP:127.0.0.1',
            '-keyout',
            f'{d}/key.pem',
            '-out',
            f'{d}/cert.pem',
        ],
        check=True,
        capture_output=True,
    )
    subprocess.run(
        [
            'openssl',
            'pkcs12',
            '-export',
            '-in',
            f'{d}/cert.pem',
            '-inkey',
            f'{d}/key.pem',
            '-out',
            f'{d}/store.p12',
            '-passout',
            'pass:store',
        ],
        check=True,
    )
    with open(f'{d}/java.properties', 'w') as f:
        f.write(
            f'# as Java has it\nsecurity.protocol = SASL_SSL\nssl.truststore.location={d}/store.p12\nssl.truststore.password=store\nkey.serializer=x.Y\n'
            'sasl.mechanism: PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \\\n    required username="alice" password="a\\\\"b";\n'
        )
    env = clean_env(CHRONIK_SASL_USERS='alice:a"b', CHRONIK_TLS_CERT=f'{d}/cert.pem', CHRONIK_TLS_KEY=f'{d}/key.pem')
    with Daemon(f'{d}/data', '--listeners', 'SASL_SSL://127.0.0.1:0', env=env) as b:

        def properties(**more):
            return [w for name, value in more.items() for w in ('-X', f'{name.replace("_", ".")}={value}')]

        java, ca = {'CHRONIK_COMMAND_CONFIG': f'{d}/java.properties'}, properties(ssl_ca_location=f'{d}/cert.pem')
        ctl(b.kafka, 'produce', 't', 'hello', **java)
        ctl(b.kafka, 'user', 'add', 'bob', given=b'bobs\n', **java)
        for mechanism in ('SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN'):
            login = properties(sasl_username='bob', sasl_password='bobs', sasl_mechanism=mechanism)
            assert ctl(b.kafka, 'consume', 't', *ca, *login) == 'hello\n'
        for argv, words in (
            ([], ['closed the connection', '--command-config']),
            (ca, ['closed the connection']),
            (properties(security_protocol='ssl'), ['not trusted', 'ssl.ca.location']),
            (ca + properties(sasl_username='bob', sasl_password='x'), ['bob cannot log in']),
        ):
            for command in ('topic', 'list'), ('produce', 't', 'x'), ('consume', 't'):
                ctl(b.kafka, *command, *argv, code=1, words=words)
        with open(f'{d}/java.properties', 'a') as f:
            f.write(f'bootstrap.servers={b.kafka}\nacks=1\nenable.auto.commit=true\n')
        assert ctl('127.0.0.1:1', 'consume', 't', '-g', 'g', **java) == 'hello\n'
        ctl('127.0.0.1:1', 'produce', 't', 'x', '-b', '127.0.0.1:1', code=1, words=['127.0.0.1:1'], **java)
        ctl(
            b.kafka,
            'user',
            'delete',
            'bob',
            '-y',
            words=['with its delegation tokens, but its ACLs stay', 'acl remove bob'],
            **java,
        )
        assert {u['user'] for u in listed(b.kafka, 'user', 'list', **java)} == {'alice'}  # whom the configuration names


def test_cluster_and_search(d):
    with Daemon(f'{d}/data') as b:
        http = {'CHRONIK_HTTP_PORT': b.addresses['http'].split(':')[1]}
        ctl(b.kafka, 'produce', 't', 'card declined', 'card accepted')
        for argv in (['cluster', 'status'], ['cluster']):
            ctl(b.kafka, *argv, words=['1 127.0.0.1'], **http)
        ctl(b.kafka, 'cluster', 'remove-node', '2', code=2, words=['Nothing was changed'], **http)
        assert re.search(r' t/\d+/\d+ - card accepted\n$', ctl(b.kafka, 'search', 'card -declined', **http))
        ctl(b.kafka, 'search', 'nothing', code=1, **http)
        ctl(b.kafka, 'backup', 'now', code=1, **http)  # there is no object store


def test_wrong_words_name_the_remedy(d):
    with Daemon(f'{d}/data') as b:
        ctl(b.kafka, 'topic', 'create', 'events')
        for code, argv, words in (
            (2, ['topc', 'list'], ['did you mean: chronik-ctl topic']),
            (2, ['topic', 'crate'], ['chronik-ctl topic create']),
            (2, ['topic'], ['topic --help']),
            (2, ['topic', 'create'], ['type: chronik-ctl topic create TOPIC…']),
            (2, ['user', 'list', 'x'], ["'x' is one word too many"]),
            (2, ['topic', 'create', 'x', '--partition', '3'], ['did you mean --partitions?']),
            (2, ['topic', 'create', 'x', '-p', 'many'], ['takes a number']),
            (2, ['topic', 'create', 'x', '-p'], ['takes a value']),
            (1, ['topic', 'create', 'events'], ['topic alter events']),
            (1, ['consume', 'event'], ['did you mean events?']),
            (1, ['topic', 'create', 'x', '-r', '3'], ['-r takes at most the number of nodes']),
            (2, ['config', 'set', 'events', 'retention.ms'], ['NAME=VALUE']),
            (1, ['config', 'get', 'events', 'retention'], ['did you mean retention.']),
            (1, ['group', 'describe', 'nobody'], ['there is no group nobody']),
            (1, ['acl', 'list'], ['authorizer.class.name']),
            (2, ['-X', 'x', 'topic', 'list'], ['NAME=VALUE']),
            (2, ['produce', 'events', 'x', '-X', 'no.such=1'], ['no.such']),
            (2, ['group', 'reset', 'x'], ['--to start']),
            (1, ['user', 'delete', 'nobody', '-y'], ['there is no user nobody']),
        ):
            ctl(b.kafka, *argv, code=code, words=words)
        ctl(b.kafka, 'topics', 'list', words=['events'])
        ctl(b.kafka, 'topic', 'create', '--help', words=['--if-not-exists'])
        ctl(b.kafka, 'help', words=['group reset GROUP'])
    ctl(b.kafka, 'topic', 'list', code=1, words=['no broker answers at ' + b.kafka, '-b HOST:PORT'])


def test_a_login_that_is_not_understood(d):
    """The message names the line, and never the password."""
    for text, words in (
        ('sasl.username=a\nsasl.pasword=hush', [':3: ', 'did you mean sasl.password?']),
        ('sasl.username=a\rsasl.password\xa0hush', [':3: ', 'no-break space']),
        (
            'sasl.jaas.config=a.B required \\\r\n username="a"\xa0password="hush";',
            [':2: ', 'no password=', 'no-break spaces'],
        ),
    ):
        with open(f'{d}/login', 'w', encoding='utf-8-sig', newline='') as f:
            f.write(f'security.protocol=SASL_PLAINTEXT\n{text}\n')
        r = subprocess.run(
            [CTL, 'topic', 'list', '--command-config', f'{d}/login'],
            capture_output=True,
            text=True,
            env=environment('127.0.0.1:1'),
            check=False,
        )
        assert r.returncode == 2 and all(w in r.stderr for w in words) and 'hush' not in r.stderr, r.stderr


def test_a_broker_that_stands_still(d):
    with Daemon(f'{d}/data') as b:
        b.process.send_signal(signal.SIGSTOP)
        ctl(b.kafka, 'topic', 'list', '--timeout', '1', code=1, words=['has not answered', '--timeout'])


METADATA, CREATE_TOPICS, DELETE_TOPICS, CREATE_ACLS, DELETE_ACLS, CREATE_PARTITIONS, ALTER_CONFIGS, ALTER_USERS = (
    3,
    19,
    20,
    30,
    31,
    37,
    44,
    51,
)
NOT_CONTROLLER, NULL = struct.pack('>h', 41), b'\xff\xff'


def string(text):
    return struct.pack('>h', len(text)) + text.encode()


def results(*items):
    """The body of an answer: no throttling, and an array."""
    return struct.pack('>ii', 0, len(items)) + b''.join(items)


class Election(socketserver.ThreadingTCPServer):
    """A relay before a broker. It gives the test's own answers to some requests, as a node does while the controller changes."""

    daemon_threads = True

    def __init__(self, broker):
        super().__init__(('127.0.0.1', 0), None)
        self.broker = '127.0.0.1', int(broker.rsplit(':', 1)[1])
        self.address = '%s:%d' % self.server_address
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def refuse(self, api, body, carried_out, times=1):
        """The next requests of this API get this answer. carried_out: the broker gets them too, and its answer is lost."""
        self.api, self.body, self.carried_out, self.times, self.requests = api, body, carried_out, times, []

    def finish_request(self, client, _):
        def frame(stream):
            head = stream.read(4)
            return head and stream.read(int.from_bytes(head, 'big'))

        def place(address):
            return string(address[0]) + struct.pack('>i', address[1])

        with (
            socket.create_connection(self.broker) as broker,
            client.makefile('rb') as requests,
            broker.makefile('rb') as answers,
        ):
            while request := frame(requests):
                api = int.from_bytes(request[:2], 'big')
                self.requests.append((api, request))
                refused = api == self.api and self.times > 0
                self.times -= refused
                if not refused or self.carried_out:
                    broker.sendall(struct.pack('>i', len(request)) + request)
                    answer = frame(answers).replace(place(self.broker), place(self.server_address))
                if refused:
                    answer = request[4:8] + self.body
                client.sendall(struct.pack('>i', len(answer)) + answer)


def test_the_controller_changes(d):
    """Each change is sent again after a new look at the metadata, whether the first try was carried out or not."""
    topic, user = string('t') + NOT_CONTROLLER, b'\0' + bytes(4) + b'\2\4bob' + NOT_CONTROLLER + bytes(3)
    with Daemon(f'{d}/data', *FLAGS) as b, Election(b.kafka) as relay:

        def topics():
            return {t['topic']: t['partitions'] for t in listed(b.kafka, 'topic', 'list')}

        for carried_out in False, True:
            for words, api, body, holds in (
                ('topic create t -p 1', CREATE_TOPICS, results(topic + NULL), lambda: topics() == {'t': 1}),
                ('topic alter t -p 3', CREATE_PARTITIONS, results(topic + NULL), lambda: topics() == {'t': 3}),
                (
                    'config set t retention.ms=5 -y',
                    ALTER_CONFIGS,
                    results(NOT_CONTROLLER + NULL + b'\2' + string('t')),
                    lambda: ctl(b.kafka, 'config', 'get', 't', 'retention.ms') == '5\n',
                ),
                ('topic delete t -y', DELETE_TOPICS, results(topic), lambda: topics() == {}),
                (
                    'acl add bob read --topic t',
                    CREATE_ACLS,
                    results(NOT_CONTROLLER + NULL),
                    lambda: len(listed(b.kafka, 'acl', 'list')) == 1,
                ),
                (
                    'acl remove bob -y',
                    DELETE_ACLS,
                    results(NOT_CONTROLLER + NULL + bytes(4)),
                    lambda: listed(b.kafka, 'acl', 'list') == [],
                ),
                (
                    'user add bob --mechanism SCRAM-SHA-256',
                    ALTER_USERS,
                    user,
                    lambda: len(listed(b.kafka, 'user', 'list')) == 1,
                ),
                ('user delete bob -y', ALTER_USERS, user, lambda: listed(b.kafka, 'user', 'list') == []),
            ):
                relay.refuse(api, body, carried_out)
                ctl(relay.address, *words.split(), given=b'secret\n')
                asked = [key for key, _ in relay.requests]
                assert asked[asked.index(api) :][:3] == [api, METADATA, api] and holds(), (words, carried_out, asked)

        # Only the refused topic is sent again.
        relay.refuse(CREATE_TOPICS, results(topic + NULL, string('made') + bytes(2) + NULL), True)
        ctl(relay.address, 'topic', 'create', 'made', 't', words=['topic t exists now'])
        assert [b'made' in request for api, request in relay.requests if api == CREATE_TOPICS] == [True, False]
        # A topic that was there before the command is still an error.
        relay.refuse(CREATE_TOPICS, results(topic + NULL), False)
        ctl(relay.address, 'topic', 'create', 't', code=1, words=['topic alter t'])
        # The election never ends. On a slow machine an answer may take the whole second; both sentences name the option.
        relay.refuse(DELETE_TOPICS, results(topic), False, times=float('inf'))
        ctl(relay.address, 'topic', 'delete', 't', '-y', '--timeout', '1', code=1, words=['--timeout gives it longer'])


def test_a_server_that_makes_no_sense(_):
    """Whatever bytes come, it ends with a sentence."""
    answers = [
        b'HTTP/1.1 400 Bad Request\r\n\r\n',
        b'\x15\x03\x03\x00\x02\x02\x46',
        b'\0\0\0\x0a<id>\0\0\x7f\xff\xff\xff',
        b'\0\0\0\x02ab',
        b'\x7f\xff\xff\xff',
        b'',
    ]
    with socket.create_server(('127.0.0.1', 0)) as server:

        def serve():
            for answer in answers:
                with server.accept()[0] as client:
                    client.sendall(answer.replace(b'<id>', client.recv(4096)[8:12]))

        threading.Thread(target=serve, daemon=True).start()
        for word in (
            'is not a Kafka broker',
            'speaks TLS',
            'is invalid',
            'is not a Kafka broker',
            'is not a Kafka broker',
            'closed the connection',
        ):
            ctl('127.0.0.1:%d' % server.getsockname()[1], 'topic', 'list', code=1, words=[word])


def test_completion(d):
    with Daemon(f'{d}/data') as b:
        ctl(b.kafka, 'topic', 'create', 'events', 'errors')
        ctl(b.kafka, 'group', 'reset', 'readers', '--topic', 'events', '--to', 'end', '-y')
        for line, want in (
            ('chronik-ctl to', 'topic token'),
            ('chronik-ctl topic de', 'describe delete'),
            ('chronik-ctl topic delete e', 'errors events'),
            ('chronik-ctl consume events --fo', '--follow --format'),
            ('chronik-ctl group reset ', 'readers'),
            ('chronik-ctl consume errors -g r', 'readers'),
            ('chronik-ctl -b localhost:1 topic delete e', ''),
            ('chronik-ctl consume --from s', 'start'),
            ('chronik-ctl produce events -z z', 'zstd'),
            ('chronik-ctl completion z', 'zsh'),
        ):
            found = [
                row.split('\t')[0]
                for row in ctl(b.kafka, 'complete', '--', line, code=1 if 'localhost:1' in line else 0).splitlines()
            ]
            assert found == want.split(), (line, found)
        script = 'eval "$(chronik-ctl completion bash)"; COMP_LINE="chronik-ctl topic delete e"; COMP_POINT=${#COMP_LINE}; COMP_WORDS=($COMP_LINE); COMP_CWORD=3; _chronik_ctl; echo ${COMPREPLY[@]}'
        assert typed(b.kafka, script) == ('errors events\n', 0)
        for shell in ('zsh', 'fish'):
            if shutil.which(shell):
                subprocess.run([shell, '-n'], input=ctl(b.kafka, 'completion', shell), text=True, check=True)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
