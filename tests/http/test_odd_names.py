"""A name in a path addresses only the thing of that name, directly and behind the proxies of chronik-http(7).

Each test creates a thing for each of NAMES, with its number as a mark. It then reads, changes and deletes them one by one."""

import contextlib
import json
import re
from urllib.parse import quote

import pytest
import route_examples as routes
from route_examples import Node, Request

from lib import caddy, manual, nginx

# Beside an odd name stand the names that a wrong decoding would make of it.
NAMES = [
    'a+b',
    'a b',
    'x/../y',
    'x/./y',
    'x//y',
    'x%2Fy',
    'x/y',
    'y/',
    'y?z',
    'y#z',
    'y;z',
    'y&z=1',
    'y\\z',
    '%79',
    'y',
]
NAMES += ['..', '.', '%2F', '//', '/', '%', '?', '#', ';', 'grüße', '日本', 'x/../../topics/orders', 'x/../../../y']
PROXIES = {'nginx': (nginx, 'proxy_pass'), 'caddy': (caddy, 'reverse_proxy')}


def recipe(proxy):
    (found,) = [text for text in manual.examples('chronik-http.7', 'Behind a proxy') if PROXIES[proxy][1] in text]
    return found


class Proxied(Node):
    def send(self, r):
        return super().send(r._replace(target='/chronik' + r.target))


@pytest.fixture
def node(d):
    with routes.serving(f'{d}/data') as node:
        routes.create_topic(node, 'orders')
        node.do('POST /admin/topics/orders/records', {'records': [{'value': 'v'}] * 2 * len(NAMES)})
        yield node
        node.do('GET /admin/topics/orders')


@pytest.fixture(params=['direct', *PROXIES])
def front(request, d, node):
    """The node as the client reaches it."""
    if request.param == 'direct':
        yield node
        return
    directives = recipe(request.param).replace('127.0.0.1:6092', node.addresses['http'])
    with (
        PROXIES[request.param][0].serving(f'{d}/proxy', directives) as (address, _),
        contextlib.closing(Proxied({'http': address}, node.values['key'])) as proxied,
    ):
        yield proxied


def escaped(name):
    """Unescaped, the names . and .. are steps in a path (RFC 3986, 5.2.4)."""
    return quote(name, '') if name.strip('.') else name.replace('.', '%2E')


@pytest.fixture(params=['escaped', 'literal'])
def names(request):
    """Each thing's number, its name, and that name in a path. RFC 3986 lets a client leave some signs unescaped."""
    if request.param == 'escaped':
        return [(n, name, escaped(name)) for n, name in enumerate(NAMES)]
    return [(n, name, quote(name, '+;&=')) for n, name in enumerate(['a+b', 'a b', 'y;z', 'y&z=1', 'y'])]


def delete_each(front, path, names, listed):
    left = {name for _, name, _ in names}
    assert set(listed()) == left
    for _, name, spelled in names:
        front.do('DELETE ' + path % spelled)
        left.remove(name)
        assert set(listed()) == left, name


def groups(node):
    return {group['group'] for group in node.do('GET /admin/groups')['groups']}


def test_groups(node, front, names):
    for n, name, _ in names:
        routes.create_group(node, name, n)

    for n, name, spelled in names:
        shown = front.do(f'GET /admin/groups/{spelled}')
        assert (shown['group'], shown['partitions'][0]['offset']) == (name, n)
        assert front.do(f'GET /_page/groups/{spelled}')['group'] == name
        front.do(f'POST /admin/groups/{spelled}/offsets', routes.offsets(n + len(names)))

    for n, name, _ in names:
        assert node.do(f'GET /admin/groups/{escaped(name)}')['partitions'][0]['offset'] == n + len(names), name
    delete_each(front, '/admin/groups/%s', names, lambda: groups(node))


@pytest.mark.parametrize('steps', [4, 9], ids=['the prefix', 'the root'])
def test_a_name_that_would_lead_above(node, front, steps):
    """nginx refuses a path that leads above the root, whatever its configuration is."""
    name = 'x/' + '../' * steps + 'admin/groups/y'
    for group in name, 'y':
        routes.create_group(node, group)

    response = front.send(Request('DELETE', f'/admin/groups/{escaped(name)}'))
    is_refused = steps == 9 and 'nginx' in response.headers.get('server', '')
    assert (response.status, groups(node)) == ((400, {name, 'y'}) if is_refused else (200, {'y'}))


