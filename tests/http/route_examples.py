"""A good request for each HTTP route, the data that these requests need, and a snapshot of a node's state.

with serving(d, *SECURED) as node:
    set_up(node)
    for example in EXAMPLES:
        example.scratch.reset(node)
        assert node.send(example.request()).status == example.status

Reading examples use the data of set_up(). Changing examples use their Scratch, so they can run in any order."""

import contextlib
import functools
import json
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

import plain

from lib import Daemon, scheduled, secured, security, until
from lib.programs import CHRONIKD
from lib.relay import reserve

SECURED = (*secured.USERS, '--authorizer-class-name', security.AUTHORIZER)  # alice gets all permissions, and bob none
MAPPING = {'properties': {'m': {'type': 'long'}}}
DUE_MS = scheduled.now_ms() + 24 * scheduled.HOUR_MS
SCHEMA = {'schema': '"int"'}


class Request(NamedTuple):
    """<NAME> in the target, the body or a header stands for node.values[NAME]."""

    method: str
    target: str
    body: str | None = None
    headers: tuple = ()  # of pairs
    caller: str = 'key'  # or anonymous, or a user's name
    port: str = 'http'


def text_of(body):
    return body if body is None or isinstance(body, str) else json.dumps(body)


class Node:
    """Sends targets byte for byte, on one kept connection for each port."""

    def __init__(self, addresses, key):
        self.addresses, self.values, self.clients = dict(addresses), {'key': key}, {}

    def fill(self, text):
        if text and '<' in text:
            for name, value in self.values.items():
                text = text.replace(f'<{name}>', value)
        return text

    def send(self, r):
        login = {'key': {'X-API-Key': '<key>'}, 'anonymous': {}}.get(r.caller, secured.basic(r.caller))
        headers = {name: self.fill(value) for name, value in (*login.items(), *r.headers)}
        body = None if r.body is None else self.fill(r.body).encode()
        data = plain.request(f'{r.method} {self.fill(r.target)}', body, **headers)

        client = self.clients.pop(r.port, None)
        if not client or client.has_ended():
            client = plain.Client(self.addresses[r.port])
        response = client.send(data).whole_answer(r.method)
        assert response, f'no response to {r}'

        if response.headers.get('connection') == 'close':
            client.close()
        else:
            self.clients[r.port] = client
        return response

    def do(self, line, body=None, may=()):
        """Sends 'GET /path' with the key, and returns the JSON. `may` lists the refusals that are no failure."""
        response = self.send(Request(*line.split(), text_of(body)))
        assert response.status < 300 or response.status in may, (line, response.status, response.text)
        return json.loads(response.text)

    def close(self):
        while self.clients:
            self.clients.popitem()[1].close()


@contextlib.contextmanager
def serving(directory, *options, program=CHRONIKD):
    """A single node with the ports http, metrics, registry and rest-proxy."""
    ports = [f'--{name}-port=0' for name in ('http', 'metrics', 'schema-registry', 'rest-proxy')]
    command = [program, 'start', '--data-dir', directory, '--bind', '127.0.0.1', *ports]
    with Daemon(directory, *link_options(), *options, command=command) as daemon:
        with contextlib.closing(Node(daemon.addresses, Path(directory, 'admin.key').read_text().strip())) as node:
            yield node
        assert daemon.stop() == 0, daemon.logged()


# ---- the data ----


@functools.cache
def closed_port():
    return reserve()


def link_options():
    """The links old and scratch, whose other side is down."""
    address = f'127.0.0.1:{closed_port().getsockname()[1]}'
    return '--link-old-bootstrap-servers', address, '--link-scratch-bootstrap-servers', address


def acl(user, resource, name):
    return {'principal': f'User:{user}', 'operation': 'ALL', 'resource': resource, 'name': name}


def offsets(offset):
    return {'offsets': [{'topic': 'orders', 'partition': 0, 'offset': offset}]}


