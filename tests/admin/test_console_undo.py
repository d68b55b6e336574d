"""Deleting, restoring and purging topics in the page, in Chromium. With --shots FOLDER it leaves pictures."""

import time

import pytest
from console import KEY, MARKUP, OPTIONS, Console

from lib import Daemon, consumer_groups, raw, security
from lib.browser import Browser, need_chromium
from lib.ctl import ctl
from lib.secured import ask, basic

need_chromium()
UNDO = [*OPTIONS, '--undo-ms', '86400000']


def deleted(c: Console) -> list[str]:
    return [entry['id'] for entry in c.call('GET deleted-topics')['topics']]


def delete(c: Console, topic: str, *preview: str, **values: str) -> None:
    c.go(f'#topic/{topic}')
    c.press('Delete topic')
    c.fill(confirm=topic, **values)
    c.sees(*preview)
    c.looks_right('-'.join(['delete', topic, *values]))
    c.confirm('Delete')


def buttons(c: Console) -> list[str]:
    return c.page.run(
        '[...document.querySelectorAll("#list button")].filter(e => e.checkVisibility()).map(e => e.ariaLabel.split(" ", 2).join(" "))'
    )


def replace_and_purge(c: Console) -> None:
    c.send('orders', 'old', timestamp=int(time.time() - 9 * 86400) * 1000)
    c.send('orders', 'recent')
    records = c.records('orders')
    raw.Connection(c.broker.kafka).commit(MARKUP, 'orders', 1)
    delete(c, 'orders', 'It can be restored until')
    (first,) = deleted(c)
    ctl(
        c.broker.kafka, 'config', 'set', '--broker', 'all', 'log.retention.ms=7d', '--yes'
    )  # Only now, or the live topic could lose its old record.
    c.send('orders', 'newer')
    raw.Connection(c.broker.kafka).commit(MARKUP, 'orders', 1)
    c.go('#overview')
    c.press('Deleted topics', '1 deleted topic', first, 'by ANONYMOUS' if c.by_command else 'by the admin key')
    c.press(
        f'Restore orders {first}',
        'taken by a newer topic with 1 message',
        'about 1 of 2 restored messages',
        f'after the restore: {MARKUP}',
        'restart the readers that began since the deletion',
    )
    assert not c.ready()
    c.looks_right('replace')
    c.fill(retention='30d', confirm='orders')
    c.confirm('Replace', '2 messages', 'retention.ms=2592000000')
    assert c.records('orders') == records and c.call('GET topics/orders')['config']['retention.ms'] == '2592000000'

    (second,) = deleted(c)
    c.call('DELETE topics/orders')
    c.go('#deleted', '2 deleted topics')
    c.press(f'Purge orders {second}', '1 message, for good')
    assert not c.ready()
    c.fill(confirm='orders')
    c.looks_right('purge')
    c.confirm('Purge')
    assert deleted(c) == [first]
    c.press(f'Restore orders {first}')
    c.confirm('Restore', '2 messages in 1 partition')
    assert c.records('orders') == records
    delete(c, 'orders', '2 messages, for good', purge='purge')
    c.go('#deleted', '0 deleted topics')


def test_by_buttons_and_by_commands(d: str) -> None:
    for by_command in False, True:
        with (
            Daemon(f'{d}/{by_command}', *UNDO, '--log-retention-ms', '-1') as b,
            Console(BROWSER, b, by_command=by_command) as c,
        ):
            replace_and_purge(c)


def test_a_name_that_is_taken_after_the_preview(d: str) -> None:
    with Daemon(d, *UNDO) as b, Console(BROWSER, b) as c:
        c.send('orders', 'first')
        delete(c, 'orders')
        c.press(f'Restore orders {deleted(c)[0]}', 'Restores the topic')
        c.looks_right('restore')
        c.send('orders', 'second')
        c.press('Restore', 'has changed since the preview', 'The name is taken')
        assert [r['value'] for r in c.records('orders')] == ['"second"'] and len(deleted(c)) == 1


