"""The command line of a first day: files from Windows, help, hints, completion, and records that a schema encodes."""

import base64
import contextlib
import json
import os
import re
import subprocess

import pytest

from lib import Daemon, orders, raw, security, until
from lib.ctl import CTL, environment, typed
from lib.ctl import ctl as plain_ctl

BOM = b'\xef\xbb\xbf'
KEY = {'CHRONIK_ADMIN_API_KEY': 'let-me-in'}
DAEMON = os.path.join(os.path.dirname(CTL), 'chronikd')


def ctl(b, *argv, **more):
    said = plain_ctl(b.kafka, *argv, **{**KEY, **more})
    return said.decode() if isinstance(said, bytes) else said


def broker(d, *options):
    return Daemon(f'{d}/data', '--num-partitions', '1', '--admin-api-key', 'let-me-in', *options)


def saved(d, name, content):
    with open(f'{d}/{name}', 'wb') as f:
        f.write(content if isinstance(content, bytes) else content.encode())
    return f.name


def from_windows(text):
    crlf = text.replace('\n', '\r\n')
    return [
        crlf.encode(),
        BOM + crlf.encode(),
        b'\xff\xfe' + crlf.encode('utf-16-le'),
        b'\xfe\xff' + text.encode('utf-16-be'),
    ]


def stored(b, topic, part='value'):
    def bytes_of(r):
        return (
            base64.b64decode(r[f'{part}_base64'])
            if f'{part}_base64' in r
            else r[part]
            if r[part] is None
            else r[part].encode()
        )

    return [bytes_of(json.loads(line)) for line in ctl(b, 'consume', topic, '--json').split('\n')[:-1]]


def test_statements(d):
    with broker(d) as b:
        for given in from_windows("-- a city\nSELECT 'Köln' AS n;\n"):
            assert ctl(b, 'sql', '--ndjson', given=given) == '{"n":"Köln"}\n', given
        assert ctl(b, 'sql', '--ndjson', "\ufeffSELECT 'a;\xa0b' AS n") == '{"n":"a;\xa0b"}\n'
        ctl(
            b,
            'sql',
            given="SELECT\n'Köln'".encode('cp1252'),
            code=1,
            words=['standard input:2: ', 'save the file as UTF-8'],
        )
        for statement, cause in (
            ("SELECT ';'; -- one\nSELECT 2", 'a second statement begins at line 2, column 1'),
            ('report.sql', 'sql < FILE'),
            ('SELECT\xa01', 'no-break space at line 1, column 7'),
        ):
            ctl(b, 'sql', statement, code=1, words=[cause])
        ctl(b, 'produce', 'web-logs', '{"level":3}')
        assert re.search(r'(?m)^column +type +nullable\n(.*\n)*_offset +\w+', ctl(b, 'sql', 'describe "web-logs";'))
        ctl(b, 'sql', 'DESC nothing', code=1, words=['nothing'])


def test_schema_files(d):
    avsc = '{"type": "record", "name": "Order",\n "fields": [\n  {"name": "city", "type": "string", "default": "Köln"},\n  {"name": "n", "type": "int"}]}\n'
    with broker(d) as b:
        for kind, text in (
            ('avro', avsc),
            ('protobuf', 'syntax = "proto3";\nmessage A { string a = 1; }\n'),
            ('json', '{\n"title": "Köln"\n}\n'),
        ):
            answers = {
                ctl(b, 'schema', 'add', kind, saved(d, 'file', content), '--type', kind)
                for content in (text, *from_windows(text))
            }
            assert len(answers) == 1, answers
        assert 'Köln' in ctl(b, 'schema', 'get', 'avro')
        for content, cause in (
            (avsc.encode('cp1252'), 'a.avsc:3: the byte 0xf6 is not UTF-8'),
            (avsc.replace('"},', '"}'), 'near line 4, column '),
            (avsc.replace('"int"', '"itn"'), '(line 4)'),
            (avsc.replace('"city"', '"ci ty"'), '(line 3)'),
        ):
            ctl(b, 'schema', 'add', 'bad', saved(d, 'a.avsc', content), code=1, words=[cause])