def create_topic(node, name, config=None, **fields):
    records = [{'key': f'k{n}', 'value': json.dumps({'n': n, 'text': f'word {n}'}), **fields} for n in range(3)]
    node.do('POST /admin/topics', {'topic': name, 'partitions': 1, 'config': config or {}})
    node.do(f'POST /admin/topics/{name}/records', {'records': records})


def create_group(node, name, offset=1):
    user = 'alice' if node.send(Request('GET', '/metrics', caller='anonymous')).status == 401 else None
    with contextlib.closing(security.connect(node.addresses['kafka'], user)) as connection:
        until(lambda: connection.commit(name, 'orders', offset) is None, f'{name} cannot commit')


def set_up(node):
    if node.do('GET /admin/acls')['enforced']:
        resources = ('topic', '*'), ('group', '*'), ('cluster', 'kafka-cluster')
        node.do('PATCH /admin/acls', {'add': [acl('alice', *resource) for resource in resources]})
    node.do('PATCH /admin/quotas', {'user': 'dave', 'producer_byte_rate': 1000000})

    create_topic(node, 'orders')
    create_topic(node, 'docs', {'cleanup.policy': 'compact'})
    create_topic(node, 'gone')
    node.do('DELETE /admin/topics/gone')
    create_group(node, 'billing')

    for subject in 'prices-value', 'stock-value', 'gone-value', ':.shop:prices-value':
        node.do(f'POST /registry/subjects/{subject}/versions', SCHEMA)
    node.do('POST /registry/subjects/prices-value/versions', {'schema': '"long"'})
    node.do('DELETE /registry/subjects/gone-value')
    node.values['guid'] = node.do('GET /registry/subjects/prices-value/versions/1')['guid']


def is_of_a_view(item):
    """A view creates its group in the background, under a random name."""
    return item.get('group', '').startswith('__view.')


def snapshot(node):
    """All that a request can change, by the path that shows it. It has no times and no random ids."""
    state = {}

    def read(path, may=()):
        state[path] = node.do(f'GET {path}', may=may)
        return state[path]

    def read_list(path, member, name):
        state[path] = sorted(item[name] for item in node.do(f'GET {path}')[member] if not is_of_a_view(item))
        return [quote(each, '') for each in state[path]]

    for topic in read_list('/admin/topics', 'topics', 'topic'):  # a view is a topic, with its statement as an option
        read(f'/admin/topics/{topic}')
    read_list('/admin/deleted-topics', 'topics', 'topic')
    for group in read_list('/admin/groups', 'groups', 'group'):
        path = f'/admin/groups/{group}'  # without its members, which leave by themselves
        state[path] = [[p['topic'], p['partition'], p['offset']] for p in read(path)['partitions'] if p['offset'] > 0]
    state['/admin/links'] = {link['link']: link['options'] for link in node.do('GET /admin/links')['links']}

    for path in '/admin/options', '/admin/users', '/admin/acls', '/admin/quotas', '/registry/config', '/registry/mode':
        read(path)
    read('/registry/schemas?subjectPrefix=:*:')
    for subject in read('/registry/subjects?deleted=true&subjectPrefix=:*:'):
        for path in '/registry/subjects/%s/versions?deleted=true', '/registry/config/%s', '/registry/mode/%s':
            read(path % quote(subject, ''), may=[404])
    return state


class Scratch(NamedTuple):
    """The thing that an example changes."""

    reset: Callable = lambda node: None  # prepares it for the example, from any state
    shown_by: tuple = ()  # the paths that show the change


def scratch(*shown_by):
    return lambda reset: Scratch(reset, shown_by)


@scratch('/admin/topics/scratch', '/_topics/scratch/records?from=start', '/admin/deleted-topics?topic=scratch')
def no_topic(node):
    node.do('DELETE /admin/topics/scratch?purge=true', may=[404])
    node.do('DELETE /admin/deleted-topics/scratch', may=[404])

    if node.values.pop('due', None):  # a scheduling topic's name is not auto-created until another topic has had it
        create_topic(node, 'scratch')
        node.do('DELETE /admin/topics/scratch?purge=true')


