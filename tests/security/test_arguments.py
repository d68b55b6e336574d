"""Secrets in a program's arguments work, and other users cannot read them with ps."""

import socket
import subprocess
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, Daemon, until
from lib.programs import CHRONIKD, ROOT, clean_env, run
from lib.web import ask

FLAGS = [
    *('--sasl-users', 'alice:hush-password'),
    '--admin_api_key=hush-admin-key-0123',
    *('--delegation.token.secret.key', 'hush-token'),
    '--listener-name-sasl-plaintext-ssl-key-password=hush-of-a-listener',
    *('--S3_SECRET_KEY', 'hush-of-a-bucket'),
    '--link-standby-bootstrap-servers=127.0.0.1:1',
    *('--link-standby-paused', '--link-standby-follow=orders'),
    '--link-standby-sasl-username=alice',
    *('--link-standby-sasl-password', 'hush-of-a-link'),
    '--s3-endpoint=https://name:hush-in-a-url@127.0.0.1:1',
    '--azure-endpoint=https://127.0.0.1:1?sig=hush-in-a-query',
    '--delegation-token-max-lifetime-ms=5000000',
]


def arguments(pid):
    return Path(f'/proc/{pid}/cmdline').read_text().split('\0')[:-1]


def test_a_node_hides_its_secrets_and_uses_them(d):
    with Daemon(d, *FLAGS) as broker:
        words = arguments(broker.process.pid)
        assert [word for word in words if 'hush' in word] == []
        assert ask(broker, 'GET /admin/users', {'X-API-Key': 'hush-admin-key-0123'})[0] == 200

        # The image's health check does this.
        assert 'http.port\t0\t--http-port\n' in run('config', *words[2:]).stdout


def test_a_test_broker_hides_its_secrets(d):
    show = 'tr "\\0" " " </proc/$PPID/cmdline'
    result = run('test', '--sasl-users=alice:hush', '--', 'sh', '-c', show, cwd=d, timeout=PATIENCE_S)
    assert '--sasl-users=**********' in result.stdout


@pytest.mark.parametrize(
    ('program', 'words'),
    [
        ('chronik-ctl', ['topic', 'list', '-X', 'sasl.password=hush', '-X', 'security.protocol=PLAINTEXT', '-b']),
        ('chronik-ctl', ['topic', 'list', '-Xssl.key.password=hush', '--admin-api-key', 'hush', '-b']),
        ('chronik-bench', ['--property=sasl.password=hush', '-b']),
        ('kafka-console-producer', ['--topic', 't', '--producer-property', 'sasl.password=hush', '--bootstrap-server']),
        (
            'kafka-configs',
            ['--alter', '--user', 'bob', '--add-config', 'SCRAM-SHA-256=[password=hush]', '--bootstrap-server'],
        ),
    ],
)
def test_a_client_hides_its_secrets(d, program, words):
    executable = f'{BUILD}/bin/{program if program.startswith("chronik") else "chronik-ctl"}'
    with socket.create_server(('127.0.0.1', 0)) as silent:
        silent.settimeout(PATIENCE_S)
        command = [program, *words, f'127.0.0.1:{silent.getsockname()[1]}']

        with subprocess.Popen(command, executable=executable, cwd=d, env=clean_env(), stdin=subprocess.PIPE) as client:
            try:
                client.stdin.write(b'a record for the producer\n')
                client.stdin.flush()
                with silent.accept()[0]:
                    shown = arguments(client.pid)
            finally:
                client.kill()

    assert len(shown) == len(command) and not any('hush' in word for word in shown)


def test_the_start_script_of_kafkas_images_keeps_no_secret(d):
    script = Path(ROOT, 'tools/package/kafka/run').read_text().replace('/usr/bin/chronikd', CHRONIKD)
    Path(d, 'run').write_text(
        script.replace('. /usr/lib/chronik/properties', 'fill_folders() { :; }; take_mounted() { :; }')
    )
    command = ['bash', 'run', '--kafka-port=0', '--http-port=0', '--bind-addr=127.0.0.1', '--sasl-users=alice:hush']
    log = Path(d, 'log')

    with log.open('w') as output, subprocess.Popen(command, cwd=d, env=clean_env(), stdout=output) as node:
        try:
            until(lambda: 'Kafka Server started' in log.read_text())
            (announcer,) = Path(f'/proc/{node.pid}/task/{node.pid}/children').read_text().split()
            shown = arguments(node.pid) + arguments(announcer)
        finally:
            node.kill()

    assert not any('hush' in word for word in shown)
