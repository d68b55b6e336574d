"""`search --follow` while topics and partitions come and go."""

import pathlib
import subprocess

from lib import Daemon, until
from lib.ctl import environment
from lib.registry import WITH_KEY
from lib.web import ask

KEY = {'X-API-Key': 'the-key'}


def test_new_topics_and_partitions_are_followed_from_their_starts(d):
    def send(topic, value, partition=0):
        assert ask(b, f'POST /_topics/{topic}/records?partition={partition}', KEY, value.encode())[0] == 200

    def printed():
        return [value for value in out.read_text().split() if value != 'probe']

    out = pathlib.Path(d, 'out')
    with Daemon(f'{d}/data', *WITH_KEY) as b, out.open('w') as file:
        send('t', 'old')
        command = ['chronik-ctl', 'search', '--follow', '--value', '--topic', 't,more*', '']
        with subprocess.Popen(
            command, stdout=file, env=environment(b.kafka, CHRONIK_ADMIN_API_KEY='the-key')
        ) as follower:
            try:
                until(lambda: send('t', 'probe') or out.read_text())
                assert ask(b, 'DELETE /admin/topics/t', KEY)[0] == 200
                send('more', 'new-topic')
                until(lambda: printed() == ['new-topic'], printed)

                send('t', 'same-name')
                assert ask(b, 'PATCH /admin/topics/more', KEY, {'partitions': 2})[0] == 200
                send('more', 'new-partition', 1)
                until(lambda: sorted(printed()) == ['new-partition', 'new-topic', 'same-name'], printed)
            finally:
                follower.kill()