def test_queues(node, front, names):
    for _, name, spelled in names:
        before = groups(node)
        (job,) = front.do(f'POST /_queues/{spelled}/take?topic=orders&wait=20s')['jobs']
        assert (groups(node) - before, job['offset']) == ({name}, 0)
        assert front.do(f'POST /_queues/{spelled}/ack', job['receipt'])['acknowledged'] == 1  # only its group takes it


def test_users(node, front, names):
    for _, name, _ in names:
        node.do('POST /admin/users', {'user': name, 'password': 'secret'})
    delete_each(front, '/admin/users/%s', names, lambda: node.do('GET /admin/users')['users'])


def test_subjects(node, front, names):
    for n, name, spelled in names:
        at = f'/registry/subjects/{spelled}'
        fixed = {'type': 'fixed', 'name': 'F', 'size': n + 1}
        schema = {'schema': json.dumps(fixed)}
        front.do(f'POST {at}/versions', schema)

        assert front.do(f'POST {at}', schema)['subject'] == front.do(f'GET {at}/versions/1')['subject'] == name
        assert front.do(f'GET {at}/versions') == [1] and front.do(f'GET {at}/versions/1/referencedby') == []
        assert front.do(f'GET {at}/versions/1/schema') == fixed
        for versions in 'versions', 'versions/1':
            assert front.do(f'POST /registry/compatibility/subjects/{spelled}/{versions}', schema)['is_compatible']

        for setting, member, value in ('config', 'compatibility', 'FULL'), ('mode', 'mode', 'READONLY'):
            path, direct = f'/registry/{setting}/{spelled}', f'GET /registry/{setting}/{escaped(name)}'
            front.do(f'PUT {path}', {member: value})
            assert value in node.do(direct).values() and front.do(f'GET {path}') == node.do(direct), name
            assert value not in node.do(f'GET /registry/{setting}').values(), name
            front.do(f'DELETE {path}')
            assert value not in node.do(direct, may=[404]).values(), name

    delete_each(front, '/registry/subjects/%s/versions/1', names, lambda: node.do('GET /registry/subjects'))
    delete_each(
        front, '/registry/subjects/%s?permanent=true', names, lambda: node.do('GET /registry/subjects?deleted=true')
    )


@pytest.mark.parametrize('index', ['/docs', '/_documents/docs'], ids=['records', 'documents'])
def test_documents(node, front, names, index):
    def stored():
        hits = node.do('GET /_documents/docs/_search?size=100')['hits']['hits']
        return {hit['_id']: hit['_source']['n'] for hit in hits}

    node.do('PUT /_documents/docs')
    for method, added in ('POST', 100), ('PUT', 0):
        for n, _, spelled in names:
            front.do(f'{method} {index}/_doc/{spelled}', {'n': n + added})
        assert stored() == {name: n + added for n, name, _ in names}

    for _, name, spelled in names:
        source = front.do(f'GET {index}/_doc/{spelled}')['_source']
        assert source.get('key') == name or source == {'n': stored()[name]}
    delete_each(front, index + '/_doc/%s', names, stored)


def test_a_query_passes_unchanged(node, front):
    for name in NAMES:
        front.do(f'POST /_topics/keys/records?partition=0&key={escaped(name)}', 'v')
    assert [record['key'] for record in node.do('GET /_topics/keys/records?from=start')['records']] == NAMES


@pytest.mark.parametrize('front', PROXIES, indirect=True)
def test_the_clients_of_a_proxy_are_not_this_machine(node, front):
    lines = 'GET /admin/topics', 'GET /orders/_search', 'GET /_topics/orders/records', 'GET /_sql/tables'
    requests = [Request(*line.split(), caller='anonymous') for line in lines]
    requests.append(Request('POST', '/_topics/orders/records', 'v', caller='anonymous'))
    for request in requests:
        assert node.send(request).status == 200
        for header in ('Host', 'localhost'), ('X-Forwarded-For', ''), ('Connection', 'X-Forwarded-For'):
            assert front.send(request._replace(headers=(header,))).status in (401, 403), (request, header)


def test_nginx_waits_longer_than_any_request(node):
    minutes = int(re.search(r'proxy_read_timeout (\d+)m;', recipe('nginx'))[1])
    for method, target in (
        ('GET', '/_topics/orders/records?from=start&wait=%ds'),
        ('POST', '/_queues/workers/take?topic=orders&wait=%ds'),
        ('GET', '/_sql?query=SELECT+1&timeout_secs=%d'),
    ):
        assert [node.send(Request(method, target % seconds)).status for seconds in (120, 60 * minutes)] == [200, 400]
