"""The console's login in Chromium: the form, the user's name, a second tab, the logout, HTTPS, and a page on another port.
security/test_sessions.py has the cookie's guards. With --shots FOLDER it leaves pictures."""

import contextlib
import http.server
import json
import sys
import threading

import pytest
from legible import CONTRAST, NAMELESS, SMALL, WIDE

from lib import Daemon, security
from lib.browser import Browser, need_chromium
from lib.properties import Configured
from lib.secured import USERS, ask, basic

need_chromium()
BROWSER = Browser()
SHOTS = '--shots' in sys.argv and sys.argv[sys.argv.index('--shots') + 1]
ALICE = basic('alice')
ASKS = 'document.querySelector("#login-name")'


def sees(page, *texts):
    page.until(f'{json.dumps(texts)}.every(text => document.body.innerText.includes(text))')


def looks_right(page, name):
    for width, dark in (390, True), (1280, False):
        page.size(width)
        page.theme(dark)
        if SHOTS:
            page.shot(f'{SHOTS}/{name}-{width}.png')
        problems = page.run(f'[...{CONTRAST}, ...{NAMELESS}, ...{SMALL if dark else []}]')
        assert not problems and not page.run(WIDE), (name, width, problems)


def cookies(page):
    return page.call('Network.getCookies')['cookies']


def write_letter(b):
    assert ask(b, 'POST /admin/topics', ALICE, {'topic': 'letters'}).status == 201
    assert (
        ask(
            b, 'POST /admin/topics/letters/records', ALICE, {'records': [{'value': 'dear reader'}], 'partition': 0}
        ).status
        == 200
    )


def test_a_login_holds_for_a_link_until_the_logout(d):
    with Daemon(d, '--sasl-users', 'alice:secret,zoë:5 €', '--connection-failed-authentication-delay-ms', '1') as b:
        write_letter(b)
        page, link = BROWSER.page(), f'http://{b.addresses["http"]}/#/letters/0/0'
        page.open(link)
        page.log_in('zoë', 'wrong')
        sees(page, 'The name or the password is wrong.')
        looks_right(page, 'login')
        waiting = BROWSER.page(context=page.context)
        waiting.open(link)
        waiting.until(ASKS)
        page.call('Page.bringToFront')
        page.type('5 €')
        page.key('Enter')
        sees(page, 'dear reader', 'zoë', 'Log out')
        looks_right(page, 'logged-in')
        assert (
            page.run(
                'document.cookie + JSON.stringify([localStorage, sessionStorage]) + document.querySelector("#login").innerHTML'
            )
            == '[{},{}]'
        )
        sees(waiting, 'dear reader', 'zoë')
        pasted = BROWSER.page(context=page.context)
        pasted.open(link)
        sees(pasted, 'dear reader', 'zoë')
        assert not pasted.errors and not any('login' in r for r in pasted.requests)

        [cookie] = cookies(page)
        copy = {'X-Chronik-Page': '/', 'Cookie': f'{cookie["name"]}={cookie["value"]}'}
        assert ask(b, 'GET /_page/node', copy).status == 200
        pasted.click('#logout')
        for tab in page, waiting, pasted:
            tab.until(f'{ASKS} && !/dear reader|zoë|Log out/.test(document.body.innerText)')
            assert all('401' in e for e in tab.errors), tab.errors
        assert not cookies(page) and ask(b, 'GET /_page/node', copy).status == 401
        page.close()
        assert b.stop() == 0


class OtherPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header('Content-Type', 'text/html')
        self.end_headers()

    def log_message(self, *_):
        pass


def test_https_and_a_page_on_another_port(d):
    options, _ = security.certificate(d)
    with (
        Daemon(f'{d}/data', *USERS, *options) as b,
        http.server.ThreadingHTTPServer(('127.0.0.1', 0), OtherPage) as other,
    ):
        write_letter(b)
        threading.Thread(target=other.serve_forever, args=(0.1,), daemon=True).start()
        for scheme in 'https', 'http':
            page, home = BROWSER.page(), f'{scheme}://{b.addresses["http"]}/'
            page.call('Security.setIgnoreCertificateErrors', ignore=True)  # the test has made the certificate
            page.open(home)
            page.log_in('alice', 'secret')
            sees(page, 'dear reader', 'alice')
            assert [(c['secure'], c['httpOnly'], c['sameSite']) for c in cookies(page)] == [
                (scheme == 'https', True, 'Strict')
            ]
            page.open(f'http://127.0.0.1:{other.server_port}/')
            page.until(f'location.port === "{other.server_port}"')
            for path in 'admin/topics', '_page/logout':
                for how in {'mode': 'no-cors'}, {'headers': {'X-Chronik-Page': '/'}}:
                    request = {'method': 'POST', 'credentials': 'include', 'body': '{"topic":"forged"}', **how}
                    page.run(f'fetch("{home}{path}", {json.dumps(request)}).then(() => {{}}, () => {{}})')
            assert ask(b, 'GET /admin/topics/forged', ALICE).status == 404
            page.open(home)
            sees(page, 'dear reader', 'alice')
            page.close()
        other.shutdown()
        assert b.stop() == 0


def test_the_page_tells_of_a_logout_that_fails(d):
    with contextlib.closing(Configured(d, options=USERS)) as cluster:
        cluster.start_all()
        page = BROWSER.page()
        page.open(f'http://{cluster.at(1, "http")}/')
        page.log_in('bob', 'secret')
        sees(page, 'bob', 'Log out')
        page.open(f'http://{cluster.at(2, "http")}/')
        page.until(f'location.host === "{cluster.at(2, "http")}"')
        sees(page, 'bob', 'Log out')
        cluster.kill(1, 3)
        page.click('#logout')
        sees(page, 'The logout is not complete', 'a copy of the cookie stays valid')
        assert not cookies(page)
        page.close()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    with BROWSER:
        yield
