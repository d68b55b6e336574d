"""Shared by the tests of materialized views."""

import json
import time

from . import raw
from .secured import ask, until
from .waiting import check_code, check_status

KEY, WITH_KEY = {'X-API-Key': 'let-me-in'}, ['--admin-api-key', 'let-me-in']
AT_ONCE = "grace='0s', idle='0s'"


def now_ms():
    return int(time.time() * 1000)


def sql(broker, query, who=KEY):
    answer = ask(broker, 'POST /_sql', who, {'query': query, 'limit': 1000000})
    check_status(answer.status, 200, ((query, answer.body)))
    assert not answer.body['truncated'], (query, answer.body)
    return answer.body['rows']


def create(broker, name, select, options=AT_ONCE, who=KEY):
    return sql(broker, f'CREATE MATERIALIZED VIEW IF NOT EXISTS {name} WITH ({options}) AS {select}', who)[0]['outcome']


def send(c, topic, *records, partition=0):
    error, _ = c.produce(topic, raw.batch([json.dumps(r).encode() for r in records]), partition)
    check_code(error, 'Produce')


def rows(broker, view):
    return [json.loads(r['_value']) for r in sql(broker, f'SELECT _value FROM {view} ORDER BY _offset')]


def canonical(found):
    return sorted(json.dumps(r, sort_keys=True) for r in found)


def expect(broker, view, wanted):
    until(lambda: len(rows(broker, view)) >= len(wanted), f'{view} lacks rows')
    found = rows(broker, view)
    assert canonical(found) == canonical(wanted), f'LOST or DOUBLED in {view}: {found[:20]}, not {wanted[:20]}'


def shown(broker, view):
    return next(r for r in sql(broker, 'SHOW VIEWS') if r['name'] == view)


def reason(broker, view):
    return until(lambda: shown(broker, view)['reason'], f'{view} does not pause')
