"""Nodes that take their listeners from Kafka's server.properties, and the addresses that clients are told."""

import struct

from . import raw
from .cluster import Cluster
from .programs import CHRONIKD, clean_env
from .relay import reserve


class Configured(Cluster):
    """One node or three. Each starts with lines[node] as its server.properties."""

    def __init__(self, folder, **more):
        super().__init__(folder, relayed=False, **more)
        self.lines, self.named = {n: [] for n in self.founders}, {}

    def port(self, node, name):
        """A port that stays reserved under this name."""
        if (node, name) not in self.named:
            self.held[node].append(reserve())
            self.named[node, name] = self.held[node][-1].getsockname()[1]
        return self.named[node, name]

    def at(self, node, name):
        return f'127.0.0.1:{self.port(node, name)}'

    def listen(self, node, *lines, **protocols):
        """For the node's next start. Each keyword is a listener's name."""
        self.lines[node] = [
            'listeners=' + ','.join(f'{name}://{self.at(node, name)}' for name in protocols),
            'listener.security.protocol.map=' + ','.join(map(':'.join, protocols.items())),
            *lines,
        ]

    def command(self, node, alone=False, without=(), http_port=0):
        with open(self.path(node, 'properties'), 'w') as f:
            f.write('\n'.join(self.lines[node]))
        peers = ['--cluster-peers', self.peers(node)] if len(self.founders) > 1 else []
        return [
            CHRONIKD,
            'start',
            '--config',
            self.path(node, 'properties'),
            '--data-dir',
            self.path(node, 'data'),
            '--node-id',
            str(node),
            '--bind-addr',
            '127.0.0.1',
            '--http-port',
            str(self.port(node, 'http')),
            *peers,
            *self.options,
        ], clean_env()


def brokers(address):
    """By Metadata: node → 'host:port'."""
    c = raw.Connection(address)
    try:
        answer = c.request(raw.METADATA, 0, struct.pack('>i', 0))
    finally:
        c.close()
    told, at = {}, 4
    for _ in range(struct.unpack_from('>i', answer)[0]):
        node, length = struct.unpack_from('>ih', answer, at)
        host, port = struct.unpack_from(f'>{length}si', answer, at + 6)
        told[node], at = f'{host.decode()}:{port}', at + 10 + length
    return told
