"""The rates in the list of connections, and a stop in the middle of a list. admin/test_connections.py has the rest."""

import socket
import time

import pytest
from sequence import scene

from lib import raw, until


def listed(s, node=1, **query):
    return s.client('http', node).ask('GET /admin/connections', **query)


def rates(s):
    (row,) = listed(s, text='steady')['connections']
    return row['requests_per_s'], row['received_bytes_per_s'], row['sent_bytes_per_s']


@scene(nodes=3)
def test_rates_follow_a_client_that_is_busy_and_then_idle(s):
    c = raw.Connection(s.brokers.address_of(2), client_id='steady')
    received = len(raw.frame(raw.API_VERSIONS, 0, b'', client_id='steady'))

    for per_s in 20, 5:
        began = time.monotonic()
        for n in range(12 * per_s):
            sent = 8 + len(c.request(raw.API_VERSIONS, 0, b''))
            time.sleep(max(0, began + (n + 1) / per_s - time.monotonic()))
        assert rates(s) == pytest.approx((per_s, per_s * received, per_s * sent), rel=0.05)

    time.sleep(10)
    assert rates(s) == (0, 0, 0)
    assert listed(s, text='steady')['connections'][0]['age_ms'] == pytest.approx(34000, abs=1000)


@scene(seeds=3, nodes=3)
def test_a_client_may_leave_and_the_node_may_stop_while_a_report_is_awaited(s):
    """The world finds any leak at the stop."""
    until(lambda: listed(s))
    s.cut(3, [1])

    host, port = s.brokers.http(1).rsplit(':', 1)
    key = ''.join(f'{name}: {value}\r\n' for name, value in s.client('http', 1).login.items())
    gone, waiting = (socket.create_connection((host, int(port))) for _ in range(2))
    for client in gone, waiting:
        client.sendall(f'GET /admin/connections HTTP/1.1\r\nHost: localhost\r\n{key}\r\n'.encode())
    gone.close()
    time.sleep(1.2)
    s.brokers.stop('stop', 1)
    assert waiting.recv(12) in (b'HTTP/1.1 503', b'HTTP/1.1 504')

    s.cut(3, [1], 0)
    s.brokers.start_all()
    until(lambda: listed(s))
