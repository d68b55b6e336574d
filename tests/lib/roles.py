"""A cluster whose nodes have roles."""

import contextlib
import struct

from . import raw, until
from .changing import Changing
from .kept import PARTITIONS, append
from .leaders import create
from .members import status, voters

DESCRIBE_QUORUM = 55


class Roles(Changing):
    def __init__(self, folder, *roles):
        super().__init__(folder, founders=range(1, len(roles) + 1))
        self.roles = dict(enumerate(roles, 1))

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return argv, {**env, 'CHRONIK_ROLE': self.roles[node]}

    def begin(self):
        self.start_all()
        create(self, 'kept', PARTITIONS, 3)
        append(self, 0, 5)
        self.records = 5

    def connect(self, node):
        return contextlib.closing(raw.Connection(self.address_of(node)))

    def brokers(self, node):
        """As clients are told. They must know the node that takes administrative requests."""
        with self.connect(node) as c:
            r = raw.Reader(c.request(raw.METADATA, 1, struct.pack('>i', 0)))
        ids = r.array(lambda: (r.numbers('i')[0], r.string(), r.numbers('i'), r.string())[0])
        assert r.numbers('i')[0] in ids
        return ids

    def quorum(self, node):
        """(voters, observers) by DescribeQuorum."""
        with self.connect(node) as c:
            r = raw.Reader(c.request(DESCRIBE_QUORUM, 0, b'\0\2\x13__cluster_metadata\2' + bytes(7)))
        r.numbers('bhbb18sbihiiq')
        return tuple(sorted(r.numbers('iqb')[0] for _ in range(r.numbers('B')[0] - 1)) for _ in range(2))

    def becomes(self, voting, brokers):
        def seen(n):
            return self.ready(n) and (voters(self, n), self.brokers(n))

        for n in self.processes:
            until(
                lambda n=n: seen(n) == (voting, brokers),
                lambda n=n: f'node {n} has these voters and brokers: {seen(n)}',
            )
        assert {r for p in status(self, brokers[0])['partitions'] for r in p['replicas']} <= set(brokers)
