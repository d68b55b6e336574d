"""The checks of ctl_repairs.py with chronikd; the rights that these commands need; contexts, --watch and completion."""

import json
import os

import pytest

from lib import Daemon, clean_env, ctl_repairs, queues, security, setups, until
from lib.ctl import CTL, ctl, listed, typed
from lib.ctl_repairs import committed, hourly, open_transaction

OPTIONS = [*queues.OPTIONS, '--transaction-state-log-num-partitions', '2']


def test_as_with_kafka(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        for check in ctl_repairs.ALL:
            check(b.kafka)


def test_lag_is_explained_watched_and_saved(d):
    if setups.NAME == 'secure':
        pytest.skip('the advertised HTTP port is behind no gateway; test_contexts has TLS and a login')
    with Daemon(f'{d}/data', *OPTIONS) as b:
        hourly(b.kafka, 't')
        ctl(b.kafka, 'group', 'reset', 'a/b c', '-t', 't', '--to', 'start', '-y')
        assert 'Nobody' not in ctl(b.kafka, 'group', 'describe', 'a/b c')
        assert listed(b.kafka, 'group', 'describe', 'a/b c', '-l', '--timeout=30')[0]['cause'].startswith(
            'Nobody is in the group.'
        )
        assert '\nNobody is in the group.' in typed(b.kafka, 'chronik-ctl group describe "a/b c" --timeout=30')[0]
        ctl(b.kafka, 'group', 'copy', 'a/b c', '--to-file', f'{d}/saved')
        ctl(b.kafka, 'group', 'copy', 'a/b c', '--to-file', f'{d}/saved', code=2, words=['Replace'])
        seen, code = typed(
            b.kafka,
            """chronik-ctl group list -w --json 2>/dev/null | { read -r; chronik-ctl group skip 'a/b c' -y &>/dev/null; grep -m1 '"lag":9'; }""",
        )
        assert code == 0 and json.loads(seen)[0]['lag'] == 9, seen
        ctl(b.kafka, 'topic', 'trim', 't', '--to', '-8', '-y')
        ctl(b.kafka, 'group', 'copy', 'a/b c', '--from-file', f'{d}/saved', '-y', words=['t/0/0 is deleted'])
        assert committed(b.kafka, 'a/b c') == {'t/0': 2, 't/1': 0}


def test_each_command_needs_its_right(d):
    if setups.NAME == 'secure':
        pytest.skip('it has its own authorizer, for clients without a login')
    with Daemon(
        f'{d}/data',
        *OPTIONS,
        '--authorizer-class-name',
        security.AUTHORIZER,
        '--allow-everyone-if-no-acl-found',
        'true',
    ) as b:
        hourly(b.kafka, 't')
        ctl(b.kafka, 'group', 'reset', 'g', '-t', 't', '--to', 'start', '-y')
        open_transaction(b.kafka, 'x', 't')
        until(lambda: ctl(b.kafka, 'complete', 'chronik-ctl txn abort ') == 'x\tOngoing\n')
        ctl(b.kafka, 'acl', 'add', 'ANONYMOUS', 'describe', '-t', 't', '-g', 'g', '--transactional-id', 'x')
        ctl(b.kafka, 'acl', 'add', 'ANONYMOUS', 'alter', '--cluster')
        assert listed(b.kafka, 'group', 'list', '-l', words=['ages are missing'])[0]['age'] is None
        for command, right in (
            ('topic trim t --to 1 -p 0', 'delete -t t'),
            ('get t ' + 'k' * 99, 'read -t t'),
            ('group skip g', 'read -g g'),
            ('group delete g -t t', 'delete -g g'),
            ('txn abort x', 'write --transactional-id x'),
            ('quota list', 'describe-configs --cluster'),
            ('quota set --user u producer_byte_rate=9', 'alter-configs --cluster'),
        ):
            ctl(b.kafka, *command.split(), '-y', code=1, words=['uthoriz'])
            ctl(b.kafka, 'acl', 'add', 'ANONYMOUS', *right.split())
            ctl(b.kafka, *command.split(), '-y')
        ctl(b.kafka, 'acl', 'remove', 'ANONYMOUS', 'alter', '--cluster', '-y')
        assert listed(b.kafka, 'topic', 'list', '-l', words=['sizes are missing'])[0]['bytes'] is None
        for command in 'partition status', 'partition move t -p 0 1 -y':
            ctl(b.kafka, *command.split(), code=1, words=['uthoriz'])


def test_contexts(d):
    if setups.NAME != 'single':
        pytest.skip('it has its own certificate and users')

    def run(*argv, address='', **more):
        return ctl(address, *argv, XDG_CONFIG_HOME=f'{d}/config', **more)

    tls, _ = security.certificate(d)
    with (
        Daemon(f'{d}/dev') as dev,
        Daemon(
            f'{d}/prod',
            *OPTIONS,
            *tls,
            '--listeners',
            'SASL_SSL://127.0.0.1:0',
            env=clean_env(CHRONIK_SASL_USERS='al:a\\b'),
        ) as prod,
    ):
        run('context', 'add', 'dev', '-b', dev.kafka)
        login = r"-X sasl.username=al -X 'sasl.password=a\b' -X ssl.ca.location=cert.pem"
        assert (
            typed(
                '',
                f'cd {d} && XDG_CONFIG_HOME={d}/config {os.path.abspath(CTL)} context add prod -b {prod.kafka} {login}',
            )[1]
            == 0
        )
        assert os.stat(f'{d}/config/chronik/contexts/prod.properties').st_mode & 0o777 == 0o600
        run('context', 'use', 'prod', address=dev.kafka, words=['CHRONIK_BOOTSTRAP_SERVERS is set'])
        run('produce', 't', '-k', 'k', 'in prod')
        run('produce', 't', '-k', 'k', 'in dev', '--context', 'dev', address=prod.kafka)
        assert run('get', 't', 'k') == 'in prod\n'
        assert (
            run('get', 't', 'k', '-b', dev.kafka) == run('get', 't', 'k', address=dev.kafka) == 'in dev\n'
        )  # without prod's login
        run('group', 'reset', 'g', '-t', 't', '--to', 'start', '-y')
        assert run('group', 'describe', 'g', 'g', '-l', '--timeout=30').count('Nobody is in the group.') == 2
        run('topic', 'delete', 't', code=2, words=['the context is prod'])
        assert run('context', 'ls').split()[3:] == ['dev', dev.kafka, '-', 'prod', prod.kafka, 'yes']
        for line, want in (
            ('context use p', 'prod'),
            ('--context d', 'dev'),
            ('quota set p', 'producer_byte_rate'),
            ('get --key-type l', 'long'),
            ('topic ls --w', '--watch'),
        ):
            assert run('complete', f'chronik-ctl {line}').split()[0] == want, line
        for argv, code in (
            ('add dev', 2),
            ('add ../x', 2),
            ('add none', 2),
            ('use absent', 1),
            ('delete prod', 2),
            ('delete prod -y', 0),
        ):
            run('context', *argv.split(), code=code)
        assert os.listdir(f'{d}/config/chronik/contexts') == ['dev.properties']


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
