"""The kinds of broker that Daemon starts, by the name in CNK_TEST_SETUP. README.md describes them.

A set-up belongs to a data directory, and lasts until the test ends. So a broker that starts again on the directory finds the same
other nodes, users and object store."""

import atexit
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from . import security
from .cluster import Cluster, shard_options
from .gateway import Gateway
from .routing import Routed
from .waiting import Failed, until


def defaults(options, **wanted):
    """The wanted options, except those that the test gives itself."""
    given = {word.split('=')[0] for word in options if isinstance(word, str)}
    flags = {'--' + name.replace('_', '-'): value for name, value in wanted.items()}
    return [word for flag, value in flags.items() if flag not in given for word in (flag, value)]


class Single:
    """One node, with the test's options alone. The other set-ups override these steps."""

    def prepare(self, daemon):
        """Comes before each start. Returns the options of the broker."""
        return ['--kafka-port', str(daemon.port), *daemon.options]

    def started(self, addresses):
        """Gets the addresses of the ready line, and returns those for the test."""
        return addresses

    def stopped(self, sig):
        """Comes after each stop, also after a repeated one."""

    def close(self):
        pass


class Shards(Single):
    def prepare(self, daemon):
        return [*super().prepare(daemon), *defaults(daemon.options, shards='4')]


class WithFolder(Single):
    """Its files lie outside the test's directory, which the test may list."""

    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix='chronik-setup-')

    def close(self):
        shutil.rmtree(self.folder, ignore_errors=True)


class Store(WithFolder):
    """Records go to the object store after a second, and leave the disk at once."""

    def prepare(self, daemon):
        return [
            *super().prepare(daemon),
            *defaults(
                daemon.options,
                object_store_url=f'file://{self.folder}',
                object_store_local_bytes='1',
                wal_rotation_ms='1000',
            ),
        ]


class Secure(WithFolder):
    """SASL_SSL and an authorizer. The test's clients come through a gateway, as a user whose rights are ACLs."""

    def __init__(self):
        super().__init__()
        self.tls_options, self.tls = security.certificate(self.folder)
        self.gateway, self.has_acls = None, False

    def prepare(self, daemon):
        self.gateway = Gateway(daemon.port, self.tls, 'tester', security.PASSWORD)
        return [
            '--kafka-port',
            '0',
            *daemon.options,
            *self.tls_options,
            *defaults(
                daemon.options,
                advertised_addr=self.gateway.kafka,
                sasl_users=f'admin:{security.PASSWORD},tester:{security.PASSWORD}',
                super_users='User:admin',
                authorizer_class_name=security.AUTHORIZER,
            ),
        ]

    def started(self, addresses):
        if not self.has_acls:
            with contextlib.closing(security.connect(addresses['kafka'], 'admin', self.tls)) as c:
                for resource in security.RESOURCES:
                    security.allow(c, 'tester', 'ALL', resource, *['*'] * (resource != 'cluster'))
            self.has_acls = True
        return {**addresses, **self.gateway.open(addresses)}

    def stopped(self, sig):
        if self.gateway:
            self.gateway.close()
        self.gateway = None


class Three(WithFolder):
    """The test's broker is node 1 of three. New partitions get their leaders on the other two."""

    OTHERS = (2, 3)

    def __init__(self):
        super().__init__()
        self.cluster = Cluster(self.folder, relayed=False, founders=(1, *self.OTHERS))
        self.options = None  # the test's, at the last start

    def start_others(self, options, env):
        self.options, self.cluster.options, self.cluster.env = options, [*options, '--debug-follower', '1'], env
        for node in self.OTHERS:
            self.cluster.start(node)

    def prepare(self, daemon):
        self.start_others(daemon.options, daemon.env)
        return [
            '--node-id',
            '1',
            '--cluster-peers',
            self.cluster.peers(1),
            *self.cluster.options,
            *shard_options(1, daemon.options),
        ]

    def started(self, addresses):
        for node in self.OTHERS:
            until(lambda: self.cluster.ready(node), f'node {node} does not get ready')
        kafka = Routed(addresses['kafka'])
        if not re.search(
            r'(?i)sasl.users|tls.cert|listeners', str([self.cluster.options, self.cluster.env])
        ):  # a stranger would be logged
            kafka.wait_for_leaders(nodes=len(self.cluster.founders))
        return {**addresses, 'kafka': kafka}

    def stopped(self, sig):
        nodes, self.cluster.processes = self.cluster.processes, {}
        for process in nodes.values():
            process.send_signal(sig)
        for node, process in nodes.items():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(60)
            process.kill()
            if process.wait() < 0 and -process.returncode not in (sig, signal.SIGKILL):
                raise Failed(f'CRASHED node {node}:\n{self.cluster.log(node)[-3000:]}')

    def close(self):
        self.cluster.close()
        super().close()


class Four(Three):
    """The test's broker is node 1 of four. The other three have all replicas."""

    OTHERS = (2, 3, 4)


KINDS = {'single': Single, 'cluster': Three, 'bystander': Four, 'secure': Secure, 'store': Store, 'shards': Shards}
NAME = os.environ.get('CNK_TEST_SETUP') or 'single'
if NAME not in KINDS:
    sys.exit(f'CNK_TEST_SETUP={NAME}: the set-ups are {", ".join(KINDS)}')
IS_CLUSTER = issubclass(KINDS[NAME], Three)
USER = 'tester' if NAME == 'secure' else 'ANONYMOUS'  # the broker's name for the test's clients
in_use = {}  # data directory → its set-up


def of(directory):
    key = os.path.abspath(os.fsdecode(directory))
    if key not in in_use:
        in_use[key] = KINDS[NAME]()
    return in_use[key]


@atexit.register
def close():
    while in_use:
        in_use.popitem()[1].close()
