"""The commands and programs of the guides, such as chronik-lag(7), print what the pages show."""

import contextlib
import json
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from lib import BUILD, PATIENCE_S, ROOT, Daemon, client_python, manual, until
from lib.clock import Clock
from lib.ctl import ctl, environment, listed, typed

COMMAND = r'(?m)^\$ (.*)\n((?:[^$].*\n)*)'
MINUTE_MS = 60000
POISON = '{"customer":"ada","amount":"thirty"}'


def terminal(command, address='', answer=''):
    """Returns what the terminal shows. The shell outlives the command, so that the terminal does not hang up on it."""
    seen, code = typed(address, command.replace('python3', sys.executable) + '; exit', answer)
    assert code == 0, f'{command}: {seen}'
    return re.sub(r'.*\r(\x1b\[K)?', '', seen)  # a progress bar erases itself


def without_times(text):
    """Returns the words. Ages and rates depend on the machine's speed, and the page wraps long lines."""
    return re.sub(r'\b(\d+[hms])+\b|\d+ minutes|\d+(?= a second| are produced)', 'N', text).split()


def test_why_a_group_lags(d):
    """The broker's clock begins in the past, and jumps where a reader would wait."""
    client_python.need()
    from confluent_kafka import Consumer, Producer, TopicPartition

    def run(command, answer=''):
        return terminal(f'CHRONIK_HTTP_PORT={b.addresses["http"].split(":")[1]} {command}', b.kafka, answer)

    def follow(heading):
        for block in manual.examples('chronik-lag.7', heading):
            for command, shown in re.findall(COMMAND, block):
                if 'group skip' in command:
                    consumer.unsubscribe()
                    until(lambda: not consumer.poll(0) and group()['members'] == 0)
                seen = run(command, 'y\n' if '[y/N]' in shown else '')
                assert without_times(seen) == without_times(shown), f'{command}:\n{seen}'
            if not block.startswith('$ '):
                run(f'{block.strip()} --yes')

    def group():
        return listed(b.kafka, 'group', 'describe', 'billing')[0]

    def join():
        consumer.subscribe(['orders'])
        until(lambda: not consumer.poll(0.05) and len(consumer.assignment()) == 3)

    def produce(count):
        then_ms = int(time.time() * 1000) - 5 * MINUTE_MS
        for partition in range(3):
            for n in range(count):
                value = POISON if (partition, n) == (1, 40) else '{}'
                producer.produce('orders', value, partition=partition, timestamp=then_ms)
        assert producer.flush(PATIENCE_S) == 0

    def commit(offsets):
        consumer.commit(offsets=[TopicPartition('orders', *place) for place in offsets.items()], asynchronous=False)

    clock = Clock(d)
    clock.set(minutes=-8)
    with Daemon(f'{d}/data', '--group-initial-rebalance-delay-ms=0', env=clock.env) as b:
        common = client_python.common(b.kafka)
        member = {'group.id': 'billing', 'client.id': 'billing-1', 'enable.auto.commit': False}
        ctl(b.kafka, 'topic', 'create', 'orders', '-p', '3')
        producer = Producer(common)

        with contextlib.closing(Consumer({**common, **member})) as consumer:
            produce(100)
            join()
            commit({1: 40})
            clock.set(minutes=-3)
            commit({0: 100, 2: 100})
            for heading in 'Find the group', 'Ask for the cause', 'One record blocks a partition':
                follow(heading)
            assert [p['committed'] for p in group()['partitions']] == [100, 41, 100]

            join()
            clock.set(seconds=-10)  # the node forgets its earlier samples
            commit({0: 100, 1: 100, 2: 100})
            run('chronik-ctl group describe billing --long')
            produce(1000)
            clock.set()
            commit({0: 500, 1: 500, 2: 500})
            follow('The consumers are too slow')
            assert listed(b.kafka, 'topic', 'list')[0]['partitions'] == 6

            commit({0: 1100, 1: 1100, 2: 1100})
            checkout = Producer({**common, 'transactional.id': 'checkout'})
            checkout.init_transactions(PATIENCE_S)
            checkout.begin_transaction()
            checkout.produce('orders', '{}', partition=0)
            assert checkout.flush(PATIENCE_S) == 0
            assert 'An open transaction holds it back.' in run('chronik-ctl group describe billing --long')
            follow('A transaction is open')
            assert listed(b.kafka, 'txn', 'list') == []

        follow('Before the records expire')
        assert ctl(b.kafka, 'config', 'get', 'orders', 'retention.ms') == f'{30 * 24 * 60 * MINUTE_MS}\n'


