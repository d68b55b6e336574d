"""Prepares and runs the services of the folder services. A host's `running` is a context in which one service runs."""

import contextlib
import os
import subprocess
import sys
import threading

from lib import PATIENCE_S, ROOT, client_python, runner
from lib.bare import run
from lib.totals import SKIPPED

SOURCES = f'{ROOT}/tests/controls/services'
LEAN = '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'


def set_up(client):
    command = [f'{ROOT}/tests/clients/run', '--set-up', '--install', client]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode == SKIPPED:
        runner.skip(done.stdout)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1]


class Processes:
    """Each service is a process, and ends with SIGKILL."""

    def __init__(self, *command):
        self.command = command

    @contextlib.contextmanager
    def running(self, bug, twin, servers, folder):
        with (
            open(f'{folder}/output', 'a') as output,
            subprocess.Popen([*self.command, bug, twin, servers], stdout=output, stderr=output) as process,
        ):
            try:
                yield
            finally:
                process.kill()

    def close(self):
        pass


class Jvm:
    """Each service is a thread of one JVM, because a start of Kafka Streams in a new one takes seconds."""

    def __init__(self, folder):
        jars = f'{set_up("streams")}/*'
        run('javac', *(f'-J{flag}' for flag in LEAN), '-cp', jars, '-d', folder, f'{SOURCES}/Billing.java')

        command = 'java', *LEAN, '-Xmx1g', '-cp', f'{folder}:{jars}', 'Billing'
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.ended = {}
        self.reader = threading.Thread(target=self.note_ends)
        self.reader.start()

    def note_ends(self):
        for line in self.process.stdout:
            self.ended.pop(line.decode().strip()).set()

    @contextlib.contextmanager
    def running(self, bug, twin, servers, folder):
        ended = self.ended[servers] = threading.Event()
        self.process.stdin.write(f'{servers} {bug} {twin} {folder}\n'.encode())
        try:
            yield
        finally:
            self.process.stdin.write(f'{servers}\n'.encode())
            assert ended.wait(PATIENCE_S), 'the service does not end'

    def close(self):
        self.process.kill()
        self.reader.join()
        self.process.communicate()


def librdkafka(_):
    client_python.need()
    return Processes(sys.executable, f'{SOURCES}/billing.py')


def kafkajs(_):
    return Processes('env', f'NODE_PATH={set_up("kafkajs")}/node_modules', 'node', f'{SOURCES}/billing.js')


def franz_go(folder):
    """The module of the client's suite pins the version."""
    env = {**os.environ, 'PATH': f'{os.environ["PATH"]}:/usr/local/go/bin'}
    run(
        'go', 'build', '-o', f'{folder}/billing', f'{SOURCES}/billing.go', cwd=f'{ROOT}/tests/clients/franz-go', env=env
    )
    return Processes(f'{folder}/billing')
