// A user's TypeScript. It is only checked, and never run.
import type {} from 'chronik-broker/jest';
import { test as nodeTest } from 'node:test';
import { ControlError, connect, share, start, type Broker } from 'chronik-broker';
import { test } from 'chronik-broker/vitest';
import { Kafka } from 'kafkajs';

test('vitest', async ({ kafka, expect }) => {
  new Kafka({ brokers: kafka.brokers });
  const fault = await kafka.fault({ api: 'Produce', topic: 'orders', drop: true, when: 'after' });
  expect<number>(await fault.fired()).toBe(0);

  // @ts-expect-error The member is delay_ms.
  await kafka.fault({ api: 'Produce', delayMs: 1 });
  // @ts-expect-error There is no such state.
  await kafka.wait({ group: 'billing', until: 'empty' });
});

nodeTest('node:test', async t => {
  const broker: Broker = await start({ test: t, nodes: 3, options: { 'num.partitions': 4 } });
  await broker.reset().catch(error => error instanceof ControlError && error.status === 409);
  await share(connect(), t);
});

export const ofJest: Promise<string[]> = kafka.reset();
