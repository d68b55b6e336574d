"""Rights and quotas in a cluster: an ACL or a quota that one node is told of counts on all of them, whichever leads, and an ACL on one that was away
meanwhile."""

import contextlib
import socket
import struct

from lib import NODES, OPTIONS, Cluster, raw, until

RIGHTS = [
    '--kafka-protocol',
    'SASL_PLAINTEXT',
    '--sasl-users',
    'alice:secret,bob:secret',
    '--super-users',
    'User:alice',
    '--authorizer-class-name',
    'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
]
METADATA_ERROR, CREATE_ACLS, DELETE_ACLS, TOPIC, LITERAL, READ, ALLOW, ANY = 29, 30, 31, 2, 3, 3, 3, 1
DESCRIBE_QUOTAS, ALTER_QUOTAS = 48, 49


class Client:
    def __init__(self, port, user):
        self.s = socket.create_connection(('127.0.0.1', port), timeout=30)
        token = f'\0{user}\0secret'.encode()
        self.ask(17, 1, raw.string('PLAIN'))
        assert self.ask(36, 0, struct.pack('>i', len(token)) + token)[:2] == b'\0\0', f'{user} cannot log in'

    def exactly(self, n):
        got = b''
        while len(got) < n:
            more = self.s.recv(n - len(got))
            if not more:
                raise ConnectionError('closed')
            got += more
        return got

    def ask(self, key, version, body):
        self.s.sendall(raw.frame(key, version, body))
        return self.exactly(struct.unpack('>i', self.exactly(4))[0])[4:]


def seen_by_bob(cluster, node):
    """The error that his metadata has for the topic."""
    answer = Client(cluster.ports[node][0], 'bob').ask(
        raw.METADATA, 4, struct.pack('>i', 1) + raw.string('hers') + b'\0'
    )
    at = answer.index(raw.string('hers')) - 2
    return struct.unpack('>h', answer[at : at + 2])[0]


def make(cluster, node):
    acl = (
        struct.pack('>b', TOPIC)
        + raw.string('hers')
        + struct.pack('>b', LITERAL)
        + raw.string('User:bob')
        + raw.string('*')
        + bytes([READ, ALLOW])
    )
    answer = Client(cluster.ports[node][0], 'alice').ask(CREATE_ACLS, 1, struct.pack('>i', 1) + acl)
    return struct.unpack('>ih', answer[4:10]) == (1, 0)


def unmake(cluster, node):
    """Whether there was one to delete."""
    its = (
        struct.pack('>b', TOPIC)
        + raw.string('hers')
        + struct.pack('>b', LITERAL)
        + b'\xff\xff\xff\xff'
        + bytes([ANY, ANY])
    )
    answer = Client(cluster.ports[node][0], 'alice').ask(DELETE_ACLS, 1, struct.pack('>i', 1) + its)
    return struct.unpack('>ihhi', answer[4:16]) == (1, 0, -1, 1)


def give_quota(cluster, node):
    """As many bytes a second as the node's number."""
    entity = struct.pack('>i', 1) + raw.string('user') + raw.string('bob')
    op = struct.pack('>i', 1) + raw.string('producer_byte_rate') + struct.pack('>db', node, 0)
    return (
        Client(cluster.ports[node][0], 'alice').ask(ALTER_QUOTAS, 0, struct.pack('>i', 1) + entity + op + b'\0')[8:10]
        == b'\0\0'
    )


def knows_quota(cluster, node, rate):
    answer = Client(cluster.ports[node][0], 'alice').ask(DESCRIBE_QUOTAS, 0, struct.pack('>i', 0) + b'\0')
    return raw.string('bob') in answer and struct.pack('>d', rate) in answer


def test_acls_and_quotas_count_on_all_nodes(d):
    with contextlib.closing(Cluster(d, False, OPTIONS + RIGHTS)) as cluster:
        cluster.start_all()
        until(
            lambda: (
                Client(cluster.ports[1][0], 'alice').ask(raw.CREATE_TOPICS, 1, raw.create_topic_body('hers'))[10:12]
                in (b'\0\0', b'\0\x24')
            ),
            'no topic is made',
        )
        for node in NODES:
            for n in NODES:
                until(lambda n=n: seen_by_bob(cluster, n) == METADATA_ERROR, f'node {n} shows what is not his')
            until(lambda node=node: make(cluster, node), f'node {node} makes no ACL')
            for n in NODES:
                until(
                    lambda n=n: seen_by_bob(cluster, n) == 0,
                    f'node {n} does not know of the ACL that node {node} was told of',
                )
            # A try that has failed may have deleted it; making one that is there changes nothing.
            until(lambda node=node: make(cluster, node) and unmake(cluster, node), f'node {node} deletes no ACL')
            until(lambda node=node: give_quota(cluster, node), f'node {node} sets no quota')
            for n in NODES:
                until(
                    lambda n=n, node=node: knows_quota(cluster, n, node),
                    f'node {n} does not know of the quota that node {node} was told of',
                )
        cluster.kill(3)
        until(lambda: make(cluster, 1), 'two nodes make no ACL')
        cluster.start(3)
        until(lambda: cluster.ready(3), 'node 3 does not get ready')
        until(lambda: seen_by_bob(cluster, 3) == 0, 'node 3 does not learn what it has missed')
