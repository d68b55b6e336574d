"""The schema registry: three formats, references, a deleted version, settings, a context and validation."""

import json

from stored_client import error_of, http
from stored_records import FOREVER, send
from stored_site import WRITTEN_MS

from lib import orders, registry
from lib.scheduled import Job, batch

SINCE = '0.1.2'
INVALID_RECORD = 87
MONEY = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }'
INVOICE = 'syntax = "proto3"; package shop; import "money.proto"; message Invoice { Money total = 1; }'
READING = {'type': 'object', 'properties': {'degrees': {'type': 'number'}}, 'required': ['degrees']}


def refers(name, subject):
    return [{'name': name, 'subject': subject, 'version': 1}]


SCHEMAS = {
    'user': registry.body(orders.USER),
    'avro-value': registry.body(orders.avro_schema('User'), references=refers('User', 'user')),
    'protobuf-value': registry.body(orders.PROTO, schemaType='PROTOBUF'),
    'money': registry.body(MONEY, schemaType='PROTOBUF'),
    'invoice': registry.body(INVOICE, schemaType='PROTOBUF', references=refers('money.proto', 'money')),
    'validated-value': registry.body(READING, schemaType='JSON'),
}


def ask(site, request, body=None):
    method, path = request.split()
    return http(site, f'{method} /registry{path}', body, {'Content-Type': 'application/json'})


def register(site, subject, body):
    return ask(site, f'POST /subjects/{subject}/versions', body)['id']


def create(site):
    site.notes['schemas'] = {subject: register(site, subject, body) for subject, body in SCHEMAS.items()}
    ask(site, 'PUT /config/evolving', {'compatibility': 'FULL'})
    for topic in 'avro', 'protobuf':
        site.client.create(topic, options=FOREVER)

    if site.has('0.1.3'):
        register(site, ':.staging:user', registry.body(registry.record(('name', 'string'), name='User')))
        checks = {'confluent.value.schema.validation': 'true', 'value.payload.validation': 'true'}
        site.client.create('validated', options={**FOREVER, **checks})


def reading(site, content):
    return Job(WRITTEN_MS, orders.framed(site.notes['schemas']['validated-value'], json.dumps(content).encode()))


def add(site, turn):
    ids = site.notes['schemas']
    schema = registry.record(*((f'field{n}', 'int', 0) for n in range(turn + 1)))
    new = register(site, 'evolving', registry.body(schema))
    assert new > max(ids.values()) and json.loads(ask(site, f'GET /schemas/ids/{new}')['schema']) == schema
    ids[f'evolving {turn}'] = new
    if turn == 1:
        ask(site, 'DELETE /subjects/evolving/versions/1')

    some = list(orders.orders(9))[3 * turn : 3 * turn + 3]
    for topic, encode in ('avro', orders.as_avro), ('protobuf', lambda order: b'\2\2' + orders.as_protobuf(order)):
        send(site, topic, [Job(WRITTEN_MS, orders.framed(ids[f'{topic}-value'], encode(order))) for order in some])
    if site.has('0.1.3'):
        send(site, 'validated', [reading(site, {'degrees': turn})])


def resume(site):
    for subject, body in SCHEMAS.items():
        assert register(site, subject, body) == site.notes['schemas'][subject]

    if site.has('0.1.3'):
        invalid = batch([reading(site, {'degrees': 'warm'})])
        assert error_of(site.client.produce('validated', invalid, allowed=INVALID_RECORD)) == INVALID_RECORD


def observe(site):
    schemas = {}
    for subject in *SCHEMAS, 'evolving', *([':.staging:user'] if site.has('0.1.3') else []):
        live = ask(site, f'GET /subjects/{subject}/versions')
        for version in ask(site, f'GET /subjects/{subject}/versions?deleted=true'):
            found = ask(site, f'GET /subjects/{subject}/versions/{version}?deleted=true')
            schemas[f'{subject}/{version}'] = {
                'live': version in live,
                'type': found.get('schemaType', 'AVRO'),
                **{field: found.get(field) for field in ('id', 'schema', 'references')},
            }
    return {'schemas': schemas, 'compatibility': ask(site, 'GET /config/evolving')['compatibilityLevel']}
