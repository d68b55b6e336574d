"""`cluster recover`: a majority is lost for good, and the survivors go on."""

import json
import os
import shutil
import struct
import subprocess
import urllib.error
import urllib.request

from lib import OPTIONS, Cluster, raw, reserve, until
from lib.leaders import at_leader, create, create_on, partitions, read_all, topics
from lib.losses import (
    LEAP,
    TOPICS,
    Model,
    at_some_node,
    commits_anew,
    is_fenced,
    open_transaction,
    produced,
    stable_and_end,
)
from lib.members import KEY, change, command, whole
from lib.waiting import check_settled

SMALL = [*OPTIONS, *KEY, '--offsets-topic-num-partitions', '2', '--transaction-state-log-num-partitions', '2']
CREATE_PARTITIONS = 37


def recovered(cluster, node, *words, port=None):
    """The report. The node may take a moment to miss the lost ones."""

    def attempt():
        done = command(cluster, node, 'recover', *words, port=port)
        check_settled(done.returncode == 0, done.stderr)
        return done.stdout

    return until(attempt, 'the recovery fails')


def refused(cluster, node, why, *words, port=None):
    until(
        lambda: why in command(cluster, node, 'recover', *words, port=port).stderr,
        f'recover {words} does not say: {why}',
    )


def on_disk(cluster, node, value):
    until(
        lambda: subprocess.run(['grep', '-rqF', value[:40], cluster.path(node, 'data')], check=False).returncode == 0,
        f'node {node} lacks {value[:40]}',
    )


def replace(cluster, *nodes, options=()):
    for n in nodes:
        shutil.rmtree(cluster.path(n, 'data'))
        cluster.start(n)
        change(cluster, 1, 'replace-node', str(n), *options)
        until(lambda n=n: cluster.ready(n), f'node {n} does not get ready')


def ends(cluster, node, why):
    cluster.start(node)
    until(lambda: cluster.processes[node].poll() is not None, f'node {node} runs on its old directory')
    assert cluster.processes.pop(node).returncode > 0 and why in cluster.log(node), cluster.log(node)


def status_of_post(port, query, **headers):
    try:
        return urllib.request.urlopen(
            urllib.request.Request(f'http://127.0.0.1:{port}/admin/recover?{query}', b'', headers)
        ).status
    except urllib.error.HTTPError as e:
        return e.code


def add_partitions(cluster, topic, count):
    body = struct.pack('>i', 1) + raw.string(topic) + struct.pack('>iii?', count, -1, 30000, False)
    raw.Connection(cluster.address_of(1)).request(CREATE_PARTITIONS, 0, body)


def fill(cluster):
    """Node 1 has all of it."""
    cluster.start_all()
    for name, (count, replication, configs) in TOPICS.items():
        create(cluster, name, count, replication, configs)
    model = Model(cluster)
    model.append(3)
    for place in (('kept', 0), ('kept', 1), ('here', 0)):
        on_disk(cluster, 1, model.values[place][-1])
    return model


def test_a_survivor_that_was_behind_goes_on(folder):
    """It has restarted, so it is not ready. One lost node waits with an empty directory, and the other comes back with its old one."""
    cluster = Cluster(folder, relayed=False, options=[*SMALL, '--cluster-secret', 'a secret that all nodes have'])
    try:
        model = fill(cluster)
        homes = {p: replicas[0] for p, (_, replicas, _) in partitions(cluster, 1, 'single').items()}
        assert 'nothing to recover' in recovered(cluster, 1, '--yes')
        refused(cluster, 1, 'node 2 is up', '--lost', '2', '--yes')
        cluster.kill(1)
        model.append(2, ('kept',), kept=False)
        cluster.kill(2, 3)
        shutil.rmtree(cluster.path(3, 'data'))
        cluster.start(3)
        with reserve() as held:
            port = held.getsockname()[1]
            cluster.start(1, http_port=port)
            until(
                lambda: 'cluster recover' in command(cluster, 1, 'replace-node', '3', port=port).stderr,
                'the refusal names no way on',
            )
            refused(cluster, 1, 'node 3 is down', '--lost', '2', '--yes', port=port)
            refused(cluster, 1, 'node 7 is not in the cluster', '--lost=2,3,7', '--yes', port=port)
            refused(cluster, 1, 'with commas', '--lost', '2', '3', '--yes', port=port)
            assert status_of_post(port, 'lost=2,3&yes') == 401
            assert [status_of_post(port, f'lost=2,3&yes={v}', **{'X-API-Key': KEY[1]}) for v in ('false', 'no')] == [
                200,
                400,
            ]
            plan = json.loads(recovered(cluster, 1, '--lost', '2,3', '--json', port=port))
            rows = {(r['topic'], r['partition']): (r['state'], r['node'], r['end_offset']) for r in plan['partitions']}
            assert rows == {
                **dict.fromkeys((('kept', 0), ('kept', 1), ('here', 0)), ('survives', 1, 3)),
                ('open', 0): ('survives', 1, 0),
                **{('single', p): ('offline', None, None) for p in homes if homes[p] != 1},
            }, rows
            assert plan['metadata_node'] == 1 and not plan['changed'] and not cluster.ready(1)
            assert 'replace-node 3' in recovered(cluster, 1, '--lost', '2,3', '--yes', port=port)
        until(lambda: cluster.ready(1), 'the survivor does not get ready')
        cluster.kill(3)  # it answers no client
        model.append(1, ('kept', 'here'))
        assert model.last['kept', 0] == 3 + LEAP
        assert [p for p, (leader, _, _) in partitions(cluster, 1, 'single').items() if leader > 0] == [
            p for p in homes if homes[p] == 1
        ]

        assert recovered(cluster, 1, '--lost', '2,3', '--empty', '--yes').count('begins empty') == 2
        cluster.kill(1)
        cluster.start(1)
        model.append(1)
        assert model.last['kept', 0] == 4 + LEAP
        for p in (p for p in homes if homes[p] != 1):
            assert at_leader(cluster, 'single', p, lambda c, p=p: c.end_offset('single', p, -2)) == (
                0,
                model.last['single', p],
            )
            del model.values['single', p]
        model.check()

        said = command(cluster, 1, 'status').stdout
        assert 'replace-node 2' in said and 'cluster recover' not in said, said
        create(cluster, 'meanwhile', 2, 3)
        at_some_node(cluster, lambda c: c.commit('the first group', 'kept', 2))
        add_partitions(cluster, 'open', 3)
        until(
            lambda: len(partitions(cluster, 1, 'open')) == 3 and len(partitions(cluster, 1, 'meanwhile')) == 2,
            'new partitions wait for lost nodes',
        )

        ends(cluster, 2, 'recovered without this data directory')
        cluster.start(3)
        change(cluster, 1, 'replace-node', '3')
        replace(cluster, 2)
        until(lambda: cluster.ready(3) and whole(cluster, 1, [1, 2, 3]), 'the new nodes do not get everything')
        create(cluster, 'later', 1, 3)
        cluster.kill(1)
        model.values = {place: values for place, values in model.values.items() if place[0] != 'single'}
        model.append(1)
        model.check()
    finally:
        cluster.close()


