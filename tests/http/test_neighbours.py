"""The HTTP server beside other programs: Node's parser llhttp, nginx in front of it, and the last release's clients."""

import gzip
import json
import random
import shutil
import subprocess

import pytest
from plain import Client, request

from lib import BUILD, Daemon, clean_env, nginx, raw, releases
from lib.secured import RIGHTS, basic, connect, metric

SAMPLES = [
    request('GET /a?b=c', Accept='*/*'),
    request('POST /a', b'GET /b HTTP/1.1\r\n\r\n'),
    request('HEAD http://h/a', b''),
    request('PUT /a', b'3\r\nabc\r\n0A;x=y\r\n0\r\n\r\nGET /\r\n0\r\nSum: 1\r\n\r\n', Transfer_Encoding='chunked'),
    request('POST /a', b'abc', Connection='Upgrade', Upgrade='h2c'),
    request('GET /a', b'0\r\n\r\n', Expect='100-continue', Connection='keep-alive'),
]
PIECES = [
    b'\r',
    b'\n',
    b'\r\n',
    b' ',
    b'\t',
    b'\0',
    b'\x0b',
    b'\xa0',
    b':',
    b';',
    b',',
    b'"',
    b'0',
    b'1',
    b'f',
    b'-',
    b'+',
    b'0x',
    b'chunked',
    b'0\r\n\r\n',
    b'Content-Length: 2\r\n',
    b'Transfer-Encoding: chunked\r\n',
    b'Transfer-Encoding: identity\r\n',
    b'Content_Length: 2\r\n',
    b'HTTP/1.0',
]
LLHTTP = """
const {HTTPParser} = require('_http_common'), parser = new HTTPParser();
function end(bytes) {
  let done = false, body = 0;
  parser.initialize(HTTPParser.REQUEST, {});
  parser[HTTPParser.kOnHeaders] = parser[HTTPParser.kOnHeadersComplete] = () => 0;
  parser[HTTPParser.kOnBody] = (data, start, length) => { body += length ?? data.length; };
  parser[HTTPParser.kOnMessageComplete] = () => { done = true; };
  for (let at = 0; at < bytes.length; at++) {
    const result = parser.execute(bytes.subarray(at, at + 1));
    if (done) return `${at + 1} ${body}`;
    if (result instanceof Error) return 'refused';
  }
  return 'incomplete';
}
console.log(require('fs').readFileSync(0, 'latin1').trim().split('\\n').map(line => end(Buffer.from(line, 'hex'))).join('\\n'));
"""


def spoil(rng, data):
    for _ in range(rng.randint(1, 3)):
        line_starts = [at + 1 for at, byte in enumerate(data) if byte == 10]
        at = rng.choice(line_starts) if line_starts and rng.random() < 0.3 else rng.randrange(len(data))
        data = data[:at] + rng.choice([b'', *PIECES]) + data[at + rng.choice((0, 0, 1, 2)) :]
    return data


def test_a_kept_request_ends_where_llhttp_ends_it(d):
    """llhttp may also refuse it, since it knows only some methods and characters. A proxy passes nothing on then."""
    if not shutil.which('node'):
        pytest.skip('node is missing')
    rng = random.Random(1)
    cases = [data + SAMPLES[0] for data in SAMPLES + [spoil(rng, rng.choice(SAMPLES)) for _ in range(30000)]]

    def ends(*command):
        return subprocess.run(
            command, input=''.join(f'{data.hex()}\n' for data in cases), stdout=subprocess.PIPE, text=True, check=True
        ).stdout.splitlines()

    kept = [
        row
        for row in zip(cases, ends(f'{BUILD}/http/prog_request_end'), ends('node', '-e', LLHTTP), strict=True)
        if row[1] != '-'
    ]
    assert all(
        data.startswith(sample) and ours == theirs for sample, (data, ours, theirs) in zip(SAMPLES, kept, strict=False)
    ), kept[: len(SAMPLES)]
    differing = [(data, ours, theirs) for data, ours, theirs in kept if theirs not in (ours, 'refused')]
    assert not differing, differing[:5]
    assert sum(ours == theirs for _, ours, theirs in kept) > len(cases) / 10


