'use strict';
// A service on KafkaJS. Its arguments are the bug, `broken` or `correct`, and the broker.
// The broken one listens from its first join on, and so misses the orders that came while it was starting.
const { Kafka, Partitioners, logLevel } = require('kafkajs');

async function main(twin, address) {
  const kafka = new Kafka({ brokers: [address], logLevel: logLevel.ERROR });
  const charges = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  const orders = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 });

  await Promise.all([charges.connect(), orders.connect()]);
  await orders.subscribe({ topic: 'orders', fromBeginning: twin === 'correct' });
  await orders.run({
    eachMessage: ({ message: { value } }) => charges.send({ topic: 'charges', messages: [{ value }] }),
  });
}

main(...process.argv.slice(3));
