"""Other ways to write an example's request, most of them wrong. Each function yields a kind and a request."""

from route_examples import EXAMPLES, NOTHING

METHODS = 'GET', 'HEAD', 'OPTIONS', 'POST', 'PUT', 'PATCH', 'DELETE', 'TRACE'
LISTED_ORIGIN = 'https://shop.example'
VALUES = {'empty': '=', 'bare': '', 'false': '=false', 'wrong value': '=wrong', 'negative': '=-1'}


def arguments(e):
    for extra in (
        'unknown=1',
        'pretty',
        '_=1&partial=true',
        'dry_run=true',
        'dry_run=false',
        '&',
        'partitions=3&version=1',
    ):
        yield 'unknown', e.request([*e.required, extra])

    every = e.required + e.optional
    if len(every) > 1:
        yield 'all parameters', e.request(every)
        yield 'reordered', e.request(every[::-1])

    for good in every:
        name, value = good.split('=', 1)
        others = [p for p in e.required if p != good]
        unequal = name + '=' + {'true': 'false', 'false': 'true'}.get(value, value + '0')

        yield ('missing', e.request(others)) if good in e.required else ('good', e.request([*others, good]))
        yield 'reordered', e.request(['pretty', good, *others])
        yield 'repeated', e.request([*others, good, good])
        yield 'conflicting', e.request([*others, good, unequal])
        yield 'conflicting', e.request([*others, unequal, good])
        for kind, ending in VALUES.items():
            yield kind, e.request([*others, name + ending])
        if value in ('true', 'false'):
            for spelling in '1', 'True', 'yes':
                yield 'spelling', e.request([*others, f'{name}={spelling}'])
        elif value[0] != '<':
            yield 'escaped value', e.request([*others, f'{name}={escaped(value)}'])


def methods(e):
    """A method that has its own example is left to that."""
    siblings = [other for other in EXAMPLES if other.pattern == e.pattern]
    if e.method == 'GET':
        yield 'method', e.request(method='HEAD')
    if e == siblings[0]:
        taken = {other.method for other in siblings}
        yield from (('method', e.request(method=method, body=None)) for method in METHODS if method not in taken)


def escaped(text):
    return f'%{ord(text[0]):02X}{text[1:]}'


def paths(e):
    yield 'last slash', e.request(path=e.path + '/')
    yield 'double slash', e.request(path='/' + e.path)
    yield 'double slash', e.request(path='//'.join(e.path.rsplit('/', 1)))
    yield 'longer path', e.request(path=e.path + '/more')

    parts = e.path.split('/')
    for i, (part, pattern) in enumerate(zip(parts, e.pattern.split('/'))):
        names = {}
        if pattern.startswith('{') and part[0] != '<':
            names = {'escaped name': escaped(part), 'long name': 'n' * 1100, 'NUL': part + '%00', 'no name': ''}
            names |= {'plus': 'a+b', 'wrong escape': '%zz', 'escaped slash': 'a%2Fb'}
            if e.pattern.endswith('/take'):  # the release would create another group; see test_odd_names.py
                del names['plus']
            if e.scratch is NOTHING or e.method == 'DELETE':
                names['absent name'] = 'absent'
        elif part and part[0] != '<' and i == len(parts) - 1:
            names = {'escaped word': escaped(part)}
        for kind, name in names.items():
            yield kind, e.request(path='/'.join([*parts[:i], name, *parts[i + 1 :]]))


def bodies(e):
    yield 'body', e.request(body='{"unknown":1}')
    if e.method != 'GET':
        yield from (('body', e.request(body=body)) for body in ('', '{}', '[]', '{"cut":'))
    if e.body:
        yield 'byte order mark', e.request(body='\ufeff' + e.body)
    if e.body and e.body[0] == '{':
        yield 'unknown member', e.request(body='{"unknown":1,' + e.body[1:])
        yield 'wrong member', e.request(body=e.body.split(':')[0] + ':true}')


def headers(e):
    added = [('Origin', LISTED_ORIGIN), ('Origin', 'https://other.example'), ('Accept', 'text/plain')]
    if e.method != 'GET':
        added += [('Idempotency-Key', 'once'), ('If-Match', '"1"'), ('Sec-Fetch-Site', 'cross-site')]
    for header in added:
        yield header[0], e.request(headers=(*e.headers, header))
    yield 'preflight', e.request(method='OPTIONS', body=None, headers=(added[0],), caller='anonymous')


def callers(e, names):
    """A request that is wrong twice shows the order of the checks."""
    for name in names:
        yield 'caller', e.request(caller=name)
        yield 'caller, unknown', e.request([*e.required, 'unknown=1'], caller=name)
        yield 'caller, method', e.request(method='TRACE', body=None, caller=name)
