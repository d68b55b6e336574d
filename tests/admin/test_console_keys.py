"""The keys of an ordered queue on its page, in Chromium. With --shots FOLDER it leaves pictures."""

import pytest
from console import KEY, MARKUP, Console
from stopped_keys import OPTIONS, add, create, letters, stop, take

from lib import Daemon, secured
from lib.browser import Browser, need_chromium

need_chromium()


@pytest.fixture(scope='module')
def browser():
    with Browser() as opened:
        yield opened


@pytest.mark.parametrize('by_command', [False, True])
def test_stopped_keys_are_retried_and_skipped(d, browser, by_command):
    with Daemon(d, *OPTIONS) as b, Console(browser, b, by_command=by_command) as c:
        create(b)
        add(b, [MARKUP, MARKUP, b'\xff\0'])
        stop(b, 2, f'OSError: {MARKUP} password=hunter2\nTraceback')
        c.go('#group/jobs', 'Keys are stopped.', '2 stopped keys', f'OSError: {MARKUP} password=••', 'ff 00')
        c.looks_right('keys')

        c.press('Retry jobs/0/2')
        c.confirm('Retry the job', 'runs again', 'Traceback')
        c.sees('1 stopped key')
        assert sorted(take(b, 1)) == [(0, 2)]

        c.press('Skip jobs/0/0', 'becomes a dead letter', '1 later job')
        c.looks_right('skip')
        c.confirm('Skip the job')
        c.sees('No key is stopped')
        assert letters(b) == [MARKUP] and sorted(take(b, 1)) == [(0, 1)]

        c.press('Retry dead jobs')
        c.confirm('Retry out of order', 'This breaks the order', '--out-of-order')
        assert c.call('GET topics/jobs')['partitions'][0]['end'] == 4


def test_an_old_dialog_does_not_skip_the_next_job(d, browser):
    with Daemon(d, *OPTIONS) as b, Console(browser, b) as c:
        create(b)
        add(b, 'aa')
        stop(b, 1)
        c.go('#group/jobs')
        c.press('Skip jobs/0/0', 'becomes a dead letter')

        c.call('POST groups/jobs/keys/skip', {'key': 'a'})
        stop(b, 1)
        c.press('Skip the job', 'No key is stopped at this offset')
        assert letters(b) == ['a']


def test_a_scheduled_job_without_an_id_shows_its_key(d, browser):
    with Daemon(d, *OPTIONS) as b, Console(browser, b) as c:
        create(b)
        for key in '"key":"cart-7"', '"key_base64":"/wA="':
            line = f'{{{key},"value":"x"}}'.encode()
            answer = secured.ask(b, 'POST /_topics/jobs/records?in=1h&envelope=true', KEY, line)
            assert answer.status == 200, answer

        c.go('#topic/jobs', 'cart-7 (no id)', 'binary (no id)')
        c.looks_right('no-id')
        c.page.run("""(e => (e.value = "cart-7", e.dispatchEvent(new Event("input"))))(
            document.querySelector("[aria-label='Find a key']"))""")
        c.sees('Messages with this key and no id may still wait')

        c.go('#topic/jobs.scheduled')
        c.press('Cancel offset 0')
        c.confirm('Cancel the message', 'with the key cart-7 (no id)')
        assert c.call('GET topics/jobs.scheduled/schedule')['waiting'] == 1


def test_a_user_without_read_sees_the_count_but_no_key(d, browser):
    with Daemon(d, *OPTIONS, *secured.RIGHTS) as b:
        login = (
            'security.protocol=SASL_PLAINTEXT',
            'sasl.mechanism=PLAIN',
            'sasl.username=alice',
            'sasl.password=secret',
        )
        create(b, *(f'-X{one}' for one in login))
        add(b, ['secret-key'])
        stop(b, 1)
        for resource in 'group', 'topic':
            secured.change_acl(b, 'add', 'bob', 'DESCRIBE', 'jobs', resource)

        with Console(browser, b, 'bob:secret') as c:
            c.go('#group/jobs', 'A key is stopped.', 'To see the keys, you need the permission READ')
            assert 'secret-key' not in c.page.run('document.body.innerText')
