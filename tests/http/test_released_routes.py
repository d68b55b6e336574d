"""The last release and this build get the same data and the same requests, and must give the same responses.

The test compares the status, the headers in HEADERS, the body, what a change leaves behind, the labels of
chronik_http_requests_total, and the audit log. JSON objects may gain members, and an error may have another sentence.
A failure prints one line for each group of equal differences; `pytest -rP` also prints the allowed ones."""

import collections
import contextlib
import functools
import itertools
import json
import re
import tempfile
import time
from pathlib import Path

import pytest
import route_examples as routes
import route_variants as variants
from route_examples import NOTHING, Request
from route_host import hosting

from lib import BUILD, ROOT, releases

RELEASE = releases.LAST

# Patterns for a difference, which reads "KIND | CALLER@PORT METHOD TARGET | WHAT: RELEASED -> THIS BUILD".
OWN = r' /(admin|_topics|_queues|_sql|_page|openapi\.json)\b'
ALLOWED = {
    r' \| body\S*\.(version|chronik): "0\.1\.6" -> "[\d.]+"': 'each release names its own version',
    rf'{OWN}.* \| status: \d+ with a warning -> (400|412)$': "Chronik's own routes refuse what they ignored",
    rf'{OWN}.* \| header.chronik-warning: ".* is (ignored|repeated).* -> null$': 'the body has the error or the warning',
    r'[?&](envelope|raw)=(1|True) \| status: 400 -> 200$': 'all flags have the same spellings',
    r' /_sql/describe/(\S*/\S*)? \| status: 404 -> 400$': "a table's name is one segment of the path",
    r'^Idempotency-Key .* POST /admin/topics/\S+/records \| body.warning: .* -> absent$': 'the route honours the key',
    r'^Idempotency-Key .*/_doc\b.* \| status: 20[01] with a warning -> 400$': "NEWS: Elasticsearch's routes refuse a key",
    r' /_sql\?\S*typed=false \| status: 200 -> 400$': 'NEWS: SQL has one dialect',
    r'/dlq\.scratch\b.*\.retention\.ms: "604800000" -> "-1"$': 'NEWS: a new dead-letter topic keeps its records',
    r'/schedule/cancel \| audit of failed: added$': 'a body that names no record is audited too',
    r'//_refresh \| status: 200 -> 400$': "an index's name is not empty",
}

# NEWS gives the step for each: {option: (the release's default, this build's)}.
NEW_DEFAULTS = {
    'http.idempotency.strict': ('false', 'true'),
    'schema.logical.types': ('standard', 'all'),
    'security.inter.broker.protocol': ('PLAINTEXT', 'auto'),
    'sql.dialect': ('released', 'postgres'),
    'sql.reader.schema': ('writer', 'latest'),
    'sql.strict': ('false', 'true'),
    'ssl.truststore.strict': ('false', 'true'),
}

# The release has no such routes.
NEW_ROUTES = {
    '/admin/connections',
    '/_page/group',
    '/_page/identity/{topic}',
    '/_page/schedules/{topic}',
    *(e.pattern for e in routes.KEYS),
}
EXAMPLES = [e for e in routes.EXAMPLES if e.pattern not in NEW_ROUTES]

HEADERS = re.compile('content-type|allow|www-authenticate|retry-after|x-elastic-product|access-control-.*|chronik-.*')
SENTENCES = {'error', 'message', 'reason', 'warning', 'remedy', 'description', 'summary', 'chronik-warning'}
MEASURED = re.compile(
    r'took|.*_ms|.*bytes.*|store\.size|receipt|usable|used|port|epoch|target_epoch|member|data\.dir|log\.dirs?|audit\.log|.*_per_s|chronik'
)
RANDOM = re.compile(
    r'\d{4}-\d\d-\d\d[T ][\d:.]+Z?|\b\d{13}\b|127\.0\.0\.1:\d+'  # times and ports
    r'|\bcA[\w-]{30,}|\b[0-9a-f]{24}\b'  # cursors, and generated ids of documents
    r'|(?<![\w-])(?=[\w-]*[A-Z0-9])(?=[\w-]*[a-z0-9])(?:[\w-]{22}|[\w-]{20})(?![\w-])'  # ids in base64
)
AUDIT_PAUSE_S = 0.0025  # the audit log takes 1,000 different lines a second, and a request may write two


