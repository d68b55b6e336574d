"""The page for people, in Chromium, against a real chronikd: finding a message, reading it, live, why a group lags; by mouse and by keyboard; with a key,
behind a proxy, while the node is away; messages that want to be markup; 5,000 topics. Contrast, names and sizes are computed.

With --shots FOLDER it leaves pictures at 390, 1,000 and 1,440 px, light and dark, for whoever changes the page to look at."""

import base64
import contextlib
import gzip
import hashlib
import http.client
import http.server
import json
import os
import re
import signal
import struct
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
import groups
from legible import CONTRAST, NAMELESS, SMALL, WIDE

from lib import CHRONIKD, Cluster, Daemon, clean_env, queues, raw, reserve, until, views
from lib.browser import Browser, need_chromium

need_chromium()
BROWSER = Browser()
FIRST_VIEW = [
    'app.css',
    *(
        f'{n}.js'
        for n in [
            'app',
            'address',
            'api',
            'dom',
            'format',
            'list',
            'loader',
            'release',
            'router',
            'rows',
            'sidebar',
            'values',
        ]
    ),
]
ID = '3f2a1b2c-9d4e-4f60-8a71-5c0de2b7a913'
ROWS = '[...document.querySelectorAll("#list .rows a")]'
MESSAGE = 'document.querySelector("#message").innerText'
LIST = 'document.querySelector("#list").innerText'
# Holds the page's next request for the partitions' ends back, until release() is called.
HOLD_ENDS = """(plain => { window.fetch = async (path, options) => {
  if (!window.release && /"ends":true/.test(options.body)) await new Promise(done => { window.release = done; });
  return plain(path, options);
}; })(fetch)"""


def kcat(b, topic, *lines, options=()):
    """Each line is a message; key and value with a | between where the options say so."""
    data = b'\n'.join(x if isinstance(x, bytes) else x.encode() for x in lines)
    subprocess.run(['kcat', '-b', b.kafka, '-P', '-t', topic, *options], input=data, check=True, timeout=60)


def keyed(b, topic, *lines, headers=()):
    kcat(b, topic, *lines, options=['-K', '|', *(x for h in headers for x in ('-H', h))])


def url(b, hash_=''):
    return f'http://{b.addresses["http"]}/{hash_}'


def quiet(page, b):
    """Nothing was complained of, and nobody else was asked."""
    assert not page.errors, page.errors
    others = [r for r in page.requests if not r.startswith((url(b), 'about:', 'blob:'))]
    assert not others, others


def get(b, path, headers=None, body=None):
    """Status, headers and body."""
    request = urllib.request.Request(url(b) + path, data=body, headers=headers or {})
    try:
        with urllib.request.urlopen(request, timeout=20) as a:
            return a.status, a.headers, a.read()
    except urllib.error.HTTPError as e:
        return e.code, e.headers, e.read()


def test_its_files(d):
    """How large they are, and what stands behind the rule that no message becomes markup."""
    web = os.path.join(HERE, '../../lib/http/console/web')
    files = {n: open(f'{web}/{n}', 'rb').read() for n in ('index.html', *FIRST_VIEW)}
    assert set(re.findall(r'"_page/(.+?)"', files['index.html'].decode())) == set(
        FIRST_VIEW
    )  # so a browser fetches them all at once
    files = {
        n: re.sub(rb'(?m)^ *(//.*)?', b'', x) if n.endswith('.js') else x for n, x in files.items()
    }  # no comments, no indentation
    scripts = {n: open(f'{web}/{n}').read() for n in os.listdir(web) if n.endswith('.js')}
    imports = {n: set(re.findall(r"from '\./(.+)';", text)) - set(FIRST_VIEW) for n, text in scripts.items()}
    for name, direct in imports.items():  # a later module loads in at most three rounds
        indirect = set().union(*(imports[n] for n in direct))
        assert all(imports[n] <= direct | indirect for n in indirect), name
    with Daemon(f'{d}/data') as b:
        files['release.js'] = files['release.js'].replace(
            b'@FILES_HASH@', re.search(rb'[0-9a-f]{12}', get(b, '_page/release.js')[2])[0]
        )
        packed = 0
        for name, path in (('index.html', ''), *((n, f'_page/{n}') for n in FIRST_VIEW)):
            status, headers, body = get(b, path, {'Accept': 'text/html', 'Accept-Encoding': 'gzip'})
            assert status == 200 and headers['Content-Encoding'] == 'gzip' and gzip.decompress(body) == files[name], (
                name
            )
            assert get(b, path, {'Accept': 'text/html'})[2] == files[name]
            assert headers['Cache-Control'] == 'no-store'
            packed += len(body)
        assert packed <= 24 * 1024, packed
        script = re.search(rb'<script>(.*?)</script>', files['index.html'])[1]
        known = base64.b64encode(hashlib.sha256(script).digest()).decode()
        policy = headers['Content-Security-Policy']
        assert policy.startswith(
            f"default-src 'none'; script-src 'self' 'sha256-{known}'; style-src 'self'; connect-src 'self'; frame-ancestors 'none'"
        ), policy
        assert 'version' in json.loads(get(b, '')[2])  # for clients that want no HTML
        kcat(b, 'letters', 'hello')
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 1')
        assert {r.split('/')[-1] for r in page.requests if r.endswith(('.js', '.css'))} == set(FIRST_VIEW)
        page.run(
            f'Promise.all({sorted(scripts)}.map(name => import("./_page/" + name))).then(() => 0)'
        )  # every import has its export
        calls = re.findall(
            r"'(\w+)'(?:,|\)\s*\.then\()\s*module =>\s+(?:signal.aborted \|\| )?module\.(\w+)",
            ''.join(scripts.values()),
        )
        assert len(calls) > 15
        for name, function in calls:
            assert page.run(f'import("./_page/{name}.js").then(m => typeof m.{function})') == 'function', (
                name,
                function,
            )
        quiet(page, b)
        page.close()
        assert b.stop() == 0


