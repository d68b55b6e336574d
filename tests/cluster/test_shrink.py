"""Three nodes become five, three and four, under a producer."""

import shutil

import pytest
from pods import AUTO, ISOLATED, name_hosts, pods

from lib import until
from lib.leaders import TOPIC_EXISTS


def test_grow_and_shrink(folder):
    with pods(folder, *AUTO) as c:
        c.begin()
        assert c.run(1, 'shrink', '3', '--wait').returncode == 0
        assert c.http(1, '/admin/shrink?nodes=3', 'POST', key=None)[0] == 401
        assert all(c.http(1, f'/admin/shrink?{query}', 'POST')[0] == 400 for query in ('', 'nodes=0', 'nodes=3x'))
        assert 'needs 3 nodes' in c.run(2, 'shrink', '2', '--wait').stderr
        c.create('alone', 1)
        with c.writing():
            c.start(4)
            c.start(5)
            c.settled(1, 2, 3, 4, 5)
            until(
                lambda: {4, 5} <= {n for p in c.status()['partitions'] for n in p['isr']}, 'the new nodes get nothing'
            )
            with c.connect(1) as kafka:
                until(lambda: kafka.create_topic('wide', 1, 4) in (0, TOPIC_EXISTS), 'the topic is not made')
            assert 'wide has 4 replicas' in c.run(2, 'shrink', '3', '--wait').stderr
            assert not any(n['leaving'] for n in c.status()['nodes'])
            until(lambda: c.http(1, '/admin/topics/wide', 'DELETE')[0] == 404, 'the topic stays')

            until(lambda: 'node 5 is being removed' in c.run(5, 'shrink', '3').stdout, 'node 5 does not leave')
            c.kill(3)
            c.start(3)
            done = c.run(2, 'shrink', '3', '--wait')
            assert done.returncode == 0 and 'has 3 nodes' in done.stdout, done
            until(lambda: c.probe(4) == c.probe(5) == 'removed', 'removed nodes stay ready')
            c.kill(4, 5)
            shutil.rmtree(c.path(4, 'data'))
            c.start(4)
            c.start(5)  # with its old directory, so it stays out
            c.settled(1, 2, 3, 4)
            assert c.probe(5) != 'ready' and c.status()['waiting'] == []


pytestmark = ISOLATED


@pytest.fixture(scope='module', autouse=True)
def prepared():
    name_hosts()
