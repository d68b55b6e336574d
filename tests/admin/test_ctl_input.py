"""chronik-ctl with input as people save and type it: it does what was meant, or it says that it does not."""

import contextlib
import json
import os
import re
import time

import pytest

from lib import Cluster, Daemon, until
from lib.ctl import CTL, ctl, listed, typed

BOM = b'\xef\xbb\xbf'
ONE = ('--num-partitions', '1')


def records(b, topic):
    return [json.loads(line) for line in ctl(b.kafka, 'consume', topic, '--json').splitlines()]


def port(b):
    return b.addresses['http'].split(':')[1]


def test_json_lines_arrive(d):
    at = 1766570400000
    lines = [
        (BOM + b'{"key":7,"value":"a"}\r\n', [{'key': '7'}]),
        (b'{"key":{"id":7},"value":null}\n \t\n\r\n', [{'key': '{"id":7}', 'value': None}]),
        (b'{"value":"a"}{"value":"b"}' + BOM + b'{"value":"c"},\r{"value":"d"}\r', [{'value': v} for v in 'abcd']),
        (
            b'{"value":1,"timestamp":"2025-12-24T11:00:00+01:00"}\n{"value":2,"timestamp":"%d"}\n' % at,
            [{'timestamp': at}] * 2,
        ),
        (b'{"value":3,"timestamp":1.7665704e12}\n', [{'timestamp': at}]),
        (b'{"value":4,"timestamp":1766570400,"offset":3}\n', [{'timestamp': at // 1000}]),
        (
            b'{"value":{"a":NaN},"headers":{"n":5,"j":{"a":1}}}\n',
            [{'value': '{"a":NaN}', 'headers': [['n', '5'], ['j', '{"a":1}']]}],
        ),
        (b'{"Key":"k","value":12,"unit":"kg"}', [{'value': '12'}]),
    ]
    with Daemon(f'{d}/data', *ONE) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-c', 'retention.ms=-1')
        ctl(
            b.kafka,
            'produce',
            't',
            '--json',
            given=b''.join(text for text, _ in lines),
            words=['"Key" is NOT sent', '"unit" is NOT sent'],
        )
        found, wanted = records(b, 't'), [r for _, some in lines for r in some]
        assert len(found) == len(wanted), f'LOST or DOUBLED: {found}'
        assert [{k: r[k] for k in want} for r, want in zip(found, wanted)] == wanted, found


def test_a_refused_line_names_its_cause(d):
    refused = {
        b'[{"value":"a"}]': "jq -c '.[]'",
        b'{\n "value": "a"\n}': 'indented',
        b'{"order":7}': 'leave out --json',
        b'{"value":"a","timestamp":1766570400}': 'looks like seconds',
        b'{"value":"a","timestamp":"2026-02-30"}': 'give milliseconds',
        b'{"value":"a" "key":"k"}': 'from here on: "key"',
        b'{"value":"C:\\data"}': 'not JSON',
        b'{"value":"cut': 'ends inside',
        b'{"value":"a","value":"b"}': 'twice',
        b'{"value_base64":"ab-_cd"}': 'not base64',
        b'{"value":"a","headers":"h=1"}': 'headers in another form',
        b'{"_source":{"value_left_out":9}}': 'only a part',
        '{"value":"a"}'.encode('utf-16'): 'iconv',
    }
    with Daemon(f'{d}/data', *ONE) as b:
        for line, cause in refused.items():
            ctl(
                b.kafka,
                'produce',
                't',
                '--json',
                given=b'{"value":"good"}\n' + line,
                code=1,
                words=['line 2 ', cause, '1 before it were sent'],
            )
        ctl(b.kafka, 'produce', 't', '-K', ':', given=b'k:good\nbare\n', code=2, words=["line 2 has no ':'"])
        assert [r['value'] for r in records(b, 't')] == ['good'] * (len(refused) + 1), (
            'LOST: records before a refused line'
        )


def test_a_reset_skips_or_refuses(d):
    with Daemon(f'{d}/data', '--num-partitions', '2') as b:

        def offsets():
            return [p['committed'] for p in listed(b.kafka, 'group', 'describe', 'billing')[0]['partitions']]

        def reset(*argv, **more):
            ctl(b.kafka, 'group', 'reset', 'billing', '-y', *argv, **more)

        ctl(b.kafka, 'produce', 't', '-p', '0', *'0123456789')
        reset('-t', 't', '--to', '6', words=['group billing is new', '1 of 2 partitions have no offset 6'])
        reset('--to', '+1', code=2, words=['--partition'])
        reset('--to', '+2h', code=2, words=['two hours ago'])
        reset('--to', '1798360000000', code=2, words=['--to 2026-12-27T08:26:40.000Z'])
        assert offsets() == [6, 0]
        reset('--to', '+1', '-p', '0')
        assert offsets() == [7, 0]
        reset('--to', f'+{2**63 - 1}', '-p', '0')
        assert offsets() == [10, 0]
        ctl(
            b.kafka,
            'group',
            'reset',
            'biling',
            '-t',
            't',
            '--to',
            'end',
            '--dry-run',
            words=['is new; did you mean billing?'],
        )


def test_a_shorter_retention_asks(d):
    with Daemon(f'{d}/data', *ONE) as b:
        now = int(time.time() * 1000)
        ctl(
            b.kafka,
            'produce',
            't',
            '--json',
            given=b''.join(b'{"value":1,"timestamp":%d}\n' % (now - hours * 3600000) for hours in (50, 30, 0)),
        )
        for words in (
            'config set t retention.ms=7',
            'topic alter t -c retention.bytes=10',
            'config set --broker all log.retention.ms=7',
        ):
            ctl(b.kafka, *words.split(), code=2, words=['are written', 'Nothing was changed'])
        for words in 't retention.ms=1d', '--broker all log.retention.ms=1d':
            seen, code = typed(b.kafka, f'chronik-ctl config set {words}', 'n\n')
            assert code == 1 and seen.splitlines()[1].split() == ['t', '3', '2'], seen
        assert len(records(b, 't')) == 3, 'LOST without a yes'
        assert typed(b.kafka, 'chronik-ctl config set t retention.ms=3d') == (
            'chronik-ctl: set 1 option of topic t\n',
            0,
        )  # no record is so old
        ctl(b.kafka, 'config', 'set', 't', 'retention.ms=1000')
        ctl(b.kafka, 'config', 'set', 't', 'retention.ms=7', '--yes')
        assert ctl(b.kafka, 'config', 'get', 't', 'retention.ms') == '7\n'
        ctl(b.kafka, 'topic', 'create', 'u', '-c', 'retention.ms=7', words=['7 milliseconds'])


def test_a_default_or_compaction_that_deletes_asks(d):
    with Daemon(f'{d}/data', *ONE, '--log-retention-hours=40') as b:
        now = int(time.time() * 1000)
        ctl(b.kafka, 'config', 'set', '--broker', 'all', 'log.retention.ms=9d')
        ctl(b.kafka, 'topic', 'create', 'inherits')
        ctl(b.kafka, 'topic', 'create', 'own', '-c', 'retention.ms=-1')
        assert typed(b.kafka, 'chronik-ctl config set own cleanup.policy=compact,delete') == (
            'chronik-ctl: set 1 option of topic own\n',
            0,
        )  # it is empty
        for topic in 'inherits', 'own':
            ctl(
                b.kafka,
                'produce',
                topic,
                '--json',
                given=b''.join(
                    b'{"key":%d,"value":1,"timestamp":%d}\n' % (hours, now - hours * 3600000)
                    for hours in (300 if topic == 'own' else 50, 45, 0)
                ),
            )
        for words, row in (
            ('unset own retention.ms', ['own', '3', '1']),
            ('unset --broker all log.retention.ms', ['inherits', '3', '2']),
        ):
            seen, code = typed(b.kafka, f'chronik-ctl config {words}', 'n\n')
            assert code == 1 and seen.splitlines()[1].split() == row, seen
        seen, code = typed(b.kafka, 'chronik-ctl config set inherits cleanup.policy=compact', 'n\n')
        assert code == 1 and 'only the newest record of each key in topic inherits' in seen, seen
        assert [len(records(b, topic)) for topic in ('inherits', 'own')] == [3, 3], 'LOST without a yes'
        ctl(b.kafka, 'group', 'reset', 'g', '-t', 'own', '--to', 'end', '--yes')
        ctl(
            b.kafka,
            'topic',
            'delete',
            '__consumer_offsets',
            code=2,
            words=['holds the offsets of all groups', 'Nothing was changed'],
        )


def test_produce_names_missing_replicas(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:

        def partition(address):
            return listed(address, 'topic', 'describe', 't')[0]['partitions'][0]

        cluster.start_all()
        ctl(cluster.address, 'topic', 'create', 't', '-p', '1', '-r', '3', '-c', 'min.insync.replicas=3')
        ctl(cluster.address, 'produce', 't', 'kept')
        leader = partition(cluster.address)['leader']
        cluster.kill(leader % 3 + 1)
        for node in cluster.processes:
            until(lambda: len(partition(cluster.address_of(node))['in_sync']) == 2, 'the follower stays in sync')
        ctl(
            cluster.address,
            'produce',
            't',
            'refused',
            '--timeout',
            '5',
            code=1,
            words=['2 of 3 replicas in sync', 'min.insync.replicas'],
        )


def test_commands_as_documented(d):
    os.mkdir(f'{d}/store')
    with Daemon(f'{d}/data', *ONE, '--object-store-url', f'{d}/store', '--admin-api-key', '-secret') as b:
        http = ('--http-port', port(b), '--admin-api-key', '-secret')
        ctl(b.kafka, 'produce', 't', '-k', 'k', '-H', 'h=1', 'card \x9b\u202e', 'refund', 'declined')
        assert ctl(b.kafka, 'search', '-refund', '-declined', '-t', 't', '--value', *http) == 'card \x9b\u202e\n'
        seen, code = typed(b.kafka, f'chronikd search -card -refund --value --bind 127.0.0.1 {" ".join(http)}')
        assert code == 0 and re.findall('card|refund|declined', seen) == ['declined'], seen
        ctl(b.kafka, 'produce', 'copy', '--json', given=ctl(b.kafka, 'search', 'card', '--json', *http).encode())
        assert records(b, 'copy') == [{**records(b, 't')[0], 'topic': 'copy'}]
        assert r'card \u009b\u202e' in ctl(b.kafka, 'consume', 'copy', '--json')
        assert ctl(b.kafka, 'consume', 't', '--from', '-1', '-F', '%s %S', words=['has no %S']) == 'declined S'
        assert [n['node_id'] for n in listed(b.kafka, 'cluster', 'status', *http)['nodes']] == [1]
        ctl(b.kafka, 'backup', 'now', '--json', *http)
        for verb in 'list', 'verify':
            answer = listed(b.kafka, 'backup', verb, f'{d}/store')
            assert answer['ok'] and answer['report'], answer


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
