"""An HTTP request whose body takes over a second is authenticated again."""

import socket
import time

import pytest

from lib import PATIENCE_S, Daemon
from lib.secured import RIGHTS, ask, basic, change_acl, connect

ALICE, CAROL = basic('alice'), {'user': 'carol', 'password': 'secret'}
DELETE, CREATE = ('DELETE /admin/users/carol', ALICE), ('POST /admin/users', ALICE, CAROL)


@pytest.mark.parametrize('path', ['/_topics/t/records', '/t/_doc'])
@pytest.mark.parametrize(('changes', 'is_stored'), [([], True), ([DELETE], False), ([DELETE, CREATE], True)])
def test_a_late_body_needs_valid_credentials(d, path, changes, is_stored):
    with Daemon(d, *RIGHTS) as b:
        assert connect(b, 'alice').create_topic('t') == 0
        assert ask(b, *CREATE).status == 201
        change_acl(b, 'add', 'carol', 'WRITE', 't')

        with socket.create_connection(tuple(b.addresses['http'].split(':')), PATIENCE_S) as s:
            s.sendall(
                f'POST {path} HTTP/1.1\r\nHost: here\r\nX-API-Key: carol:secret\r\nContent-Type: application/json\r\n'
                'Expect: 100-continue\r\nContent-Length: 2\r\n\r\n'.encode()
            )
            assert s.recv(4096).startswith(b'HTTP/1.1 100')
            for change in changes:
                assert ask(b, *change).status < 300

            time.sleep(1.1)
            s.sendall(b'{}')
            response = s.recv(4096)

        assert response.startswith(b'HTTP/1.1 20' if is_stored else b'HTTP/1.1 401'), response
        assert len(connect(b, 'alice').read_all('t')) == is_stored
