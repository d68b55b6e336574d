// Produces with Confluent's own client for Node.js, and prints the answers. The argument is the proxy's address.
const { promisify } = require('util');
const KafkaRest = require('kafka-rest');

async function main() {
  const kafka = new KafkaRest({ url: process.argv[2], headers: { 'X-API-Key': 'the-key' } });
  const call = (object, method, ...words) => promisify(object[method]).call(object, ...words);
  const keys = new KafkaRest.AvroSchema('int');
  const fields = [{ name: 'name', type: ['null', 'string'] }];
  const users = new KafkaRest.AvroSchema({ name: 'User', type: 'record', fields });
  const answers = [
    await call(kafka.topic('plain'), 'produce', ['one', { key: 'k', value: 'two' }]),
    await call(kafka.topicPartition('plain', 0), 'produce', 'three'),
    await call(kafka.topic('users'), 'produce', keys, users, { key: 1, value: { name: { string: 'Ann' } } }),
    await call(kafka.topic('users'), 'produce', keys, users, { key: 2, value: { name: null } }), // by the schemas' ids
    await call(kafka.topic('users'), 'produce', keys, users, { key: 3, value: { name: 'Bob' } }).catch(e => e.data),
    (await call(kafka.topics, 'list')).map(topic => topic.name),
    (await call(kafka.topics, 'get', 'plain')).raw,
  ];
  console.log(JSON.stringify(answers));
}

main().catch(e => {
  console.error(e);
  process.exit(1);
});