# ---- comparing ----


def parsed(text):
    with contextlib.suppress(ValueError):
        return json.loads(text)
    with contextlib.suppress(ValueError):
        return [json.loads(line) for line in text.splitlines()]
    return text.decode('latin-1')


def content(request, response):
    """What programs may rely on in a body."""
    if re.match('text/(html|css|javascript)|.*version=0.0.4', response.headers.get('content-type', '')):
        return bool(response.text)
    if response.text.startswith((b'# HELP', b'/* ')):  # the same for the host, which gets no headers
        return True
    if request.target in ('/admin/options', '/admin/compaction') and ('Accept', 'text/plain') in request.headers:
        return dict.fromkeys(re.findall(r'(?m)^\S+', response.text.decode()))  # the rows have paths and sizes
    if request.target.split('?')[0] == '/openapi.json' and response.status == 200:
        return {path: dict.fromkeys(methods) for path, methods in json.loads(response.text)['paths'].items()}

    body = parsed(response.text)
    if isinstance(body, dict) and isinstance(body.get('groups'), list):  # their order is that of a hash table
        body['groups'] = sorted((g for g in body['groups'] if not routes.is_of_a_view(g)), key=lambda g: g['group'])
    if isinstance(body, dict) and isinstance(body.get('links'), list):  # notes follow a change in the background
        body['links'] = [link | {'notes': []} for link in body['links']]
    if isinstance(body, dict) and isinstance(body.get('options'), list):  # a release may add options
        body['options'] = {option['name']: option for option in body['options']}
    if isinstance(body, dict) and 'times' in body:  # the console's history is sampled in the background
        body |= {name: [] for name, value in body.items() if isinstance(value, list)}
    return body


def brief(value):
    return json.dumps(value, ensure_ascii=False)[:90]


def differences(old, new, at, name=''):
    if isinstance(old, dict) and isinstance(new, dict):
        for member in old:
            if member in new:
                yield from differences(old[member], new[member], f'{at}.{member}', member)
            else:
                yield f'{at}.{member}: {brief(old[member])} -> absent'
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for pair in zip(old, new):
            yield from differences(*pair, f'{at}[]', name)
    elif not is_alike(old, new, name) and not is_new_default(old, new, at):
        yield f'{at}: {brief(old)} -> {brief(new)}'


def is_new_default(old, new, at):
    place = re.sub(r'\.(value|default)$', '', at)
    return any(place.endswith(f'.{option}') and (old, new) == values for option, values in NEW_DEFAULTS.items())


def is_alike(old, new, name):
    if {type(old), type(new)} <= {int, float}:
        return old == new or MEASURED.fullmatch(name) or min(old, new) > 1e12
    if isinstance(old, str) and isinstance(new, str) and old != new:
        is_sentence = name in SENTENCES and ' ' in old and ' ' in new
        return is_sentence or MEASURED.fullmatch(name) or RANDOM.sub('*', old) == RANDOM.sub('*', new)
    return type(old) is type(new) and old == new


def response_differences(request, old, new):
    if old.status != new.status:
        warned = ' with a warning' * ('chronik-warning' in old.headers)
        return [f'status: {old.status}{warned} -> {new.status}']

    names = [n for n in old.headers | new.headers if HEADERS.fullmatch(n) and (n in old.headers or 'chronik' not in n)]
    found = list(differences(*({n: r.headers.get(n) for n in names} for r in (old, new)), 'header'))
    if old.text != new.text:
        found += itertools.islice(differences(content(request, old), content(request, new), 'body'), 3)
    return found


def counts(node):
    text = node.send(Request('GET', '/metrics')).text.decode()
    return dict(re.findall(r'\nchronik_http_requests_total\{(.*)\} (\d+)', text))


