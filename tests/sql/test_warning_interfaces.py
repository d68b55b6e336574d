"""Each warning of an operation, through each interface that offers the operation. The same call on a sound topic has no warning.

A new warning gets a row in WARNINGS, and a new interface a row in INTERFACES. The console sends no timestamps."""

import contextlib
import ctypes
import functools
import itertools
import json
import os
import subprocess
import tempfile
import urllib.parse
from collections.abc import Callable
from typing import NamedTuple

import pytest
from port import PORT, Session

from lib import Daemon, links, raw, until, views
from lib.asking import fill, sql
from lib.browser import Browser, need_chromium
from lib.ctl import CTL, environment
from lib.ctl_repairs import open_transaction
from lib.embedded import chronik
from lib.secured import ask

KEY = {'X-API-Key': links.KEY}


def create(b, topic, value=b'{"n":1}', key='k', **options):
    fill(raw.Connection(b.kafka), topic, [(key, value, views.now_ms())], **options)


def hold(b, topic):
    create(b, topic)
    open_transaction(b.kafka, topic, topic)


def pause_mirror(b, topic):
    link = links.Link(b, 'old')
    link.caught_up(topic, {0: 1})
    link.set(paused='true')
    until(lambda: sql(b, f'SELECT n FROM {topic}', KEY).body['warnings'], 'the mirror passes for complete')


def register(b, subject, *fields):
    schema = {'type': 'record', 'name': 'r', 'fields': [{'name': name, 'type': 'int', 'default': 7} for name in fields]}
    response = ask(b, f'POST /registry/subjects/{subject}/versions', KEY, {'schema': json.dumps(schema)})
    assert response.status == 200, response
    return b'\0' + json.loads(response.body)['id'].to_bytes(4, 'big')


def cut_avro(b, topic):
    create(b, topic, register(b, f'{topic}-value', 'n') + b'\xff')


def add_field(b, topic):
    create(
        b, topic, register(b, f'{topic}-value', 'm') + b'\2', **{'sql.columns': 'n int', 'sql.reader.schema': 'writer'}
    )
    register(b, f'{topic}-value', 'm', 'n')


def swap_fields(b, topic):
    register(b, topic, 'm', 'n')
    register(b, topic, 'n', 'm')
    create(b, topic, b'\2\4', **{'value.schema': topic})


def mix_keys(b, topic):
    fill(raw.Connection(b.kafka), topic, [(key, b'{}', views.now_ms()) for key in ('{"id":1}', '2')])


def arrive_late(b, view):
    record = {'ms': views.now_ms() - 60000}
    create(b, 'events', record)
    views.create(b, view, "SELECT count(*) AS n FROM tumble(events, ms, '1s') GROUP BY window_end", who=KEY)
    until(lambda: views.sql(b, statement(view), KEY))
    views.send(raw.Connection(b.kafka), 'events', record)
    until(lambda: sql(b, statement(view), KEY).body['warnings'], 'the view counts no late record')


class Cause(NamedTuple):
    words: str
    operations: str
    provoke: Callable
    statement: str = 'SELECT n FROM {}'


WARNINGS = {  # by their topics
    'held': Cause("open transaction hides the newest records of 'held'", 'select search get read', hold),
    'mirror': Cause("'mirror' is a copy that may lack records", 'select search get', pause_mirror),
    'undecoded': Cause('are not decoded', 'select search', cut_avro, 'SELECT _decoded_value FROM {}'),
    'evolved': Cause('were read with the older schema', 'select', add_field),
    'swapped': Cause('differ in their encoding', 'select search', swap_fields),
    'keyed': Cause(
        'values of another format',
        'select',
        mix_keys,
        "SELECT count(*) FROM {} WHERE _key = '1'",
    ),
    'late': Cause('has dropped late records', 'select', arrive_late),
    'sound': Cause('', 'select search get read', create),
}


def statement(topic):
    return WARNINGS[topic].statement.format(topic)


# Each interface returns its warnings as a list.


def http(request):
    def call(b, topic):
        response = ask(b, request.format(topic), KEY)
        assert response.status == 200, response
        return [*response.body.get('_chronik', {}).get('notes', []), *filter(None, [response.body.get('warning')])]

    return call


def streamed(b, topic):
    return list(map(json.loads, sql(b, statement(topic), KEY, format='csv').headers.get_all('Chronik-Warning', [])))


def port(b, topic):
    with contextlib.closing(Session(b, 'key', links.KEY)) as session:
        answer = session.ask(statement(topic))
    assert not answer.error
    return answer.warnings


