// The broker's methods, with node:test and require.
'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const { test } = require('node:test');
const { ControlError, StartError, connect, share, start } = require('chronik-broker');
const { LOST_RESPONSE, client, placeOrder } = require('./clients.js');

const timeout_ms = 60_000;

test('a lost response duplicates a record without idempotence', async t => {
  const kafka = await start({ test: t });
  const fault = await kafka.fault(LOST_RESPONSE);
  assert.equal(await fault.fired(), 0);

  await placeOrder(kafka.brokers, { idempotent: false });
  await fault.wait();
  assert.equal(await fault.fired(), 1);

  const { duplicates } = await kafka.report({ topic: 'orders' });
  assert.deepEqual(
    duplicates[0].records.map(record => record.offset),
    [0, 1],
  );
});

test('records does not leave out what an open transaction hides', async t => {
  const kafka = await start({ test: t, options: { 'create.topics': 'charges:1:1' } });
  const producer = client(kafka.brokers).producer({ transactionalId: 'open' });
  await producer.connect();
  try {
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'charges', messages: [{ value: 'aborted' }] });
    await kafka.send('charges', 'hidden');
    await assert.rejects(kafka.records('charges', { timeout_ms: 100 }), { status: 408, message: /open transaction/ });

    const [records] = await Promise.all([kafka.records('charges', { timeout_ms }), transaction.abort()]);
    assert.deepEqual(
      records.map(record => record.value),
      ['hidden'],
    );
  } finally {
    await producer.disconnect();
  }
});

test('records keep text, bytes, JSON, nulls and headers', async t => {
  const kafka = await start({ test: t, options: { 'num.partitions': 2, 'undo.ms': undefined } });
  const bytes = Buffer.from([0, 255, 1, 254]).subarray(1);

  assert.deepEqual(await kafka.send('t', 'grüß', { key: 'k', partition: 1 }), { partition: 1, offset: 0 });
  await kafka.send('t', bytes, { key: new Uint8Array(bytes), headers: { a: 'x', b: bytes, c: null }, partition: 1 });
  await kafka.send(
    't',
    { id: 1 },
    {
      headers: [
        ['a', '1'],
        ['a', '2'],
      ],
      partition: 1,
    },
  );
  await kafka.send('t', null, { key: 'k', partition: 1 });

  assert.deepEqual(
    (await kafka.records('t')).map(record => [record.key, record.value, record.headers]),
    [
      ['k', 'grüß', []],
      [
        bytes,
        bytes,
        [
          ['a', 'x'],
          ['b', bytes],
          ['c', null],
        ],
      ],
      [
        null,
        '{"id":1}',
        [
          ['a', '1'],
          ['a', '2'],
        ],
      ],
      ['k', null, []],
    ],
  );
});

test('records waits, and reads all pages', async t => {
  const kafka = await start({ test: t });
  await kafka.send('t', 'first');
  assert.equal((await kafka.records('t', { min: 2, timeout_ms: 10 })).length, 1);

  const reading = kafka.records('t', { min: 2501, timeout_ms });
  const producer = client(kafka.brokers).producer();
  await producer.connect();
  await producer.send({ topic: 't', messages: Array.from({ length: 2500 }, (_, i) => ({ value: `${i}` })) });
  await producer.disconnect();

  assert.deepEqual(
    (await reading).map(record => record.offset),
    [...Array(2501).keys()],
  );
});

test('a group is awaited, rebalanced and evicted', async t => {
  const kafka = await start({ test: t, options: { 'create.topics': 'orders:1:1' } });
  const consumer = client(kafka.brokers).consumer({ groupId: 'g', maxWaitTimeInMs: 100, heartbeatInterval: 100 });
  t.after(() => consumer.disconnect());
  await consumer.subscribe({ topic: 'orders' });
  await consumer.run({ eachMessage: async () => {} });

  const { members } = await kafka.wait({ group: 'g', until: 'ready', members: 1, timeout_ms });
  assert.deepEqual(
    members[0].partitions.map(each => each.topic),
    ['orders'],
  );
  await kafka.send('orders', 'hello');
  await kafka.wait({ group: 'g', until: 'drained', timeout_ms });
  assert.deepEqual(await kafka.reset(), []);
  assert.deepEqual(await kafka.records('orders'), []);

  const joined = await kafka.fault({ api: 'JoinGroup', group: 'g' });
  await kafka.rebalance({ group: 'g' });
  await joined.wait({ timeout_ms });
  await kafka.wait({ group: 'g', until: 'stable', timeout_ms });
  assert.equal(await kafka.evict({ group: 'g' }), members[0].member);
});

