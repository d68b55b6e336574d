"""A search tells when it ignores a part of its query, or skips records."""

import pytest

from lib import Daemon, raw, run, until
from lib.asking import batch, fill
from lib.browser import Browser, need_chromium
from lib.views import KEY, WITH_KEY, now_ms


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        yield broker


def search(b, *words):
    return run('search', *WITH_KEY, '--bind-addr=127.0.0.1', '--http-port', b.addresses['http'].split(':')[1], *words)


@pytest.mark.parametrize(('form', 'lines'), [('--count', 1), ('--value', 30)])
def test_the_command_warns_once_of_a_cut_query(b, form, lines):
    words = [f'w{n}' for n in range(1500)]
    fill(raw.Connection(b.kafka), 't', [' '.join(words).encode()] * 30)  # two pages
    for query, warnings in (words[:10], 0), (words, 1):
        done = search(b, form, ' '.join(query))
        assert (done.returncode, done.stdout.count('\n'), done.stderr.count('too long')) == (0, lines, warnings)


def test_the_command_tells_of_a_skipped_batch(b):
    c = raw.Connection(b.kafka)
    fill(c, 't', [{'word': 'needle'}])
    assert c.produce('t', batch([(None, b'needle'.ljust(1 << 20), now_ms())] * 65, packed=True))[0] == 0

    done = search(b, '--count', 'needle')
    assert (done.returncode, done.stdout) == (2, '1\n') and 'too large' in done.stderr, done


def test_the_console_admits_a_skipped_batch(b):
    need_chromium()
    c = raw.Connection(b.kafka)
    fill(c, 't', [])
    c.produce('t', batch([(None, b'needle'.ljust(1 << 20), now_ms())] * 65, packed=True))

    with Browser() as browser:
        page = browser.page()
        page.open(f'http://{b.addresses["http"]}/#keys')
        page.log_in('', KEY['X-API-Key'])
        page.until('!document.querySelector("#login-name")?.checkVisibility()')
        page.run('document.querySelector("#q").select()')
        page.type('needle')
        page.key('Enter')

        until(lambda: 'No message has' in page.run('document.body.innerText'))
        text = page.run('document.body.innerText')
        assert 'batches were skipped' in text and 'Everything was looked at' not in text
