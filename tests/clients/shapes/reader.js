'use strict';
// The reader with KafkaJS of ../test_shapes.py, which describes its arguments and output.
const { Kafka, logLevel } = require('kafkajs');

async function main(address, level, ...topics) {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.ERROR });
  const consumer = kafka.consumer({ groupId: level, readUncommitted: level === 'read_uncommitted' });

  await consumer.connect();
  await consumer.subscribe({ topics, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ topic, message: m }) => console.log(topic, m.offset, m.key.toString('hex'), m.value.length),
  });
}

main(...process.argv.slice(2));