def test_running_consumers_prevent_a_restore(d: str) -> None:
    with Daemon(d, *UNDO) as b, Console(BROWSER, b) as c:
        c.send('orders', 'first')
        delete(c, 'orders')
        c.send('orders', 'second')
        assert consumer_groups.Member(b.kafka, 'billing', 'm', 'orders').heartbeat()['ErrorCode'] == 0
        c.press(f'Restore orders {deleted(c)[0]}')
        c.fill(confirm='orders')
        c.sees('Stop these consumers first: billing')
        assert not c.ready()
        c.fill(skips='accept')
        c.confirm('Replace', '--accept-skips')
        assert [r['value'] for r in c.records('orders')] == ['"first"']


def test_a_later_topic_of_the_same_name(d: str) -> None:
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('logs', 'first')
        for verb in 'Empty', 'Delete':
            c.go('#topic/logs')
            c.press(f'{verb} topic', '1 message')
            c.fill(confirm='logs')
            c.page.until('!document.querySelector("dialog .foot .main").disabled')
            c.call('DELETE topics/logs')
            c.send('logs', 'second')
            c.press(verb, 'another one has its name now')
            c.press('Cancel')
            assert len(c.records('logs')) == 1


def test_live_starts_anew_with_a_later_topic(d: str) -> None:
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('logs', 'first')
        c.go('#', 'first')
        c.press('Live', 'in the last second')
        c.call('DELETE topics/logs')
        c.send('logs', 'again1', 'again2')
        c.sees('again1', 'again2')
        assert len(c.rows()) == 2, c.rows()


def test_a_proxys_error_leaves_the_outcome_open(d: str) -> None:
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        assert 'may still' in c.page.run("""import('./_page/requests.js').then(m => {
            window.fetch = async () => new Response('<html>', {status: 504});
            return m.sendOnce('POST', 'admin/topics').catch(e => e.message); })""")


def test_a_final_deletion_says_why(d: str) -> None:
    with Daemon(d, *OPTIONS, '--undo-ms', '0') as b, Console(BROWSER, b) as c:
        c.send('logs', 'first')
        c.go('#topic/logs')
        c.press('Delete topic', '1 message, for good.', 'undo.ms')
        assert not c.page.run('document.querySelector("[name=purge]").checkVisibility()')
        c.looks_right('final')
        c.fill(confirm='logs')
        c.confirm('Delete')
        assert deleted(c) == []


def test_rights(d: str) -> None:
    def grant(operation: str, name: str, resource: str = 'topic', user: str = 'bob') -> None:
        c.call(
            'PATCH acls',
            {'add': [{'principal': f'User:{user}', 'operation': operation, 'resource': resource, 'name': name}]},
        )

    with (
        Daemon(d, *UNDO, '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS') as b,
        Console(BROWSER, b, None) as c,
    ):
        for user in 'bob', '<img src=x>':
            c.call('POST users', {'user': user, 'password': 'secret'}, 201)
        c.log_in('bob:secret')
        grant('DELETE', '*', user='<img src=x>')
        grant('DELETE', 'mine')
        grant('DESCRIBE', 'theirs')
        for topic, user in ('hidden', '<img src=x>'), ('theirs', '<img src=x>'), ('mine', 'bob'):
            c.send(topic, 'a', 'b')
            assert ask(b, f'DELETE /admin/topics/{topic}', basic(user)).status == 200
        c.go('#deleted', '2 deleted topics that you may see', 'by <img src=x>', 'you need ALTER on the cluster')
        assert buttons(c) == ['Purge mine'] and not c.page.run('document.querySelector("img")')
        grant('CREATE', '*')
        c.go('#deleted', 'Restore')
        assert buttons(c) == ['Restore mine', 'Purge mine']
        c.looks_right('deleted')
        mine, theirs, _ = deleted(c)
        c.press(f'Restore mine {mine}')
        c.confirm('Restore')
        grant('ALTER', 'kafka-cluster', 'cluster')
        c.send('theirs', 'c')
        c.go('#deleted', '1 deleted topic')
        assert buttons(c) == ['Restore theirs']
        c.press(f'Restore theirs {theirs}', 'To replace it, you need the permission DELETE')
        assert not c.ready() and ask(b, 'GET /admin/topics/mine', KEY).status == 200


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global BROWSER
    with Browser() as BROWSER:
        yield
