"""What clients have registered at a Karapace, and the records that it wrote for them.

karapace.jsonl is its whole _schemas. Karapace 6.2.0 (commit 3bbc1f8d, with Apache Avro 1.12 and without its optional
Protobuf formatter) wrote it to a Chronik. It got SENT in this order, found each again, and then got CHANGES."""

import json
import os

from lib.registry import body, record


def proto(text, **references):
    return body(
        f'syntax = "proto3"; {text}',
        schemaType='PROTOBUF',
        references=[{'name': name, 'subject': subject, 'version': 1} for name, subject in references.items()],
    )


UUID = {'type': 'string', 'connect.version': 1, 'connect.name': 'io.debezium.data.Uuid'}
USER = {'type': 'object', 'title': 'Usuário', 'properties': {'name': {'type': 'string'}, 'age': {'type': 'integer'}}}
ADDRESS = record(('city', 'string'), name='Address', namespace='shop')
SENT = [  # a subject and a request's body; the ids count from 1
    ('orders-value', body(record(('id', 'long')))),
    ('orders-value', body(record(('id', 'long'), ('note', ['null', 'string'], None)))),
    ('db.users-key', body(record(('id', UUID), name='Key', namespace='db.users', **{'connect.name': 'db.users.Key'}))),
    (
        'prices-value',
        body(record(('price', {'type': 'bytes', 'scale': 2, 'precision': 9, 'logicalType': 'decimal'}), name='Price')),
    ),
    ('rates-value', body('{"type":"record","name":"Rate","fields":[{"name":"r","type":"double","default":1.50}]}')),
    ('people-value', body(record(('first-name', 'string'), name='Person'))),
    ('address', body(ADDRESS)),
    (
        'homes-value',
        body(
            record(('at', 'shop.Address'), name='Home'),
            references=[{'name': 'shop.Address', 'subject': 'address', 'version': 1}],
        ),
    ),
    ('users-value', body(USER, schemaType='JSON')),
    ('limits-value', body('{"type":"number","maximum":1e3,"description":"a"}', schemaType='JSON')),
    (
        'linked-value',
        body(
            {'type': 'object', 'properties': {'b': {'$ref': 'https://example.com/b.json'}, 'a': True}},
            schemaType='JSON',
        ),
    ),
    ('common/money.proto', proto('package shop; message Money { int64 cents = 1; }')),
    (
        'bills-value',
        proto('import "common/money.proto"; message Bill { shop.Money sum = 1; }', money='common/money.proto'),
    ),
    (
        'refunds-value',
        proto(
            'import "bill.proto"; message Refund { Bill of = 1; shop.Money sum = 2; }', **{'bill.proto': 'bills-value'}
        ),
    ),
    (
        'events-value',
        proto(
            'option java_package = "x"; option go_package = "y"; enum Kind { A = 0; } message Event { message Tag { string s = 1; } '
            'oneof by { string user = 1; Tag tag = 2; } map<string, Kind> kinds = 3; int64 at = 4; }'
        ),
    ),
    ('retired-value', body('"bytes"')),
    ('gone-value', body('"double"')),
]
CHANGES = [
    ('PUT /config', {'compatibility': 'FULL'}),
    ('PUT /config/users-value', {'compatibility': 'NONE'}),
    ('DELETE /subjects/retired-value', None),
    ('DELETE /subjects/gone-value', None),
    ('DELETE /subjects/gone-value?permanent=true', None),
]

STRIPPED = [  # a file, and the text that Karapace's parser makes of its descriptor, without line breaks
    (
        (
            'syntax="proto3"; package a; option java_package="x"; option optimize_for=SPEED; option java_multiple_files=true; message M { option '
            'deprecated=true; reserved 9; message In {} string a=1 [json_name="A"]; map<string,E> m=2; repeated int32 r=3 [packed=false]; optional In i=4'
            ' [deprecated=true]; message Last {} } enum E { reserved 3; Z=0; O=1 [deprecated=true]; } service S { rpc G(M) returns (M); }'
        ),
        (
            'syntax = "proto3"; package a; option java_package = "x"; option optimize_for = 1; option java_multiple_files = true; message M { reserved 9;'
            ' string a = 1; repeated .a.M.MEntry m = 2; repeated int32 r = 3; optional .a.M.In i = 4; message In {} message MEntry { string key = 1; .a.E'
            ' value = 2; } message Last {} } enum E { Z = 0; O = 1 [deprecated = true]; }'
        ),
    ),
    (
        'syntax="proto3"; package a; message M { E e=1; } enum E { option allow_alias=true; Z=0; Y=0; }',
        'syntax = "proto3"; package a; message M { .a.E e = 1; } enum E { Z = 0; Y = 0; }',
    ),
    (
        (
            'syntax="proto2"; package a; message M { optional int32 b=1 [default=5]; map<int32,string> m=2; optional group G=3 { required int32 x=4; } '
            'extensions 100 to 199; } extend M { optional int32 e=100; }'
        ),
        (
            'package a; message M { int32 b = 1; repeated .a.M.MEntry m = 2; .a.M.G g = 3; message MEntry { int32 key = 1; string value = 2; } message G '
            '{ required int32 x = 4; } }'
        ),
    ),
]


def records():
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), 'karapace.jsonl'), encoding='utf-8') as lines:
        return [(r['key'], r['value']) for r in map(json.loads, lines)]