def audit_events(path):
    """The line `end` only counts the events that came twice within a second, which depends on the machine's speed."""
    lines = [e for e in map(json.loads, Path(path).read_text(errors='replace').splitlines()) if e.get('event') != 'end']
    return {tuple(e.get(m, '') for m in ('event', 'principal', 'client', 'resource', 'action', 'name')) for e in lines}


# ---- the two nodes ----


@functools.cache
def daemons():
    return functools.partial(routes.serving, program=releases.built(RELEASE)), routes.serving


def hosts():
    released = Path(releases.built(RELEASE, 'libchronik.so'))
    return (
        functools.partial(hosting, library=released, tree=released.parents[2]),
        functools.partial(hosting, library=f'{BUILD}/libchronik.so', tree=ROOT),
    )


class Pair:
    """The release's node and this build's. The end of the `with` block fails if they have differed."""

    def __init__(self, directory, *options, starters=None, set_up=routes.set_up):
        self.directory, self.options = directory, options
        self.starters, self.set_up = starters or daemons(), set_up
        self.audits = [f'{directory}/audit-{side}' for side in ('old', 'new')]
        self.running = contextlib.ExitStack()
        self.found = []  # (kind, request, what)
        self.disputed = set()  # the methods and paths that got different statuses
        self.labels, self.excused_codes = (set(), set()), set()
        self.sent, self.next_at = 0, 0

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.nodes = []
            for start, audit in zip(self.starters, self.audits):
                data = stack.enter_context(tempfile.TemporaryDirectory(dir=self.directory))
                options = '--audit-log', audit, '--http-cors-origins', variants.LISTED_ORIGIN, *self.options
                self.nodes.append(stack.enter_context(start(data, *options)))
                self.set_up(self.nodes[-1])
            self.running = stack.pop_all()
        self.prepared = self.last = NOTHING
        return self

    def __exit__(self, failure, *_):
        with self.running:
            if not failure:
                self.note('at the end', 'snapshot', self.state_differences())
                self.stop()
                self.compare_labels()
                self.compare_audits()
        count = self.report()
        if count and not failure:
            pytest.fail(f'{count} differences from {RELEASE}', pytrace=False)

    def stop(self):
        for labels, node in zip(self.labels, self.nodes):
            labels.update(counts(node))
        self.running.close()

    def note(self, kind, r, found):
        if isinstance(r, Request):
            body = f' {r.body[:30]!r}' if kind == 'body' else ''
            r = f'{r.caller}@{r.port} {r.method} {re.sub("n{99,}", "nnn…", r.target)}{body}'
        self.found += [(kind, r, what) for what in found]

    def prepare(self, scratch):
        if self.last is routes.no_view and scratch is not self.last:  # a running view commits when it likes
            for node in self.nodes:
                self.last.reset(node)
        if self.last is routes.schedule and scratch is not self.last:  # NEWS: patterns skip scheduling topics
            for node in self.nodes:
                routes.no_topic.reset(node)
        self.last = scratch

        if scratch is not self.prepared:
            for node in self.nodes:
                scratch.reset(node)
            self.prepared = scratch

    def ask(self, kind, request, scratch=NOTHING):
        """Returns the release's response."""
        self.prepare(scratch)
        time.sleep(max(0, self.next_at - time.monotonic()))
        self.next_at = time.monotonic() + AUDIT_PAUSE_S
        self.sent += 1

        old, new = (node.send(request) for node in self.nodes)
        found = response_differences(request, old, new)
        may_have_changed = request.method not in ('GET', 'HEAD') and min(old.status, new.status) < 400
        if may_have_changed:
            self.prepared = None
            found = found or list(self.effect_differences(scratch))
        self.note(kind, request, found)

        if old.status != new.status:
            self.disputed.add((request.method, request.target.split('?')[0][:256]))
            self.excused_codes |= {old.status, new.status}
        if found and may_have_changed:
            self.get_in_step(scratch)
        return old

    def effect_differences(self, scratch):
        for request in (Request('GET', path) for path in scratch.shown_by):
            for what in response_differences(request, *(node.send(request) for node in self.nodes)):
                yield f'then {request.target} {what}'

    def state_differences(self):
        return list(differences(*map(routes.snapshot, self.nodes), 'state'))

    def get_in_step(self, scratch):
        self.prepare(scratch)
        if self.state_differences():
            self.stop()
            self.__enter__()

    def ask_good(self, e):
        """Also compares the labels under which the request is counted."""
        self.prepare(e.scratch)
        responses, labels = [], []
        for node in self.nodes:
            before = counts(node)
            responses.append(node.send(e.request()))
            labels.append(sorted(k for k, n in counts(node).items() if n != before.get(k) and '"/metrics"' not in k))
        self.prepared = None

        assert responses[0].status == e.status, f'the example is wrong: {e.request()}: {responses[0].text}'
        found = response_differences(e.request(), *responses) or self.effect_differences(e.scratch)
        self.note('good', e.request(), [*found, *differences(*labels, 'labels')])

    def compare_labels(self):
        old, new = self.labels
        for labels in sorted(old ^ new):
            if not any(f'"{code}"' in labels for code in self.excused_codes):
                self.note('at the end', labels, ['labels: lost' if labels in old else 'labels: added'])

    def compare_audits(self):
        old, new = map(audit_events, self.audits)
        failed = {('changed', *event[1:]) for event in new if event[0] in ('failed', 'unknown')}
        for event in sorted((old - new - failed) | (new - old)):
            if event[-2:] not in self.disputed:
                what = f'audit of {event[0]}: {"lost" if event in old else "added"}'
                self.note('at the end', ' '.join(event[1:])[:120], [what])

    def report(self):
        """Returns the number of differences that are not allowed."""
        groups, allowed = collections.defaultdict(dict), collections.Counter()
        for kind, request, what in self.found:
            if why := next((why for p, why in ALLOWED.items() if re.search(p, f'{kind} | {request} | {what}')), None):
                allowed[why] += 1
            else:
                place = what if re.match('status|labels|audit|header', what) else what.split(': ')[0]
                groups[place, kind][request] = what

        for (_, kind), requests in sorted(groups.items()):
            what = next(iter(requests.values()))
            print(f'{len(requests):3} x {kind} | {"; ".join(list(requests)[:4])} | {what}')
        print(f'{self.sent} requests; allowed: {dict(allowed)}')
        return sum(map(len, groups.values()))