def test_a_tab_loads_no_module_of_another_release(d):
    with Daemon(f'{d}/data') as b:
        kcat(b, 'letters', 'hello')
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 1')
        page.run("""(plain => { window.fetch = async (path, options) =>
          path.endsWith("release.js") ? new Response("export const RELEASE = 'other';") : plain(path, options); })(fetch)""")
        page.run('location.hash = "#keys"')
        page.until(f'{LIST}.includes("another release now. Reload the page")')
        assert not any('keys.js' in r for r in page.requests)
        page.call('Page.reload')
        page.until(f'{LIST}.includes("Single-letter shortcuts")')
        quiet(page, b)
        assert b.stop() == 0


def test_an_id_that_somebody_pasted(d):
    with Daemon(f'{d}/data') as b:
        keyed(b, 'orders', f'order-4711|{{"order":"order-4711","state":"paying","payment":"{ID}"}}')
        keyed(
            b,
            'payments',
            'order-4710|{"other":1}',
            f'order-4711|{{"payment_id":"{ID}","state":"declined"}}',
            'order-4712|{"other":2}',
        )
        kcat(b, 'emails', f'Please try another card: /pay/{ID}')
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 5')
        page.click('#q')
        page.type(f'  {ID} ')
        page.key('Enter')
        page.until(f'{ROWS}.length === 3 && {LIST}.includes("3 messages in 3 topics")')
        assert page.run(f'{ROWS}.every(a => a.querySelector("mark").textContent === "{ID}")')
        page.until(f'{LIST}.includes("These are all")')
        assert page.run(f'{ROWS}[2].innerText.includes("first") && {ROWS}[0].innerText.includes("+ ")')
        page.click('#list .rows li:nth-child(2) a')
        page.until(f'{MESSAGE}.includes("payments / 0 / 1") && {MESSAGE}.includes("Read by")')
        assert page.run('location.hash').startswith('#/payments/0/1?q=')
        page.until(f'{MESSAGE}.includes("After it →")')
        page.run('history.back()')
        page.until('document.querySelector("#message").hidden')
        # A link to a message, pasted, and its place.
        for text in 'http://elsewhere:6092/#/payments/0/1', 'payments/0/1':
            page.open('about:blank')
            page.open(url(b))
            page.click('#q')
            page.type(text)
            page.key('Enter')
            page.until(f'{MESSAGE}.includes("payments / 0 / 1")')
        # In one topic there is none; in all there is.
        page.open(url(b, f'#?q={ID}&in=orders'))
        page.until(f'{ROWS}.length === 1')
        page.open(url(b, '#?q=Please%20declined'))
        page.until(f'{LIST}.includes("No message has") && {LIST}.includes("Word by word")')
        assert page.run('[...document.querySelectorAll(".read li")].map(x => x.innerText.replace(/\\s+/g, " "))') == [
            'Please 1 message',
            'declined 1 message',
        ]
        kcat(b, 'emails', 'Please note: declined')  # it appears while somebody waits
        page.until(f'{ROWS}.length === 1 && {ROWS}[0].innerText.includes("Please note")')
        quiet(page, b)
        assert b.stop() == 0


