"""_bulk on a full disk: each kind of client is told to send again, and the recipes of chronik-http(7) lose no line."""

import contextlib
import json
import os
import pathlib
import re
import sys
import time

from curl import curl
from shippers import rsyslog, running

from lib import Daemon, bare, manual, raw, until
from lib.members import KEY
from lib.programs import faulty_disk
from lib.waiting import PATIENCE_S

ADMIN = ('-H', f'X-API-Key: {KEY[1]}')
ITEM = '{"index":{}}\n{"message":"%s"}\n'


@contextlib.contextmanager
def node(d):
    with Daemon(f'{d}/data', *KEY, '--wal-rotation-size=1MB', '--wal-budget-bytes=256MB', env=faulty_disk(d)) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('logs', 1, -1) == c.create_topic('filler', 1, -1) == 0
        yield broker


@contextlib.contextmanager
def full(d, broker):
    """Meanwhile the log has no room even for a small record."""
    pathlib.Path(d, 'disk.filled').touch()
    for size in 100000, 3000, 100, 0:
        while curl(broker, '/filler/_bulk', *ADMIN, data=ITEM % ('x' * size)).status == 200:
            pass
    yield
    os.unlink(f'{d}/disk.filled')


def recipe(name, broker):
    """The manual's example, with this node's address."""
    text = manual.examples('chronik-http.7', name)[0].rstrip()
    return re.sub(r', .(http://)?node2:6092.', '', text).replace('node1:6092', broker.addresses['http'])


def refusals(broker):
    """How many requests to /_bulk have got 429."""
    found = re.search(r'route="/_bulk",status="429"\} (\d+)', curl(broker, '/metrics').text.decode())
    return int(found[1]) if found else 0


def messages(broker):
    return [json.loads(value)['message'] for value in raw.Connection(broker.kafka).read_all('logs')]


def test_each_route_says_that_nothing_is_stored(d):
    with node(d) as broker:
        with full(d, broker):
            for agent, status in (
                ('curl', 429),
                ('syslog-ng 3.38.1/libcurl 7.88.1', 429),
                ('elasticsearch-js/8.15.0 (linux)', 200),
            ):
                a = curl(broker, '/logs/_bulk', *ADMIN, '-A', agent, data=ITEM % 'a' + '{"index":{}}\n[]\n')
                first, second = (item['index'] for item in a.body['items'])
                assert (a.status, first['status'], second['status']) == (status, 429, 400) and 'disk is full' in first[
                    'error'
                ]['reason'], a
                assert status == 200 or (a.body['error'] == first['error'] and a.headers['retry-after'] == '1'), a
            a = curl(broker, '/_topics/logs/records', *ADMIN, data='hello')
            assert a.status == 503 and b'disk is full' in a.text and b'unknown' not in a.text, a
            a = curl(
                broker,
                '/_rest/topics/logs',
                *ADMIN,
                '-H',
                'Content-Type: application/vnd.kafka.json.v2+json',
                data={'records': [{'value': 1}]},
            )
            assert a.status == 503 and b'disk is full' in a.text and b'stored or not' not in a.text, a
            health = curl(broker, '/_cluster/health', *ADMIN).body
            assert (health['status'], health['node_status']) == ('red', 'full'), health
            assert [curl(broker, path, '-X', 'OPTIONS').status for path in ('/', '/ready', '/health')] == [
                503,
                503,
                200,
            ]
        until(lambda: curl(broker, '/logs/_bulk', *ADMIN, data=ITEM % 'b').status == 200, 'the disk stays full')
        until(lambda: curl(broker, '/_cluster/health', *ADMIN).body['status'] == 'green', 'the colour stays')
        assert curl(broker, '/', '-X', 'OPTIONS').status == 200 and messages(broker) == ['b']


def test_only_a_client_that_reads_no_items_repeats_stored_ones(d):
    """The log's last file has room for the small item, and not for all of the large ones."""
    body = '{"index":{"_index":"filler"}}\n{}\n' + ITEM % ('x' * 900000) * 10
    with node(d) as broker:
        for agent, status in ('curl', 200), ('syslog-ng 3.38.1', 429):
            until(
                lambda: curl(broker, '/logs/_bulk', *ADMIN, data=ITEM % ('x' * 900000)).status == 200,
                'the disk stays full',
            )
            pathlib.Path(d, 'disk.filled').touch()
            a = curl(broker, '/logs/_bulk', *ADMIN, '-A', agent, data=body)
            os.unlink(f'{d}/disk.filled')
            assert (a.status, {item['index']['status'] for item in a.body['items']}) == (status, {201, 429}), (agent, a)


def test_the_recipe_for_python(d):
    """The lines together are above the limit of one request."""
    env = {**os.environ, 'PYTHONPATH': bare.pypi('elasticsearch==8.15.1')}
    lines = "[f'{n} ' + 'x' * 40000 for n in range(500)]"
    with node(d) as broker, contextlib.ExitStack() as stack:
        with full(d, broker):
            helper = stack.enter_context(
                running(
                    [sys.executable, '-c', f'key, lines = {KEY[1]!r}, {lines}\n{recipe("Python", broker)}'], env=env
                )
            )
            until(lambda: refusals(broker) > 4 or helper.poll() is not None, 'the helper does not ask again')
        assert helper.wait(timeout=2 * PATIENCE_S) == 0
        assert sorted(int(m.split()[0]) for m in messages(broker)) == list(range(500))


def test_the_recipe_for_rsyslog(d):
    """The queue has its default size here, so the lines exceed it."""
    folder = pathlib.Path(d, 'rsyslog')
    folder.mkdir()
    lines = [f'line {n} {"x" * 300}' for n in range(3000)]
    (folder / 'lines').write_text(''.join(f'{line}\n' for line in lines[:100]))
    with node(d) as broker, contextlib.ExitStack() as stack:
        action = (
            recipe('rsyslog', broker)
            .replace('KEY', KEY[1])
            .replace('/var/log', str(folder))
            .replace('queue.size="100000"', '')
        )
        (folder / 'conf').write_text(
            f'global(workDirectory="{folder}") module(load="imfile") input(type="imfile" file="{folder}/lines" tag="test")\n{action}'
        )
        stack.enter_context(rsyslog(folder))
        until(lambda: len(messages(broker)) == 100, 'rsyslog stores nothing')
        with full(d, broker):
            began = time.monotonic()
            with open(folder / 'lines', 'a') as file:
                file.writelines(f'{line}\n' for line in lines[100:])
            until(lambda: refusals(broker) >= 10, 'rsyslog does not ask again')
            assert time.monotonic() - began > 4, 'rsyslog asks again without a pause'
        until(
            lambda: set(lines) <= set(messages(broker)), lambda: f'LOST {len(set(lines) - set(messages(broker)))} lines'
        )
        assert not (folder / 'chronik-refused').exists()