test('a cluster moves a leader, and outlives its first node', async t => {
  const kafka = await start({ test: t, nodes: 3 });
  assert.deepEqual(
    kafka.brokers,
    [1, 2, 3].map(node => kafka.addresses[node].kafka),
  );

  await kafka.send('t', 'hello');
  assert.equal(await kafka.move({ topic: 't', partition: 0, node: 2 }), 2);
  await kafka.kill(1);
  await kafka.clear();

  await Promise.all([kafka.start(1), kafka.start(2)]);
  assert.equal((await kafka.records('t', { min: 1, timeout_ms })).length, 1);
  await kafka.restart(2);
  const [firstLine] = (await kafka.log(2)).split('\n');
  assert.ok(firstLine && (await kafka.log()).includes(`node2.log:\n${firstLine}`));
  await assert.rejects(kafka.kill(7), StartError);
});

test('errors name their cause', async () => {
  await assert.rejects(start({ options: { 'num.partitons': 2 } }), { name: 'StartError', message: /num.partitons/ });
  // @ts-expect-error An option is no setting.
  await assert.rejects(start({ 'num.partitions': 2 }), /num.partitions is no setting/);
  assert.throws(connect, /npx chronik-broker -- COMMAND/);

  const kafka = await start();
  await assert.rejects(kafka.wait({ group: 'g', until: 'stable', timeout_ms: 1 }), { status: 408 });
  await assert.rejects(kafka.control('fault', { api: 'Produce', delayMs: 1 }), { status: 400, message: /delayMs/ });

  const fault = await kafka.fault(LOST_RESPONSE);
  await assert.rejects(kafka.verify(), ControlError);
  await assert.rejects(fault.clear(), { status: 409, message: /never fired/ });
  await kafka.verify();

  await kafka.close();
  await kafka.close();
  await assert.rejects(kafka.start(), /closed/);
  await assert.rejects(kafka.reset(), ControlError);
});

test('wrong arguments are refused', async t => {
  const kafka = /** @type {any} */ (await start({ test: t }));
  const calls = [
    ['send', 't', 'value', 'key'],
    ['send', 't', 'key', { id: 1 }],
    ['send', 't', 'value', {}, {}],
    ['send', 't'],
    ['send', 't', new Map([[1, 2]])],
    ['send', 't', { ids: new Set([1]) }],
    ['send', 't', Promise.resolve(1)],
    ['send', { topic: 't', messages: [] }],
    ['records', 't', 3],
    ['records', 't', { timeoutMs: 1 }],
    ['records', 't', { min: 'two' }],
    ['report', 't'],
    ['chaos', 7],
    ['reset', 't'],
    ['fault', { api: 'Produce', error: undefined }],
    ['fault', { api: 'Produce', topic: undefined, drop: true }],
    ['clear', 1],
    ['kill', 1, 2],
  ];
  for (const [name, ...given] of calls) await assert.rejects(kafka[String(name)](...given), TypeError);

  const fault = await kafka.fault(LOST_RESPONSE);
  await assert.rejects(fault.wait({ timeoutMs: 1 }), /no option timeoutMs/);
  await assert.rejects(fault.clear(), { status: 409, message: /never fired/ });

  await assert.rejects(kafka.records('t'), { status: 404, message: /To expect no records/ });
  await assert.rejects(start({ options: { KAFKA_NUM_PARTITIONS: 2 } }), /lower case with dots/);
});

test('a shared broker is reset, and serves one test at a time', async t => {
  const kafka = await start({ test: t });

  for (const value of ['first', 'second']) {
    await t.test(value, async inner => {
      await share(kafka, inner);
      await kafka.send('t', value);
      await assert.rejects(share(kafka, inner), /Another test is using this broker/);
      assert.deepEqual(
        (await kafka.records('t')).map(record => record.value),
        [value],
      );
      await kafka.kill();
    });
  }
});

test('a broker ends with its test', async t => {
  let directory = '';
  await t.test('inner', async inner => {
    directory = /** @type {any} */ (await start({ test: inner })).directory;
    assert.ok(fs.existsSync(directory));
  });

  while (fs.existsSync(directory)) await new Promise(resolve => setTimeout(resolve, 10));
});

test('a broker that is never closed lets the process end', async () => {
  assert.equal((await start()).brokers.length, 1);
});