def test_the_field_finds_whatever_is_copied(d):
    family, persian = '👨\u200d👩\u200d👧', 'می\u200cخواهم'
    with Daemon(f'{d}/data') as b:
        kcat(
            b,
            'orders',
            *(
                json.dumps(
                    {
                        'status': status,
                        'amount': amount,
                        'имя': 'Анна',
                        'note': f'{family} {persian} a\u200db',
                        'at': 1709632800000,
                        'token': 'abcdef',
                        'user': {'tags': ['a', -2], 'city': None},
                    }
                )
                for status, amount in (('declined', 150), ('paid', 5))
            ),
        )
        kcat(b, 'logs', 'job_1445144423722_0020 NullPointerException', 'an Exception', b'\0\0\0\0\1\6abc\2')
        page = BROWSER.page()
        page.open(url(b, '#/orders/0/0'))
        page.until(f'{MESSAGE}.includes("Around it")')
        copied = page.run(
            'getSelection().selectAllChildren(document.querySelector("#message pre")), String(getSelection())'
        )

        def shows(rows, *texts):
            page.until(f'{ROWS}.length === {rows} && {json.dumps(texts)}.every(text => {LIST}.includes(text))')

        def find(text, rows, *texts):
            page.run('document.querySelector("#q").value = ""')
            page.click('#q')
            page.type(text)
            page.key('Enter')
            shows(rows, *texts)

        find(copied.replace('\n', ' '), 1, 'amount matches 150')
        find(
            '"status": "declined" amount>100',
            1,
            'Read as: status matches declined, amount above 100',
            'имя: "Анна"',
            family,
            persian,
            'a\\u200db',
        )
        find('1445144423722_0020', 1, 'by a scan. No message has it as whole words')
        find('Exception', 1, 'Scan within words too')
        page.click('.sum button')
        shows(2, 'contains “Exception”')
        find('#4711', 0, '1 binary message could not be decoded', 'did not find the text within words')
        page.click('#q')
        page.type(' ci')
        page.until('[...document.querySelectorAll("#names option")].map(o => o.value).join() === "#4711 city:"')
        assert not any('compare.js' in r for r in page.requests)
        page.run('location.hash = "#compare/orders/0/0/orders/0/1"')
        shows(0, 'имя', '"Анна"', family)
        page.run('location.hash = "#keys"')
        shows(0, 'since:2h')
        quiet(page, b)
        assert b.stop() == 0


def test_a_message_right_after_an_empty_search(d):
    """It comes before the page has asked where the partitions end."""
    with Daemon(f'{d}/data') as b:
        kcat(b, 'letters', 'early')
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 1')
        page.run(HOLD_ENDS)
        page.run('location.hash = "#?q=late"')
        page.until(f'{LIST}.includes("It appears here") && window.release')
        kcat(b, 'letters', 'late')
        page.run('release()')
        page.until(f'{ROWS}.length === 1 && {ROWS}[0].innerText.includes("late")')
        kcat(b, 'letters', 'late again')
        page.until(f'{ROWS}.length === 2 && {ROWS}[0].innerText.includes("late again")')
        quiet(page, b)
        assert b.stop() == 0


def test_by_keyboard_alone(d):
    with Daemon(f'{d}/data') as b:
        kcat(b, 'letters', *(f'letter {i}' for i in range(9)))
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 9')
        page.key('/')
        page.type('letter')
        page.key('Enter')
        page.until(f'document.activeElement.id === "list" && {ROWS}.length === 9 && {ROWS}[0].querySelector("mark")')
        page.key('j')
        page.key('j')
        page.key('Enter')
        page.until(f'{MESSAGE}.includes("letters / 0 / 7") && {MESSAGE}.includes("After it →")')
        page.key('[')
        page.until(f'{MESSAGE}.includes("letters / 0 / 6") && {MESSAGE}.includes("After it →")')
        page.key(']')
        page.until(f'{MESSAGE}.includes("letters / 0 / 7") && {MESSAGE}.includes("After it →")')
        page.key('x')
        page.key('j')
        page.until(f'{MESSAGE}.includes("letters / 0 / 6")')
        page.key('x')
        page.until(f'{LIST}.includes("1 of 1 line differ")')
        page.key('?')
        page.until(f'{LIST}.includes("Single-letter shortcuts")')
        page.click('input[type=checkbox]')
        page.key('l')
        assert page.run('document.querySelector("#live").getAttribute("aria-pressed")') == 'false'
        page.click('input[type=checkbox]')
        page.key('l', modifiers=2)
        assert page.run('document.querySelector("#live").getAttribute("aria-pressed")') == 'false'
        page.key('l')
        page.until('document.querySelector("#live").getAttribute("aria-pressed") === "true"')
        quiet(page, b)
        assert b.stop() == 0


def test_live(d):
    """What a producer sends appears, whatever its clock says; scrolling pauses, and says so."""
    with Daemon(f'{d}/data') as b:
        page = BROWSER.page(height=400)
        page.open(url(b))
        page.until(f'{LIST}.includes("Nothing here yet") && {LIST}.includes("kcat -b {b.kafka} -P -t greetings")')
        kcat(b, 'greetings', 'hello')
        page.until(f'{ROWS}.length === 1 && {LIST}.includes("hello")')
        kcat(b, 'greetings', *(f'line {i}' for i in range(30)))
        page.until(f'{ROWS}.length === 31')
        page.run('location.hash = "#?in=greetings"')
        page.until(f'{ROWS}.length >= 31 && {ROWS}[0].innerText.includes("line 29")')
        page.click('#live')
        page.until('document.querySelector("#live-text")')
        kcat(b, 'greetings', 'fresh')
        page.until(f'{ROWS}[0].innerText.includes("fresh")')
        page.run('document.querySelector("#list").scrollTop = 200')
        page.until('document.querySelector("#live").textContent.startsWith("Go on")')
        time.sleep(1.2)  # a look of before the pause may still be under way
        kcat(b, 'greetings', 'while', 'paused')
        page.until('document.querySelector("#live").textContent === "Go on: 2 new"')
        assert page.run(f'{ROWS}[0].innerText.includes("fresh")')
        page.click('#live')
        page.until(f'{ROWS}[0].innerText.includes("paused") && {ROWS}[1].innerText.includes("while")')
        quiet(page, b)
        assert b.stop() == 0


