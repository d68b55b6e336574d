"""The serializers of three clients use the registry: each writes each format, and all read it. Runs in any set-up."""

import json
import os
import pathlib
import subprocess
import sys
import zlib

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import Daemon, raw, setups
from lib.bare import installed, pypi
from lib.registry import record

NPM = 'mkdir "$1" && cp "$0"/package*.json "$1" && cd "$1" && npm ci --ignore-scripts --no-audit --no-fund'
MODULES = installed(
    f'node-serializers-{zlib.crc32(pathlib.Path(HERE, "serializers/package-lock.json").read_bytes())}',
    lambda to: ('sh', '-c', NPM, f'{HERE}/serializers', to),
)
sys.path.insert(0, pypi('confluent-kafka[avro,json,protobuf]==2.16.1'))
from confluent_kafka.schema_registry import (
    SchemaRegistryClient,
    avro,
    header_schema_id_serializer,
    json_schema,
    protobuf,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory, text_format
from google.rpc.error_details_pb2 import RetryInfo

ORDER = {'city': 'München', 'total': {'cents': 1250}}
SCHEMAS = {
    'AVRO': json.dumps(record(('city', 'string'), ('total', record(('cents', 'int'), name='Money')), namespace='shop')),
    'JSON': json.dumps(
        {'title': 'Order', 'type': 'object', 'properties': {'city': {'type': 'string'}, 'total': {'type': 'object'}}}
    ),
    'PROTOBUF': 'syntax = "proto3"; package shop; import "money.proto"; message Order { string city = 1; Money total = 2; }',
}
FILES = text_format.Parse(
    """
    file { name: "money.proto" package: "shop" syntax: "proto3"
           message_type { name: "Money" field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_INT32 } } }
    file { name: "order.proto" package: "shop" syntax: "proto3" dependency: "money.proto"
           message_type { name: "Order" field { name: "city" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
                                        field { name: "total" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" } } }""",
    descriptor_pb2.FileDescriptorSet(),
)
Order = message_factory.GetMessages(FILES.file)['shop.Order']


class Python:
    """Each call has a new client, so no cache stands in for the registry."""

    name = 'python'

    def __init__(self, url):
        self.url = url

    def write(self, kind, topic, headers=None, **conf):
        client, context = (
            SchemaRegistryClient({'url': self.url}),
            SerializationContext(topic, MessageField.VALUE, headers),
        )
        if kind == 'PROTOBUF':
            return protobuf.ProtobufSerializer(Order, client, conf)(Order(**ORDER), context)
        serializer = avro.AvroSerializer if kind == 'AVRO' else json_schema.JSONSerializer
        return serializer(schema_registry_client=client, schema_str=SCHEMAS[kind], conf=conf)(ORDER, context)

    def read(self, kind, topic, data, headers=None):
        client, context = (
            SchemaRegistryClient({'url': self.url}),
            SerializationContext(topic, MessageField.VALUE, headers),
        )
        if kind == 'PROTOBUF':
            return json_format.MessageToDict(protobuf.ProtobufDeserializer(Order, {}, client)(data, context))
        deserializer = avro.AvroDeserializer if kind == 'AVRO' else json_schema.JSONDeserializer
        return deserializer(schema_registry_client=client, schema_str=None)(data, context)


class JavaScript:
    def __init__(self, name, process, url):
        self.name, self.process, self.url = name, process, url

    def run(self, **job):
        print(json.dumps({'client': self.name, 'url': self.url, **job}), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, f'{self.name} has failed: {job}'
        return json.loads(line)

    def write(self, kind, topic):
        return bytes.fromhex(
            self.run(format=kind, topic=topic, schema=SCHEMAS[kind], files=FILES.SerializeToString().hex(), write=ORDER)
        )

    def read(self, kind, topic, data, headers=None):
        return self.run(format=kind, topic=topic, read=data.hex(), guid=headers and headers[0][1].hex())


def exchange(b, kind, clients):
    c, topic = raw.Connection(b.kafka), kind.lower()
    assert c.create_topic(topic, replication=-1) == 0
    assert c.produce(topic, raw.batch([client.write(kind, topic) for client in clients]))[0] == 0
    values = c.read_all(topic)
    assert len(values) == len(clients) and len({value[:5] for value in values}) == 1, (
        f'one {kind} schema has several ids: {values}'
    )
    for writer, value in zip(clients, values):
        # kafkajs leaves Protobuf's message indexes out of the frame, so Confluent's clients cannot read that record.
        for reader in [writer] if (kind, writer.name) == ('PROTOBUF', 'kafkajs') else clients:
            assert reader.read(kind, topic, value) == ORDER, (kind, writer.name, reader.name)
    for latest in False, True:
        assert (
            clients[0].write(kind, topic, **{'auto.register.schemas': False, 'use.latest.version': latest}) == values[0]
        )
    headers = []
    bare = clients[0].write(kind, topic, headers, **{'schema.id.serializer': header_schema_id_serializer})
    assert headers[0][1][0] == 1 and all(
        reader.read(kind, topic, bare, headers) == ORDER for reader in clients[:2]
    )  # kafkajs knows no GUIDs


def test_three_clients_read_each_other(d):
    with (
        Daemon(d, '--schema-registry-port', '0') as b,
        subprocess.Popen(
            ['node', f'{HERE}/serializers/clients.js'],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={**os.environ, 'NODE_PATH': f'{MODULES}/node_modules'},
        ) as node,
    ):
        # The gateway, which logs clients in, leads to the HTTP port.
        url = (
            f'http://{b.addresses["http"]}/registry' if setups.NAME == 'secure' else f'http://{b.addresses["registry"]}'
        )
        for kind in SCHEMAS:
            exchange(b, kind, [Python(url), JavaScript('confluent', node, url), JavaScript('kafkajs', node, url)])
        # A generated file, with options, maps and a built-in import.
        client = SchemaRegistryClient({'url': url})
        data = protobuf.ProtobufSerializer(RetryInfo, client)(
            RetryInfo(retry_delay={'nanos': 7}), SerializationContext('rpc', MessageField.VALUE)
        )
        reader = protobuf.ProtobufDeserializer(RetryInfo, {}, SchemaRegistryClient({'url': url}))
        assert reader(data, SerializationContext('rpc', MessageField.VALUE)).retry_delay.nanos == 7
        assert client.get_subjects() == ['avro-value', 'json-value', 'money.proto', 'protobuf-value', 'rpc-value']
        assert client.delete_subject('rpc-value') == client.delete_subject('rpc-value', permanent=True) == [1]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    os.environ['no_proxy'] = os.environ.get('no_proxy', '') + ',127.0.0.1'
