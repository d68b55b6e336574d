"""A node without logins serves a closed mirror through no interface."""

import json

from lib import links, raw, security, until
from lib.web import ask

SECRET = 'confidential'
READS = (
    ('GET /_topics/t/records?from=start', None),
    ('GET /t/_search?q=' + SECRET, None),
    ('GET /_search?q=' + SECRET, None),
    ('GET /t/_doc/k', None),
    ('POST /_sql', {'query': 'SELECT _value FROM t'}),
    ('POST /_queues/q/take?topic=t&wait=1s', None),
)
VIEW = {'query': 'CREATE MATERIALIZED VIEW v AS SELECT _value AS copy FROM t'}


def test_anonymous_clients_read_a_mirror_only_once_it_is_opened(d):
    def shows(request, body):
        return SECRET in json.dumps(ask(b, request, {}, body)[1])

    guarded = '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS'
    with links.other_side(f'{d}/old', *guarded) as source:
        c = raw.Connection(source.kafka)
        assert c.create_topic('t') == 0
        assert c.produce('t', raw.batch([json.dumps({'text': SECRET}).encode()], key=b'k'))[0] == 0

        flags = f'--link-old-bootstrap-servers={source.kafka}', '--link-old-follow=t'
        with links.other_side(f'{d}/new', *flags) as b, open(f'{d}/new/admin.key') as key:
            link = links.Link(b, 'old', {'X-API-Key': key.read().strip()})
            link.caught_up('t', {0: 1})
            assert [request for request, body in READS if shows(request, body)] == []
            assert ask(b, 'POST /_sql', {}, VIEW)[0] in (401, 403)

            link.set(accept='open:t')
            for request, body in READS:
                until(lambda request=request, body=body: shows(request, body), f'{request} stays closed')
