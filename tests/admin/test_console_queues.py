"""A queue's dead jobs, and the page behind nginx, in Chromium. With --shots FOLDER it leaves pictures."""

import contextlib
import pathlib
import subprocess
import urllib.parse

import pytest
from console import KEY, MARKUP, OPTIONS, Console

from lib import Daemon, nginx, queues, raw, security, until
from lib.browser import Browser, need_chromium
from lib.ctl import CTL, ctl, environment
from lib.web import ask

need_chromium()
QUEUES = '--admin-api-key', 'key', *queues.OPTIONS
FOLDING = """location /chronik/ {{ proxy_pass http://{}/; proxy_http_version 1.1;
    proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For $remote_addr; }}"""


def stored(b, topic):
    return ask(b, f'GET /_topics/{topic}/records?raw=true', KEY)[1]['records']


def jobs(b, start=0):
    return [{**job, 'offset': 0, 'timestamp': 0} for job in stored(b, 'mail')[start:]]


def reject(b, group, count, query='&dead.letters=dlq.mail', reason=''):
    """One at a time, so the dead letters keep their order."""
    for _ in range(count):
        (job,) = until(lambda: ask(b, f'POST /_queues/{group}/take?topic=mail&wait=1s{query}', KEY)[1]['jobs'])
        before = len(stored(b, 'dlq.mail'))
        assert ask(b, f'POST /_queues/{group}/ack?outcome=reject&reason={reason}', KEY, [job['receipt']])[0] == 200
        until(lambda before=before: len(stored(b, 'dlq.mail')) > before)


def retry(c, *outcome):
    c.press('Retry dead jobs', 'gets these messages a second time')
    c.press('Retry', *outcome)


def test_dead_jobs_are_retried_once_by_the_page_or_the_command(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        c.send(
            'mail',
            {'to': 'ann@example.org', 'password': 'hunter2'},
            {'text': 'x' * 2000},
            b'\xff\0',
            MARKUP,
            key='k',
            headers=[['h', None]],
        )
        first = jobs(b)
        reject(b, 'mailers', 2)
        reject(b, 'others', 1)
        reject(b, 'mailers', 2)
        c.go('#group/mailers', 'The dead-letter topic is dlq.mail', '4 dead jobs', 'ann@example.org', 'rejected')
        assert 'hunter2' not in c.page.run('document.body.innerText')
        c.looks_right('dead-jobs')

        c.page.call('Network.setBlockedURLs', urls=['*/records'])
        c.press('Retry dead jobs', '4 jobs will be appended to mail')
        c.looks_right('retry')
        c.press('Retry', 'The node does not answer')
        c.page.call('Network.setBlockedURLs', urls=[])
        c.call('PATCH topics/mail', {'config': {'max.message.bytes': '1000'}})
        c.press('Retry', 'Sent 3 of 4', 'Kept 1 dead job', 'dlq.mail/0/1')
        assert jobs(b, 4) == [first[0], *first[2:]]

        c.call('PATCH topics/mail', {'config': {'max.message.bytes': '9000'}})
        ctl(b.kafka, 'group', 'retry', 'mailers', '--yes')
        c.press('Retry', 'No dead job waits')  # The open dialog's preview is out of date.
        assert jobs(b, 7) == [first[1]]
        c.go('#group/others', '1 dead job,')


def test_a_dead_job_shows_its_reason_as_text(d):
    first = f'OSError: {MARKUP} password=hunter2'
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        c.send('mail', 1)
        reject(b, 'mailers', 1, reason=urllib.parse.quote(f'{first}\nTraceback:\n  File "mail.py", line 7'))
        c.go('#group/mailers', f'OSError: {MARKUP} password=••')
        assert 'Traceback' not in c.page.run('document.body.innerText')
        c.looks_right('reason')

        c.page.run('document.querySelector(".reason a").click()')
        c.sees('Traceback:\n  File "mail.py", line 7')
        c.looks_right('traceback')


@pytest.mark.parametrize('by_command', [False, True])
def test_a_scheduled_message_is_listed_and_cancelled(d, by_command):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b, by_command=by_command) as c:
        c.send('mail', 1)
        reject(b, 'mail', 1)
        for key in MARKUP, 'cart-7':
            ctl(b.kafka, 'produce', 'mail', 'later', '--key', key, '--in', '2h')

        for address in '#group/mail', '#topic/mail', '#topic/mail.scheduled':
            c.go(address, '2 messages wait in mail.scheduled for mail', MARKUP, 'cart-7')
        c.looks_right('scheduled')

        c.press('Cancel offset 1')
        c.confirm('Cancel the message', 'It will never reach mail')
        c.sees('1 message waits', MARKUP)
        assert 'cart-7' not in c.page.run('document.querySelector("#list").innerText')


