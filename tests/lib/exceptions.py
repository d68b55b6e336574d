"""Reads exceptions.txt: the tests that cannot run in a set-up."""

import collections
import os
import re
import sys

PATH = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'exceptions.txt')
LINE = re.compile(r'(\S+/\S+) +(\w+|\*) +([a-z,]+) +((?:does not apply|fault): \S.*)')
Entry = collections.namedtuple('Entry', 'script test setups reason')


def entries():
    with open(PATH) as f:
        for number, line in enumerate(map(str.strip, f), 1):
            if m := LINE.fullmatch(line):
                yield Entry(m[1], m[2], m[3].split(','), m[4])
            elif line and not line.startswith('#'):
                sys.exit(f'{PATH}:{number}: expected SCRIPT TEST SETUP,… and then "does not apply: …" or "fault: …"')


def of(script, setup):
    """The lines for `cluster` hold for `bystander`, too. Those for `shards` hold wherever a broker has several,
    and those for `asan` where CHRONIKD names that build."""
    several = os.environ.get('CNK_TEST_SHARDS')
    names = {setup, 'cluster' if setup == 'bystander' else setup, 'shards' if several else setup}
    if '/asan/' in os.environ.get('CHRONIKD', ''):
        names.add('asan')
    return [e for e in entries() if e.script == script and names & set(e.setups)]


def reason(script, test, setup):
    """None where the test runs."""
    return next((e.reason for e in of(script, setup) if e.test in (test, '*')), None)