@scratch(*no_topic.shown_by)
def topic(node):
    no_topic.reset(node)
    create_topic(node, 'scratch')
    node.values['id'] = node.do('GET /admin/topics/scratch/deletion')['id']


@scratch(*no_topic.shown_by)
def deleted_topic(node):
    topic.reset(node)
    node.do('DELETE /admin/topics/scratch')


@scratch('/admin/topics/scratch/schedule?limit=0', '/admin/topics/scratch/partitions')
def schedule(node):
    no_topic.reset(node)
    node.values['due'] = str(DUE_MS)
    create_topic(node, 'scratch', {'schedule.target': 'orders'}, timestamp=DUE_MS)


@scratch('/scratch/_mapping', '/scratch/_count', '/scratch/_doc/k1')
def index(node):
    no_topic.reset(node)
    node.do('PUT /_documents/scratch', {'mappings': MAPPING})
    node.do('PUT /_documents/scratch/_doc/k1', {'n': 1})


@scratch('/admin/groups/scratch')
def group(node):
    create_group(node, 'scratch')


@scratch('/admin/topics/dlq.scratch')
def queue(node):
    node.values['queue'] = str(int(node.values.get('queue', 0)) + 1)  # a group with a locked job cannot be deleted
    node.do('DELETE /admin/topics/dlq.scratch?purge=true', may=[404])


@scratch('/admin/groups/workers<queue>')
def job(node):
    queue.reset(node)
    node.values['receipt'] = node.do('POST /_queues/workers<queue>/take?topic=orders&wait=20s')['jobs'][0]['receipt']


@scratch('/admin/links/scratch')
def link(node):
    node.do('PATCH /admin/links/scratch', {'options': {'forward': 'first'}})


@scratch('/admin/users')
def no_user(node):
    node.do('DELETE /admin/users/scratch', may=[404])


@scratch('/admin/users')
def user(node):
    node.do('POST /admin/users', {'user': 'scratch', 'password': 'secret'})


@scratch('/admin/acls')
def no_acl(node):
    node.do('PATCH /admin/acls', {'remove': [acl('scratch', 'topic', 'orders')]}, may=[404, 409])


@scratch('/admin/quotas')
def no_quota(node):
    node.do('PATCH /admin/quotas', {'user': 'scratch', 'producer_byte_rate': None})


@scratch('/admin/options?prefix=log.retention.ms')
def no_option(node):
    node.do('POST /admin/options?log.retention.ms=')


@scratch('/_sql/tables')
def no_view(node):
    node.do('POST /_sql', 'DROP MATERIALIZED VIEW IF EXISTS totals')
    node.do('DELETE /admin/deleted-topics/totals', may=[404])


@scratch(
    '/registry/subjects',
    '/registry/subjects?deleted=true',
    '/registry/config/scratch',
    '/registry/mode/scratch',
    '/registry/config',
    '/registry/mode',
)
def no_subject(node):
    node.do('PUT /registry/mode', {'mode': 'READWRITE'})
    node.do('PUT /registry/config', {'compatibility': 'BACKWARD_TRANSITIVE'})
    for path in (
        '/registry/mode/%s',
        '/registry/config/%s',
        '/registry/subjects/%s',
        '/registry/subjects/%s?permanent=true',
    ):
        node.do('DELETE ' + path % 'scratch', may=[404])


@scratch(*no_subject.shown_by)
def subject(node):
    no_subject.reset(node)
    node.do('POST /registry/subjects/scratch/versions', SCHEMA)
    node.do('PUT /registry/config/scratch', {'compatibility': 'FULL'})
    node.do('PUT /registry/mode/scratch', {'mode': 'READWRITE'})


@scratch()
def idle(node):
    until(lambda: node.do('GET /admin/erase')['state'] != 'running', 'the erasure does not end')
    until(lambda: not node.do('GET /admin/compaction')['running'], 'the compaction does not end')


# ---- the examples ----


