// The fixture, with a broker for each test or one for the run.
import { test } from 'chronik-broker/vitest';
import { describe } from 'vitest';
import { LOST_RESPONSE, placeOrder } from './clients.js';

test.for([0, 1])('starts empty, and survives a lost response: %i', async (earlier, { kafka, expect }) => {
  await kafka.fault(LOST_RESPONSE);
  await placeOrder(kafka.brokers, { idempotent: true });

  const offset = process.env.KAFKA_BOOTSTRAP_SERVERS ? earlier : 0;
  expect(await kafka.records('orders')).toMatchObject([{ value: 'hello', offset }]);
});

test('a skipped test need not meet its fault', async ({ kafka, skip }) => {
  await kafka.fault(LOST_RESPONSE);
  skip();
});

const wide = test.extend({ topic: 'orders' }).extend({ kafkaSettings: { options: { 'num.partitions': 5 } } });

wide.extend({ partition: 4 })('extend takes settings', async ({ kafka, topic, partition, expect }) => {
  expect(await kafka.send(topic, 'hello', { partition })).toEqual({ partition: 4, offset: 0 });
});

describe('with settings', () => {
  test.scoped({ kafkaSettings: { options: { 'num.partitions': 4 } } });

  test('has its own broker', async ({ kafka, expect }) => {
    await kafka.restart();
    expect(await kafka.send('orders', 'hello', { partition: 3 })).toEqual({ partition: 3, offset: 0 });
  });
});
