"""Reads a topic over HTTP: polls and streams of curl, and Node's EventSource."""

import collections
import json
import os
import queue
import subprocess
import threading
import urllib.parse

from curl import curl

from lib import raw
from lib.waiting import PATIENCE_S, Failed, check_code, check_status
from lib.web import url

KEY, WITH_KEY = {'X-API-Key': 'let-me-in'}, ['--admin-api-key', 'let-me-in']
SHOW_KEY = ('-H', 'X-API-Key: let-me-in')
ACCEPT = ('-H', 'Accept: text/event-stream')
Event = collections.namedtuple('Event', 'type data id')


def path_of(topic, start=None, **parameters):
    return f'/_topics/{topic}/records?' + urllib.parse.urlencode(
        {**({} if start is None else {'from': start}), **parameters}
    )


def poll(broker, topic, start=None, status=200, options=SHOW_KEY, **parameters):
    answer = curl(broker, path_of(topic, start, **parameters), *options)
    check_status(answer.status, status, answer)
    return answer.body


def drain(broker, topic, start=None, **parameters):
    """Polls to the end. Returns the records, and the last cursor."""
    records = []
    while True:
        answer = poll(broker, topic, start, **parameters)
        assert 'skipped' not in answer, answer
        records, start = records + answer['records'], answer['next']
        if not answer['more']:
            return records, start


def put(c, topic, *values, partition=0, **more):
    check_code(
        c.produce(
            topic, raw.batch([v if isinstance(v, bytes) else str(v).encode() for v in values], **more), partition
        )[0]
    )


def values(records):
    return [r['value'] for r in records]


def places(records):
    return [(r['partition'], r['offset']) for r in records]


class Listener:
    """A program that prints events. A thread queues them; None stands for the end, and the type ':' for a comment."""

    def __init__(self, command, paused=False):
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.events, self.thread = queue.Queue(), threading.Thread(target=self.run, daemon=True)
        if not paused:
            self.thread.start()

    def run(self):
        for event in self.parse():
            self.events.put(event)
        self.events.put(None)

    def parse(self):
        raise NotImplementedError

    def next(self, skip=':'):
        try:
            while (event := self.events.get(timeout=PATIENCE_S)) and event.type == skip:
                pass
        except queue.Empty:
            raise Failed('STUCK no event comes') from None
        return event

    def expect(self, kind):
        event = self.next()
        assert event and event.type == kind, event
        return event

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


class Stream(Listener):
    """One connection of curl. While it is paused, nobody reads curl's output."""

    def __init__(self, broker, topic, start=None, options=SHOW_KEY, paused=False, **parameters):
        super().__init__(
            [
                'curl',
                '-q',
                '--silent',
                '--no-buffer',
                '--fail',
                '--noproxy',
                '*',
                *ACCEPT,
                *options,
                url(broker, path_of(topic, start, **parameters)),
            ],
            paused,
        )

    def parse(self):
        fields = {}
        for line in self.process.stdout:
            name, _, value = line.decode().rstrip('\n').partition(': ')
            if name:
                fields[name] = value
                continue
            yield (
                Event(':', None, None)
                if ':' in fields
                else Event(fields.get('event', 'message'), json.loads(fields['data']), fields.get('id'))
            )
            fields = {}

    def ends_with(self, status):
        """Returns the error's text. The stream must end cleanly behind it."""
        error = self.expect('error').data
        assert error['status'] == status and self.next() is None and self.process.wait() == 0, error
        return error['error']


class EventSource(Listener):
    """Node's own client, which reconnects by itself."""

    COMMAND = ['node', '--experimental-eventsource', '--no-warnings']  # noqa: RUF012

    @classmethod
    def is_there(cls):
        try:
            return subprocess.run([*cls.COMMAND, '-e', 'EventSource'], capture_output=True, check=False).returncode == 0
        except FileNotFoundError:
            return False

    def __init__(self, broker, topic, start):
        super().__init__(
            [
                *self.COMMAND,
                os.path.join(os.path.dirname(os.path.abspath(__file__)), 'listen.js'),
                url(broker, path_of(topic, start)),
            ]
        )

    def parse(self):
        return (Event(*json.loads(line)) for line in self.process.stdout)
