"""Nodes on machines of their own: network namespaces on a bridge, which the script's own network can tap.

Node N is at 192.0.2.N, with the default ports and no option for security. A file that uses this has the mark pods.ISOLATED."""

import contextlib
import functools
import os
import re
import signal
import socket
import struct
import subprocess
import threading
from pathlib import Path

from pods import Pods

from lib import CHRONIKD, clean_env, namespaces, raw, releases, until
from lib.members import KEY
from lib.waiting import check_code

PEER_PORTS = {9291, 5001}
ETH_P_ALL, ETHERNET_BYTES, TCP = 3, 14, 6


def shell(script, *enter):
    subprocess.run([*enter, 'sh', '-ec', script], check=True)


@functools.cache
def bridge():
    assert namespaces.INSIDE
    shell('ip link set lo up; ip link add hub type bridge; ip address add 192.0.2.254/24 dev hub; ip link set hub up')


class Machines(Pods):
    """`earlier`: the nodes that run the last release at their next start. `own`: further options of single nodes."""

    def __init__(self, folder, *options, earlier=()):
        super().__init__(folder)
        self.options, self.earlier, self.own, self.holders = [*KEY, *options], set(earlier), {}, {}
        bridge()

    def ip(self, node):
        return f'192.0.2.{node}'

    def address_of(self, node):
        return f'{self.ip(node)}:9092'

    def enter(self, node):
        """The first words of a command that runs on the node's machine."""
        if node not in self.holders:
            holder = ['unshare', '--net', 'sh', '-c', 'echo; exec cat']
            self.holders[node] = subprocess.Popen(holder, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            self.holders[node].stdout.readline()

            pid = self.holders[node].pid
            shell(f'ip link add to{node} type veth peer name eth0 netns {pid}; ip link set to{node} master hub up')
            own = f'ip link set lo up; ip address add {self.ip(node)}/24 dev eth0; ip link set eth0 up'
            shell(own, *self.enter(node))
        return ['nsenter', '--net', '--target', str(self.holders[node].pid)]

    def command(self, node, *_):
        program = releases.built(releases.LAST) if node in self.earlier else CHRONIKD
        peers = ','.join(map(self.ip, range(1, max(node, len(self.founders)) + 1)))
        own = self.own.get(node, [])
        place = [] if any(word.startswith('--cluster-peers') for word in own) else ['--cluster-peers', peers]
        return [*self.enter(node), program, '-d', self.path(node, 'data'), *place, *self.options, *own], clean_env()

    def restart(self, node, *options):
        self.end(node, signal.SIGTERM)
        self.own[node] = options
        self.start(node)
        self.settled(*self.founders)

    def file(self, node, name):
        return Path(self.path(node, 'data'), name)

    def fingerprint(self, node):
        """The last one that the node has logged."""
        return until(lambda: re.findall(r"this node's key has the fingerprint (\S+);", self.log(node)))[-1]

    def recorded(self, node=1):
        return {n['node_id']: n.get('key') for n in self.status(node)['nodes']}

    def waiting(self, node=1):
        return {n['node_id']: n.get('key') for n in self.status(node)['waiting']}

    def problems(self, node):
        return [p['code'] for p in self.http(node, '/admin/status')[1]['problems']]

    def change(self, node, *words):
        """Repeats the command until it is taken, and returns its output."""
        return until(lambda: (done := self.run(node, *words)).returncode == 0 and done.stdout, f'{words} is refused')

    def close(self):
        super().close()
        for node, holder in self.holders.items():
            shell(f'ip link delete to{node}')
            holder.communicate()


@contextlib.contextmanager
def machines(folder, *options, **more):
    """At the end the cluster takes records, and has all that it has acknowledged."""
    with contextlib.closing(Machines(folder, *options, **more)) as cluster:
        try:
            yield cluster
            cluster.write()
            cluster.read_back()
            cluster.look()
        except Exception:
            for n in cluster.processes:
                print(f'--- node {n}\n{cluster.log(n)[-2500:]}')
            raise


class Tap:
    """Records the bytes on the ports between nodes."""

    def __init__(self, cluster, *nodes):
        self.streams, self.sockets, self.over = {}, [], threading.Event()
        for node in nodes:
            cluster.enter(node)
            self.sockets.append(socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0))
            self.sockets[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
            self.sockets[-1].bind((f'to{node}', ETH_P_ALL))
            self.sockets[-1].settimeout(0.1)

        self.threads = [threading.Thread(target=self.record, args=[s]) for s in self.sockets]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread, s in zip(self.threads, self.sockets):
            thread.join()
            s.close()

    def record(self, tap):
        while not self.over.is_set():
            with contextlib.suppress(TimeoutError):
                packet, (_, _, kind, _, _) = tap.recvfrom(1 << 17)
                ip = packet[ETHERNET_BYTES:]
                if kind == socket.PACKET_OUTGOING or packet[12:14] != b'\x08\0' or ip[9] != TCP:
                    continue

                segment = ip[(ip[0] & 15) * 4 :]
                ports = struct.unpack_from('>HH', segment)
                if PEER_PORTS & set(ports):
                    stream = self.streams.setdefault((ip[15], ip[19], *ports), bytearray())
                    stream += segment[(segment[12] >> 4) * 4 :]

    def carrying(self, text):
        """The pairs of nodes between which this was sent in clear text."""
        return {frozenset(key[:2]) for key, stream in list(self.streams.items()) if text in stream}

    def size(self):
        return sum(map(len, list(self.streams.values())))


def clear_pairs(c):
    """Replicates a marked record of each partition, and returns the pairs of nodes between which it was readable."""
    mark = os.urandom(16).hex().encode()
    with Tap(c, *c.processes) as tap:
        for topic, partition in c.acknowledged:
            value = mark + os.urandom(20_000)
            c.at_leader(
                topic,
                partition,
                lambda k, t=topic, p=partition, v=value: check_code(k.produce(t, raw.batch([v]), p)[0]),
            )
        until(lambda: tap.size() > 2 * 20_000 * len(c.acknowledged), 'the replication is not recorded')
    return tap.carrying(mark)
