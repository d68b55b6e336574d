"""chronik-ctl consume --decode gives each record its own text, across the windows that it asks for, whatever happens to the log."""

import json

from lib import Daemon, links, raw, record_batches
from lib.ctl import ctl
from lib.modelled_topic import Topic
from lib.orders import framed, string
from lib.record_batches import Record
from lib.shapes import COMPACT, admin, compact_once

SCHEMA = json.dumps({'type': 'record', 'name': 'R', 'fields': [{'name': 'text', 'type': 'string'}]})


def text_of(offset):
    """It has the names of a hit's members, and escapes."""
    return f'{offset} "_decoded":{{"offset":0}} \\ ä\n' * (offset % 40)


def write(t, keys):
    records = [Record(n, key.encode(), framed(1, string(text_of(n)))) for n, key in enumerate(keys, t.end)]
    assert raw.Connection(t.broker.kafka).produce(t.name, record_batches.encode(records)) == (0, t.end)
    t.records += records
    t.end += len(records)


def check(t):
    port = t.broker.addresses['http'].split(':')[1]
    lines = ctl(
        t.broker.kafka, 'consume', 't', '--decode', '--json', CHRONIK_HTTP_PORT=port, CHRONIK_ADMIN_API_KEY=links.KEY
    )
    found = [
        (line['offset'], json.loads(line['decoded_value'])['text']) for line in map(json.loads, lines.splitlines())
    ]
    assert found == [(r.offset, text_of(r.offset)) for r in t.visible(read_committed=True)] != []


def test_each_record_has_its_text(d):
    with Daemon(d, '--admin-api-key', links.KEY, '--transaction-state-log-num-partitions=1') as b:
        assert admin(b, 'POST /registry/subjects/t-value/versions', {'schema': SCHEMA})['id'] == 1
        t = Topic(b, 't')
        t.create({**COMPACT, 'cleanup.policy': 'compact,delete'})
        write(t, [f'k{n}' for n in range(500)])
        write(t, [f'k{n}' for n in range(0, 500, 3)])
        check(t)

        compact_once(b)
        t.expect_compaction()
        t.begin('aborted')
        t.finish(commit=False)
        write(t, ['last'])
        t.trim(70)
        check(t)

        admin(b, 'DELETE /admin/topics/t')
        t = Topic(b, 't')
        t.create({})
        write(t, 'ab')
        check(t)