def test_why_a_group_lags(d):
    with Daemon(f'{d}/data', '--num-partitions', '2') as b:
        kcat(b, 'payments', *(f'{i}' for i in range(40)), options=['-p', '0'])
        kcat(b, 'payments', *(f'{i}' for i in range(40)), options=['-p', '1'])
        reader = [
            'kcat',
            '-b',
            b.kafka,
            '-G',
            'billing',
            '-X',
            'auto.offset.reset=earliest',
            '-X',
            'auto.commit.interval.ms=200',
            '-X',
            'session.timeout.ms=300000',
            'payments',
        ]
        members = [subprocess.Popen(reader, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(2)]
        try:
            page = BROWSER.page()
            page.open(url(b, '#groups'))
            page.until(f'{LIST}.includes("billing")')
            page.click('#list td a')
            page.until(f'{LIST}.includes("2 members") && {LIST}.includes("It keeps up. Everything has been read.")', 60)
            page.until('document.querySelectorAll("#list tr").length === 3')
            page.open(url(b, '#/payments/1/39'))
            page.until(f'{MESSAGE}.includes("has read it")')
            members[0].send_signal(signal.SIGSTOP)  # in the group still, and reads nothing
            kcat(b, 'payments', *(f'{i}' for i in range(5)), options=['-p', '0'])
            kcat(b, 'payments', *(f'{i}' for i in range(5)), options=['-p', '1'])
            page.open(url(b, '#group/billing'))
            page.until(f'{LIST}.includes("Stuck at one message.") && {LIST}.includes("the others go on")', 60)
            page.click('#list a.main')
            page.until(f'/payments . [01] . 40/.test({MESSAGE}) && {MESSAGE}.includes("not yet: it is the next")')
            page.open(url(b, '#group/billing'))
            page.until(f'{LIST}.includes("a consumer group of 2 members")')
            members[1].terminate()  # it leaves the group
            page.until(f'{LIST}.includes("a consumer group of 1 member")', 60)
        finally:
            for m in members:
                m.kill()
                m.wait()
        quiet(page, b)
        assert b.stop() == 0


def test_other_types_of_group(d):
    with Daemon(f'{d}/data', *queues.OPTIONS) as b:
        page = BROWSER.page()
        _queue, _member = groups.busy_queue(b.kafka)
        groups.rebalancing(b.kafka).heartbeat()
        for place, *words in (
            ('#group/billing', 'A member has not given up a partition.', 'has to give it up'),
            ('#groups', '2 groups', 'share'),
            ('#group/jobs', 'a share group', 'Dead letters cannot be written.', '3\t3\t1\t1\t1'),
        ):
            page.open(url(b, place))
            page.until(f'{json.dumps(words)}.every(w => {LIST}.includes(w))')
        quiet(page, b)
        page.open('about:blank')


def test_a_paused_view(d):
    with Daemon(f'{d}/data') as b:
        if get(b, '_sql/tables')[0] == 501:
            pytest.skip('SQL is not built in')
        kcat(b, 'logs', '{"j":"[1]"}', '{"j":"{"}')
        with open(f'{d}/data/admin.key') as f:
            views.create(b, 'firsts', 'SELECT j ->> 0 AS n FROM logs', who={'X-API-Key': f.read().strip()})
        page = BROWSER.page()
        page.open(url(b))
        page.until('/View firsts is paused: .*offset 1/.test(document.body.innerText)')
        page.open('about:blank')


def test_hostile_messages(d):
    """No script runs, no request leaves, nothing is complained of, and what is odd can be seen."""
    markup = '<img src=x onerror="window.bad=1"><script>window.bad=1</script></script><svg onload=window.bad=1>'
    with Daemon(f'{d}/data', '--message-max-bytes', '12000000') as b:
        keyed(
            b,
            'evil',
            f'{markup}|{markup}',
            headers=[f'{markup.replace("=", "")}={markup}', 'again=1', 'again=2', '__proto__=3'],
        )
        keyed(b, 'evil', f'k|{json.dumps({markup: markup, "__proto__": {"a": 1}, "constructor": 2})}')
        kcat(b, 'evil', b'broken \xff\xfe \xc3( utf-8 declined', 'right \u202eto left\u202c \x1b[31m \u200b declined')
        kcat(b, 'evil', '{"big":9007199254740993,"big":1e400,"small":-0.10,"deep":' + '[' * 500 + ']' * 500 + '}')
        with open(f'{d}/large', 'w') as f:
            f.write('{"a":"' + 'x' * 5000000 + ' needle ' + 'y' * 5000000 + '"}')
        subprocess.run(
            ['kcat', '-b', b.kafka, '-P', '-t', 'evil', '-X', 'message.max.bytes=12000000', f'{d}/large'],
            check=True,
            timeout=60,
        )
        subprocess.run(
            [
                'kcat',
                '-b',
                b.kafka,
                '-G',
                markup,
                '-X',
                'auto.offset.reset=earliest',
                '-X',
                'fetch.message.max.bytes=20000000',
                '-e',
                'evil',
            ],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            timeout=60,
            check=False,
        )
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 6')
        page.open(url(b, '#?q=needle'))
        page.until(f'{ROWS}.length === 1 && {ROWS}[0].querySelector("mark").textContent === "needle"')
        expected = ['<img src=x', '<svg onload', 'binary', '\\u202e', '9007199254740993', 'Show more']
        for offset, text in enumerate(expected):
            page.open(url(b, f'#/evil/0/{offset}?q=declined'))
            page.until(
                f'{MESSAGE}.includes("evil / 0 / {offset}") && {MESSAGE}.includes({json.dumps(text)}) && {MESSAGE}.includes("Around it")'
            )
        page.until(f'{MESSAGE}.includes("Read by")')  # which moves what is below it
        page.click('#message h3 button')  # the large one, as a download
        page.until(
            'performance.getEntriesByType("resource").some(e => e.name.includes("/value?from=8000000&") && e.responseEnd)'
        )
        page.open(url(b, '#/evil/0/0'))
        page.until(f'{MESSAGE}.includes("Headers") && {MESSAGE}.includes("Around it")')
        assert page.run('[...document.querySelectorAll("#message dl.mono dt")].map(x => x.innerText).slice(1)') == [
            'again',
            'again',
            '__proto__',
        ]
        assert (
            page.run(
                '[...document.querySelectorAll("#main img, #main script, #main iframe, #main svg:not(.bars)")].length'
            )
            == 0
        )
        page.run(f'location.hash = "#?q=" + encodeURIComponent({json.dumps(markup)})')
        page.until(f'{ROWS}.length > 0 || {LIST}.includes("No message has")')
        page.run(f'location.hash = "#group/" + encodeURIComponent({json.dumps(markup)})')
        page.until(f'{LIST}.includes("Nobody is in the group")')
        assert page.run('window.bad') is None
        quiet(page, b)
        assert b.stop() == 0


def test_values(d):
    """Numbers to the last digit, names twice, times, bytes, schemas, covered secrets, and two messages side by side."""
    with Daemon(f'{d}/data') as b:
        kcat(
            b,
            'values',
            '{"ref":9007199254740993,"twice":1,"twice":12345678901234567890.10,"created_at":1798094635,"user":{"password":"hunter2"},"trace":"a\\n  b"}',
            '{"ref":9007199254740992,"twice":1,"twice":12345678901234567890.10,"created_at":1798094635,"user":{"password":"hunter3"},"trace":"a\\n  b"}',
            'login password=hunter2 ok',
        )
        with open(f'{d}/number', 'wb') as f:
            f.write(struct.pack('>q', -(2**53) - 1))
        with open(f'{d}/schema', 'wb') as f:
            f.write(b'\0\0\0\0\x07{"id":1}')
        subprocess.run(
            ['kcat', '-b', b.kafka, '-P', '-t', 'values', f'{d}/number', f'{d}/schema'], check=True, timeout=60
        )
        page = BROWSER.page()
        page.open(url(b, '#?in=values'))
        page.until(f'{ROWS}.length === 5 && {LIST}.includes("5 messages")')  # with their number the rows are made anew
        assert 'hunter' not in page.run(LIST)
        page.click('#list .rows li:last-child a')
        page.until(
            f'{MESSAGE}.includes("ref: 9007199254740993") && {MESSAGE}.includes("Read by")'
        )  # which moves what is below it
        text = page.run(MESSAGE)
        assert (
            text.split('Around it')[0].count('twice: ') == 2
            and '12345678901234567890.10' in text
            and 'hunter' not in text
            and 'created_at: 1798094635 ' in text
        ), text
        page.click('#message pre button')
        page.until(f'{MESSAGE}.includes("hunter2")')
        page.open(url(b, '#/values/0/2'))
        page.until(f'{MESSAGE}.includes("login password=••••••")')
        page.open(url(b, '#/values/0/3'))
        page.until(f'{MESSAGE}.includes("As a number: -9007199254740993")')
        page.open(url(b, '#/values/0/4'))
        page.until(f'{MESSAGE}.includes("schema 7") && {MESSAGE}.includes("id: 1")')
        page.open(url(b, '#compare/values/0/0/values/0/1'))
        page.until(f'{LIST}.includes("1 of 6 fields differ") || {LIST}.includes("1 of 7 fields differ")')
        assert page.run('[...document.querySelectorAll("pre.other")].map(x => x.innerText)') == [
            '9007199254740993',
            '9007199254740992',
        ]
        quiet(page, b)
        assert b.stop() == 0


def test_with_a_key(d):
    """Searches and the page's data need it, once it is set; the daemon's own commands know it."""
    status = {}
    with Daemon(f'{d}/data') as b:
        kcat(b, 'letters', 'hello')
        local = {'Content-Type': 'application/json'}
        for name, headers in {
            'local': local,
            'proxy': {**local, 'X-Forwarded-Prefix': '/x'},
            'rebound': {**local, 'Host': 'evil.example'},
            'foreign': {**local, 'Origin': 'http://evil.example'},
        }.items():
            status[name] = get(b, '_search', headers, b'{}')[0], get(b, '_page/topics', headers)[0]
        assert status == {'local': (200, 200), 'proxy': (403, 403), 'rebound': (403, 403), 'foreign': (403, 403)}, (
            status
        )
        why = get(b, '_search', {'Via': '1.1 x'}, b'{}')[2].decode()
        assert 'CHRONIK_ADMIN_API_KEY' in why and 'http.open=true' in why, why
        assert b.stop() == 0
    env = clean_env(CHRONIK_ADMIN_API_KEY='open sesame')
    with Daemon(f'{d}/data', env=env) as b:
        assert (
            get(b, '_search', {}, b'{}')[0] == 401
            and get(b, '_page/node')[0] == 401
            and get(b, 'letters/_doc/0-0')[0] == 401
        )
        assert (
            get(b, '_search', {'X-API-Key': 'open sesame'}, b'{}')[0] == 200
            and get(b, 'health')[0] == 200
            and get(b, 'metrics')[0] == 200
        )
        port = b.addresses['http'].rsplit(':', 1)[1]
        found = subprocess.run(
            [CHRONIKD, 'search', '-d', f'{d}/data', '--bind', '127.0.0.1', '--http-port', port, 'hello'],
            env=env,
            capture_output=True,
            timeout=60,
            check=False,
        )
        assert found.returncode == 0 and b'letters/0/0' in found.stdout, found
        page = BROWSER.page()
        page.open(url(b, '#?q=hello'))
        page.log_in('', 'wrong')
        page.until('document.querySelector("#login-why").textContent === "The name, the password or the key is wrong."')
        page.type('open sesame')
        page.key('Enter')
        page.until(f'{ROWS}.length === 1 && document.querySelector("#bar").hidden')
        assert page.run('document.cookie + JSON.stringify(localStorage)') == '{}' and 'sesame' not in page.run(
            'location.href'
        )
        assert all('401' in e for e in page.errors), page.errors  # which Chromium itself tells
        assert b.stop() == 0
    with Daemon(f'{d}/data', '--sasl-users', 'zoë:5 €') as b:
        page = BROWSER.page()
        page.open(url(b, '#?q=hello'))
        page.log_in('zoë', '5 €')
        page.until(f'{ROWS}.length === 1 && document.querySelector("#bar").hidden')
        assert b.stop() == 0


class Proxy(http.server.BaseHTTPRequestHandler):
    """Takes /deep/kafka off, and says that it has passed the request on."""

    to, seen = '', []

    def do_GET(self):
        self.seen.append(self.path)
        if not self.path.startswith('/deep/kafka'):
            return self.send_error(404)
        length = int(self.headers.get('Content-Length') or 0)
        to = http.client.HTTPConnection(self.to, timeout=60)
        headers = {**dict(self.headers), 'X-Forwarded-For': '10.0.0.1'}
        to.request(
            self.command, self.path[len('/deep/kafka') :] or '/', self.rfile.read(length) if length else None, headers
        )
        answer = to.getresponse()
        body = answer.read()
        self.send_response(answer.status)
        for name, value in answer.getheaders():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
        to.close()

    do_POST = do_GET

    def log_message(self, *_):
        pass


def test_behind_a_proxy(d):
    with Daemon(f'{d}/data', env=clean_env(CHRONIK_ADMIN_API_KEY='sesame')) as b:
        kcat(b, 'letters', 'hello')
        Proxy.to = b.addresses['http']
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Proxy)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            page = BROWSER.page()
            page.open(f'http://127.0.0.1:{server.server_port}/deep/kafka#?q=hello')
            page.log_in('', 'sesame')
            page.until(f'{ROWS}.length === 1')
            assert page.run('location.pathname') == '/deep/kafka/'
            assert [c['path'] for c in page.call('Network.getCookies')['cookies']] == ['/deep/kafka/']
            page.click('#list .rows a')
            page.until(f'{MESSAGE}.includes("hello")')
            strays = [
                p
                for p in Proxy.seen
                if not p.startswith('/deep/kafka') and p not in [f'/deep/_page/{n}' for n in FIRST_VIEW]
            ]
            assert not strays, strays
        finally:
            server.shutdown()
            server.server_close()
        assert b.stop() == 0


