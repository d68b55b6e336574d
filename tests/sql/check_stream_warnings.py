"""The warnings of a long stream reach a client that drops trailers, as Python's does."""

import json
import shutil

import pytest

from lib import Daemon, raw
from lib.asking import fill
from lib.secured import ask

ROWS = 400
QUERY = "SELECT n, repeat('x', 2000) AS pad, n = 0 AS is_first FROM t"


def stream(b, parameters):
    response = ask(b, f'POST /_sql?{parameters}', body=QUERY)
    assert response.status == 200 and response.headers['Transfer-Encoding'] == 'chunked'
    return response.headers, response.body.splitlines()


def fill_with_a_bad_end(b):
    fill(raw.Connection(b.kafka), 't', [{'n': n} for n in range(ROWS - 1)] + [{'n': 'no number'}])


def test_warnings_are_headers(d):
    disk = shutil.disk_usage(d)
    if disk.free < disk.total / 9:
        pytest.skip('the disk is too full for scratch files')

    with Daemon(d) as b:
        fill_with_a_bad_end(b)
        for form, count in ('csv', ROWS + 1), ('ndjson', ROWS):
            headers, lines = stream(b, f'format={form}')
            assert 'has other values too' in headers['Chronik-Warning'] and len(lines) == count
            assert stream(b, f'format={form}&limit=300')[0]['Chronik-Truncated'] == 'true'


def test_rows_that_cannot_wait_name_the_summary(d):
    with Daemon(d, '--sql-scratch-bytes', '0') as b:
        fill_with_a_bad_end(b)
        for form in 'csv', 'ndjson':
            headers, lines = stream(b, f'format={form}')
            assert 'summary=true' in headers['Chronik-Warning']

            headers, (*rows, last) = stream(b, f'format={form}&summary=true')
            assert rows == lines and 'Chronik-Warning' not in headers
            summary = json.loads(last)
            assert 'has other values too' in summary.pop('warnings')[0]
            assert summary == {'row_count': ROWS, 'truncated': False}
