"""Types the migration of chronik-moving(7) against Apache Kafka with SASL and ACLs, while applications run."""

import concurrent.futures
import contextlib
import pathlib
import re
import shlex
import subprocess
import threading

from lib import PATIENCE_S, Daemon, client_python, ctl, security, until

client_python.need()
import kafkas
from confluent_kafka import Consumer, Producer
from migrating import SMALL, printed

USERS = 'admin', 'link', 'shop', 'billing', 'payroll', 'intern', 'auditor'
GRANTS = (
    "link read describe-configs --topic '*'",
    "link describe describe-configs --group '*'",
    'link describe --cluster',
    'shop produce --topic orders',
    'shop produce --topic salaries',
    'billing consume --topic orders --group billing',
    'payroll consume --topic salaries --group payroll',
    "intern read --topic '*'",
    'auditor read --topic salaries',
)
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required '
SOURCE = {
    'super.users': 'User:ANONYMOUS;User:admin',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': PLAIN
    + ' '.join(f'user_{user}="{security.PASSWORD}"' for user in USERS)
    + ';',
}


def login(user):
    return {
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'PLAIN',
        'sasl.username': user,
        'sasl.password': security.PASSWORD,
    }


class Application:
    """Runs in a thread. `values` has the records that were acknowledged, or read."""

    def __init__(self, stack, user, topic):
        self.user, self.topic, self.values, self.stops = user, topic, [], threading.Event()
        self.pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        stack.callback(self.stops.set)

    def start(self, address):
        self.stops.clear()
        self.running = self.pool.submit(self.run, client_python.common(address) | login(self.user))
        self.advances()

    def advances(self):
        count = len(self.values)
        until(lambda: self.running.done() or len(self.values) > count + 5, f'{self.user} stalls in {self.topic}')
        assert not self.running.done(), self.running.exception()

    def stop(self):
        self.stops.set()
        self.running.result(PATIENCE_S)


class Writer(Application):
    def run(self, config):
        producer, errors = Producer(config | {'enable.idempotence': True}), []
        while not self.stops.wait(0.1):
            value = len(self.values)
            producer.produce(self.topic, str(value), partition=value % 2, on_delivery=lambda e, _: errors.append(e))
            assert producer.flush(PATIENCE_S) == 0 and not any(errors), errors[-1:]
            self.values.append(value)


class Reader(Application):
    def run(self, config):
        group = {'group.id': self.user, 'auto.offset.reset': 'earliest', 'auto.commit.interval.ms': 500}
        with contextlib.closing(Consumer(config | group)) as consumer:
            consumer.subscribe([self.topic])
            while not self.stops.is_set():
                if (message := consumer.poll(0.2)) is not None:
                    assert not message.error(), message.error()
                    self.values.append(int(message.value()))


class Terminal:
    """Types the manual's commands in their order. Each line below a command must be in its output; … ends a line early."""

    def __init__(self, folder, blocks):
        self.folder, self.env = folder, ctl.environment('', XDG_CONFIG_HOME=folder)
        del self.env['CHRONIK_BOOTSTRAP_SERVERS']
        self.steps = [step.splitlines() for step in re.split(r'(?m)^\$ ', ''.join(blocks))[1:]]

    def start(self, command):
        return subprocess.Popen(
            ['timeout', str(2 * PATIENCE_S), 'sh', '-c', command],
            cwd=self.folder,
            env=self.env,
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def run(self, command, lines=(), code=0, meanwhile=None):
        with self.start(command) as process:
            output = ''
            if meanwhile:
                output = process.stdout.readline()
                assert 'waiting' in output, output
                meanwhile()
            output += process.stdout.read()

        patterns = [f'(?m)^{re.escape(line).replace("…", ".*")}$' for line in lines]
        if process.returncode != code or not all(re.search(pattern, output) for pattern in patterns):
            raise ctl.OtherOutcome(f'{command}: exit code {process.returncode}: {output}')
        print('$', command, '\n' + output)

    def repeat(self, command, lines=(), code=0):
        until(lambda: self.run(command, lines, code) or True, command, transient=ctl.OtherOutcome)

    def types(self, words, **how):
        command, *lines = self.steps.pop(0)
        assert words in command, command
        (self.repeat if 'status' in command else self.run)(command, lines, **how)

    def is_refused(self, user, command, address, words='you lack the permission'):
        self.repeat(f'chronik-ctl {command} -b {address} --command-config {user}.properties', [f'…{words}…'], 1)


def migrate(stack, t, old, new):
    def end_first_wave():
        orders.stop()
        t.types('--deny')

    def end_second_wave():
        payroll.stop()
        salaries.advances()
        salaries.stop()

    orders, salaries = Writer(stack, 'shop', 'orders'), Writer(stack, 'shop', 'salaries')
    billing, payroll = Reader(stack, 'billing', 'orders'), Reader(stack, 'payroll', 'salaries')
    for application in orders, salaries, billing, payroll:
        application.start(old)
    t.types('link set')
    t.types('status')

    billing.stop()
    t.types('status')
    billing.start(new)

    t.types('promote', meanwhile=end_first_wave)
    t.is_refused('shop', 'produce orders forgotten', old, 'authorization failed')
    orders.start(new)

    t.run(f'chronik-ctl consume salaries -n 1 -b {new} --command-config auditor.properties')
    t.run('chronik-ctl acl remove auditor --topic salaries --yes --context old')
    t.repeat('chronik-ctl acl list | grep auditor', code=1)
    t.is_refused('auditor', 'consume salaries -n 1', new)

    t.types('acl remove')
    t.is_refused('intern', 'consume salaries -n 1', old)
    t.types('promote', code=1)
    t.types('acl remove')
    t.types('promote', meanwhile=end_second_wave)
    t.is_refused('intern', 'consume salaries -n 1', new)
    for application in salaries, payroll:
        application.start(new)
    t.types('link remove')

    for writer, reader in (orders, billing), (salaries, payroll):
        writer.advances()
        writer.stop()
        until(lambda: set(reader.values) >= set(writer.values), f'LOST: records of {writer.topic}')
        reader.stop()
        assert sorted(reader.values) == writer.values


def test_two_waves(d):
    kafkas.need('4.4')
    for user in USERS:
        pathlib.Path(d, f'{user}.properties').write_text(''.join(f'{k}={v}\n' for k, v in login(user).items()))

    with kafkas.Kafka(d, secure=True, properties=SOURCE) as kafka, contextlib.ExitStack() as stack:
        old = kafka.bootstrap('SASL_PLAINTEXT')
        start, contexts, *blocks = printed('Moving with a link', old=old)
        flags = shlex.split(start.replace('link.properties', f'{d}/link.properties').replace('\\\n', ''))[2:]
        users = flags.index('--sasl-users') + 1
        flags[users] = ','.join(f'{user}:{security.PASSWORD}' for user in USERS)
        new = str(stack.enter_context(Daemon(f'{d}/new', *flags, *SMALL)).kafka)

        t = Terminal(d, blocks)
        for line in contexts.splitlines():
            t.run(re.sub(r'\w+\.properties', 'admin.properties', line.replace('new:9092', new)))
        for grant in GRANTS:
            t.run(f'chronik-ctl acl add {grant} --context old')
        for topic in 'orders', 'salaries':
            kafka.create(topic, 2)

        migrate(stack, t, old, new)
        assert not t.steps