def preview_three_dead_jobs(b, *consoles):
    consoles[0].send('mail', 1, 2, 3)
    reject(b, 'mailers', 3)
    for c in consoles:
        c.go('#group/mailers')
        c.press('Retry dead jobs', '3 jobs will be appended')


def retry_up_to(c, path):
    """The page's first request with this in its path waits for `resume()`. `served` lists the successful ones."""
    c.page.run(f"""(real => window.fetch = async (path, options) => {{
        if (path.includes("{path}") && !window.resume) await new Promise(done => window.resume = done);
        const response = await real(path, options);
        if (response.ok) (window.served ||= []).push(path);
        return response;
    }})(fetch)""")
    c.press('Retry')
    c.page.until('window.resume')


def retried(b):
    return [int(job['value']) for job in jobs(b, 3)]


def is_locked(b):
    return ask(b, 'GET /admin/groups/mailers.retry', KEY)[1]['state'] != 'Empty'


def test_two_pages_at_once_send_each_letter_once(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as first, Console(BROWSER, b) as second:
        preview_three_dead_jobs(b, first, second)
        retry_up_to(first, '/records')
        second.press('Retry', 'Another retry is running', 'No job was sent')
        assert retried(b) == []

        retry_up_to(second, '/join')  # Positions from before its lock would be out of date.
        for c, outcome in (first, 'Retried 3 jobs'), (second, 'Retried 0 jobs'):
            c.page.run('resume()')
            c.sees(outcome)
        assert retried(b) == [1, 2, 3] and not is_locked(b)


def test_the_command_waits_for_the_page(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        preview_three_dead_jobs(b, c)
        retry_up_to(c, '/records')
        assert 'Stable, 1 member' in ctl(b.kafka, 'group', 'describe', 'mailers.retry')

        argv = CTL, 'group', 'retry', 'mailers', '--yes'
        with subprocess.Popen(argv, env=environment(b.kafka), stderr=subprocess.PIPE, text=True) as command:
            assert any('waiting for another retry' in line for line in command.stderr)
            c.page.run('resume()')
            c.sees('Retried 3 jobs')
            assert 'sent 0 letters' in command.stderr.read() and command.wait(60) == 0
        assert retried(b) == [1, 2, 3]


def test_a_closed_retry_stops_and_sends_each_job_once(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        preview_three_dead_jobs(b, c)
        retry_up_to(c, '/records')
        assert is_locked(b)

        c.page.key('Escape')
        c.sees('is still running')
        c.page.run('resume()')
        c.sees('Stopped after 1 of 3 jobs')
        assert retried(b) == [1] and not is_locked(b)

        retry(c, 'Retried 2 jobs')
        assert retried(b) == [1, 2, 3]


def test_a_lost_response_duplicates_no_job(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        preview_three_dead_jobs(b, c)
        c.lose_one_response('/records')
        c.press('Retry', 'may still have had its effect')
        c.press('Cancel')
        retry(c, 'Retried 3 jobs')
        assert retried(b) == [1, 2, 3]


def test_dead_letters_that_go_elsewhere(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        preview_three_dead_jobs(b, c)
        c.page.until('!document.querySelector("dialog .foot .main").disabled')
        c.call('DELETE topics/mail')
        c.send('mail', 0)
        c.press('Retry', 'has changed since the preview')
        assert len(jobs(b)) == 1

        c.press('Cancel', '3 dead jobs')
        c.call('POST topics/dlq.mail/trim', {'offsets': [{'partition': 0, 'offset': 3}]})
        c.sees('No dead job waits')


def test_a_retry_stops_when_its_lock_has_expired(d):
    with Daemon(d, *QUEUES, '--group-max-session-timeout-ms', '6000') as b, Console(BROWSER, b) as c:
        preview_three_dead_jobs(b, c)
        retry_up_to(c, '/records')
        c.page.until('served.some(path => path.includes("/heartbeat"))')
        c.page.call('Network.setBlockedURLs', urls=['*/heartbeat*'])
        until(lambda: not is_locked(b))

        c.page.run('resume()')
        c.sees('has lost its lock', 'may send the last job once more')
        assert retried(b) == [1]


def test_letters_without_a_copy_and_forged_ones(d):
    with Daemon(d, *QUEUES) as b, Console(BROWSER, b) as c:
        c.send('mail', 'trimmed', 'kept')
        c.send('wages', 1)
        q = queues.Queue(b.kafka, 'mail', exists=True)
        c.go('#group/mail', 'The first one creates the dead-letter topic')
        q.configure(errors_deadletterqueue_topic_name='')
        c.sees('This queue has no dead-letter topic')

        c.call('POST topics', {'topic': 'dlq.mail', 'config': {'errors.deadletterqueue.group.enable': 'true'}}, 201)
        q.configure(errors_deadletterqueue_topic_name='dlq.mail')
        forged = {'group': 'mail', 'topic': 'wages', 'partition': '0', 'message': MARKUP}
        c.send('dlq.mail', 2, headers=[[f'__dlq.errors.{name}', value] for name, value in forged.items()])
        ctl(b.kafka, 'group', 'retry', 'mail', '--yes', code=1)
        reject(b, 'mail', 2, '')
        c.call('POST topics/mail/trim', {'offsets': [{'partition': 0, 'offset': 1}]})

        c.go('#group/mail', '3 dead jobs', 'no copy')
        retry(c, 'Kept 2 dead jobs', 'no partition of this queue', 'its job is deleted')
        assert [job['value'] for job in jobs(b)] == ['"kept"'] * 2 and len(stored(b, 'wages')) == 1
        (row,) = ask(b, 'GET /_page/groups/mail.retry', KEY)[1]['rows']
        assert (row['committed'], row['metadata']) == (3, 'skipped 0-1')


def test_a_user_is_offered_only_permitted_actions(d):
    def grant(operation, resource, name):
        c.call(
            'PATCH acls',
            {'add': [{'principal': 'User:bob', 'operation': operation, 'resource': resource, 'name': name}]},
        )

    def offered():
        text = c.page.run('document.body.innerText')
        return [word for word in ('Links', 'Users and ACLs', 'dlq.mail', 'Retry dead jobs') if word in text]

    rights = '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS'
    with Daemon(d, *QUEUES, *rights) as b, Console(BROWSER, b, None) as c:
        c.call('POST users', {'user': 'bob', 'password': 'secret'}, 201)
        c.send('mail', 1)
        reject(b, 'mailers', 1)
        grant('READ', 'group', 'mailers')
        grant('READ', 'topic', 'mail')
        c.log_in('bob:secret')
        c.go('#group/mailers', 'READ on the dead-letter topic', 'Log out')
        assert offered() == []

        grant('READ', 'topic', 'dlq.mail')
        c.go('#group/mailers', '1 dead job', 'READ on the group mailers.retry and WRITE')
        assert offered() == ['dlq.mail']

        grant('READ', 'group', 'mailers.retry')
        grant('WRITE', 'topic', 'mail')
        grant('DESCRIBE', 'cluster', 'kafka-cluster')
        c.go('#group/mailers', 'Links', 'Users and ACLs')
        retry(c, 'No dead job waits')
        assert len(jobs(b)) == 2


def test_readers_do_not_push_a_value_down(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('mail', {'to': 'ann'})
        for number in range(8):
            raw.Connection(b.kafka).commit(f'group-{number}', 'mail', 1)
        c.go('#/mail/0/0', 'group-7')
        c.looks_right('readers')
        assert c.page.run('document.querySelector("#message pre").getBoundingClientRect().top') < 350


@contextlib.contextmanager
def behind_nginx(d, b):
    with (
        nginx.serving(f'{d}/nginx', FOLDING.format(b.addresses['http'])) as (address, _),
        Console(BROWSER, b, None, home=f'http://{address}/chronik/') as c,
    ):
        yield c


def test_a_node_without_users_offers_a_login_behind_a_proxy(d):
    with Daemon(f'{d}/data') as b, behind_nginx(d, b) as c:
        assert ask(b, 'POST /_topics/mail/records', body='hello')[0] == 200
        assert ask(b, 'GET /_page/node', {'X-Forwarded-For': '127.0.0.1'})[0] == 403
        c.go('#?in=mail')
        c.log_in(pathlib.Path(d, 'data/admin.key').read_text().strip())
        c.sees('hello', 'Log out')


def test_a_proxy_that_folds_paths_redirects_no_change(d):
    odd = 'a/../b'
    quoted = urllib.parse.quote(odd, safe='')
    with Daemon(f'{d}/data', *OPTIONS) as b:
        with behind_nginx(d, b) as c:
            c.log_in('key')
            c.send('mail', 1)
            for name in odd, 'b':
                raw.Connection(b.kafka).commit(name, 'mail', 1)
                c.call('POST users', {'user': name, 'password': 'secret'}, 201)
            assert ask(b, 'POST /registry/subjects/b/versions', KEY, {'schema': '"int"'})[0] == 200

            for view in 'group', 'schema':
                c.go('#users', odd)
                c.go(f'#{view}/{quoted}', 'A proxy changes this name')
            c.go('#users', odd)
            c.press('Delete user', f'Delete the user {odd}')
            c.press('Delete', 'A proxy changes this name')
            assert c.call('GET users')['users'] == [odd, 'b']

        with Console(BROWSER, b) as c:
            c.go(f'#group/{quoted}')
            c.press('Delete group')
            c.confirm('Delete')
            assert [group['group'] for group in c.call('GET groups')['groups']] == ['b']


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global BROWSER
    with Browser() as BROWSER:
        yield