class Example(NamedTuple):
    method: str
    pattern: str
    path: str
    required: tuple  # parameters, as NAME=VALUE
    optional: tuple  # likewise; each is well-formed beside the required ones
    body: str | None
    headers: tuple
    scratch: Scratch
    status: int  # with the key and the required parameters, on a single node without an object store

    def request(self, parameters=None, path=None, **others):
        query = '&'.join(self.required if parameters is None else parameters)
        target = (path or self.path) + (query and f'?{query}')
        return Request(self.method, target, self.body, self.headers)._replace(**others)


NOTHING = Scratch()
NAMES = {'version': 1, 'id': 1, 'guid': '<guid>', 'partition': 0, 'table': 'orders', 'context': '.shop'}
READ = {'topic': 'orders', 'index': 'docs', 'group': 'billing', 'link': 'old', 'subject': 'prices-value'}
CHANGED = dict.fromkeys([*READ, 'user'], 'scratch')


def example(line, optional='', body=None, on=NOTHING, status=200, headers=(), **names):
    """line: 'METHOD PATTERN REQUIRED…'."""
    method, pattern, *required = line.split()
    path = pattern.format_map(NAMES | (READ if on is NOTHING else CHANGED) | names)
    return Example(method, pattern, path, tuple(required), tuple(optional.split()), text_of(body), headers, on, status)


PROBES = [example(f'GET {path}') for path in ('/health', '/ready', '/ready/caught-up', '/metrics', '/openapi.json')]

PARTIAL = 'partial=true'
ADMIN = [
    example('GET /admin/status', 'partitions=unwell'),
    example('GET /admin/check'),
    example('GET /admin/may-stop'),
    example('GET /admin/health'),
    example('POST /admin/nodes remove=4', 'force=true accept-loss=true', status=409),
    *(example(f'POST /admin/nodes {change}=4', status=409) for change in ('add', 'replace', 'cancel')),
    *(example(f'POST /admin/nodes {change}=true', status=409) for change in ('rebalance', 'upgrade')),
    example('POST /admin/shrink nodes=1'),
    example('POST /admin/recover lost=2,3', 'yes=true empty=true accept-loss=true', status=409),
    example('POST /admin/add-node', body={'node_id': 4}, status=409),
    example('POST /admin/remove-node', body={'node_id': 4}, status=409),
    example('POST /admin/rebalance', status=409),
    example('GET /admin/topics', PARTIAL),
    example('POST /admin/topics', body={'topic': 'scratch', 'partitions': 2}, on=no_topic, status=201),
    example('GET /admin/topics/{topic}', PARTIAL),
    example('PATCH /admin/topics/{topic}', body={'partitions': 2, 'config': {'retention.ms': '-1'}}, on=topic),
    example('DELETE /admin/topics/{topic}', 'purge=true id=<id>', on=topic),
    example('GET /admin/topics/{topic}/deletion', PARTIAL),
    example('GET /admin/topics/{topic}/expiry', f'retention.ms=1 retention.bytes=1 cleanup.policy=compact {PARTIAL}'),
    example('GET /admin/topics/{topic}/partitions', f'at=1 {PARTIAL}'),
    example('GET /admin/topics/{topic}/options'),
    example('POST /admin/topics/{topic}/records', body={'records': [{'key': 'k', 'value': 'v'}]}, on=topic),
    example('POST /admin/topics/{topic}/encode', body={'id': 1, 'json': '7'}),
    example('POST /admin/topics/{topic}/trim', 'id=<id>', {'offsets': [{'partition': 0, 'offset': 1}]}, topic),
    example('GET /admin/deleted-topics', f'topic=gone {PARTIAL}'),
    example('DELETE /admin/deleted-topics/{topic}', 'id=<id>', on=deleted_topic),
    example('POST /admin/deleted-topics/{topic}/restore', body={'config': {'retention.ms': '-1'}}, on=deleted_topic),
    example('GET /admin/groups', PARTIAL),
    example('GET /admin/groups/{group}', PARTIAL),
    example('DELETE /admin/groups/{group}', on=group),
    example('POST /admin/groups/{group}/offsets', body=offsets(2), on=group),
    example('GET /admin/links', 'topics=orders'),
    example('GET /admin/links/{link}', 'topics=orders'),
    example('PATCH /admin/links/{link}', body={'options': {'forward': 'second'}}, on=link),
    example('DELETE /admin/links/{link}', 'topics=orders force=true', on=link),
    example('POST /admin/links/{link}/skip', body={'topics': 'orders'}, on=link, status=404),
    example('POST /admin/links/{link}/reset', body={'topics': 'orders', 'to': 'earliest'}, on=link, status=404),
    example('POST /admin/links/{link}/promote', body={'topics': 'orders'}, on=link, status=400),
    example('GET /admin/clients'),
    example(
        'GET /admin/connections',
        'node=1 ip=127.0.0.1 listener=none user=none client-id=none text=none sort=age reverse=true limit=5',
    ),
    example('GET /admin/users'),
    example('DELETE /admin/users/{user}', on=user),
    example('POST /admin/users', body={'user': 'scratch', 'password': 'secret'}, on=no_user, status=201),
    example('GET /admin/acls'),
    example('PATCH /admin/acls', body={'add': [acl('scratch', 'topic', 'orders')]}, on=no_acl),
    example('GET /admin/acls/check principal=User:alice operation=READ resource=topic name=orders', 'host=127.0.0.1'),
    example('GET /admin/quotas'),
    example('PATCH /admin/quotas', body={'user': 'scratch', 'producer_byte_rate': 1000}, on=no_quota),
    example('GET /admin/options', 'prefix=log.retention.'),
    example('POST /admin/options log.retention.ms=864000000', on=no_option),
    example('GET /admin/backup'),
    example('POST /admin/backup', status=409),
    example('GET /admin/compaction', f'nodes=all {PARTIAL}'),
    example('POST /admin/compaction', f'nodes=all {PARTIAL}', on=idle, status=202),
    example('GET /admin/erase'),
    example('POST /admin/erase', on=idle, status=202),
]