def test_lines_of_text_and_of_bytes(d):
    lines = ['{"city":"Köln"}', '', '\u0a0a 😀']
    with broker(d) as b:
        for given in from_windows('\n'.join(lines) + '\n'):
            ctl(b, 'produce', 'text', given=given)
        for given in BOM, b'\xff\xfe':
            ctl(b, 'produce', 'text', given=given)
        ctl(b, 'produce', 'text', '--json', given='{"value":"ü"}\r\n'.encode('utf-16'))
        assert stored(b, 'text') == [line.encode() for line in lines if line] * 4 + ['ü'.encode()]
        unchanged = [
            (b'\0\0\0\0\1\r\nab\r\n', [], []),
            (b'\x08\r\n', [], []),
            (b'\xff\xfe\1\0\r\n\n\xd8\1\n', [], ['standard input:1: the UTF-16 is damaged']),
            (b'\xff\xfeab\n', [], ['sent unchanged']),
            (b'\xff\xfeabc\n', ['--raw'], []),
            (BOM + b'\0\1\r\n', [], ['line 1 has a control character']),
            ('Köln\n'.encode('cp1252'), [], ['line 1 is not UTF-8']),
            (BOM + b'a\r\n', ['--raw'], []),
            (b'\xff\xfea\0\n', ['--raw'], []),
        ]
        for given, options, words in unchanged:
            ctl(b, 'produce', 'bytes', *options, given=given, words=words)
        assert stored(b, 'bytes') == list(filter(None, b''.join(given for given, _, _ in unchanged).split(b'\n')))


def test_other_input_than_text_gets_one_warning(d):
    text = {
        b'ok\r\n\x1b[31mERROR\x1b[0m\f\r\nnext\r\n': [b'ok', b'\x1b[31mERROR\x1b[0m\f', b'next'],
        BOM + b'8=FIX\x0135=D\r\nb\r\n': [b'8=FIX\x0135=D', b'b'],
        'a\r\n\x1b[0m\1\r\nc\r\n'.encode('utf-16'): [b'a', b'\x1b[0m\1', b'c'],
        BOM + b'K\xf6ln\r\n': [b'K\xf6ln'],
    }
    kept = {
        b'\1\nb\r\n': 'line 1 has a control character',
        b'\1\n' + BOM + b'b\n': 'line 1 has a control character',
        b'a\nK\xf6ln;1,5\r\nM\xfcnchen;2\r\n\1\n': 'line 2 is not UTF-8',
        b'a\n' + 'b\r\nc\r\n'.encode('utf-16-le'): 'line 2 has a control character',
        'ab\nc\n'.encode('utf-16-be'): 'line 1 has a control character',
        'a\r\n'.encode('utf-32'): 'line 1 has a control character',
        'a\r\n'.encode('utf-16') + b'b\r\n': 'standard input:2: the UTF-16 is damaged',
    }
    with broker(d) as b:
        for given in text:
            ctl(b, 'produce', 'text', given=given)
        assert stored(b, 'text') == [line for lines in text.values() for line in lines]
        for given, warning in kept.items():
            r = subprocess.run(
                [CTL, 'produce', 'kept'], input=given, capture_output=True, env=environment(b.kafka), check=True
            )
            (said,) = (line for line in r.stderr.decode().splitlines() if '--raw' in line)
            assert warning in said and 'as UTF-8' in said
        assert stored(b, 'kept') == [line for given in kept for line in given.removesuffix(b'\n').split(b'\n')]
        r = subprocess.run(
            [CTL, 'produce', 'kept', '--raw'],
            input=b''.join(kept),
            capture_output=True,
            env=environment(b.kafka),
            check=False,
        )
        assert (r.returncode, r.stderr) == (0, b''), r


def test_exports_of_a_spreadsheet(d):
    """Excel's "CSV UTF-8" and "Unicode Text". Its plain CSV is Windows-1252, which produce does not convert."""
    with broker(d) as b:
        ctl(b, 'produce', 't', '-K', ';', given=BOM + 'Köln;1,5 €\r\n'.encode())
        ctl(b, 'produce', 't', '-K', '\t', given='日本\t2\r\n'.encode('utf-16'))
        ctl(b, 'produce', 't', '-K', '、', given='東京、大阪'.encode('utf-16'))
        assert stored(b, 't', 'key') == [key.encode() for key in ('Köln', '日本', '東京')]
        assert stored(b, 't') == [value.encode() for value in ('1,5 €', '2', '大阪')]