def test_the_guide_to_lag_quotes_the_nodes_causes(_):
    source = Path(ROOT, 'lib/http/console/lag.c').read_text()
    cells = re.findall(r'(?m)^\| ([A-Z].*?) \|', manual.text('chronik-lag.7', 'Ask for the cause'))
    assert cells and not [cause for cell in cells for cause in cell.split('; ') if f'"{cause}."' not in source]


def test_the_python_queue(d, monkeypatch):
    """The package comes from the source tree instead of a venv."""
    page = manual.text('chronik-python-queue.7')
    for name, source in re.findall(r'(?s)Save this as `(.*?)`.*?```python\n(.*?)```', page):
        Path(d, name).write_text(source)
    monkeypatch.chdir(d)
    monkeypatch.setenv('PYTHONPATH', f'{ROOT}/bindings/python/src')
    monkeypatch.setenv('LIBCHRONIK', f'{BUILD}/libchronik.so')
    env, log, printed = environment(''), Path(d, 'worker.log'), ''

    with contextlib.ExitStack() as stack:
        for kind, block in re.findall(r'(?ms)^```(\w*)\n(.*?)^```$', page):
            for command, shown in re.findall(COMMAND, block):
                if 'status.py' in command:  # a dead letter is written after the attempt's log line
                    until(lambda: terminal(command) == shown, f'{command} prints something else')
                else:
                    assert terminal(command) == shown, command
            if kind:
                continue

            # A block without a kind is the worker's output.
            if not printed:
                output = stack.enter_context(log.open('w'))
                worker = subprocess.Popen([sys.executable, 'worker.py'], stdout=output, stderr=output, env=env)
                stack.callback(worker.kill)
            printed += re.escape(block).replace('…', '.*')
            until(lambda: re.fullmatch(printed, log.read_text(), re.DOTALL), f'the worker does not print {block}')

        terminal('python3 enqueue.py nobody')
        until(lambda: terminal('chronik-ctl -d data consume dlq.mails') == 'bob@example.com\nnobody\n')
        worker.terminate()
        assert worker.wait(PATIENCE_S) == 0
    until(lambda: not Path(d, 'data/shared.socket').exists(), 'the server stays')


def use_the_built_library(d, monkeypatch):
    """pkg-config finds the build instead of an installation."""
    build = Path(BUILD).resolve()
    flags = f'Cflags: -I{ROOT}/include\nLibs: -L{build} -lchronik -Wl,-rpath,{build}\n'
    Path(d, 'chronik.pc').write_text(f'Name: chronik\nDescription: the build\nVersion: 0\n{flags}')
    monkeypatch.setenv('PKG_CONFIG_PATH', d)
    monkeypatch.chdir(d)


def type_all(block):
    for command, shown in re.findall(COMMAND, block):
        assert terminal(command) == shown, command


def test_the_librarys_first_program(d, monkeypatch):
    use_the_built_library(d, monkeypatch)
    source, commands = manual.examples('libchronik.3', 'Example')
    Path('hello.c').write_text(source)
    type_all(commands)


def test_the_c_consumer(d, monkeypatch):
    def blocks(heading):
        return manual.examples('chronik-c-consumer.7', heading)

    def start(name):
        output = stack.enter_context(Path(name).open('w'))
        process = subprocess.Popen(['./billing'], stdout=output, stderr=output, env=environment(''))
        stack.callback(process.kill)
        return process

    def await_output(name, text):
        until(lambda: Path(name).read_text() == text, f'the program does not print {text}')

    def stop(process):
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE_S) == 0

    def is_shared_by_two():
        (group,) = json.loads(terminal('chronik-ctl -d data --json group describe billing'))
        return group['members'] == 2 and group['state'] == 'Stable'

    use_the_built_library(d, monkeypatch)
    source, commands = blocks('Write the program')
    Path('billing.c').write_text(source)
    type_all(commands)

    with contextlib.ExitStack() as stack:
        greeting, commands, shown = blocks('Read a record')
        first = start('first')
        await_output('first', greeting)
        type_all(commands)
        await_output('first', greeting + shown)

        commands, shown = blocks('Stop and resume')
        stop(first)
        type_all(commands)
        first = start('first')
        await_output('first', shown)

        second = start('second')
        until(is_shared_by_two)
        type_all(*blocks('Share the work'))
        new = ['partition 0, offset 2: 3 chairs\n', 'partition 1, offset 0: 1 table\n']
        earlier = {'first': shown, 'second': greeting}
        until(lambda: sorted(Path(name).read_text().removeprefix(text) for name, text in earlier.items()) == new)
        stop(first)
        stop(second)
    until(lambda: not Path(d, 'data/shared.socket').exists(), 'the server stays')