PRODUCE = (
    'key=k partition=0 header=a:b copy.header=X-Id idempotency.header=X-Id envelope=true raw=true schema=1 message=M'
)
TAKE = 'limit=2 wait=1ms from=start dead.letters=dlq.scratch raw=true'
GATEWAY = [
    example('POST /_topics/{topic}/records', PRODUCE, {'value': 7}, topic, headers=(('X-Id', '7'),)),
    example('GET /_topics/{topic}/records from=start', 'partition=0 limit=1 wait=1ms raw=true'),
    example('POST /_queues/{group}/take topic=orders', TAKE, on=queue, group='workers<queue>'),
    example('POST /_queues/{group}/ack outcome=release', 'delay=1h', '<receipt>', job, group='workers<queue>'),
]

V2 = (('Content-Type', 'application/vnd.kafka.json.v2+json'),)
REST_PROXY = [
    example('GET /_rest/topics'),
    example('GET /_rest/topics/{topic}'),
    example('POST /_rest/topics/{topic}', '', {'records': [{'value': 7}]}, topic, headers=V2),
    example('POST /_rest/topics/{topic}/partitions/{partition}', '', {'records': [{'value': 7}]}, topic, headers=V2),
]

PAGED = 'deleted=true offset=1 limit=1'
VERSION = '/subjects/{subject}/versions/{version}'
REGISTRY = [
    example('GET /registry/v1/metadata/id'),
    example('GET /registry/contexts', 'offset=1 limit=1'),
    example('GET /registry/contexts/{context}/subjects'),
    example('GET /registry/contexts/{context}' + VERSION),
    example('GET /registry/subjects', f'subjectPrefix=prices deletedOnly=true {PAGED}'),
    example('POST /registry/subjects/{subject}', 'normalize=true deleted=true format=resolved', SCHEMA),
    example('DELETE /registry/subjects/{subject}', 'permanent=false', on=subject),
    example('GET /registry/subjects/{subject}/versions', f'deletedOnly=true {PAGED}'),
    example('POST /registry/subjects/{subject}/versions', 'normalize=true', SCHEMA, no_subject),
    example(f'GET /registry{VERSION}', 'deleted=true format=resolved'),
    example(f'DELETE /registry{VERSION}', 'permanent=false', on=subject),
    example(f'GET /registry{VERSION}/schema', 'deleted=true format=resolved'),
    example(f'GET /registry{VERSION}/referencedby', 'offset=1 limit=1'),
    example('GET /registry/schemas', f'subjectPrefix=prices latestOnly=true {PAGED}'),
    example('GET /registry/schemas/types'),
    example('GET /registry/schemas/ids/{id}', 'subject=prices-value fetchMaxId=true format=resolved'),
    example('GET /registry/schemas/ids/{id}/schema', 'subject=prices-value format=resolved'),
    example('GET /registry/schemas/ids/{id}/subjects', f'subject=prices-value {PAGED}'),
    example('GET /registry/schemas/ids/{id}/versions', f'subject=prices-value {PAGED}'),
    example('GET /registry/schemas/guids/{guid}', 'format=resolved'),
    example('GET /registry/schemas/guids/{guid}/ids'),
    example(
        'POST /registry/compatibility/subjects/{subject}/versions',
        'verbose=true normalize=true',
        {'schema': '"string"'},
    ),
    example(f'POST /registry/compatibility{VERSION}', 'verbose=true normalize=true', {'schema': '"string"'}),
    example('GET /registry/config'),
    example('PUT /registry/config', body={'compatibility': 'NONE'}, on=subject),
    example('DELETE /registry/config', on=subject),
    example('GET /registry/config/{subject} defaultToGlobal=true'),
    example('PUT /registry/config/{subject}', body={'compatibility': 'NONE'}, on=subject),
    example('DELETE /registry/config/{subject}', on=subject),
    example('GET /registry/mode'),
    example('PUT /registry/mode force=true', body={'mode': 'IMPORT'}, on=subject),
    example('DELETE /registry/mode', on=subject),
    example('GET /registry/mode/{subject} defaultToGlobal=true'),
    example('PUT /registry/mode/{subject} force=true', body={'mode': 'IMPORT'}, on=subject),
    example('DELETE /registry/mode/{subject}', on=subject),
]