def test_bodies_with_a_mark(d):
    bodies = {
        'PUT /_documents/u': b'{}',
        'PUT /_documents/u/_doc/1': b'{"a":1}',
        'POST /_documents/u/_count': b'{}',
        'POST /_documents/u/_msearch': b'{}\n{}\n',
        'POST /registry/subjects/s/versions': b'{"schema":"\\"int\\""}',
        'POST /admin/topics/t/records': b'{"records":[{"value":"b"}]}',
        'POST /_rest/topics/t': b'{"records":[{"value":"Yw=="}]}',
        'POST /_topics/t/records': b'{}',
    }
    with broker(d) as b:
        ctl(b, 'topic', 'create', 't')
        for request, body in bodies.items():
            kind = 'application/vnd.kafka.binary.v2+json' if '_rest' in request else 'application/json'
            answer = orders.ask(b, request, {**orders.KEY, 'Content-Type': kind}, BOM + body)
            assert answer.status in (200, 201), (request, answer)
        assert stored(b, 'u') + stored(b, 't') == [b'{"a":1}', b'b', b'c', BOM + b'{}']


def test_logins(d):
    options, _ = security.certificate(d)
    for name in 'cert.pem', 'key.pem':
        with open(f'{d}/{name}') as f:
            saved(d, name, f.read().encode('utf-16'))
    text = f'# für mich\nsasl.mechanism=PLAIN \nsasl.username=alice\t\nsasl.password=grün€\nssl.ca.location={d}/cert.pem \n'
    with Daemon(f'{d}/data', *options, '--sasl-users', 'alice:grün€') as b:
        for content in *from_windows(text), text.encode('cp1252'):
            ctl(b, 'topic', 'list', '--command-config', saved(d, 'login', content))
        ctl(
            b,
            'topic',
            'list',
            '-X',
            f'ssl.ca.location={d}/cert.pem',
            code=1,
            words=['may want a login', 'sasl.username'],
        )
        assert b.says('without a login')
        login = '--command-config', f'{d}/login'
        ctl(b, 'topic', 'list', *login, '-X', 'sasl.password=grün€ ', code=1, words=['ends with a blank'])
        for content, line in (text.encode() + b'# \xfc\n', 6), (text.encode('utf-16-le'), 1):
            words = [f'bad:{line}: ', 'save the file as UTF-8']
            ctl(b, 'topic', 'list', '--command-config', saved(d, 'bad', content), code=2, words=words)
        for content in 'secret\r\n'.encode('utf-16-le'), 'grün\r\n'.encode('cp1252'):
            ctl(b, 'user', 'add', 'bob', *login, given=content, code=2, words=['the password is not UTF-8'])
        ctl(b, 'user', 'add', 'bob', *login, given=BOM + b'secret\r\n')
        ctl(
            b,
            'topic',
            'list',
            '-X',
            f'ssl.ca.location={d}/cert.pem',
            '-X',
            'sasl.username=bob',
            '-X',
            'sasl.password=secret',
        )


def test_help_fits_its_command(_):
    def helped(*argv):
        return subprocess.run([DAEMON, *argv], capture_output=True, text=True, check=True, env=environment('')).stdout

    own = {
        'start': '--kafka-port',
        'fsck': 'quarantine',
        'config': '--config',
        'compact': 'schedule',
        'cluster': 'add-node',
        'store': '--object-store-url',
        'backup': 'restore',
        'search': '--since',
        'sql': '--csv',
    }
    for command, word in own.items():
        text = helped(command, '--help')
        assert (
            word in text
            and command in text.split('\n')[0]
            and text.count('\n') < 70
            and text == helped('help', command)
        ), text
    assert len(re.findall(r'(?m)^  --', helped('start', '-h'))) == 10
    assert helped('--help') == helped('start', '--help-all') and '--wal-profile' in helped('--help')
    seen, code = typed('', 'chronikd --help')
    assert code == 0 and '--help-all' in seen and seen.count('\n') < 50, seen


