"""Rows that were read ahead end with their permission."""

import contextlib
import http.client
import json

import pytest
from port import PORT, Session

from lib import PATIENCE_S, Daemon, raw
from lib.secured import RIGHTS, basic, change_acl, connect


@pytest.fixture
def b(d):
    with Daemon(d, *RIGHTS, *PORT) as broker:
        c = connect(broker, 'alice')
        assert c.create_topic('t', replication=-1) == 0 and c.produce('t', raw.batch([b'x'] * 100))[0] == 0
        change_acl(broker, 'add', 'bob', 'READ', 't')
        yield broker


def test_a_cursor(b):
    """One has all its rows at hand, and the other has most of them in a scratch file."""
    with contextlib.closing(Session(b, 'bob')) as s:
        for name, size in ('small', 1), ('large', 10000):
            s.rows(f'DECLARE {name} CURSOR WITH HOLD FOR SELECT repeat(_value, {size}) FROM t')
            assert len(s.rows(f'FETCH 1 FROM {name}')) == 1

        change_acl(b, 'remove', 'bob', 'READ', 't')
        for name in 'small', 'large':
            answer = s.ask(f'FETCH ALL FROM {name}')
            assert len(answer.rows) == 0 and answer.error[0] == '42501'


def test_a_stream(b):
    """Its 50 MB are more than the sockets hold, and rest on a single fetch."""
    with contextlib.closing(http.client.HTTPConnection(b.addresses['http'], timeout=PATIENCE_S)) as c:
        asked = {'query': 'SELECT repeat(_value, 500000) FROM t', 'format': 'csv'}
        c.request('POST', '/_sql', json.dumps(asked), {**basic('bob'), 'User-Agent': 'test'})
        response = c.getresponse()
        assert response.status == 200, response.read()

        change_acl(b, 'remove', 'bob', 'READ', 't')
        with pytest.raises(http.client.IncompleteRead) as cut:
            response.read()
        assert len(cut.value.partial) < 40000000 and b'permission READ' in cut.value.partial[-200:]
