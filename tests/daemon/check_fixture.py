"""`chronikd test`, as chronikd(1) describes it: its line, its commands, a container's options, and what it leaves behind."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from lib import CHRONIKD, PATIENCE_S, ROOT, clean_env, manual, raw, reserve, security, until, web
from lib.properties import brokers


class Fixture(contextlib.AbstractContextManager):
    def __init__(self, d, *words, **env):
        self.folder = d
        self.process = subprocess.Popen(
            [CHRONIKD, 'test', *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=clean_env(TMPDIR=d, **env),
            start_new_session=True,
        )
        self.line = json.loads(self.process.stdout.readline())

    def ask(self, command):
        print(command, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def __exit__(self, *_):
        self.process.communicate(timeout=PATIENCE_S)
        assert not os.listdir(self.folder)


def run(d, *words, **more):
    done = subprocess.run(
        [CHRONIKD, 'test', *words], env=clean_env(TMPDIR=d), capture_output=True, text=True, check=False, **more
    )
    assert not os.listdir(d)
    return done


def listens(address):
    with socket.socket() as s:
        return s.connect_ex(('127.0.0.1', int(address.rsplit(':', 1)[1]))) == 0


def until_nothing_is_left(d, servers):
    until(lambda: not os.listdir(d), 'the directory stays')
    until(lambda: not any(map(listens, servers.split(','))), 'a node stays')


def test_records_and_addresses_outlive_a_kill(d):
    with Fixture(d, '--create.topics=t:1:1', CHRONIK_NUM_PARTITIONS='many') as f:
        kafka = f.line['bootstrap_servers']
        assert raw.Connection(kafka).produce('t', raw.batch([b'x'])) == (0, 0)

        assert f.ask('kill') == {'control_url': None} and not listens(kafka)
        assert f.ask('start') == f.ask('start 1') == f.ask('restart') == {'control_url': f.line['http_url']}
        assert raw.Connection(kafka).read_all('t') == [b'x']

        assert f.ask('log')['log'] == 'node 1:\n' + Path(f.line['nodes'][0]['log']).read_text()
        codes = [f.ask(line)['code'] for line in ('kill 1 2', 'kill x', '', 'halt', 'kill' + ' ' * 3000 + '2')]
        assert codes == ['nodes', 'nodes', 'command', 'command', 'command'] and listens(kafka)
    assert f.process.returncode == 0


def test_internal_topics_have_kafkas_number_of_partitions(d):
    with Fixture(d) as f:
        c = raw.Connection(f.line['bootstrap_servers'])
        c.request(10, 0, raw.string('group'))  # FindCoordinator
        assert len(until(lambda: c.metadata(create=False)[1]['__consumer_offsets'])) == 50


def test_the_manual_has_each_member(d):
    section = manual.text('chronikd.1', 'Without a command')
    with Fixture(d) as f:
        assert [name for name in (*f.line, *f.line['nodes'][0]) if f'`{name}`' not in section] == []


def test_the_registry_needs_no_key_and_the_admin_api_has_the_tests_own(d):
    with Fixture(d, '--admin-api-key=the-key-of-this-test') as f:
        registry, http = (f.line[name].removeprefix('http://') for name in ('schema_registry_url', 'http_url'))
        json_type = {'Content-Type': 'application/json'}
        assert web.ask(registry, 'POST /subjects/s/versions', json_type, {'schema': '"int"'})[0] == 200
        assert f.line['admin_key'] == 'the-key-of-this-test'
        assert web.ask(http, 'GET /admin/status', {'X-API-Key': f.line['admin_key']})[0] == 200


def test_a_cluster_takes_the_options_of_a_container(d):
    with contextlib.closing(reserve()) as holder:
        fixed = f'127.0.0.1:{holder.getsockname()[1]}'
        options = {
            'nodes': 3,
            'broker.id': 0,
            'listeners': f'PLAINTEXT://{fixed},LOGIN://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
            'advertised.listeners': f'PLAINTEXT://{fixed}',
            'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
            'sasl.users': f'alice:{security.PASSWORD}',
            'controller.listener.names': 'CONTROLLER',
            'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
            'listener.name.login.ssl.protocol': 'TLS',
            'log.dirs': f'{d}/kafka',
            'group.coordinator.rebalance.protocols': 'classic',
        }
        with Fixture(d, *(f'--{name}={value}' for name, value in options.items())) as f:
            servers = f.line['bootstrap_servers'].split(',')
            assert servers[0] == fixed and list(f.line['listeners']) == ['PLAINTEXT', 'LOGIN']
            until(lambda: brokers(fixed) == dict(enumerate(servers)))

            logins = [security.connect(address, 'alice') for address in f.line['listeners']['LOGIN'].split(',')]
            assert logins[2].create_topic('t', replication=3) == 0
            until(lambda: any(c.produce('t', raw.batch([b'x']))[0] == 0 for c in logins))
            assert 'left out: ' + ', '.join(list(options)[-5:]) in f.ask('log 2')['log']

            assert f.ask('kill 0') == {'control_url': 'http://' + f.line['nodes'][1]['addresses']['http']}
            assert list(map(listens, servers)) == [False, True, True]
            assert [f.ask(line).get('error') for line in ('kill', 'start 0', 'start 1 2')] == [None] * 3
            until(lambda: (0, 1) in [raw.Connection(address).end_offset('t') for address in servers])


def test_each_option_that_only_kafka_has_is_left_out(d):
    names = re.findall(r'"([a-z.]+)"', Path(ROOT, 'lib/platform/conf/kafka_names.c').read_text())
    names = [name for name in names if not name.endswith(('.', '.h'))]
    with Fixture(d, *(f'--{name}=x' for name in names)) as f:
        assert len(names) > 100 and 'error' not in f.line


@pytest.mark.parametrize(
    'option', ['--shards=2', '--http-enable=false', '--schema-registry=off', '--test-controls=false']
)
def test_an_option_that_excludes_a_service_starts(d, option):
    with Fixture(d, option) as f:
        assert raw.Connection(f.line['bootstrap_servers']).create_topic('t') == 0


@pytest.mark.parametrize(
    ('option', 'code', 'text'),
    [
        ('--num.partitons=3', 'start', 'did you mean --num-partitions'),
        ('--ssl.protokol=TLS', 'start', 'no such option'),
        ('--num.partitions=many', 'start', "'many' is not accepted"),
        ('--data-dir=mine', 'start', 'set TMPDIR'),
        ('--start-timeout-ms=soon', 'start', 'takes a number'),
        ('pytest', 'start', 'write -- before a command'),
        ('--nodes=2', 'nodes', 'at least three'),
    ],
)
def test_a_mistake_fails_the_start(d, option, code, text):
    with Fixture(d, option) as f:
        assert f.line['code'] == code and text in f.line['error']
    assert f.process.returncode == 2

    done = run(d, option, '--', 'echo', 'ran')
    assert (done.returncode, done.stdout) == (2, '') and text in done.stderr


def test_a_taken_port_fails_a_cluster_with_the_log(d):
    with socket.create_server(('127.0.0.1', 0)) as taken:
        with Fixture(d, '--nodes=3', f'--kafka-port={taken.getsockname()[1]}') as f:
            assert f.line['error'].startswith('node 1 has ended') and 'is in use' in f.line['error']
        assert f.process.returncode == 1


def test_a_command_gets_the_addresses_and_gives_its_exit_code(d):
    program = """