def test_a_running_survivor_keeps_commits_and_aborts_transactions(folder):
    """With an object store, which then keeps the lost nodes from starting a second cluster."""
    os.mkdir(f'{folder}/store')
    cluster = Cluster(folder, relayed=False, options=[*SMALL, '--object-store-url', f'file://{folder}/store'])
    try:
        model = fill(cluster)
        at_some_node(cluster, lambda c: c.commit('readers', 'kept', 1))
        cluster.kill(3)  # node 1 is in every majority from now on
        at_some_node(cluster, lambda c: c.commit('readers', 'kept', 2))
        producer = open_transaction(cluster)
        cluster.kill(2)
        assert 'aborted' not in recovered(cluster, 1, '--lost', '2', '--lost', '3', '--yes')
        model.values = {place: values for place, values in model.values.items() if place[0] != 'single'}
        model.append(1)
        model.check()
        assert at_some_node(cluster, lambda c: c.committed('readers', 'kept')) == 2
        is_fenced(cluster, producer)
        until(
            lambda: at_leader(cluster, 'open', 0, stable_and_end) == (2 + LEAP, 2 + LEAP), 'the transaction stays open'
        )
        commits_anew(cluster, producer)
        cluster.kill(1)
        ends(cluster, 2, 'has been recovered')
    finally:
        cluster.close()


def lose_two_of_five(folder, then):
    cluster = Cluster(folder, relayed=False, options=SMALL, founders=(1, 2, 3, 4, 5))
    try:
        cluster.start_all()
        for name, nodes in (('stranded', [4, 5, 2]), ('whole', [4, 1, 2])):
            until(
                lambda name=name, nodes=nodes: create_on(cluster, name, nodes, 30000) in (0, 36), f'{name} is not made'
            )
            at_leader(
                cluster, name, 0, lambda c, name=name: produced(c, name, 0, f'first of {name}'.encode(), (7, 0, 0))
            )
        on_disk(cluster, 2, b'first of stranded')
        cluster.kill(4, 5)
        nodes = then(cluster)
        until(
            lambda: whole(cluster, 1, nodes) and all(len(t[0][2]) == 3 for t in topics(cluster, 1).values()),
            'replicas stay missing',
        )
        cluster.kill(2)
        for name, offset in (('stranded', 1 + LEAP), ('whole', 1)):
            assert (
                at_leader(cluster, name, 0, lambda c, name=name: produced(c, name, 0, b'second', (7, 0, 1))) == offset
            )
            assert at_leader(cluster, name, 0, lambda c, name=name: read_all(c, name, 0)) == [
                f'first of {name}'.encode(),
                b'second',
            ]
    finally:
        cluster.close()


def test_two_of_five_were_replaced_first(folder):
    def then(cluster):
        until(lambda: create_on(cluster, 'unmade', [4, 5, 3], 100) == 36, 'the topic is not written down')
        replace(cluster, 4, 5, options=['--accept-loss'])
        cluster.said(2, 'cluster recover')
        report = json.loads(recovered(cluster, 3, '--lost', '4,5', '--yes', '--json'))
        assert report['metadata_node'] is None and [(r['topic'], r['node']) for r in report['partitions']] == [
            ('stranded', 2),
            ('unmade', None),
        ], report
        until(lambda: 'unmade' in topics(cluster, 1), 'the topic that was being made stays so')
        return [1, 2, 3, 4, 5]

    lose_two_of_five(folder, then)


def test_two_of_five_are_removed_afterwards(folder):
    def then(cluster):
        recovered(cluster, 1, '--lost', '4,5', '--yes')
        change(cluster, 1, 'remove-node', '4')
        change(cluster, 1, 'remove-node', '5')
        return [1, 2, 3]

    lose_two_of_five(folder, then)


def test_a_removed_node_cannot_take_the_cluster(folder):
    cluster = Cluster(folder, relayed=False, options=SMALL, founders=(1, 2, 3, 4))
    try:
        cluster.start_all()
        change(cluster, 1, 'remove-node', '4')
        until(lambda: all(whole(cluster, n, [1, 2, 3]) for n in (1, 2, 3)), 'node 4 does not leave')
        refused(cluster, 4, 'refuses this node', '--lost', '1,2,3')
        assert 'refuses this node' in command(cluster, 4, 'recover', '--lost', '1,2,3', '--yes').stderr
    finally:
        cluster.close()
