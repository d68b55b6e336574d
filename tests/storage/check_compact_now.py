"""A request to compact that follows a write at once includes that write on every node, though followers hear of its commit later."""

import contextlib
import json
import os
import urllib.request

from lib import NODES, Cluster, raw, until, web
from lib.leaders import at_leader, partitions
from lib.members import KEY, http_port
from lib.waiting import check_code

STEP_BYTES = 2000
CLEANER_OFF = '--log-cleaner-enable=false'


def ask(cluster, node, method='GET'):
    url = f'http://127.0.0.1:{http_port(cluster, node)}/admin/compaction?nodes=all'
    with urllib.request.urlopen(
        urllib.request.Request(url, method=method, headers={'X-API-Key': KEY[1]}), timeout=60
    ) as answer:
        return json.load(answer)


def steps_kept(cluster):
    return [
        p['bytes'] // STEP_BYTES
        for node in cluster.processes
        for p in ask(cluster, node)['partitions']
        if p['topic'] == 't'
    ]


def write(c, steps):
    check_code(c.produce('t', raw.batch([os.urandom(steps * STEP_BYTES)], key=b'k'))[0])
    return True


def test_every_node_keeps_just_the_last_write(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[*KEY, '--log-cleanup-policy', 'compact'])) as cluster:
        cluster.start_all()
        with contextlib.closing(raw.Connection(cluster.address_of(1))) as c:
            until(lambda: c.create_topic('t', 1, 3) in (0, 36), 'the topic is not made')
        at_leader(cluster, 't', 0, lambda c: write(c, 1))
        until(lambda: len(partitions(cluster, 1, 't')[0][2]) == 3, 'not all have the partition')
        until(
            lambda: (
                ask(cluster, 1)['running'] is False and (steps_kept(cluster) == [1] * 3 or not ask(cluster, 1, 'POST'))
            ),
            'nothing is compacted',
        )
        for steps in range(2, 7):
            at_leader(cluster, 't', 0, lambda c: write(c, steps))
            ask(cluster, 1, 'POST')
            until(
                lambda: ask(cluster, 1)['running'] is False and steps_kept(cluster) == [steps] * 3,
                'a node keeps an earlier write',
            )


def test_a_node_without_a_cleaner_is_named(d):
    def refusal():
        status, answer = web.ask(
            f'127.0.0.1:{http_port(cluster, 1)}', 'POST /admin/compaction?nodes=all', {'X-API-Key': KEY[1]}
        )
        return status == 503 and [m['reason'] for m in answer['missing']]

    with contextlib.closing(Cluster(d, relayed=False, options=[*KEY, CLEANER_OFF])) as cluster:
        for node in NODES:
            cluster.start(node, without=[CLEANER_OFF] * (node != 3))
        until(lambda: all(cluster.ready(node) for node in NODES), 'the cluster does not begin')
        until(
            lambda: refusal() == ['node 3 has log.cleaner.enable=false. Restart it with true, and try again'], refusal
        )
        until(lambda: ask(cluster, 1)['running'] is False, 'the request does not end')