import json, os, socket, sys, urllib.request as u
host, port = os.environ['KAFKA_BOOTSTRAP_SERVERS'].split(':')
socket.create_connection((host, int(port)))
u.urlopen(os.environ['SCHEMA_REGISTRY_URL'] + '/subjects')
u.urlopen(u.Request(os.environ['CHRONIK_TEST_HTTP_URL'] + '/admin/status', headers={'X-API-Key': os.environ['CHRONIK_TEST_ADMIN_KEY']}))
print(input(), sys.argv[1], os.path.exists(os.environ['CHRONIK_TEST_DIRECTORY'] + '/node1.log'))
sys.exit(7)"""
    done = run(d, '--ssl-protocol', 'TLS', '--', sys.executable, '-c', program, '--help', input='kill\n')
    assert (done.returncode, done.stdout) == (7, 'kill --help True\n') and 'left out: ssl.protocol' in done.stderr

    assert run(d, '--', 'sh', '-c', 'kill -9 $$').returncode == 137
    assert run(d, '--', f'{d}/absent').returncode == 127
    assert run(d, '--').returncode == 2


FAULTY = """
import os, sys, urllib.request as u
from lib import messages, raw
verb, body, code = sys.argv[1:]
u.urlopen(u.Request(f'{os.environ["CHRONIK_TEST_HTTP_URL"]}/_test/{verb}', body.encode(), {'X-API-Key': os.environ['CHRONIK_TEST_ADMIN_KEY']}))
messages.call(raw.Connection(os.environ['KAFKA_BOOTSTRAP_SERVERS'].split(',')[-1]), 'ListGroups', 0)
sys.exit(int(code))"""


@pytest.mark.parametrize('nodes', ['1', '3'])
def test_a_command_fails_if_its_fault_never_fired(d, nodes):
    def outcome(verb, code=0, **body):
        command = sys.executable, '-B', '-c', FAULTY, verb, json.dumps(body), str(code)
        done = run(d, '--nodes', nodes, '--', *command, cwd=f'{ROOT}/tests')
        return done.returncode, done.stderr

    assert outcome('fault', api='ListGroups', delay_ms=1) == (0, '')
    assert outcome('fault', 7, api='Produce', drop=True) == (7, '')

    code, said = outcome('fault', api='Produce', topic='misspelt', drop=True)
    assert code == 1 and 'never fired' in said and '"misspelt"' in said

    code, said = outcome('chaos')
    assert code == 1 and 'chaos has injected no fault' in said


@pytest.mark.parametrize('option', ['--shards=2', '--test-controls=false', '--http-enable=false', '--bind-addr=::1'])
def test_a_command_without_faults_passes(d, option):
    done = run(d, option, '--', sys.executable, '-c', 'pass')
    assert (done.returncode, done.stderr) == (0, '')


def waiting_command(d, *before):
    program = 'import os, signal as s; [s.signal(n, lambda n, _: os._exit(n)) for n in (1, 2, 3, 15)]; '
    program += 'print(os.environ["KAFKA_BOOTSTRAP_SERVERS"], flush=True); s.pause()'
    process = subprocess.Popen(
        [*before, 'env', '--default-signal', CHRONIKD, 'test', '--', sys.executable, '-c', program],
        stdout=subprocess.PIPE,
        text=True,
        env=clean_env(TMPDIR=d),
    )
    return process, process.stdout.readline().strip()


@pytest.mark.parametrize('number', [signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT])
def test_a_signal_is_passed_on(d, number):
    process, servers = waiting_command(d)
    process.send_signal(number)
    process.communicate(timeout=PATIENCE_S)
    assert process.returncode == number and not os.listdir(d) and not listens(servers)


@pytest.mark.parametrize('before', [(), ('sh', '-c', '"$@"; true', 'sh')], ids=['itself', 'its parent'])
def test_a_command_ends_if_the_fixture_or_its_parent_is_killed(d, before):
    process, servers = waiting_command(d, *before)
    process.kill()
    process.communicate(timeout=PATIENCE_S)  # the command holds the output open
    until_nothing_is_left(d, servers)


@pytest.mark.parametrize('victim', ['group', 'keeper'])
def test_nothing_outlives_a_kill(d, victim):
    with Fixture(d) as f:
        pid = f.process.pid
        keeper = int(
            subprocess.check_output(f'grep -ls "^PPid:.{pid}$" /proc/*/status; true', shell=True).split(b'/')[2]
        )
        os.kill(-pid if victim == 'group' else keeper, signal.SIGKILL)
        until_nothing_is_left(d, f.line['bootstrap_servers'])


def test_the_parents_death_ends_it_while_the_input_stays_open(d):
    with subprocess.Popen(
        ['sh', '-c', '"$0" test; true', CHRONIKD],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env=clean_env(TMPDIR=d),
    ) as parent:
        line = json.loads(parent.stdout.readline())
        parent.kill()
        until_nothing_is_left(d, line['bootstrap_servers'])


@pytest.mark.parametrize('topics', ['t:4:3', 't;4', 'good:1:1,t:1:1:compcat', 't:1:1 --config=no.such=1'])
def test_a_topic_that_cannot_be_created_fails_the_start(d, topics):
    with Fixture(d, f'--create.topics={topics}') as f:
        assert f.line['code'] == 'start' and "create.topics: 't" in f.line['error']
        assert f.process.wait(PATIENCE_S) == 1 and not os.listdir(d)


def test_the_second_ctrl_c_ends_it(d):
    with Fixture(d) as f:
        os.killpg(f.process.pid, signal.SIGINT)
        assert f.ask('restart') == {'control_url': f.line['http_url']}

        os.killpg(f.process.pid, signal.SIGINT)
        assert f.process.wait(PATIENCE_S) == 0 and not os.listdir(d)


def test_a_teardown_has_its_broker_after_ctrl_c(d):
    with Fixture(d) as f:
        os.killpg(f.process.pid, signal.SIGINT)
        assert f.ask('restart') == {'control_url': f.line['http_url']}

        f.process.terminate()
        assert f.process.wait(PATIENCE_S) == 0
