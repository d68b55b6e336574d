"""Walks all rows of the HTTP routes. No row ignores input in silence, and a refused request changes nothing.

A new row needs only its example in route_examples.py."""

import itertools
import json
import re
import subprocess

import pytest
import route_examples as routes
from route_examples import NOTHING

from lib import BUILD

FLAGS = 'flag', 'true'
SAMPLES = {'number': ('1', '2'), 'duration': ('1ms', '2ms'), **dict.fromkeys(FLAGS, ('true', 'false'))}
# Another spelling of the row before it, and the root of the registry's own port.
ALIASES = {'/{index}/_doc/', '/registry'}
OWN = re.compile(r'/(admin|_topics|_queues|_sql|_test|_page(?!/\{file\}$)|openapi\.json)(/|$)')
PICTURE = ('Sec-Fetch-Site', 'cross-site'), ('Sec-Fetch-Dest', 'image')


def example_of(row, examples):
    path = row['path'].replace('*}', '}')
    for pattern, e in itertools.product((path, '/_documents' + path), examples):
        is_page = ('Accept', 'text/html') in e.headers
        if e.pattern == pattern and (path != '/' or is_page == row['open']):
            if row['methods'] == 'OPTIONS':
                return e._replace(method='OPTIONS')
            if row['methods'] == '*' or e.method in row['methods'].split():
                return e
    return None


def all_rows():
    return list(map(json.loads, subprocess.check_output([f'{BUILD}/rows/http'], text=True).splitlines()))


@pytest.fixture(scope='module')
def rows():
    served = [row for row in all_rows() if not row['path'].startswith('/_test/')]
    found = [(row, example_of(row, routes.EXAMPLES)) for row in served if row['path'] not in ALIASES]
    assert len(found) > 100 and not [row['path'] for row, e in found if not e]
    return found


@pytest.fixture(scope='module')
def node(tmp_path_factory):
    with routes.serving(str(tmp_path_factory.mktemp('rows')), *routes.SECURED) as served:
        routes.set_up(served)
        yield served


def changing(e, name, *values):
    """The example's request, with these values for one parameter."""
    others = [p for p in e.required if not p.startswith(f'{name}=')]
    return e.request([*others, *(f'{name}={value}' for value in values)])


def with_headers(e, *headers):
    return e.request(headers=(*e.headers, *headers))


def odd_requests(row, e):
    """Yields a request, a word that its refusal or warning must have, and whether it must be refused."""
    discards = row['effect'] in ('discards', 'changes_nodes')
    is_strict, is_lenient = row['input'] == 'strict', row['input'] == 'lenient'
    takes_any = '*' in row['parameters']
    good = dict(p.split('=', 1) for p in e.required + e.optional)

    yield changing(e, 'unheard', '1'), 'unheard', is_strict or not (is_lenient or takes_any)
    for name, kind in row['parameters'].items() if not takes_any else ():
        first, second = SAMPLES.get(kind) or (good.get(name, 'a'), good.get(name, 'a') + '0')
        yield changing(e, name + 'x', first), name + 'x', not is_lenient
        if kind != 'texts':
            yield changing(e, name, first, second), name, is_strict or discards
        if kind not in ('text', 'texts'):
            yield changing(e, name, 'wrong'), name, is_strict or discards

    if not row['body']:
        yield e.request(body='{"only":1}'), 'body', is_strict or (row['effect'] == 'discards' and not is_lenient)
    if row['effect'] != 'reads':
        yield with_headers(e, ('If-Match', '"1"')), 'If-Match', is_strict or row['effect'] == 'discards'
        yield changing(e, 'dry_run', 'true'), 'dry run', True
    if row['effect'] != 'reads' and not row['idempotency_key']:
        yield with_headers(e, ('Idempotency-Key', 'once')), 'Idempotency-Key', is_strict


def assert_refused(node, row, e, cases):
    """cases: a request, its possible statuses, and a word of its error."""
    e.scratch.reset(node)
    before = row['effect'] != 'reads' and routes.snapshot(node)
    for request, statuses, word in cases:
        response = node.send(request)
        assert response.status in statuses and word in response.text.decode(), (request, response)
    assert not before or routes.snapshot(node) == before, row


def test_all_own_routes_are_strict():
    assert not [row['path'] for row in all_rows() if (row['input'] == 'strict') != bool(OWN.match(row['path']))]


def test_own_routes_name_a_mistyped_parameter_and_their_own(node, rows):
    """The same request without the mistake works, so the mistake alone has stopped a change."""
    for row, e in rows:
        if not OWN.match(row['path']) or '*' in row['parameters']:
            continue

        mistyped = next(iter(row['parameters']), 'force') + 'e'
        request = e.request([*e.required, f'{mistyped}=true'])
        words = f"no parameter '{mistyped}'", f'takes {", ".join(row["parameters"]) or "none"}'
        assert_refused(node, row, e, [(request, (400,), word) for word in words])
        assert node.send(e.request()).status == e.status, e


def test_controls_refuse_a_mistyped_parameter(d):
    controls = [row for row in all_rows() if row['path'].startswith('/_test/')]
    with routes.serving(d, '--test-controls=true') as node:
        routes.create_topic(node, 'orders')
        for row in controls:
            response = node.send(routes.Request('POST', row['path'] + '?topicc=other'))
            assert response.status == 400 and b"no parameter 'topicc'" in response.text, (row, response)

        assert controls and node.do('GET /admin/topics/orders')['partitions'][0]['end'] == 3


