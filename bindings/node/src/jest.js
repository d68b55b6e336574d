// A Jest environment. Each file gets a broker as the global `kafka`, which is reset before each test.
'use strict';

const { TestEnvironment } = require('jest-environment-node');
const { ControlError } = require('./errors.js');
const { acquire, beginSharedTest } = require('./lifecycle.js');

class ChronikEnvironment extends TestEnvironment {
  #settings;
  /** @type {import('./broker.js').Broker | undefined} */
  #broker;
  /** @type {import('./lifecycle.js').EndTest | undefined} */
  #end;

  /** @param {ConstructorParameters<typeof TestEnvironment>} given */
  constructor(...given) {
    super(...given);
    this.#settings = given[0].projectConfig.testEnvironmentOptions.kafka ?? {};
  }

  async setup() {
    await super.setup();
    this.#broker = await acquire(this.#settings);

    this.global.kafka = this.#broker;
    this.global.process.env.KAFKA_BOOTSTRAP_SERVERS = this.#broker.bootstrapServers;
    this.global.process.env.SCHEMA_REGISTRY_URL = this.#broker.schemaRegistryUrl;
  }

  /** @param {import('@jest/types').Circus.Event} event */
  async handleTestEvent(event) {
    if (!this.#broker || (event.name !== 'test_started' && event.name !== 'test_done')) return;

    // Jest may run such a test's body before it tells of its start, so even one is unsafe.
    if (event.test.concurrent) {
      const message = 'Another test may be using this broker, and a reset would delete its records. Drop .concurrent.';
      if (event.name === 'test_done') event.test.errors.push(new ControlError(message));
      return;
    }

    const end = this.#end;
    this.#end = undefined;
    try {
      if (event.name === 'test_started') this.#end = await beginSharedTest(this.#broker);
      else await end?.(event.test.errors.length > 0 ? 'failed' : 'passed');
    } catch (error) {
      event.test.errors.push(error); // Throwing would end the whole file.
    }
  }

  async teardown() {
    await this.#broker?.close();
    await super.teardown();
  }
}

module.exports = ChronikEnvironment;