# ---- tests ----


@pytest.mark.parametrize(
    'api',
    ['probes', 'admin', 'gateway', 'rest_proxy', 'registry', 'sql', 'elastic', 'documents', 'console', 'schedule'],
)
def test_variants(d, api):
    kinds = variants.arguments, variants.headers, variants.bodies, variants.paths, variants.methods
    with Pair(d, *routes.SECURED) as pair:
        for e in (e for e in getattr(routes, api.upper()) if e in EXAMPLES):
            pair.ask_good(e)
            for kind, request in itertools.chain(*(vary(e) for vary in kinds)):
                pair.ask(kind, request, e.scratch)


def test_callers_with_acls(d):
    with Pair(d, *routes.SECURED) as pair:
        for e in EXAMPLES:
            for kind, request in variants.callers(e, ['anonymous', 'bob']):
                pair.ask(kind, request, e.scratch)
            pair.ask('wrong key', e.request(caller='anonymous', headers=(*e.headers, ('X-API-Key', 'x'))), e.scratch)
            pair.ask('caller', e.request(caller='alice'), e.scratch)


def test_callers_of_an_open_node(d):
    with Pair(d) as pair:
        for e in EXAMPLES:
            if e.scratch not in (routes.user, routes.no_user):  # a user would close the node
                pair.ask('proxied', e.request(caller='anonymous', headers=(*e.headers, ('Via', '1.1 p'))), e.scratch)
                pair.ask('caller', e.request(caller='anonymous'), e.scratch)


def test_the_host(d):
    with Pair(d, *routes.SECURED, starters=hosts()) as pair:
        for e, caller in itertools.product(EXAMPLES, ['bob', 'key']):
            pair.ask('host', e.request(caller=caller, port='host'), e.scratch)