def test_a_read_below_admin_takes_partial(node, rows):
    for row, e in rows:
        if row['methods'] == 'GET' and row['path'].startswith('/admin/'):
            assert node.send(changing(e, 'partial', 'true')).status == e.status, e


def test_an_option_with_two_values_is_refused(node):
    assert 'only once' in node.do('POST /admin/options?log.retention.ms=1&log.retention.ms=2', may=[400])['error']


def test_a_refused_request_changes_nothing(node, rows):
    for row, e in rows:
        cases = [(request, (400, 412), word) for request, word, must in odd_requests(row, e) if must]
        hidden = (404,) if e.pattern == '/{index}' and e.method == 'GET' else ()
        if not row['open']:
            cases.append((e.request(caller='anonymous'), hidden or (401,), ''))
            cases.append((with_headers(e, *PICTURE), hidden or (403,), ''))
        if row['resource'] or (row['effect'] != 'reads' and not row['open'] and not row['path'].endswith('_bulk')):
            cases.append((e.request(caller='bob'), (403,), ''))
        if row['title'] != 'Monitoring':
            cases.append((e.request(port='metrics'), (404,), 'metrics.port'))
        assert_refused(node, row, e, cases)


def test_ignored_input_gets_a_warning(node, rows):
    for row, e in rows:
        e.scratch.reset(node)
        good = node.send(e.request())
        assert good.status == e.status and 'chronik-warning' not in good.headers, (e, good)
        assert good.headers['cross-origin-resource-policy'] == 'same-origin'

        for request, word, must_be_refused in odd_requests(row, e):
            if not must_be_refused:
                response = node.send(request)
                told = response.headers.get('chronik-warning', response.text.decode() * (response.status >= 400))
                assert word in told, (request, response)


def test_a_flag_that_says_no_is_like_none(node, rows):
    def outcome(e, request):
        e.scratch.reset(node)
        status = node.send(request).status
        state = {} if e.scratch in (NOTHING, routes.queue) else routes.snapshot(node)
        state.pop('/admin/topics/_schemas', None)  # each reset of a subject appends to it
        return status, state

    for row, e in rows:
        for name, kind in row['parameters'].items():
            if kind in FLAGS:
                assert outcome(e, changing(e, name, 'false')) == outcome(e, changing(e, name)), (row['path'], name)


def test_a_warning_is_one_line(node):
    response = node.send(routes.Request('GET', '/health?a%0D%0ASet-Cookie:%20b=1&' + 'n' * 60 + '&m' * 500))
    assert response.status == 200 and 'set-cookie' not in response.headers
    assert "'a??Set-Cookie: b'" in response.headers['chronik-warning']


def test_a_schemas_unknown_member_gets_a_warning(node):
    body = json.dumps({'schema': '{"type":"string"}', 'schematype': 'JSON', 'schemaTagsToAdd': None})
    response = node.send(routes.Request('POST', '/registry/subjects/typo/versions', body))
    assert response.status == 200 and "'schematype'" in response.headers['chronik-warning']


def test_a_long_groups_name_is_not_called_missing(node):
    assert node.send(routes.Request('DELETE', '/admin/groups/' + 'g' * 256)).status == 414


def test_a_link_from_another_site_opens(node):
    link = ('Sec-Fetch-Site', 'cross-site'), ('Sec-Fetch-Dest', 'document')
    assert node.send(routes.Request('GET', '/orders/_count', headers=link)).status == 200


def test_parameters_count_in_any_place(node):
    options = node.do('GET /admin/options?partial&prefix=log.retention.')
    assert options and all(name.startswith('log.retention.') for name in options)
    assert 'single node' in node.do('POST /admin/nodes?force&remove=3', may=[409])['error']
    assert 'give one of' in node.do('POST /admin/nodes?rebalance&remove=3', may=[400])['error']


def test_a_plus_in_a_path_is_a_plus(node):
    for name in 'a b', 'a+b':
        routes.create_group(node, name)
    node.do('DELETE /admin/groups/a+b')
    assert {g['group'] for g in node.do('GET /admin/groups')['groups']} & {'a b', 'a+b'} == {'a b'}


def test_a_commit_creates_a_group_only_if_asked(node):
    def status(**more):
        body = json.dumps(routes.offsets(1) | more)
        return node.send(routes.Request('POST', '/admin/groups/fresh/offsets', body)).status

    assert status(member='gone') == status(generation=1) == 400
    assert status(member='gone', generation=1) == 409
    assert [status(), status(create=True), status()] == [404, 200, 200]


def test_too_many_new_partitions_get_429(node):
    def status(method, path, body):
        return node.send(routes.Request(method, path, json.dumps(body), caller='alice')).status

    node.do('PATCH /admin/quotas', {'user': 'alice', 'controller_mutation_rate': 1})
    assert status('POST', '/admin/topics', {'topic': 'wide', 'partitions': 100}) == 201
    assert status('POST', '/admin/topics', {'topic': 'next'}) == 429
    assert status('PUT', '/next', {}) == 429
    assert status('POST', '/_topics/next/records', 7) == 429
