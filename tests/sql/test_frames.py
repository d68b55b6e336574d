"""Aggregates over moving frames of thousands of rows."""

import json

import pytest
from engine import Engine, need_sql

NUMBERS = [n * 7919 % 1009 for n in range(6000)]
WORDS = [f'{"aAbB"[n % 4]}{n:04}' for n in NUMBERS]
CASES = {
    'min(v) OVER w': (NUMBERS, min),
    'max(v) OVER w': (NUMBERS, max),
    'max(v::int) OVER w': (NUMBERS, max),
    'min(v::float) OVER w': (NUMBERS, min),
    'max(s) OVER w': (WORDS, max),
    'min(s COLLATE NOCASE) OVER w': (WORDS, lambda frame: min(frame, key=str.lower)),
    'max(v) FILTER (WHERE v < 900) OVER w': (NUMBERS, lambda frame: max(v for v in frame if v < 900)),
    'bool_and(v > 0) OVER w': (NUMBERS, all),
    'bool_or(v = 1008) OVER w': (NUMBERS, lambda frame: 1008 in frame),
}


@pytest.fixture(scope='module')
def engine():
    need_sql()
    with Engine() as e:
        for n, (v, s) in enumerate(zip(NUMBERS, WORDS, strict=True)):
            e.add('t', json.dumps({'id': n, 'v': v, 's': s}))
        yield e


@pytest.mark.parametrize('rows', [600, 3000])
@pytest.mark.parametrize('call', CASES)
def test_a_moving_extreme(engine, call, rows):
    values, wanted = CASES[call]
    got = engine.rows(f'SELECT {call} FROM t WINDOW w AS (ORDER BY id ROWS {rows} PRECEDING) ORDER BY id')
    assert got[::7] == [(wanted(values[max(0, n - rows) : n + 1]),) for n in range(0, len(values), 7)]
