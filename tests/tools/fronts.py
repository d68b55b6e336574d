"""Runs a command line through Kafka's own tool and through chronik-ctl's front, and compares both streams and the exit code.

One JVM runs all of Kafka's tools (Tools.java). Each side has a broker of its own, so a command that changes something finds the
same state on both sides."""

import collections
import contextlib
import difflib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

import common

from lib import clean_env
from lib.ctl import CTL

CLASSES = {
    'kafka-topics': 'TopicCommand',
    'kafka-configs': 'ConfigCommand',
    'kafka-broker-api-versions': 'BrokerApiVersionsCommand',
    'kafka-acls': 'AclCommand',
    'kafka-consumer-groups': 'consumer.group.ConsumerGroupCommand',
    'kafka-console-producer': 'ConsoleProducer',
    'kafka-console-consumer': 'consumer.ConsoleConsumer',
}
MASKS = [
    (r'^Option +Description(.*\n)*', '(usage)\n'),
    (r'^(\t(at|\.\.\.) |Caused by: ).*\n', ''),  # Java's stack
    (r'^chronik-ctl: .*\n', ''),  # Our hints stand where Kafka's tools log, and the jars here have no logger.
    (r'(TopicId: )[\w-]{22}', r'\1UUID'),
    (r'(127\.0\.0\.1|localhost):\d+', 'ADDRESS'),
]
Result = collections.namedtuple('Result', 'code out err')


def words(line, address):
    """BROKER stands for the address. A line without it gets --bootstrap-server, unless it ends with NOWHERE."""
    tool, *args = shlex.split(line)
    if args[-1:] == ['NOWHERE']:
        return tool, args[:-1]
    if 'BROKER' not in line:
        args = ['--bootstrap-server', 'BROKER', *args]
    return tool, [a.replace('BROKER', address) for a in args]


def ours(line, address, given=''):
    tool, args = words(line, address)
    r = subprocess.run(
        [tool, *args],
        executable=CTL,
        input=given,
        capture_output=True,
        text=True,
        timeout=120,
        env=clean_env(),
        check=False,
    )
    return Result(r.returncode, r.stdout, r.stderr)


def shown(result, masks, sort):
    lines = [f'exit {result.code}']
    for stream, text in (('out', result.out), ('err', result.err.rstrip('\n') + '\n')):
        for pattern, word in [*MASKS, *masks]:
            text = re.sub(pattern, word, text, flags=re.MULTILINE)
        found = [f'{stream}: {x!r}' for x in text.splitlines(keepends=True) if stream == 'out' or x.strip()]
        lines += sorted(found) if sort else found
    return lines


class Tools:
    def __init__(self, jvm, folder):
        self.jvm, self.folder, self.check = jvm, folder, common.Checks()

    def call(self, name, args, given=''):
        """A class of Tools.java."""
        self.jvm.stdin.write(json.dumps({'class': name, 'args': args, 'input': given}) + '\n')
        self.jvm.stdin.flush()
        answer = self.jvm.stdout.readline()
        if not answer and self.jvm.wait() == 77:
            print('System.exit cannot be caught in Java 24 and later')
            sys.exit(77)
        answer = json.loads(answer)
        return Result(answer['status'], answer['stdout'], answer['stderr'])

    def kafkas(self, line, address, given=''):
        tool, args = words(line, address)
        return self.call('org.apache.kafka.tools.' + CLASSES[tool], args, given)

    def same(self, line, addresses, given='', masks=(), sort=False, tries=1):
        """Checks that both print the same, and returns our result. addresses: (Kafka's tool's broker, ours), or one for both.
        tries: for a command that changes nothing, where a leader may move between the two runs."""
        theirs, mine = (addresses, addresses) if isinstance(addresses, str) else addresses
        wanted, found = self.kafkas(line, theirs, given), ours(line, mine, given)
        a, b = shown(wanted, masks, sort), shown(found, masks, sort)
        if a != b and tries > 1:
            return self.same(line, addresses, given, masks, sort, tries - 1)
        self.check(line, a == b, '\n' + '\n'.join(difflib.unified_diff(a, b, "Kafka's", 'ours', lineterm='', n=1)))
        return found

    def file(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, 'w') as f:
            f.write(text)
        return path


@contextlib.contextmanager
def tools():
    """A Tools. End the script with its check.report()."""
    with tempfile.TemporaryDirectory(prefix='chronik-fronts.') as folder:
        path = common.compiled('Tools', os.path.join(folder, 'classes'))
        flags = ['-Djava.security.manager=allow', '--add-opens', 'java.base/java.lang=ALL-UNNAMED']
        with common.running(
            common.java(path) + flags + ['Tools'], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as jvm:
            yield Tools(jvm, folder)
