"""A process that must not act as its node: a copy of a running node, or a frozen one that a recovery has given up."""

import contextlib
import shutil
import signal
import struct
import subprocess

from lib import NODES, OPTIONS, Cluster, raw, reserve, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import TOPIC_EXISTS, create, create_on, partitions
from lib.members import KEY, command, status, whole
from lib.waiting import check_code

SMALL = [*OPTIONS, *KEY, '--offsets-topic-num-partitions', '1']


def test_a_copy_of_a_running_node_ends(d):
    with (
        contextlib.closing(Cluster(d, relayed=False, options=SMALL)) as c,
        reserve() as kafka,
        reserve() as wal,
        reserve() as raft,
    ):
        c.start_all()
        create(c, 'kept', PARTITIONS, -1)
        append(c, 0, 3)
        c.end(3, signal.SIGTERM)
        shutil.copytree(c.path(3, 'data'), f'{d}/copy')
        c.start_all()
        until(
            lambda: all(whole(c, n, [*NODES]) and all(other['up'] for other in status(c, n)['nodes']) for n in NODES),
            'node 3 is not back',
        )

        ports = [s.getsockname()[1] for s in (kafka, wal, raft)]
        argv, env = c.command(3, False, (), 0)
        moved = [
            word.replace(c.path(3, 'data'), f'{d}/copy').replace(
                ':'.join(map(str, c.ports[3])), ':'.join(map(str, ports))
            )
            for word in argv
        ]
        copy = subprocess.run(moved, env=env, capture_output=True, text=True, timeout=120, check=False)
        assert copy.returncode > 0 and 'another process already runs as node 3' in copy.stderr and not copy.stdout, copy
        assert 'stopped: node' in copy.stderr and 'could be synced' not in copy.stderr, copy
        said = c.log(1) + c.log(2)
        assert (
            f':{c.ports[3][2]} (from 127.0.0.1) stays; the one at 127.0.0.1:{ports[2]} (from 127.0.0.1) was refused'
            in said
        ), said
        assert 'lost synced data' not in c.log(3)
        c.kill(1)  # nothing is committed without the real node 3
        append(c, 3, 3)
        check(c, 6)


def leader_of(c, topic, nodes):
    """A connection to the first of the nodes, on which it has acknowledged a record."""

    def attempt():
        connection = raw.Connection(c.address_of(nodes[0]))
        check_code(connection.produce(topic, raw.batch([b'before']))[0])
        return connection

    until(lambda: create_on(c, topic, nodes, 30000) in (0, TOPIC_EXISTS), f'{topic} is not made')
    return until(attempt, f'node {nodes[0]} does not lead {topic}')


def send(connection, topic):
    connection.send(raw.PRODUCE, 4, raw.produce_body(topic, raw.batch([b'late'])))


def is_acknowledged(connection, topic):
    try:
        return struct.unpack_from('>h', connection.answer(), 4 + 2 + len(topic) + 8)[0] == 0
    except OSError:
        return False


def is_down(c, node):
    return not status(c, 1)['nodes'][node - 1]['up']


def test_frozen_nodes_acknowledge_nothing_after_a_recovery(d):
    """They reach each other at once, and the survivor only after a moment."""
    with contextlib.closing(Cluster(d, relayed=True, options=SMALL)) as c:
        c.start_all()
        leaders = {
            topic: leader_of(c, topic, nodes) for topic, nodes in (('three', [2, 3, 1]), ('two', [3, 2]), ('one', [2]))
        }
        for n in 2, 3:
            c.pause(n)
        for topic, connection in leaders.items():
            send(connection, topic)
        until(
            lambda: command(c, 1, 'recover', '--lost', '2,3', '--empty', '--yes').returncode == 0,
            'the recovery is refused',
        )
        c.relay.set([(2, 1), (3, 1)], delay_s=0.1)
        for n in 2, 3:
            c.resume(n)
        assert [topic for topic, connection in leaders.items() if is_acknowledged(connection, topic)] == []
        for n in 2, 3:
            until(lambda n=n: c.processes[n].poll() is not None, f'node {n} runs on')
            assert 'recovered without this data directory' in c.log(n)


def test_frozen_nodes_go_on_without_a_recovery(d):
    """The second time, node 1 does not answer."""
    with contextlib.closing(Cluster(d, relayed=False, options=SMALL)) as c:
        c.start_all()
        alone = leader_of(c, 'one', [2])
        create(c, 'kept', PARTITIONS, -1)
        for turn in 0, 1:
            for n in 2, 3:
                c.pause(n)
            send(alone, 'one')
            until(lambda: is_down(c, 2) and is_down(c, 3), 'the frozen nodes are not missed')
            if turn:
                c.pause(1)
            for n in 2, 3:
                c.resume(n)
            assert is_acknowledged(alone, 'one')
            if turn:
                c.resume(1)
            append(c, turn, 1)
        check(c, 2)
        assert partitions(c, 1, 'one')[0][0] == 2