def test_the_node_goes_and_comes_back(d):
    held = reserve()
    http_port = held.getsockname()[1]
    with Daemon(f'{d}/data', http_port=http_port) as b:
        kcat(b, 'letters', 'hello')
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length === 1')
        b.kill()
        page.until('document.querySelector("#gone").textContent.includes("has not answered since")')
        assert page.run(f'{ROWS}.length') == 1
        page.run('location.hash = "#keys"')  # its module cannot be loaded now, and must be later
        page.until(f'{LIST}.includes("The node does not answer")')
    with held, Daemon(f'{d}/data', http_port=http_port) as b:
        page.until('document.querySelector("#gone").hidden && document.querySelector("#bar").hidden', 60)
        page.click('#list .main')
        page.until(f'{LIST}.includes("Single-letter shortcuts")')
        page.run('location.hash = "#?q=hello"')
        page.until(f'{ROWS}.length === 1 && {ROWS}[0].querySelector("mark")')
        assert b.stop() == 0


def create_topics(b, names):
    """All in one request: CreateTopics, version 0."""
    broker = raw.Connection(b.kafka)
    broker.request(
        raw.CREATE_TOPICS,
        0,
        struct.pack('>i', len(names))
        + b''.join(raw.string(n) + struct.pack('>ihii', 1, 1, 0, 0) for n in names)
        + struct.pack('>i', 60000),
    )
    broker.close()