def test_only_a_terminal_hears_of_success(d):
    os.mkdir(f'{d}/store')
    lines = {
        'topic create t': 'created topic t',
        'topic alter t -p 2': 'changed topic t. Keys move, and their new records and tombstones do not replace the old ones.',
        'config set t retention.ms=7d': 'set 1 option of topic t',
        'produce t a b': 'stored 2 records in topic t',
        'backup now': 'the backup is complete',
        'topic delete t -y': 'deleted topic t for good: undo.ms is 0. Set it for the broker or the topic to make later deletions restorable.',
    }
    with broker(d, '--object-store-url', f'{d}/store', '--undo-ms', '0') as b:
        for words, line in lines.items():
            assert typed(
                b.kafka, f'CHRONIK_ADMIN_API_KEY=let-me-in chronik-ctl {words} --timeout 50 >{d}/out && cat {d}/out'
            ) == (f'chronik-ctl: {line}\n', 0)
        for words, line in lines.items():
            heard = f'chronik-ctl: {line}\n' if 'for good' in line else ''  # a final deletion is always told
            assert typed(b.kafka, f'CHRONIK_ADMIN_API_KEY=let-me-in chronik-ctl {words} 2>&1 | cat') == (heard, 0)


def test_hints(d):
    with broker(d) as b:
        for words, hint in (
            ('topic consume t', 'chronik-ctl consume'),
            ('topic produce t', 'chronik-ctl produce'),
            ('group seek g', 'group reset'),
            ('cluster info', 'cluster status'),
            ('--brokers x topic list', '--bootstrap-servers'),
            ('cluster status --brokers=x', '--bootstrap-servers'),
            ('consume t -o start', '--from'),
            ('consume t -f %v', "--format '%v'"),
        ):
            ctl(b, *words.split(), code=2, words=['did you mean', hint])
        for words in ['sql', 'SELECT 1'], ['search', 'x'], ['backup', 'now'], ['produce', 't', '--encode', '1']:
            r = subprocess.run(
                [CTL, *words],
                capture_output=True,
                text=True,
                env=environment(b.kafka),
                cwd=os.path.dirname(CTL),
                check=False,
            )
            assert r.returncode and 'CHRONIK_ADMIN_API_KEY' in r.stderr and 'X-API-Key' not in r.stderr, (
                words,
                r.stderr,
            )


def test_completion(d):
    with broker(d) as b:
        ctl(b, 'topic', 'create', 'events')
        orders.register(b, 'events-value', '"int"')
        for line, wanted in (
            ('config set events retention.m', ['retention.ms']),
            ('topic create new -c cleanup.', ['cleanup.policy']),
            ('config set e', ['events']),
            ('schema get ', ['events-value']),
            ('produce events --schema e', ['events-value']),
            ('schema add events-value ', []),
            ('search card -t e', ['events']),
            ('search --si', ['--since']),
            ('sql --ex', ['--exact', '--explain']),
            ('sql --js', ['--json']),
        ):
            found = [
                row.split('\t')[0] for row in ctl(b, 'complete', '--', f'chronik-ctl --timeout 30 {line}').splitlines()
            ]
            assert found == wanted, (line, found)


def test_decoded_records_are_produced_again(d):
    some = list(orders.orders(2500))
    with broker(d) as b:
        schema = orders.register(b, 'a-value', orders.avro_schema())
        orders.register(b, 'a-key', '"string"')
        keys = [b'7', b'"quoted"', b'{"a":1}', b'', 'Köln'.encode()]
        given = b''.join(keys[i % 5] + b'|' + orders.as_json(o) + b'\r\n' for i, o in enumerate(some))
        ctl(b, 'produce', 'a', '--encode', '-K', '|', given=BOM + given)
        assert stored(b, 'a') == [orders.framed(schema, orders.as_avro(o)) for o in some]
        assert stored(b, 'a', 'key')[:5] == [orders.framed(schema + 1, orders.string(k.decode())) for k in keys]
        named = '--schema', str(schema), '--key-schema', 'a-key'
        ctl(
            b,
            'produce',
            'lines',
            *named,
            '-K',
            '|',
            given=ctl(b, 'consume', 'a', '--decode', '-F', r'%k|%v\n').encode(),
        )
        ctl(b, 'produce', 'a', '--json', '--encode', given=b'{"key":"gone","value":null}\n')
        ctl(b, 'produce', 'objects', *named, '--json', given=ctl(b, 'consume', 'a', '--decode', '--json').encode())
        for part in 'key', 'value':
            assert (
                stored(b, 'a', part) == stored(b, 'objects', part)
                and stored(b, 'lines', part) == stored(b, 'a', part)[:-1]
            ), part
        proto = orders.register(b, 'p-value', orders.PROTO, 'PROTOBUF')
        ctl(
            b,
            'produce',
            'p',
            '--encode',
            '--message',
            'shop.Order',
            '-k',
            'plain',
            '{"id":"order-1","state":"PAID","cents":5}',
        )
        assert stored(b, 'p') == [
            orders.framed(proto, b'\2\2' + orders.as_protobuf({'id': 'order-1', 'state': 'PAID', 'cents': 5}))
        ]
        assert stored(b, 'p', 'key') == [b'plain']