def ctl(*words):
    def call(b, topic):
        env = environment(b.kafka, CHRONIK_ADMIN_API_KEY=links.KEY, CHRONIK_HTTP_PORT=b.addresses['http'].split(':')[1])
        argv = [CTL, *(word.format(topic, statement=statement(topic)) for word in words)]
        done = subprocess.run(argv, input='', text=True, capture_output=True, env=env, timeout=120, check=False)
        assert done.returncode == 0, done.stderr
        return done.stderr.splitlines()

    return call


def library(function, arguments):
    def call(b, topic):
        lib, queue, event = ctypes.CDLL(os.environ['LIBCHRONIK']), ctypes.c_void_p(), ctypes.c_void_p()
        lib.chronik_event_warning.restype = ctypes.c_char_p
        given = [a.encode() if isinstance(a, str) else a for a in arguments(topic)]
        with chronik.Node(b.directory, shared=True) as node:
            assert lib.chronik_queue_new(None, ctypes.byref(queue)) == 0
            assert getattr(lib, function)(ctypes.cast(node._handle(), ctypes.c_void_p), *given, queue, None) == 0
            lib.chronik_queue_poll(queue, 120_000, ctypes.byref(event))
            assert event and lib.chronik_event_error(event) == 0

            found = list(
                itertools.takewhile(
                    bool, (lib.chronik_event_warning(event, ctypes.c_size_t(n)) for n in itertools.count())
                )
            )
            lib.chronik_event_free(event)
            lib.chronik_queue_free(queue)
        return [text.decode() for text in found]

    return call


def console(address, result, warnings):
    def call(b, topic):
        with contextlib.closing(b.browser().page()) as page:
            page.open(f'http://{b.addresses["http"]}/#keys')
            page.log_in('', links.KEY)
            place = address.format(topic, statement=urllib.parse.quote(statement(topic)))
            page.run(f'import("./_page/router.js").then(m => m.navigate({json.dumps(place)}))')
            page.until(f'!!document.querySelector("{result}")')
            return page.run(f'[...document.querySelectorAll("{warnings}")].map(e => e.innerText)')

    return call


INTERFACES = {
    'select': {
        'http': lambda b, topic: sql(b, statement(topic), KEY).body['warnings'],
        'http_csv': streamed,
        'port': port,
        'ctl': ctl('sql', '--csv', '{statement}'),
        'library': library('chronik_sql', lambda t: (statement(t), None, ctypes.c_size_t(0), 120_000)),
        'console': console('#sql/{statement}', 'table th', 'p.warning'),
    },
    'search': {
        'http': http('GET /{}/_search?q=k'),
        'http_count': http('GET /{}/_count?q=k'),
        'http_documents': http('GET /_documents/{}/_search?q=k'),
        'ctl': ctl('search', '-t', '{}', '--since', '1h', 'k'),
        'library': library('chronik_search', lambda t: (t, 'k')),
        'console': console('#?q=k&in={}', '#list .rows .val', '#list p.warn'),
    },
    'get': {'http': http('GET /{}/_doc/k'), 'ctl': ctl('get', '{}', 'k')},
    'read': {
        'http': http('GET /_topics/{}/records?from=start'),
        'ctl': ctl('consume', '{}', '--json'),
        'ctl_group': ctl('consume', '{}', '--group', '{}'),
        'library': library('chronik_fetch', lambda t: (t, 0, ctypes.c_int64(0), None)),
    },
}


@pytest.fixture(scope='module')
def b():
    with contextlib.ExitStack() as stack:
        d = stack.enter_context(tempfile.TemporaryDirectory())
        source = stack.enter_context(links.other_side(f'{d}/source'))
        create(source, 'mirror')
        options = *PORT, '--shared=serve', '--group-initial-rebalance-delay-ms=0'
        broker = stack.enter_context(Daemon(f'{d}/data', *options, *links.flags('old', source.kafka, follow='mirror')))
        broker.directory = f'{d}/data'
        broker.browser = functools.cache(lambda: need_chromium() or stack.enter_context(Browser()))
        broker.provoke = functools.cache(lambda topic: WARNINGS[topic].provoke(broker, topic))
        yield broker


@pytest.mark.parametrize(
    ('topic', 'operation', 'interface'),
    [(topic, o, i) for topic, w in WARNINGS.items() for o in w.operations.split() for i in INTERFACES[o]],
)
def test_a_warning_is_shown_once(b, topic, operation, interface):
    b.provoke(topic)
    shown, words = INTERFACES[operation][interface](b, topic), WARNINGS[topic].words
    assert sum(words in text for text in shown) == (1 if words else 0), shown