def test_5000_topics(d):
    with Daemon(f'{d}/data') as b:
        for i in range(0, 5000, 1000):
            create_topics(b, [f'topic-{n:04}' for n in range(i, i + 1000)])
        kcat(b, 'topic-4321', 'the only message')
        page = BROWSER.page()
        page.open(url(b))
        page.until(
            'document.querySelector("#filter").placeholder === "5,000 topics" && document.querySelector("#topics").innerText.includes("4,900 more")'
        )
        assert (
            page.run('document.querySelector("#topics a:last-of-type").title') == 'topic-4321'
        )  # A busy topic is among those shown.
        page.until(f'{ROWS}.length === 1')
        page.click('#filter')
        page.type('432')
        page.until('document.querySelectorAll("#topics a").length === 15')
        quiet(page, b)
        assert b.stop() == 0


def test_everybody_can_read_it(d):
    folder = sys.argv[sys.argv.index('--shots') + 1] if '--shots' in sys.argv else None
    if folder:
        os.makedirs(folder, exist_ok=True)
    with Daemon(f'{d}/data', '--num-partitions', '3') as b:
        for i in range(60):
            if i % 20 == 0:
                time.sleep(0.2)  # so that there are bars
            if i % 20 == 0:
                keyed(
                    b,
                    'payments',
                    *(
                        f'order-{n}|{{"order":"order-{n}","state":"declined","reason":"card expired","card_number":"4000000000000002","amount":{n / 10}}}'
                        for n in range(i, i + 20)
                    ),
                    headers=['trace=00-4bf9'],
                )
        subprocess.run(
            ['kcat', '-b', b.kafka, '-G', 'billing', '-X', 'auto.offset.reset=earliest', '-e', 'payments'],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            timeout=60,
            check=False,
        )
        keyed(b, 'payments', 'order-1|{"order":"order-1","state":"paid"}')
        page, problems = BROWSER.page(), []
        views = {
            'found': ('#?q=declined%20card', f'{ROWS}.length === 50 && document.querySelector(".bars")'),
            'message': (
                '#/payments/0/3?q=declined',
                f'{MESSAGE}.includes("Around it") && {MESSAGE}.includes("billing")',
            ),
            'none': ('#?q=order-9999%20declined', f'{LIST}.includes("Word by word")'),
            'group': ('#group/billing', f'{LIST}.includes("Nobody is in the group")'),
            'groups': ('#groups', f'{LIST}.includes("billing")'),
            'node': ('#node', f'{LIST}.includes("All is well")'),
            'keys': ('#keys', f'{LIST}.includes("Single-letter")'),
            'topics': ('#topics', 'document.querySelector("#topics a")'),
            'compare': ('#compare/payments/0/1/payments/0/2', f'{LIST}.includes("Two messages")'),
        }
        for name, (where, shown) in views.items():
            for width in 390, 1000, 1440:
                page.size(width)
                page.open('about:blank')
                page.open(url(b, where))
                page.until(shown)
                page.until('document.querySelector("#topics a")')
                for dark in False, True:
                    page.theme(dark)
                    problems += [
                        f'{name} {width} {"dark" if dark else "light"}: {x}'
                        for x in page.run(CONTRAST) + page.run(NAMELESS) + (page.run(SMALL) if width == 390 else [])
                    ]
                    if page.run('[...document.querySelector("#list").childNodes].some(n => n.nodeType === 3)'):
                        problems.append(f'{name}: text that is in no element')
                    if page.run(WIDE):
                        problems.append(f'{name} {width}: wider than the screen')
                    if folder:
                        page.shot(f'{folder}/{name}-{width}-{"dark" if dark else "light"}.png')
        assert not problems, '\n'.join(problems)
        quiet(page, b)
        assert b.stop() == 0


