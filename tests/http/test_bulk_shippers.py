"""Debian's rsyslog and Elasticsearch's Python helper store every line through _bulk, while leaders are killed."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

from curl import curl
from shippers import rsyslog, running

from lib import NODES, Cluster, bare, until
from lib.cluster import OPTIONS
from lib.leaders import at_leader, create, partitions, read_all
from lib.members import KEY
from lib.relay import reserve
from lib.waiting import PATIENCE_S

PARTITIONS = 3
RSYSLOG = """
global(workDirectory="{folder}")
module(load="imfile")
module(load="omelasticsearch")
input(type="imfile" file="{folder}/lines" tag="test" ruleset="ship")
ruleset(name="ship") {{
    action(type="omelasticsearch" server={servers} uid="any" pwd="{key}" searchIndex="logs" bulkmode="on" errorFile="{folder}/refused"
           queue.type="LinkedList" queue.filename="chronik" action.resumeRetryCount="-1" action.resumeInterval="1" action.resumeIntervalMax="1")
}}
"""
HELPER = """
import sys
from elasticsearch import Elasticsearch, helpers
key, *nodes = sys.argv[1:]
client = Elasticsearch(nodes, timeout=300, max_retries=10, http_auth=('any', key))
stored, errors = helpers.bulk(client, ({'_index': 'logs', 'message': line.strip()} for line in sys.stdin), chunk_size=50)
print(stored, errors)
"""


class Logs(Cluster):
    """Three nodes that keep their HTTP ports, and have the topic `logs`."""

    def __init__(self, folder):
        super().__init__(folder, relayed=False, options=[*OPTIONS, *KEY])
        for n in NODES:
            self.held[n].append(reserve())
        self.http = {n: f'127.0.0.1:{self.held[n][-1].getsockname()[1]}' for n in NODES}
        self.sent = []

    def command(self, node, alone, without, http_port):
        return super().command(node, alone, without, self.http[node].split(':')[1])

    def begin(self):
        self.start_all()
        create(self, 'logs', PARTITIONS, 3, [('searchable', 'true')])
        until(lambda: all(partitions(self, n, 'logs') for n in NODES), 'a node lacks the topic')

    def write(self, file, count):
        lines = [f'line {len(self.sent) + n}' for n in range(count)]
        self.sent += lines
        file.write(''.join(f'{line}\n' for line in lines))
        file.flush()

    def kill_leader(self):
        node = until(lambda: max(partitions(self, min(self.processes), 'logs')[0][0], 0), 'there is no leader')
        self.kill(node)
        return node

    def missing(self):
        values = [
            v for p in range(PARTITIONS) for v in at_leader(self, 'logs', p, lambda c, p=p: read_all(c, 'logs', p))
        ]
        return set(self.sent) - {json.loads(v)['message'] for v in values}

    def await_lines(self):
        until(lambda: not self.missing(), lambda: f'LOST {len(self.missing())} of {len(self.sent)} lines')

    def await_search(self):
        path = f'/_documents/logs/_search?q=message:{len(self.sent) - 1}'
        until(
            lambda: curl(self.http[min(self.processes)], path, '-u', f'any:{KEY[1]}').body['hits']['hits'],
            'a search lacks the last line',
        )


def test_rsyslog(d):
    folder = pathlib.Path(d, 'rsyslog')
    folder.mkdir()
    with contextlib.closing(Logs(d)) as c, open(folder / 'lines', 'w') as lines:
        c.begin()
        (folder / 'conf').write_text(
            RSYSLOG.format(folder=folder, servers=json.dumps(list(c.http.values())), key=KEY[1])
        )
        with rsyslog(folder):
            c.write(lines, 500)
            c.await_lines()
            c.write(lines, 3000)
            killed = c.kill_leader()
            c.write(lines, 1000)
            c.await_lines()

            c.kill(*c.processes)  # the first node that returns has no majority, so it refuses each request
            c.start(killed)
            c.write(lines, 500)
            until(
                lambda: b'status="503"' in curl(c.http[killed], '/metrics').text,
                'rsyslog does not ask the node that is not ready',
            )
            c.start_all()
            c.await_lines()
            c.await_search()
        assert not (folder / 'refused').exists(), (folder / 'refused').read_text()[:2000]


def ship_by_helper(d, package):
    env = {**os.environ, 'PYTHONPATH': bare.pypi(package)}
    with contextlib.closing(Logs(d)) as c:
        c.begin()
        argv = [
            sys.executable,
            '-W',
            'ignore',
            '-c',
            HELPER,
            KEY[1],
            *(f'http://{address}' for address in c.http.values()),
        ]
        with running(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env) as helper:
            c.write(helper.stdin, 501)  # the helper sends a chunk when the line behind it comes
            until(lambda: len(c.missing()) <= 1, 'the helper stores nothing')
            c.write(helper.stdin, 2000)
            c.kill_leader()
            c.write(helper.stdin, 1000)
            assert helper.communicate(timeout=PATIENCE_S)[0] == f'{len(c.sent)} []\n'
        assert not c.missing()
        c.await_search()


def test_python_helper_7(d):
    ship_by_helper(d, 'elasticsearch==7.17.12')


def test_python_helper_8(d):
    ship_by_helper(d, 'elasticsearch==8.15.1')
