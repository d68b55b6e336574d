"""A cluster that begins with the last release."""

import signal

from . import Cluster, releases, until
from .members import KEY, whole


class Mixed(Cluster):
    """`earlier`: the nodes that run the last release at their next start. `own_options`: those that only this release knows."""

    own_options = ()

    def __init__(self, folder, *options, **more):
        super().__init__(folder, relayed=False, options=[*KEY, '--offsets-topic-num-partitions', '3', *options], **more)
        self.earlier, self.program = set(self.founders), releases.built(releases.LAST)

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [self.program, *argv[1:]] if node in self.earlier else [*argv, *self.own_options], env

    def upgrade(self, node):
        self.earlier.remove(node)
        self.restart_in_sync(node)

    def roll_back(self, node):
        self.earlier.add(node)
        self.restart_in_sync(node)

    def restart_in_sync(self, node):
        self.end(node, signal.SIGTERM)
        self.start_all()
        until(lambda: whole(self, node, list(self.founders)), f'node {node} does not catch up')
