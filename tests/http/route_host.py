"""Sends requests through chronik_request. The node has its own process, so that two libraries can run side by side."""

import contextlib
import json
import os
import subprocess
import sys

from plain import Answer
from route_examples import Node, link_options

from lib import clean_env

PROGRAM = """
import json, sys, chronik, chronik_admin
with chronik.Node(sys.argv[1], kafka_enable=True, bind_addr='127.0.0.1', kafka_port=0, **json.loads(sys.argv[2])) as node:
    print(node.address(), flush=True)
    for line in sys.stdin:
        try:
            status, body = chronik_admin.Admin(node).request(*json.loads(line))
        except chronik.Error as e:
            status, body = e.code, b''
        print(json.dumps([status, body.decode('latin-1')]), flush=True)
"""


class Host(Node):
    """The caller `key` stands for the host. A negative status is the call's error code."""

    def __init__(self, process):
        super().__init__({'kafka': process.stdout.readline().strip()}, '<key>')
        self.process = process

    def send(self, r):
        principal = None if r.caller == 'key' else f'User:{r.caller}'
        arguments = r.method, self.fill(r.target), self.fill(r.body), principal
        print(json.dumps(arguments), file=self.process.stdin, flush=True)
        status, body = json.loads(self.process.stdout.readline())
        return Answer(status, {}, body.encode('latin-1'))


@contextlib.contextmanager
def hosting(directory, *options, library, tree):
    """options: chronikd's, each with a value. tree: the source that has the library's binding."""
    options += link_options()
    named = {flag[2:].replace('-', '_'): value for flag, value in zip(options[::2], options[1::2])}
    env = clean_env(LIBCHRONIK=os.path.realpath(library), PYTHONPATH=f'{tree}/bindings/python/src')
    argv = sys.executable, '-B', '-c', PROGRAM, directory, json.dumps(named)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env) as process:
        yield Host(process)
    assert process.returncode == 0
