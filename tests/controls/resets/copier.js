'use strict';
// The application on KafkaJS of ../test_resets.py. Its argument is the broker.
const { Kafka, Partitioners, logLevel } = require('kafkajs');

async function main(address) {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.ERROR });
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  // With several nodes, KafkaJS fetches again only when all have responded.
  const consumer = kafka.consumer({ groupId: 'app', maxWaitTimeInMs: 50 });

  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topics: ['in'] });
  await consumer.run({
    eachMessage: ({ message: { key, value } }) => producer.send({ topic: 'out', messages: [{ key, value }] }),
  });
}

main(process.argv[2]);
