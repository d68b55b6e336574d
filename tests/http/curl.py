"""Asks a broker with the real curl."""

import collections
import json
import subprocess

from lib.waiting import PATIENCE_S
from lib.web import url


class Answer(collections.namedtuple('Answer', 'status headers text')):
    """The status is 0 if curl got no answer. The names of the headers are in lower case."""

    @property
    def body(self):
        return json.loads(self.text)


def curl(where, path, *options, data=None):
    """where: a Daemon, or 'host:port'. data: the body, as bytes, as text, or as a value that is sent as JSON."""
    if data is not None and not isinstance(data, bytes):
        data = (data if isinstance(data, str) else json.dumps(data)).encode()
    command = [
        'curl',
        '-q',
        '--silent',
        '--include',
        '--globoff',
        '--noproxy',
        '*',
        '--max-time',
        str(2 * PATIENCE_S),
        *options,
    ]
    done = subprocess.run(
        [*command, *([] if data is None else ['--data-binary', '@-']), url(where, path)],
        input=data,
        capture_output=True,
        check=False,
    )
    if done.returncode:
        return Answer(0, {}, b'')
    head, _, text = done.stdout.partition(b'\r\n\r\n')
    while head.split()[1] == b'100':
        head, _, text = text.partition(b'\r\n\r\n')
    first, *lines = head.decode().split('\r\n')
    return Answer(
        int(first.split()[1]),
        {name.lower(): value for name, _, value in (line.partition(': ') for line in lines)},
        text,
    )