def test_sql(d):
    def run(statement, shown):
        page.run('document.querySelector("textarea").select()')
        page.type(statement)
        page.click('.sql .main')
        page.until(f'{LIST}.includes({json.dumps(shown)})')

    with Daemon(f'{d}/data') as b:
        if get(b, '_sql/tables')[0] == 501:
            pytest.skip('SQL is not built in')
        kcat(
            b,
            'logs',
            *(
                json.dumps(
                    {
                        'time': 1798000000000 + int(i**0.8 * 4000),
                        'level': 'error' if 900 < i < 1100 or i % 9 == 0 else 'info',
                    }
                )
                for i in range(2000)
            ),
        )
        page = BROWSER.page()
        page.open(url(b))
        page.until(f'{ROWS}.length')
        assert not any('/sql.' in r for r in page.requests)
        page.click('nav a[href="#sql"]')
        page.until('document.querySelector(".example")')
        page.click('.example')
        page.until(f'{LIST}.includes("20 rows")')
        run(
            "SELECT window_start, level, count(*) AS records FROM tumble(logs, time, '1m') GROUP BY window_start, level",
            'window_start',
        )
        assert page.run('document.querySelectorAll(".lines path").length') == 2
        for width, dark in (390, True), (1440, False):
            page.size(width)
            page.theme(dark)
            if '--shots' in sys.argv:
                page.shot(f'{sys.argv[sys.argv.index("--shots") + 1]}/sql-{width}.png')
            problems = page.run(CONTRAST) + page.run(NAMELESS)
            assert not problems and not page.run(WIDE), problems
        run("""SELECT 9007199254740993 AS "<img>", '<img>', percentile(1, 0.5) FROM logs""", '9007199254740993')
        assert page.run(f'!document.querySelector("img, .lines") && {LIST}.includes("0 to 100")')
        kcat(b, 'typed', '{"on":true,"o":{"id":9007199254740993,"l":["}",1.50]}}')
        run('SELECT "on", o FROM typed', '{"id":9007199254740993,"l":["}",1.50]}')
        assert page.run('document.querySelector(".sql td").innerText') == 'true'
        run("SELECT upper('hunter2') AS password", 'password')
        assert 'HUNTER2' not in page.run(LIST)
        page.click('.sql td button')
        page.until(f'{LIST}.includes("HUNTER2")')
        run('WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i FROM c) SELECT count(*) FROM c', 'Running')
        until(lambda: b'chronik_sql_running 1' in get(b, 'metrics')[2])
        page.click('.sql .sum button')
        until(lambda: b'chronik_sql_queries_total{outcome="abandoned"} 1' in get(b, 'metrics')[2])
        quiet(page, b)
        run('SELECT * FROM log', 'no such table')
        page.run('location.hash = "#sql/DROP MATERIALIZED VIEW v"')  # a link must change nothing
        page.until('document.querySelector("textarea")?.value.startsWith("DROP")')
        assert page.run('document.querySelector(".sql").lastChild.innerText') == ''
        page.open('about:blank')


