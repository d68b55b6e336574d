// KafkaJS, as the tests of all runners use it.
'use strict';

const { Kafka, Partitioners, logLevel } = require('kafkajs');

/** @param {string[]} brokers */
function client(brokers) {
  return new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 10 } });
}

/**
 * Sends one record to the topic orders, and retries.
 * @param {string[]} brokers
 * @param {{ idempotent: boolean }} options
 */
async function placeOrder(brokers, { idempotent }) {
  const producer = client(brokers).producer({ idempotent, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  try {
    await producer.send({ topic: 'orders', messages: [{ value: 'hello' }] });
  } finally {
    await producer.disconnect();
  }
}

/** @type {import('chronik-broker').Rule} */
const LOST_RESPONSE = { api: 'Produce', topic: 'orders', drop: true, when: 'after' };

module.exports = { LOST_RESPONSE, client, placeOrder };