def store(b, topic, *records):
    """Each is a key, a value, and any number of headers."""

    def coded(data):
        return base64.b64encode(data).decode()

    lines = [
        {
            'key_base64': coded(key),
            'value_base64': coded(value),
            'headers': [[name, {'base64': coded(data)}] for name, data in headers],
        }
        for key, value, *headers in records
    ]
    ctl(b, 'produce', topic, '--json', given='\n'.join(map(json.dumps, lines)).encode())


def replay(b, source, target, *options, edit=('', ''), **more):
    ctl(
        b,
        'produce',
        target,
        '--json',
        *options,
        given=ctl(b, 'consume', source, '--decode', '--json').replace(*edit).encode(),
        **more,
    )


def test_a_replay_keeps_the_message_type(d):
    created, refunded = 'message Created {string id=1;}', 'message Refunded {string id=1;}'
    with broker(d) as b:
        proto = orders.register(b, 'pb-value', f'syntax="proto3"; {created} {refunded}', 'PROTOBUF')
        orders.register(b, 'pb-key', f'syntax="proto3"; {created} {refunded}', 'PROTOBUF')
        swapped = orders.register(b, 'swapped-value', f'syntax="proto3"; {refunded} {created}', 'PROTOBUF')
        orders.register(b, 'short-value', f'syntax="proto3"; {created}', 'PROTOBUF')
        values = [orders.framed(proto, index + b'\n\2o1') for index in (b'\0', b'\2\2')]
        store(b, 'pb', *zip(values, values))
        replay(b, 'pb', 'copy', '--schema', 'pb-value', '--key-schema', 'pb-value')
        assert stored(b, 'copy') == stored(b, 'copy', 'key') == values
        replay(b, 'pb', 'edited', '--schema', 'pb-value', edit=(r'\"o1', r'\"o2'))
        assert stored(b, 'edited') == [value.replace(b'o1', b'o2') for value in values]
        replay(b, 'pb', 'swapped', '--encode')
        replay(b, 'pb', 'swapped', '--encode', edit=('"value_message"', '"other"'))
        assert stored(b, 'swapped') == [orders.framed(swapped, index + b'\n\2o1') for index in (b'\2\2', b'\0')] * 2
        replay(b, 'pb', 'short', '--encode', code=1, words=['line 2 ', 'Refunded', '--message'])
        replay(b, 'pb', 'named', '--schema', 'pb-value', '--message', 'Created')
        assert stored(b, 'named') == [values[0]] * 2
        ctl(
            b,
            'produce',
            'hits',
            '--json',
            '--schema',
            'pb-value',
            given=ctl(b, 'search', 'o1', '-t', 'pb', '--json').encode(),
        )
        assert sorted(stored(b, 'hits')) == values


def test_a_replay_keeps_the_branch(d):
    with broker(d) as b:
        union = orders.register(b, 'u-value', '["null","string","long"]')
        other = orders.register(b, 'other-value', '["long","null","string"]')
        values = [orders.framed(union, payload) for payload in (b'\2\x025', b'\2\x08null', b'\4\n', b'\0')]
        store(b, 'u', *((b'k', value) for value in values))
        replay(b, 'u', 'copy', '--schema', 'u-value')
        assert stored(b, 'copy') == values
        replay(b, 'u', 'other', '--encode', edit=('"decoded_value":"5"', '"decoded_value":"6"'))
        assert stored(b, 'other') == [
            orders.framed(other, payload) for payload in (b'\4\x026', b'\4\x08null', b'\0\x0c', b'\2')
        ]
        ctl(
            b,
            'produce',
            'u',
            '--json',
            '--encode',
            given=b'{"value_base64":"AAAAAGN/","decoded_value":"5"}',
            code=1,
            words=['two branches'],
        )


