"""Runs chronik-ctl, as scripts do and as people do at a terminal; and the tasks of its manual, one after the other."""

import contextlib
import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import termios
import time

from . import BUILD, clean_env
from .manual import examples
from .waiting import NotYet

RETRIABLE = re.compile(r'(?i)there is no topic|try again|no leader|groups may be missing')
PATIENCE_S = 30 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
CTL = os.path.join(BUILD, 'bin/chronik-ctl')
# So that each task can be done: whoever comes without a login may give rights.
OPTIONS = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
}


def environment(address, **more):
    env = clean_env(CHRONIK_BOOTSTRAP_SERVERS=address, PATH=f'{BUILD}/bin:{os.environ["PATH"]}', **more)
    return {k: v for k, v in env.items() if k not in ('KAFKA_BOOTSTRAP_SERVERS', 'COLUMNS')}


class OtherOutcome(AssertionError):
    """The exit code or the words differ. A test that waits for these gives this to `until` as transient."""


def ctl(address, *argv, code=0, given=None, words=(), patience_s=60, **env):
    """Its output, without a terminal. Binary where the input is."""
    r = subprocess.run(
        [CTL, *argv],
        input=given,
        stdin=subprocess.DEVNULL if given is None else None,
        capture_output=True,
        timeout=patience_s,
        env=environment(address, **env),
        check=False,
    )
    said = r.stdout if isinstance(given, bytes) else r.stdout.decode()
    text = r.stdout.decode('utf-8', 'replace') + r.stderr.decode()
    assert r.returncode >= 0, f'{argv}: CRASHED by signal {-r.returncode}: {text[-2000:]}'
    if r.returncode != code:
        raise (NotYet if RETRIABLE.search(text) else OtherOutcome)(
            f'{argv}: exit code {r.returncode}, not {code}: {text[-2000:]}'
        )
    for w in words:
        if w not in text:
            raise OtherOutcome(f'{argv}: {w!r} is not in: {text[-2000:]}')
    return said


def listed(address, *argv, **more):
    return json.loads(ctl(address, *argv, '--json', **more))


def typed(address, command, answer='', columns=120):
    """What a person sees who types the command, and then the answer; and the exit code."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack('HHHH', 40, columns, 0, 0))
    process = subprocess.Popen(
        ['bash', '-c', f'set -o pipefail; {command}'],
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
        env=environment(address),
        start_new_session=True,
    )
    os.close(theirs)
    seen = b''
    for line in answer.splitlines(True):  # each after its question: what is typed before it may be dropped
        while not re.search(rb'(\? \[y/N\]|word of \w+:|more:) \Z', seen):
            seen += os.read(ours, 65536)
        os.write(ours, line.encode())
        seen += b'\n'

    # A read fails once all writers have closed the terminal. Linux may report that before it has passed on their last output.
    for _ in range(2):
        with contextlib.suppress(OSError):
            while piece := os.read(ours, 65536):
                seen += piece

    os.close(ours)
    return seen.decode().replace('\r\n', '\n'), process.wait(60)


def manual(section):
    """The commands in a section of the manual."""
    return [
        line
        for block in examples('chronik-ctl.1', section)
        for line in block.splitlines()
        if re.match(r'(echo .* \| )?chronik-ctl ', line)
    ]


def do_tasks(address):
    """Each of the manual's tasks, on a fresh broker, and what follows from it."""

    def topics():
        return {t['topic']: t['partitions'] for t in listed(address, 'topic', 'list')}

    def lag():
        return {g['group']: g['lag'] for g in listed(address, 'group', 'list')}

    effects = {
        'topic create events': ('', lambda seen: topics() == {'events': 6}),
        'produce events --key-separator': (
            '',
            lambda seen: (
                [
                    (r['key'], r['value'])
                    for r in map(json.loads, ctl(address, 'consume', 'events', '--json').splitlines())
                ]
                == [('order-7', 'paid')]
            ),
        ),
        'consume events --from': ('', lambda seen: re.fullmatch(r'20\S+Z events/\d/0 order-7  paid\n', seen)),
        'consume events --group': ('', lambda seen: seen == 'paid\n' and lag() == {'readers': 0}),
        'group list': ('', lambda seen: re.search(r'^readers +\w+ +\d +0$', seen, re.MULTILINE)),
        'group reset': ('y\n', lambda seen: 'PARTITION  FROM  TO  END' in seen and lag() == {'readers': 1}),
        'config set': ('', lambda seen: ctl(address, 'config', 'get', 'events', 'retention.ms') == '604800000\n'),
        'produce copy --json': (
            '',
            lambda seen: re.search(' order-7  paid$', ctl(address, 'consume', 'copy', '--long'), re.MULTILINE),
        ),
        'acl add': (
            '',
            lambda seen: (
                {(a['operation'], a['resource'], a['name']) for a in listed(address, 'acl', 'list', 'bob')}
                == {('read', 'topic', 'events'), ('describe', 'topic', 'events'), ('read', 'group', 'readers')}
            ),
        ),
        'topic delete': ('y\n', lambda seen: topics() == {'events': 6}),
    }
    tasks = manual('Tasks')
    assert len(tasks) == len(effects) == 10, tasks
    for task, (what, (answer, holds)) in zip(tasks, effects.items()):
        assert what in task, f'{task}: the test has {what!r} here'
        seen, code = typed(address, task, answer)
        end = time.monotonic() + PATIENCE_S
        while code == 0 and not holds(seen) and time.monotonic() < end:
            time.sleep(0.1)  # Kafka's nodes learn of changes a little later
        assert code == 0 and holds(seen), f'{task}: exit code {code}: {seen}'
    return len(tasks)
