"""Three brokers as on machines of their own: in network namespaces on a bridge. This needs root."""

import contextlib
import os
import sys
from typing import Any

from servers import Brokers
from sides import Build

from lib import leaders, namespaces, raw, until
from lib.waiting import check_code

sys.path.append(os.path.join(os.path.dirname(__file__), '..', 'cluster'))
from machines import Machines, Tap

PORTS = [9092, 9291, 5001]
MARK_BYTES = 20_000


def enter_own_network() -> None:
    """Starts the program again, in a network of its own. Downloads must be done by then."""
    if not namespaces.INSIDE:
        with namespaces.entered(['--net']) as (prefix, env):
            os.execvpe(prefix[0], [*prefix, sys.executable, *sys.argv], env)


class Distant(Brokers):
    """Kafka's machines are others than Chronik's, since they stay for all rows."""

    def __init__(self, build: Build | None, retention_s: int) -> None:
        self.first_machine = 0 if build else 10
        super().__init__(build, 3, retention_s, tls=False)
        self.machines = Machines(self.folder)
        self.ports = dict.fromkeys(self.founders, PORTS)
        self.binds = {node: self.ip(node) for node in self.founders}

    def ip(self, node: int) -> str:
        return f'192.0.2.{self.first_machine + node}'

    def address_of(self, node: int) -> str:
        return f'{self.ip(node)}:{PORTS[0]}'

    def command(self, node: int, alone: bool, *more: Any) -> tuple[list[str], dict[str, str]]:
        argv, env = super().command(node, alone, *more)
        if self.is_kafka:
            voters = ','.join(f'{n}@{self.ip(n)}:{PORTS[1]}' for n in self.founders)
            env['KAFKA_CONFIG'] += (
                f'\ncontroller.quorum.voters={voters}\nadvertised.listeners=PLAINTEXT://{self.address_of(node)}'
                f'\nlisteners=PLAINTEXT://:{PORTS[0]},CONTROLLER://{self.ip(node)}:{PORTS[1]}'
            )
        return [*self.machines.enter(self.first_machine + node), *argv], env

    def is_encrypted(self) -> bool:
        """Records the traffic between the nodes while a random value goes to both followers."""
        topic, mark = self.new_topic(1), os.urandom(16).hex().encode()
        leader = leaders.partitions(self, 1, topic)[0][0]

        with (
            Tap(self.machines, *self.founders) as tap,
            contextlib.closing(raw.Connection(self.address_of(leader))) as c,
        ):
            check_code(c.produce(topic, raw.batch([mark + os.urandom(MARK_BYTES)]), 0)[0])
            until(lambda: tap.size() > 2 * MARK_BYTES, 'the replication is not recorded')
        return not tap.carrying(mark)

    def close(self) -> None:
        super().close()
        self.machines.close()
