"""A PostgreSQL whose changes Debezium can capture, and a worker of Kafka Connect with that connector."""

import contextlib
import csv
import glob
import io
import os
import shutil
import signal
import subprocess
import time

import common
from connect import Connect, free_port

from lib import PATIENCE_S, ROOT, Failed, until
from lib.runner import skip

JSON = 'org.apache.kafka.connect.json.JsonConverter'
WORKER = {
    'group.id': 'connect',
    'plugin.discovery': 'service_load',
    'config.storage.topic': 'connect-configs',
    'offset.storage.topic': 'connect-offsets',
    'status.storage.topic': 'connect-status',
    'key.converter': JSON,
    'value.converter': JSON,
}
CONNECTOR = {
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'database.hostname': '127.0.0.1',
    'database.user': 'shop',
    'database.dbname': 'postgres',
}
NULL = '(null)'


class Refused(Exception):
    """args: the message."""


def program(name):
    return max(glob.glob(f'/usr/lib/postgresql/*/bin/{name}'))


def psql(port, text, password=''):
    """Returns the rows as tuples of texts and None."""
    argv = [program('psql'), '-Xqt', '--csv', f'--pset=null={NULL}', '-vON_ERROR_STOP=1', '-f-']
    where = f'host=127.0.0.1 port={port} user=shop dbname=postgres'
    env = {'PGPASSWORD': password, 'PGCLIENTENCODING': 'UTF8'}

    done = subprocess.run([*argv, where], input=text, capture_output=True, encoding='utf-8', env=env, check=False)
    if done.returncode:
        raise Refused(done.stderr)
    return [tuple(None if v == NULL else v for v in row or ['']) for row in csv.reader(io.StringIO(done.stdout))]


def is_ready(port):
    return subprocess.run([program('pg_isready'), '-qh', '127.0.0.1', '-p', str(port)], check=False).returncode == 0


@contextlib.contextmanager
def postgres(folder):
    """Gives the server's port. Texts sort by their bytes, and the time zone is UTC."""
    if subprocess.run([f'{ROOT}/tools/deps', 'install', 'postgresql'], check=False).returncode:
        skip('PostgreSQL is missing')

    data, port = f'{folder}/postgres', free_port()
    user = 'nobody' if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
    os.mkdir(data)
    if user:
        os.chmod(folder, 0o711)
        shutil.chown(data, user)

    init = [program('initdb'), '--no-sync', '-A', 'trust', '-U', 'shop', '-E', 'UTF8', '--locale=C', data]
    subprocess.run(init, stdout=subprocess.DEVNULL, check=True, user=user, cwd=data)

    argv = [program('postgres'), '-D', data, '-h', '127.0.0.1', '-p', str(port), '-k', '']
    with common.logged([*argv, '--wal-level=logical', '--fsync=off', '--timezone=UTC'], user=user, cwd=data) as server:
        try:
            until(lambda: is_ready(port), 'PostgreSQL does not start')
            yield port
        finally:
            server.send_signal(signal.SIGQUIT)  # ends its children, too
            server.wait()


@contextlib.contextmanager
def worker(folder, class_path, options, connectors):
    """Gives a Connect. connectors: the options of each, by its name. That is also the prefix of its topics."""
    port = free_port()
    with open(f'{folder}/worker.properties', 'w') as f:
        for name, value in {**WORKER, **options, 'listeners': f'http://127.0.0.1:{port}'}.items():
            print(f'{name}={value}', file=f)

    def add(name):
        config = {**CONNECTOR, 'topic.prefix': name, 'slot.name': name, **connectors[name]}
        until(
            lambda: connect.ask(f'/{name}/config', 'PUT', config) or time.sleep(1),
            'the worker does not take the connector',
            3 * PATIENCE_S,
        )

    with common.logged([*common.java(class_path), 'org.apache.kafka.connect.cli.ConnectDistributed', f.name]):
        connect = Connect(port)
        for name in connectors:
            add(name)
        yield connect


def check_tasks(connect, name):
    for task in (connect.ask(f'/{name}/status') or {}).get('tasks', []):
        if task['state'] == 'FAILED':
            raise Failed(f'the task has failed: {task["trace"]}')