def test_a_replay_keeps_keys_and_headers(d):
    key = {'type': 'record', 'name': 'K', 'fields': [{'name': 'id', 'type': 'long'}]}
    with broker(d) as b:
        old, text = orders.register(b, 't-key', json.dumps(key)), orders.register(b, 't-value', '"string"')
        guid = b'\1' + bytes.fromhex(
            json.loads(orders.ask(b, 'GET /registry/subjects/t-value/versions/1', orders.KEY).body)['guid'].replace(
                '-', ''
            )
        )
        store(
            b,
            't',
            (orders.framed(old, b'\x0e'), orders.framed(text, b'\2a')),
            (b'\x10', b'\2a', ('__key_schema_id', orders.framed(old, b'')), ('__value_schema_id', guid)),
        )
        for line in ctl(b, 'consume', 't', '--json').splitlines():
            ctl(
                b,
                'produce',
                't',
                '--json',
                '--schema',
                't-value',
                given=line.encode(),
                code=1,
                words=['encoded already', '--decode'],
            )
        new = orders.register(b, 't-key', json.dumps({**key, 'doc': 'newer'}))
        other = orders.register(b, 'other-value', '["string"]')
        replay(b, 't', 'other', '--encode', '--key-schema', str(new), words=['keys get other bytes'])
        assert (
            stored(b, 'other', 'key') == [orders.framed(new, b'\x0e'), orders.framed(new, b'\x10')]
            and stored(b, 'other') == [orders.framed(other, b'\0\2a')] * 2
        )
        assert 'schema_id' not in ctl(b, 'consume', 'other', '--json')
        replay(b, 't', 't', '--encode', edit=('"decoded_value":"a"', '"decoded_value":"b"'))
        assert stored(b, 't', 'key') == [orders.framed(old, b'\x0e'), b'\x10'] * 2 and stored(b, 't')[2:] == [
            orders.framed(text, b'\2b'),
            b'\2b',
        ]
        assert ctl(b, 'consume', 't', '--decode', '-F', '%k%v ') == '{"id":7}a {"id":8}a {"id":7}b {"id":8}b '


def test_get_finds_a_decoded_key(d):
    with broker(d) as b:
        for kind, schema in (
            ('AVRO', '{"type":"record","name":"K","fields":[{"name":"id","type":"int"}]}'),
            ('PROTOBUF', 'syntax="proto3"; message K {int32 id=1;}'),
            ('JSON', '{}'),
        ):
            orders.register(b, f'{kind}-key', schema, kind)
            ctl(
                b,
                'produce',
                kind,
                '--key-schema',
                f'{kind}-key',
                '--json',
                given=b'{"key":{"id":7},"value":"old"}{"key":{"id":7},"value":"new"}{"key":{"id":8},"value":"a"}{"key":{"id":8},"value":null}',
            )
            for options in [], ['--decode'], ['-p', '0']:
                assert ctl(b, 'get', kind, '{"id":7}', *options) == 'new\n'
            ctl(b, 'get', kind, '{"id":8}', code=1, words=['has no value'])
            ctl(b, 'get', kind, '7', code=1, words=['keys have a schema', 'like {"id":7}'])
        store(b, 'unknown', (orders.framed(99, b'\2a'), b'v'))
        ctl(b, 'get', 'unknown', 'a', code=1, words=['1 key cannot be decoded', '--key-type hex'])
        ctl(b, 'produce', 'plain', '-k', 'a', 'v')
        for options in [], ['--decode']:
            ctl(b, 'get', 'plain', 'b', *options, code=1, words=['has no value'])


