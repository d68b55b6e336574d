"""What one user may take: partitions, and half of each budget of memory. Bob takes all that he can, and carol is served beside him."""

import socket
import struct

from lib import Daemon, raw
from lib.secured import RIGHTS, ask, basic, connect, metric, until
from lib.security import allow

ALICE, CREATE_PARTITIONS, POLICY_VIOLATION = basic('alice'), 37, 44
THREE = ['--sasl-users', 'alice:secret,bob:secret,carol:secret', '--shards', '1']


def grow(c, topic, count):
    a = c.request(
        CREATE_PARTITIONS, 0, struct.pack('>i', 1) + raw.string(topic) + struct.pack('>iiib', count, -1, 30000, 0)
    )
    return struct.unpack_from('>h', a, 10 + len(topic))[0]


def asked_for(c, topic):
    """The error of a topic that Metadata is to make."""
    a = c.request(raw.METADATA, 1, struct.pack('>i', 1) + raw.string(topic))
    return struct.unpack_from('>h', a, a.rindex(raw.string(topic)) - 2)[0]


def test_partitions(d):
    options = [*RIGHTS, '--max-partitions-per-principal', '6']
    with Daemon(d, *options) as b:
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        for right in 'CREATE', 'ALTER', 'DELETE':
            allow(alice, 'bob', right, 'topic', '*')
        assert alice.create_topic('hers', 10) == 0  # a super user
        assert [bob.create_topic('a', 3), bob.create_topic('b', 4), grow(bob, 'hers', 14), grow(bob, 'hers', 12)] == [
            0,
            POLICY_VIOLATION,
            POLICY_VIOLATION,
            0,
        ]
        assert [asked_for(bob, 'last'), asked_for(bob, 'more')] == [0, POLICY_VIOLATION]
        b.kill()
    for _ in range(2):  # from the log, then from a checkpoint
        with Daemon(d, *options) as b:
            assert connect(b, 'bob').create_topic('b') == POLICY_VIOLATION
            assert b.stop() == 0
    with Daemon(d, *options) as b:
        for request, body in ('POST /admin/topics', {'topic': 'b'}), ('PATCH /admin/topics/a', {'partitions': 4}):
            assert (
                'has made 6 partitions, and max.partitions.per.principal allows 6'
                in ask(b, request, basic('bob'), body).body['error']
            )
        assert ask(b, 'DELETE /admin/topics/hers', ALICE).status == 200
        assert ask(b, 'POST /admin/topics', basic('bob'), {'topic': 'b', 'partitions': 2}).status == 201
        assert connect(b, 'bob').create_topic('c') == POLICY_VIOLATION


def budget(b, what, name):
    return metric(b, f'chronik_memory_{what}{{budget="{name}"', ALICE)


def test_memory_for_requests(d):
    """Frames that begin and never end."""
    with Daemon(d, *THREE, '--queued-max-request-bytes', '4000000', '--socket-request-max-bytes', '2000000') as b:
        carol, held = connect(b, 'carol'), [connect(b, 'bob') for _ in range(10)] + [connect(b) for _ in range(10)]
        assert carol.create_topic('t') == 0
        for c in held[:10]:
            c.socket.sendall(struct.pack('>ihh', 500000, raw.PRODUCE, 4))
        for c in held[10:]:
            c.socket.sendall(struct.pack('>ihh', 500000, raw.API_VERSIONS, 0))
        until(
            lambda: (
                budget(b, 'refused_total', 'receive_produce') == 5 and budget(b, 'refused_total', 'receive_other') == 7
            )
        )
        assert carol.produce('t', raw.batch([b'x' * 20000])) == (0, 0)
        assert carol.request(raw.METADATA, 1, struct.pack('>i', 2000) + raw.string('t' * 10) * 2000)
        assert budget(b, 'refused_total', 'receive_produce') == 5 and budget(b, 'refused_total', 'receive_other') == 7
        for c in held:
            c.close()
        until(lambda: budget(b, 'used_bytes', 'receive_produce') + budget(b, 'used_bytes', 'receive_other') == 0)
        assert b.stop() == 0


def test_memory_for_answers(d):
    """Answers that nobody reads: first from the WAL's memory, then from its files."""
    raw.use_crc32c(raw.build_crc32c(d))
    with Daemon(f'{d}/data', *THREE) as b:
        carol, held = connect(b, 'carol'), [connect(b, 'bob') for _ in range(20)]
        assert carol.create_topic('t') == 0
        for _ in range(15):
            assert carol.produce('t', raw.batch([b'x' * 1000000]))[0] == 0
        for c in held:
            c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            c.socket.sendall(raw.frame(raw.FETCH, 4, raw.fetch_body('t', 0, wait_ms=60000, max_bytes=15 << 20)))
        until(lambda: budget(b, 'refused_total', 'fetch_files') > 0)
        assert budget(b, 'used_bytes', 'fetch_memory') <= budget(b, 'limit_bytes', 'fetch_memory') / 2
        error, _, records = carol.fetch('t', 0)
        assert error == 0 and len(records) > 8000000
        for c in held:
            c.close()
        until(lambda: budget(b, 'used_bytes', 'fetch_memory') == 0)
        assert len(connect(b, 'bob').fetch('t', 0)[2]) > 8000000 and b.stop() == 0
