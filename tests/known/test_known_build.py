"""A known bug of snapshots. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import shutil
from pathlib import Path

import pytest

from lib import Daemon
from lib.known import known
from lib.registry import KEY, WITH_KEY
from lib.secured import ask

RECORDS = '/_topics/t/records'


def succeed(broker, request, body=None, headers=KEY):
    """Returns the response's body. A refusal fails the test, and does not count as its bug."""
    response = ask(broker, request, headers, body)
    if response.status not in (200, 201):
        pytest.fail(f'{request}: {response}')
    return response.body


def write(broker, letters):
    for letter in letters:
        succeed(broker, f'POST {RECORDS}', letter)


# The bug stays because the copy has no sign that newer data ever existed. An object store remembers the later state,
# and so do the other nodes of a cluster, unless they all go back too.
@known('a lone node cannot see that its whole disk went back')
def test_a_cursor_notices_an_older_directory(d):
    """The folders keep their birth times, as in a snapshot of the disk."""
    with Daemon(f'{d}/data', *WITH_KEY) as broker:
        write(broker, 'a')
        broker.stop()
        shutil.copytree(f'{d}/data', f'{d}/older')
        broker.start()
        write(broker, 'bc')
        cursor = succeed(broker, f'GET {RECORDS}?from=end')['next']

    for path in filter(Path.is_file, list(Path(d, 'data').rglob('*'))):
        path.unlink()
    shutil.copytree(f'{d}/older', f'{d}/data', dirs_exist_ok=True)
    with Daemon(f'{d}/data', *WITH_KEY) as broker:
        write(broker, 'xyz')
        page = ask(broker, f'GET {RECORDS}?from={cursor}', KEY)
        assert page.status in (410, 416) or page.body['records'][0]['value'] == 'x'