def test_a_login_shows_its_own_rights(d):
    options = (
        '--sasl-users',
        'alice:a,bob:b',
        '--authorizer-class-name',
        'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        '--super-users',
        'User:alice',
    )
    alice, bob = (('-X', f'sasl.username={name}', '-X', f'sasl.password={name[0]}') for name in ('alice', 'bob'))
    with Daemon(f'{d}/data', '--num-partitions', '1', *security.certificate(d)[0], *options) as b:
        trust = '-X', f'ssl.ca.location={d}/cert.pem'
        plain_ctl(b.kafka, 'produce', 'raw', 'secret', *alice, *trust)
        for words in 'consume raw', 'topic describe raw', 'get raw k':
            plain_ctl(b.kafka, *words.split(), *bob, *trust, code=1, words=['or you may not see it'])
        plain_ctl(b.kafka, 'consume', 'none', *alice, *trust, code=1, words=["'topic create none' makes it"])
        for login, folder, code in (alice, '/', 0), (bob, '/', 1), (bob, d, 0):
            r = subprocess.run(
                [CTL, 'search', 'secret', '--value', *login, *trust],
                capture_output=True,
                text=True,
                env=environment(b.kafka),
                cwd=folder,
                check=False,
            )
            assert (r.returncode, r.stdout, 'admin.key, with all its rights' in r.stderr) == (
                code,
                '' if code else 'secret\n',
                folder == d,
            ), r


def test_a_lag_counts_offsets(d):
    with broker(d) as b:
        ctl(b, 'produce', 't', 'a', 'b', 'c')
        ctl(b, 'group', 'reset', 'g', '-t', 't', '--to', '1', '-y')
        ctl(b, 'group', 'describe', 'g', '--long', words=['2 offsets wait'])
        with contextlib.closing(raw.Connection(b.kafka)) as c:
            c.commit('g', 't', 100)
        for words in 'group describe g', 'group list':
            ctl(b, *words.split(), words=['committed 100 in t/0, beyond the end at 3'])


def test_a_misfit_stops_the_command(d):
    good = [orders.as_json(o) for o in orders.orders(1200)]
    with broker(d) as b:
        orders.register(b, 'a-value', orders.avro_schema())
        bad = good[0].replace(b'"gift":true', b'"gift":"yes"')
        ctl(
            b,
            'produce',
            'a',
            '--encode',
            given=b'\n'.join([*good, bad, good[0], b'\xf6']),
            code=1,
            words=['line 1201 ', 'gift', '1200 before it were stored'],
        )
        ctl(
            b,
            'produce',
            'a',
            '--encode',
            given='"Köln"'.encode('cp1252'),
            code=1,
            words=['line 1 is not UTF-8', '0 before'],
        )
        ctl(
            b,
            'produce',
            'a',
            '--encode',
            '--json',
            given=b'{"value_base64":"AAAA"}',
            code=1,
            words=['consume with --decode'],
        )
        ctl(b, 'produce', 'a', '--encode', given=good[0] + b'\n\n\n' + good[0])
        ctl(b, 'produce', 'a', '--encode', given=good[0] + b'\r\n\r\n\r\n')
        assert len(stored(b, 'a')) == 1203
        orders.register(b, 's-value', '"string"')
        ctl(b, 'produce', 's', '--encode', given=b'\na\n\n')
        assert [value[5:] for value in stored(b, 's')] == [b'\2a']
        orders.register(b, 'u-value', json.dumps(['string', orders.USER]))
        ctl(
            b,
            'produce',
            'u',
            '--encode',
            'word',
            '{"number":"x"}',
            code=1,
            words=['line 2 ', '1 before it were stored'],
        )
        ctl(b, 'produce', 'none', '--encode', '1', code=1, words=["no subject 'none-value'"])
        assert 'none' not in ctl(b, 'topic', 'list')


def test_a_slow_pipe_is_not_held_back(d):
    with broker(d) as b:
        orders.register(b, 't-value', '"int"')
        ctl(b, 'topic', 'create', 't')
        with subprocess.Popen(
            [CTL, 'produce', 't', '--encode'], stdin=subprocess.PIPE, bufsize=0, env=environment(b.kafka, **KEY)
        ) as producer:
            producer.stdin.write(b'7\n')
            until(lambda: stored(b, 't') == [orders.framed(1, b'\x0e')], 'the record waits for more input')
        assert producer.returncode == 0


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
