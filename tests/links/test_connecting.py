"""A link's file of properties, and its sockets."""

import os
import pathlib
import socket
import threading
import time

import pytest

from lib import Daemon, client_python, links, reserve, until

client_python.need()
from edges import Edge, Target, check

from lib.cutter import Cutter

PLAIN = 'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="x" password="{}";'


@pytest.mark.parametrize(('direction', 'login'), [('follow', 'sasl.password={}'), ('forward', PLAIN)])
def test_a_password_changes_without_a_restart(d, direction, login):
    def users(password):
        return '--listeners', f'PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl}', '--sasl-users', f'link:{password}'

    def restart_other(password):
        other.stop()
        other.options = users(password)
        other.start()
        links.fill(writer, 't', 1)

    (file := pathlib.Path(d, 'client.properties')).write_text(login.format('first'))
    with reserve() as own, reserve() as secured:
        plain, sasl = (f'127.0.0.1:{s.getsockname()[1]}' for s in (own, secured))
        options = {direction: 't', 'config': file, 'security_protocol': 'SASL_PLAINTEXT', 'sasl_username': 'link'}
        with Target(d, *users('first')) as other, Daemon(f'{d}/own', *links.flags('x', sasl, **options)) as node:
            link, writer = links.Link(node, 'x'), other if direction == 'follow' else node
            links.fill(writer, 't', 1)
            link.caught_up('t', {0: 1})

            file.unlink()
            restart_other('first')
            link.caught_up('t', {0: 2})

            restart_other('second')
            link.reaches('denied', 't')
            file.write_text(login.format('second'))
            link.caught_up('t', {0: 3})


def test_options_for_mirroring_in_the_file_are_named(d):
    (file := pathlib.Path(d, 'link.properties')).write_text('acks=all\nacl.sync.enable=true\nsync=groups\n')
    with Target(d) as other, Daemon(f'{d}/own', *links.flags('x', other.address, config=file)) as node:
        assert 'no effect: acl.sync.enable, sync.' in str(links.Link(node, 'x').status()['warnings'])


class Stalling(Cutter):
    """Stops reading a connection at the sixth Produce, when transactions have grown to several requests."""

    def __init__(self, brokers):
        self.flows = threading.Event()
        super().__init__(brokers)
        for listener in self.listeners.values():
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)

    def translate(self, frame):
        if frame[5] == 0 and self.seen['Produce'] == 6:
            self.flows.wait()
        return super().translate(frame)

    def senders(self):
        """The sockets whose kernel holds many bytes for this proxy."""
        time.sleep(0.5)  # the list is costly
        rows = [line.split() for line in pathlib.Path('/proc/net/tcp').read_text().splitlines()[1:]]
        return {r[1] for r in rows if int(r[2][-4:], 16) in self.ports.values() and int(r[4][:8], 16) > 100000}


def test_a_socket_that_has_timed_out_sends_no_more(d):
    with Target(d) as hq, Stalling(hq.address) as line, Edge(d, line.address, paused='true') as edge:
        for _ in range(14):
            edge.put([os.urandom(300000)])

        edge.link.set(paused='false')
        until(lambda: line.seen['Produce'] == 6, edge.rows)
        stalled = until(line.senders, 'no socket fills')
        until(lambda: not stalled & line.senders(), 'the kernel keeps the bytes')
        line.flows.set()
        check(hq, edge)
