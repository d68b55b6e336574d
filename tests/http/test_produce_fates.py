"""Producing over HTTP while one partition's leader is silent. The node waits 30 s for it."""

import concurrent.futures
import contextlib
import json
import signal

from curl import curl
from keyed_nodes import KEY, Nodes, http, records

from lib import NODES, leaders, until


def test_an_error_tells_the_fate_of_each_partition(d):
    with contextlib.closing(Nodes(d)) as cluster:
        cluster.start_all()
        leaders.create(cluster, 't', 3, 1)
        homes = until(
            lambda: (
                len(h := {leader: p for p, (leader, _, _) in leaders.partitions(cluster, 1, 't').items() if leader > 0})
                == 3
                and h
            )
        )
        body = '\n'.join(json.dumps({'value': f'to {n}', 'partition': homes[n]}) for n in NODES)

        def post(key):
            return curl(
                http(cluster, 1),
                '/_topics/t/records?envelope=true&raw=true',
                *KEY,
                '-H',
                f'Idempotency-Key: {key}',
                data=body,
            )

        assert post('first').status == 200
        cluster.pause(3)
        answer = post('second')
        fates = {p['partition']: (p['state'], p.get('lines')) for p in answer.body['partitions']}
        assert fates == {
            homes[1]: ('stored', None),
            homes[2]: ('stored', None),
            homes[3]: ({504: 'unknown', 503: 'not stored'}[answer.status], [3]),
        }, answer
        cluster.resume(3)
        until(lambda: post('second').status == 200)
        for n in NODES:
            assert [r.value for r in records(cluster, 't', homes[n])] == [f'to {n}'.encode()] * 2

        cluster.pause(3)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:  # a stop does not wait for the silent leader
            waiting = pool.submit(post, 'third')
            until(lambda: len(records(cluster, 't', homes[1])) == 3)
            cluster.end(1, signal.SIGTERM)
            assert waiting.result().status in (0, 503, 504)
