"""A media type or a coding with the weight 0 is one that the client refuses. Each text type names its charset."""

import urllib.request

from lib import PATIENCE_S, Daemon, raw
from lib.asking import need_sql
from lib.web import url


def test_a_weight_of_zero(d):
    need_sql()
    with Daemon(d) as broker:
        assert raw.Connection(broker.kafka).create_topic('t', replication=-1) == 0
        for path, body, header, name, result in [
            ('/_topics/t/records', None, 'Accept', 'text/event-stream', 'Content-Type'),
            ('/_sql', b'{"query":"SELECT 1"}', 'Accept', 'text/csv', 'Content-Type'),
            ('/', None, 'Accept', 'text/html', 'Content-Type'),
            ('/', None, 'Accept-Encoding', 'gzip', 'Content-Encoding'),
        ]:
            for value, is_accepted in [
                (name, True),
                (f'other;q=0, {name};q=0.01', True),
                (f'{name};q=0', False),
                (f'{name}; a=b ; Q=0.000 , other', False),
            ]:
                headers = {'Content-Type': 'application/json', 'Accept': 'text/html', header: value}
                request = urllib.request.Request(url(broker, path), body, headers)
                with urllib.request.urlopen(request, timeout=PATIENCE_S) as response:
                    assert (name in response.headers.get(result, '')) == is_accepted, (path, value)
                    if response.headers.get_content_maintype() == 'text':
                        assert response.headers.get_content_charset() == 'utf-8', path
