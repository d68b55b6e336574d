"""Known bugs of clusters and security. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import contextlib
import pathlib
import re
import socket

import pytest

from lib import PATIENCE_S, Cluster, Daemon, until
from lib.ctl import ctl
from lib.secured import RIGHTS, ask, basic, change_acl, connect

ALICE = basic('alice')


def known(reason):
    return pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason)


@known('a request is authenticated only when its head arrives')
def test_a_deleted_user_cannot_finish_a_request(d):
    with Daemon(d, *RIGHTS) as b:
        assert connect(b, 'alice').create_topic('t') == 0
        assert ask(b, 'POST /admin/users', ALICE, {'user': 'carol', 'password': 'secret'}).status == 201
        change_acl(b, 'add', 'carol', 'WRITE', 't')

        with socket.create_connection(tuple(b.addresses['http'].split(':')), PATIENCE_S) as s:
            s.sendall(
                b'POST /_topics/t/records HTTP/1.1\r\nHost: here\r\nX-API-Key: carol:secret\r\n'
                b'Content-Type: text/plain\r\nExpect: 100-continue\r\nContent-Length: 4\r\n\r\n'
            )
            assert s.recv(4096).startswith(b'HTTP/1.1 100')
            assert ask(b, 'DELETE /admin/users/carol', ALICE).status == 200
            assert ask(b, 'GET /admin/topics', basic('carol')).status == 401

            s.sendall(b'late')
            s.recv(4096)

        assert connect(b, 'alice').read_all('t') == []


def peak_bytes(process):
    return int(re.search(r'VmHWM:\s*(\d+)', pathlib.Path(f'/proc/{process.pid}/status').read_text())[1]) * 1024


@known('the buffers for followers that catch up are outside the budget')
def test_replication_stays_within_the_memory_budget(d):
    budget = 64_000_000
    with contextlib.closing(Cluster(d, False, ['--memory-bytes', str(budget)], founders=range(1, 6))) as cluster:
        cluster.start_all()
        ctl(cluster.address_of(1), 'topic', 'create', 't', '-p', '15', '-r', '5')
        cluster.kill(4, 5)
        for partition in range(15):
            ctl(cluster.address_of(1), 'produce', 't', '-p', str(partition), given=(b'x' * 900_000 + b'\n') * 20)
        assert max(map(peak_bytes, cluster.processes.values())) < budget

        for node in 4, 5:
            cluster.start(node)
        until(lambda: ', 0 of them with a replica missing' in ctl(cluster.address_of(1), 'cluster', 'status'))
        assert max(map(peak_bytes, cluster.processes.values())) < budget
