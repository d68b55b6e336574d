/**
 * The environment, with a broker for this file or one for the run.
 * @jest-environment chronik-broker/jest
 */
/* global kafka */
'use strict';

const { expect, jest: mocks, test } = require('@jest/globals');
const { ControlError } = require('chronik-broker');
const { LOST_RESPONSE, placeOrder } = require('./clients.js');

const servers = process.env.KAFKA_BOOTSTRAP_SERVERS;

test.each([0, 1])('starts empty, and survives a lost response: %i', async offset => {
  await kafka.fault(LOST_RESPONSE);
  await placeOrder(servers.split(','), { idempotent: true });
  expect(await kafka.records('orders')).toMatchObject([{ value: 'hello', offset }]);
});

test.skip('a skipped test does not hold the broker', () => {});

test("takes the sandbox's bytes, under fake timers", async () => {
  mocks.useFakeTimers();
  await kafka.send('bytes', new Uint8Array([255]));
  expect(await kafka.records('bytes')).toMatchObject([{ value: Buffer.from([255]) }]);
  mocks.useRealTimers();
  await expect(kafka.records('absent')).rejects.toBeInstanceOf(ControlError);
});
