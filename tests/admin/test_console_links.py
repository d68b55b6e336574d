"""The console's view of links, in Chromium. With --shots FOLDER it leaves pictures."""

import pytest
from console import MARKUP, OPTIONS, Console

from lib import Daemon, links, raw, secured, security
from lib.browser import Browser, need_chromium
from lib.ctl import ctl

need_chromium()


def test_without_links(d: str) -> None:
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.press('Links', '0 links', '--link-NAME-bootstrap-servers')


def test_states_and_reasons(d: str) -> None:
    with links.other_side(f'{d}/other') as other:
        links.fill(other, 'orders', 3, partitions=2)
        raw.Connection(other.kafka).commit(MARKUP, 'orders', 1)
        options = [f'--link-{name}-bootstrap-servers={other.kafka}' for name in ('old', 'hq')]
        options += [
            '--link-old-follow=orders',
            '--link-old-sync=groups',
            '--link-hq-forward=readings',
            '--link-hq-paused=yes',
        ]
        with Daemon(f'{d}/node', *OPTIONS, *options) as b, Console(BROWSER, b) as c:
            c.send('readings', 1, 2)
            c.go(
                '#links',
                '2 links',
                'old: following',
                '2 partitions; the lag is 0',
                'hq: paused',
                'the lag is 2',
                MARKUP,
            )
            c.call('GET links')
            other.stop()
            c.sees('old: waiting', '2 partitions; the lag is unknown')
            other.start()
            c.sees('old: following')
            ctl(other.kafka, 'topic', 'delete', 'orders', '-y')
            c.sees('old: stopped', 'gone', 'orders/0 and 1 more')
            c.page.until('document.getElementById("health").textContent === "needs a look"')
            c.looks_right('links')
            c.press('Resume hq')
            c.confirm('Resume')
            c.sees('hq: forwarding', '1 partition; the lag is 0')
            c.by_command = True
            c.press('Pause hq')
            c.confirm('Pause', 'backlog grows')
            c.sees('hq: paused')


def test_permissions(d: str) -> None:
    with (
        links.other_side(f'{d}/other') as other,
        Daemon(
            f'{d}/node', *OPTIONS, *secured.RIGHTS, f'--link-hq-bootstrap-servers={other.kafka}', '--link-hq-forward=t'
        ) as b,
        Console(BROWSER, b, login='bob:secret') as c,
    ):
        c.go('#links', 'DESCRIBE')
        security.allow(secured.connect(b, 'alice'), 'bob', 'DESCRIBE', 'cluster')
        c.go('#keys')
        c.go('#links', 'hq: waiting', 'no topic matches')
        assert 'Pause' not in c.page.run('document.body.innerText')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global BROWSER
    with Browser() as BROWSER:
        yield