def test_a_cluster_with_nodes_down(d):
    with reserve() as held, contextlib.closing(Cluster(d, relayed=False, options=[])) as cluster:
        port = held.getsockname()[1]
        home = f'http://127.0.0.1:{port}/'
        cluster.start(1, http_port=port)
        cluster.start_all()
        with open(cluster.path(1, 'data/admin.key')) as f:
            key = {'X-API-Key': f.read().strip()}
        page = BROWSER.page()
        page.open(home + '#node')
        page.until(f'{LIST}.includes("All is well")', 60)
        urllib.request.urlopen(
            urllib.request.Request(
                home + 'admin/topics', b'{"topic":"single","partitions":3,"replication_factor":1}', key
            ),
            timeout=60,
        ).close()
        cluster.kill(3)
        page.until(f'{LIST}.includes("Node 3 is down.") && {LIST}.includes("No answer from single/")', 60)
        page.until(
            'document.querySelector("#topics").innerText.includes("unknown") && document.querySelector("#health").className === "warn"',
            60,
        )
        if '--shots' in sys.argv:
            page.shot(f'{sys.argv[sys.argv.index("--shots") + 1]}/node-down.png')
        assert not page.errors, page.errors
        page.open('about:blank')
        cluster.kill(1, 2)
        cluster.start(1, http_port=port)
        until(lambda: urllib.request.urlopen(home + 'health', timeout=20).read())
        page.open(home)
        page.until('document.querySelector("#gone").textContent.includes("needs a majority")')
        page.open('about:blank')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    with BROWSER:
        yield