SELECT = 'SELECT n FROM orders ORDER BY n'
STATEMENT = 'format=csv dialect=postgres typed=true exact=true params=[] limit=1 timeout_secs=60'
SQL = [
    example('POST /_sql', STATEMENT, {'query': SELECT}),
    example('POST /_sql', body='CREATE MATERIALIZED VIEW totals AS SELECT n FROM orders WHERE n > 9', on=no_view),
    example(f'GET /_sql query={quote(SELECT)}', STATEMENT),
    example('POST /_sql/explain', 'dialect=postgres', {'query': SELECT}),
    example('GET /_sql/tables'),
    example('GET /_sql/describe/{table}'),
]

SEARCH = (
    'q=n:1 size=1 from=1 sort=n:desc _source=n df=text default_operator=AND track_total_hits=true timeout=60s '
    'ignore_unavailable=true rest_total_hits_as_int=true decode=false filter_path=hits.total'
)
QUERY = {'query': {'term': {'n': 1}}}
SEARCHES = '{"index":"docs"}\n{"size":1}\n'
BULK = '{"index":{"_index":"scratch","_id":"k1"}}\n{"n":2}\n'
WRITE = 'refresh=true timeout=60s'


def elastic(at):
    yield example(f'GET {at or "/"}', 'filter_path=version.number')
    yield example(f'GET {at}/_cluster/health', 'wait_for_status=green timeout=1s')
    yield example(f'GET {at}/_cat/indices', 'format=json v=true')
    one = at + '/{index}'

    yield example(f'GET {one}/_search', SEARCH)
    yield example(f'GET {at}/_search size=0')
    yield example(f'GET {one}/_doc/_search')
    for path in at, one, f'{one}/_doc':
        yield example(f'POST {path}/_search', body={**QUERY, 'size': 0})
        for method in 'GET', 'POST':
            yield example(f'{method} {path}/_count', 'q=n:1')
            yield example(f'{method} {path}/_msearch', 'typed_keys=true', SEARCHES)
        yield example(f'POST {path}/_bulk', WRITE if path == at else '', BULK, index)
        yield example(f'PUT {path}/_bulk', '', BULK, index)
    for path in at, one:
        yield example(f'GET {path}/_mapping')
        for method in 'GET', 'POST':
            yield example(f'{method} {path}/_field_caps fields=n')
            yield example(f'{method} {path}/_refresh')

    yield example(f'GET {one}')
    yield example(f'PUT {one}', 'timeout=60s', {'mappings': MAPPING}, no_topic)
    yield example(f'DELETE {one}', 'timeout=60s', on=index)
    yield example(f'GET {one}/_doc/{{id}}', '_source=n', id='k1')
    yield example(f'GET {one}/_doc/{{id}}/value', index='orders', id='0-1')
    yield example(f'POST {one}/_doc', '', {'n': 2}, index, 201)
    yield example(f'POST {one}/_doc/{{id}}', '', {'n': 2}, index, 201, id='k1')
    yield example(f'PUT {one}/_doc/{{id}}', WRITE, {'n': 2}, index, 201, id='k1')
    yield example(f'DELETE {one}/_doc/{{id}}', WRITE, on=index, id='k1')