@pytest.mark.parametrize('callers', [['anonymous'], ['anonymous', 'bob', 'alice', 'key']], ids=['open', 'acls'])
def test_side_ports(d, callers):
    proxied = [e._replace(path=e.path.removeprefix('/_rest')) for e in routes.REST_PROXY]
    registry = [e._replace(path=e.path.removeprefix('/registry')) for e in routes.REGISTRY]
    own = {'metrics': routes.PROBES, 'registry': [routes.example('GET /'), *registry], 'rest-proxy': proxied}
    with Pair(d, *(routes.SECURED if 'bob' in callers else ())) as pair:
        for port, examples in own.items():
            for e in examples:
                for caller in callers:
                    pair.ask('port', e.request(caller=caller, port=port), e.scratch)
                for kind, request in [('method', e.request(method='OPTIONS')), *itertools.islice(variants.paths(e), 4)]:
                    pair.ask(kind, request._replace(caller=callers[-1], port=port), e.scratch)

            for e in EXAMPLES:
                if e not in examples and (e.scratch is NOTHING or e in routes.GATEWAY):
                    pair.ask('port', e.request(caller=callers[-1], port=port), e.scratch)


PREFIXES = [
    'admin',
    '_topics',
    '_queues',
    '_rest',
    '_sql',
    '_page',
    '_documents',
    '_cluster',
    '_cat',
    'registry',
    'metrics',
    'health',
    'ready',
    'openapi.json',
    'subjects',
    'topics',
]


def test_unknown_paths(d):
    targets = [f'/{prefix}{rest}' for prefix in PREFIXES for rest in ('', '/', '/no', '/_no', '/no/such/path')]
    targets += ['/', '*', '/.', '/..', '/%', '/' + 'n' * 9000, '/health?' + 'n' * 9000, '/ADMIN/topics', '/health#x']
    registry = ['', '/', '/associations', '/v1', '/schemas/no', '/subjects//versions', '/compatibility', '//subjects']
    registry += ['/contexts/' + rest for rest in ('.shop', './subjects', ':.shop:/config', 'a:b/subjects', 'shop/no')]
    targets += [f'/registry{path}' for path in registry]
    targets += ['/_documents/_documents', '/_documents/admin/topics', '/_documents/_sql', '/_documentsx/_search']
    targets += ['/docs/_update/k1', '/docs/_doc/k1/_update', '/docs/_settings', '/docs,orders/_count', '/do*/_count']
    with Pair(d, *routes.SECURED) as pair:
        for path, method in itertools.product(registry[1:], variants.METHODS):
            pair.ask('path', Request(method, path, port='registry'))
        for target in targets:
            for method in variants.METHODS:
                pair.ask('path', Request(method, target))
            for method in 'GET', 'POST':
                pair.ask('path', Request(method, target, caller='anonymous'))


def test_topics_that_are_named_like_routes(d):
    def set_up(node):
        for name in PREFIXES:
            routes.create_topic(node, name, {'cleanup.policy': 'compact'})

    lines = [('GET', rest, None) for rest in ('', '/_search', '/_count', '/_mapping', '/_doc/k1', '/_doc/0-0/value')]
    lines += [('POST', '/_search', '{}'), ('POST', '/_refresh', None), ('PUT', '/_doc/k1', '{"n":7}')]
    lines += [('POST', '/_bulk', '{"index":{"_id":"k2"}}\n{"n":8}\n'), ('DELETE', '/_doc/k0', None)]
    with Pair(d, set_up=set_up) as pair:
        for name in PREFIXES:
            for path in '/_topics/%s/records?from=start', '/_rest/topics/%s', '/_sql/describe/%s', '/admin/topics/%s':
                pair.ask('topic', Request('GET', path % name))
            for at, (method, rest, body) in itertools.product(['', '/_documents'], lines):
                pair.ask('topic', Request(method, f'{at}/{name}{rest}', body))
            pair.ask('topic', Request('DELETE', f'/{name}'))


def test_each_documented_route_has_an_example(d):
    with daemons()[0](d) as node:
        paths = node.do('GET /openapi.json')['paths']
    documented = {(method.upper(), path) for path in paths for method in paths[path]}
    assert documented and documented <= {(e.method, e.pattern) for e in routes.EXAMPLES}
