// The two JavaScript clients of test_serializers.py. Each line of input is a job, and gets a line of output.
const readline = require('readline');
const buf = require('@bufbuild/protobuf');
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');
const sr = require('@confluentinc/schemaregistry');
const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry');

async function confluent(job) {
  const client = new sr.SchemaRegistryClient({ baseURLs: [job.url] });
  const name = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'Json' }[job.format];
  if (job.read) {
    const headers = job.guid && { __value_schema_id: Buffer.from(job.guid, 'hex') };
    return new sr[`${name}Deserializer`](client, sr.SerdeType.VALUE, {}).deserialize(
      job.topic,
      Buffer.from(job.read, 'hex'),
      headers,
    );
  }
  if (job.format !== 'PROTOBUF') {
    await client.register(`${job.topic}-value`, { schemaType: job.format, schema: job.schema });
    return new sr[`${name}Serializer`](client, sr.SerdeType.VALUE, { useLatestVersion: true }).serialize(
      job.topic,
      job.write,
    );
  }
  const order = buf
    .createFileRegistry(buf.fromBinary(FileDescriptorSetSchema, Buffer.from(job.files, 'hex')))
    .getMessage('shop.Order');
  const serializer = new sr.ProtobufSerializer(client, sr.SerdeType.VALUE, { autoRegisterSchemas: true });
  serializer.registry.add(order);
  return serializer.serialize(job.topic, buf.create(order, job.write));
}

async function kafkajs(job) {
  const client = new SchemaRegistry({ host: job.url }, { PROTOBUF: { messageName: 'Order' } });
  if (job.read) return client.decode(Buffer.from(job.read, 'hex'));
  const references =
    job.format === 'PROTOBUF' ? [{ name: 'money.proto', subject: 'money.proto', version: 1 }] : undefined;
  const { id } = await client.register(
    { type: job.format, schema: job.schema, references },
    { subject: `${job.topic}-value` },
  );
  return client.encode(id, job.write);
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const job = JSON.parse(line);
    const result = await { confluent, kafkajs }[job.client](job);
    console.log(
      JSON.stringify(job.read ? result : result.toString('hex'), (key, value) =>
        key === '$typeName' ? undefined : value,
      ),
    );
  }
}

main();