def test_two_users_share_a_connection_of_nginx(d):
    with Daemon(f'{d}/data', *RIGHTS, '--shards', '2') as b:
        alice = connect(b, 'alice')
        assert alice.create_topic('t') == 0 and alice.produce('t', raw.batch([b'x'])) == (0, 0)
        upstream = f'upstream chronik {{ server {b.addresses["http"]}; keepalive 1; }}'
        proxy = 'location / { proxy_pass http://chronik; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_request_buffering off; }'
        hidden = request('DELETE /admin/topics/t', **basic('alice'))
        with nginx.serving(f'{d}/nginx', proxy, upstream) as (at, _), Client(at) as first, Client(at) as second:
            accepted = metric(b, 'chronik_http_accepted_connections_total', basic('alice'))
            for _ in range(20):
                assert (
                    json.loads(
                        first.ask(
                            'POST /t/_count',
                            b'1\r\n{\r\n1\r\n}\r\n0\r\n\r\n',
                            Transfer_Encoding='chunked',
                            **basic('alice'),
                        ).text
                    )['count']
                    == 1
                )
                assert second.ask('GET /t/_count').status == 401
                assert second.ask('GET /health', hidden).status == 200
                assert (
                    json.loads(
                        first.ask(
                            'POST /t/_count', gzip.compress(b'{}'), Content_Encoding='gzip', **basic('alice')
                        ).text
                    )['count']
                    == 1
                )
                assert second.ask('DELETE /admin/topics/t', hidden, **basic('bob')).status == 403
                assert second.ask('POST /t/_count', hidden, **basic('alice', 'wrong')).status == 401
            assert (
                metric(b, 'chronik_http_accepted_connections_total', basic('alice')) == accepted + 2
            )  # nginx's, and this one
        assert alice.read_all('t') == [b'x']


def test_the_clients_of_a_bare_nginx_are_not_this_machine(d):
    asked = (
        ('GET /t/_search', None),
        ('POST /_sql', {'query': 'select 1'}),
        ('GET /registry/subjects', None),
        ('GET /admin/topics', None),
    )
    with Daemon(f'{d}/data') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0
        with (
            nginx.serving(f'{d}/nginx', f'location / {{ proxy_pass http://{b.addresses["http"]}; }}') as (at, _),
            Client(at) as stranger,
        ):
            assert [stranger.ask(*one).status for one in asked] == [403, 403, 403, 401]
            assert [stranger.ask(f'{method} /_topics/t/records').status for method in ('GET', 'POST')] == [403, 403]
        for one in asked:
            with Client(b.addresses['http']) as script:
                assert script.send(request(*one).replace(b'HTTP/1.1', b'HTTP/1.0')).answer().status == 200, one


def test_the_released_programs_end_without_a_pause(d):
    """They read until the connection ends, so a kept one would make them wait for two minutes."""
    with Daemon(f'{d}/data', '--admin-api-key', 'secret', '--shards', '2') as b:
        env = clean_env(
            CHRONIK_BOOTSTRAP_SERVERS=b.kafka,
            CHRONIK_ADMIN_API_KEY='secret',
            CHRONIK_HTTP_PORT=b.addresses['http'].split(':')[1],
        )

        def run(program, *argv):
            return subprocess.run(
                [releases.built(releases.LAST, f'bin/{program}'), *argv],
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                text=True,
                timeout=60,
                check=True,
            ).stdout

        with open(f'{d}/s.avsc', 'w') as f:
            f.write('"long"')
        run('chronik-ctl', 'topic', 'create', 't')
        run('chronik-ctl', 'produce', 't', 'declined card')
        run('chronik-ctl', 'schema', 'add', 's-value', f'{d}/s.avsc')
        assert 'long' in run('chronik-ctl', 'schema', 'get', 's-value') and run('chronik-ctl', 'cluster', 'status')
        assert 'declined card' in run('chronikd', 'search', 'declined') and '1' in run(
            'chronikd', 'sql', 'SELECT count(*) FROM t'
        )
        assert run('chronikd', 'cluster', 'status')
