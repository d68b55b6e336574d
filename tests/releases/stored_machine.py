"""Beside a single node: the state machine of examples/kv.c, in its own directory. It has a snapshot, and commands behind that."""

import contextlib

from lib import kv, until

SINCE = '0.1.2'
KEYS = 70  # in each turn; the example makes a snapshot after 100 commands


@contextlib.contextmanager
def running(site):
    """Gives a function that returns a request's value. The program ends by SIGKILL."""

    def ask(*words):
        def attempt():
            request = host.send(*words)
            until(lambda: request.over.wait(0.5), f'kv does not respond to {words}')
            return request.outcome == 'OK' and request

        return until(attempt, f'kv refuses {words}').value

    argv = [site.kv, '--data-dir', f'{site.folder}/machine']
    host = kv.Host(argv, site.env, None)
    try:
        yield ask
    finally:
        host.process.kill()
        host.process.wait()


def create(site):
    site.notes['has machine'] = not site.cluster


def add(site, turn):
    if site.notes['has machine']:
        with running(site) as ask:
            for number in range(KEYS):
                ask('put', f'key{turn}-{number}', f'value{number}')
                assert ask('get', f'key{turn}-{number}') == f'value{number}'


def observe(site):
    if not site.notes['has machine']:
        return {}
    with running(site) as ask:
        return {'machine': [ask('get', f'key{turn}-{number}') for turn in (0, 1) for number in range(KEYS)]}
