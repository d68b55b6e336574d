"""A cluster that begins with an earlier release."""

import signal

from lib import NODES, Cluster, releases, until
from lib.members import KEY, whole

EARLIER, RELEASED = 'b7b3d20', 'd4f61e93'
SAME_LEVEL = '6cf6dbc2', 'b3a3dea3', '19a98ec1'  # they have this build's cluster level


class Mixed(Cluster):
    def __init__(self, folder, *options, release=EARLIER, **more):
        super().__init__(folder, relayed=False, options=[*KEY, '--offsets-topic-num-partitions', '3', *options], **more)
        self.earlier, self.program = set(self.founders), releases.built(release)

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [self.program if node in self.earlier else argv[0], *argv[1:]], env

    def upgrade(self, node):
        self.earlier.remove(node)
        self.restart_in_sync(node)

    def roll_back(self, node):
        self.earlier.add(node)
        self.restart_in_sync(node)

    def restart_in_sync(self, node):
        self.end(node, signal.SIGTERM)
        self.start_all()
        until(lambda: whole(self, node, list(NODES)), f'node {node} does not catch up')
