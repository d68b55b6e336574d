"""The page of connections, in Chromium. With --shots FOLDER it leaves pictures."""

import contextlib
import types

import pytest
from console import MARKUP, OPTIONS, Console

from lib import Cluster, Daemon, messages, raw, security
from lib.browser import Browser, need_chromium
from lib.members import http_port
from lib.secured import RIGHTS

need_chromium()
CLIENT_IDS = '[...document.querySelectorAll(".connections td:nth-child(6)")].map(e => e.textContent)'


@pytest.fixture(scope='module')
def browser():
    with Browser() as started:
        yield started


def greeted(address, client_id):
    c = raw.Connection(address, client_id=client_id)
    messages.call(c, 'ApiVersions', 3, ClientSoftwareName='apache-kafka-java', ClientSoftwareVersion='4.1.0')
    return c


def filter_by(c, text, *texts):
    c.page.run('document.querySelector("#list input").select()')
    c.page.type(text)
    c.sees(*texts)


def test_it_sorts_filters_and_shows_texts_as_text(d, browser):
    with Daemon(d, *OPTIONS) as b, Console(browser, b) as c:
        names = 'billing', 'orders-enricher-7f3c2a1e-5b1d-4c55-9a0e-StreamThread-1-consumer', MARKUP + '\u202e\0'
        clients = [greeted(b.kafka, name) for name in names]
        assert clients[0].create_topic('t') == 0 and clients[0].produce('t', raw.batch([bytes(200000)])) == (0, 0)

        c.press(
            'Connections', 'billing', 'apache-kafka-java 4.1.0', 'anonymous', 'Key:admin', MARKUP + '\\u202e\\u0000'
        )
        c.press('Sort by in', 'In ↓')
        assert c.page.run(CLIENT_IDS)[0] == 'billing'
        c.looks_right('connections')

        clients += [greeted(b.kafka, f'app-{n:03}') for n in range(250)]
        filter_by(c, 'APP-', '250 matching connections', 'The first 200 of 250')
        c.press('Sort by client id', 'Client id ↑')
        assert c.page.run(CLIENT_IDS) == [f'app-{n:03}' for n in range(200)]
        c.press('Sort by client id', 'Client id ↓')
        assert c.page.run(CLIENT_IDS)[0] == 'app-249'

        filter_by(c, 'a&limit=1', '0 matching connections')


def test_it_needs_the_right_to_describe_the_cluster(d, browser):
    with Daemon(d, *OPTIONS, *RIGHTS) as b, Console(browser, b, login='bob:secret') as c:
        c.sees('bob')
        assert c.page.run('document.querySelector("#to-connections").hidden')
        c.go('#connections', 'DESCRIBE')

        security.allow(security.connect(b.kafka, 'alice'), 'bob', 'DESCRIBE', 'cluster')
        c.press('Try again', 'Client id')


def test_it_names_a_node_that_is_down(d, browser):
    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
        cluster.start_all()
        first = types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, 1)}'})
        with Console(browser, first) as c, contextlib.closing(greeted(cluster.address_of(2), 'billing')):
            cluster.kill(3)
            c.go('#connections', 'At least', 'billing', 'The connections of node 3 are not listed')
            c.looks_right('connections-missing')
