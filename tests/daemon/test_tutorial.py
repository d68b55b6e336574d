"""The commands and programs of chronik-tutorial(7) print what the page shows.

The broker has other ports, and the client comes from the tests' cache instead of a venv."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from lib import PATIENCE_S, Daemon, clean_env, client_python, ctl, manual, until

PAGE = manual.text('chronik-tutorial.7')
PROGRAM = r'(?s)Save this as `(.*?)`.*?```python\n(.*?)```'
COMMAND = r'(?m)^\$ (.*(?:\n    .*)*)\n((?:[^$`].*\n)*)'


def with_ports(text, broker):
    text = re.sub(r'[\w.]+:9092', broker.kafka, text)
    return re.sub(r'[\w.]+:6092(?!\d)', broker.addresses['http'], text)


def follow(part, folder, broker):
    """Saves the programs, and types the commands of a part at a terminal. Returns the number of commands."""
    for name, source in re.findall(PROGRAM, with_ports(PAGE, broker)):
        Path(folder, name).write_text(source)

    commands = re.findall(COMMAND, with_ports(part, broker))
    for command, shown in commands:
        if command.startswith('chronikd start'):
            assert shown == broker.line + '\n'
            continue

        line = command.replace('python3', shlex.quote(sys.executable))
        seen, code = ctl.typed(broker.kafka, f'cd {folder} && timeout --foreground -s KILL {PATIENCE_S} {line}')
        seen = re.sub(r'.*\r(\x1b\[K)?', '', seen)  # a progress bar erases itself
        assert code == 0 and re.fullmatch(re.escape(shown).replace('…', '.*'), seen), f'{command}: {seen!r}'
    return len(commands)


def test_the_tutorial(d):
    if not (shutil.which('curl') and shutil.which(ctl.CTL)):
        pytest.skip('curl or chronik-ctl is missing')
    client_python.need()

    before, after = PAGE.split('\n## Crash the broker\n')
    options = re.search(r'\$ chronikd start(.*)', before)[1].split()
    with Daemon(f'{d}/data', *options, env=clean_env(CHRONIK_GROUP_INITIAL_REBALANCE_DELAY_MS='0')) as broker:
        typed = follow(before, d, broker)
        broker.kill()
        broker.start()
        typed += follow(after, d, broker)

    assert typed == PAGE.count('\n$ ')


def test_a_crash_before_the_commit_duplicates_no_invoice(d):
    if not shutil.which(ctl.CTL):
        pytest.skip('chronik-ctl is missing')
    client_python.need()

    with Daemon(f'{d}/data', '--group-initial-rebalance-delay-ms=0') as broker:
        source = dict(re.findall(PROGRAM, with_ports(PAGE, broker)))['invoices.py']
        crashing = source.replace('producer.commit_transaction()', 'producer.flush(); sys.exit(9)')
        ctl.ctl(broker.kafka, 'produce', 'orders', '-p', '0', 'first', 'second')

        for program, code in (source, 0), (crashing, 9), (source, 0):
            run = subprocess.run([sys.executable, '-c', program, '1'], timeout=PATIENCE_S, check=False)
            assert run.returncode == code
        until(lambda: sorted(ctl.ctl(broker.kafka, 'consume', 'invoices').split()) == ['first', 'second'])