ELASTIC = list(elastic(''))
DOCUMENTS = [
    *elastic('/_documents'),
    example('GET /_documents/{index}/_settings'),
    example('PUT /_documents/{index}/_mapping', body=MAPPING, on=index),
    example('POST /_documents/{index}/_mapping', body=MAPPING, on=index),
]

FROM_PAGE = (('X-Chronik-Page', '/'),)
CONSOLE = [
    example('GET /', headers=(('Accept', 'text/html'),)),
    example('GET /_page/{file}', file='dom.js'),
    example('GET /_page/{file}', file='parts.css'),
    example('GET /_page/topics', f'filter=ord size=1 bytes=true all=true {PARTIAL}'),
    example('GET /_page/history topic=orders', 'group=billing'),
    example('GET /_page/groups', f'topic=orders partition=0 members=true {PARTIAL}'),
    example('GET /_page/groups/{group}', f'filter=ord size=1 {PARTIAL}'),
    example('GET /_page/group group=billing', f'filter=ord size=1 {PARTIAL}'),
    example('GET /_page/identity/{topic}'),
    example('GET /_page/schedules/{topic}'),
    example('GET /_page/node'),
    example('GET /_page/rights', 'topic=orders group=billing'),
    example('POST /_page/login', headers=FROM_PAGE),
    example('POST /_page/logout', headers=FROM_PAGE),
]

# The coordinator refuses these, so they leave no member behind.
RETRY_LOCK = [
    example('POST /_page/lock/{group}/join', on=job, status=409, group='workers<queue>'),
    example('POST /_page/lock/{group}/sync member=gone generation=1', on=group, status=409),
    example('POST /_page/lock/{group}/heartbeat member=gone generation=1', on=group, status=409),
    example('POST /_page/lock/{group}/leave member=gone', on=group, status=409),
]

SCHEDULE = [
    example('GET /admin/topics/{topic}/schedule', 'limit=1', status=400),
    example('POST /admin/topics/{topic}/schedule/cancel', body={'offset': 1}, on=schedule),
    example('POST /admin/topics/{topic}/schedule/trim', on=schedule),
]

# The group keeps no order, so these change nothing.
KEYS = [
    example('GET /admin/groups/{group}/keys', f'key=k topic=orders {PARTIAL}', status=404),
    example('POST /admin/groups/{group}/keys/retry', body={}, on=job, status=409, group='workers<queue>'),
    example('POST /admin/groups/{group}/keys/skip', body={'key': 'k'}, on=job, status=409, group='workers<queue>'),
]

# An erasure goes on in the background, so it comes last.
EXAMPLES = [
    *SCHEDULE,
    *KEYS,
    *RETRY_LOCK,
    *PROBES,
    *CONSOLE,
    *SQL,
    *ELASTIC,
    *DOCUMENTS,
    *REGISTRY,
    *REST_PROXY,
    *GATEWAY,
    *ADMIN,
]
