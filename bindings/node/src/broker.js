// A broker's addresses, nodes and logs.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const { checkMethods } = require('./arguments.js');
const { Controls } = require('./controls.js');
const { StartError } = require('./errors.js');
const { Supervisor } = require('./supervisor.js');

/** @import * as api from '../types/index.js' */

class Broker extends Controls {
  #supervisor;
  /** @type {Promise<void> | undefined} */
  #closing;
  /** @type {Promise<void> | undefined} */
  #verdictAtClose;

  /**
   * @param {api.Json} line the first line of `chronikd test`
   * @param {Supervisor} [supervisor] absent if another process has started the broker
   */
  constructor(line, supervisor) {
    super(line.control_url, line.admin_key);
    this.#supervisor = supervisor;

    this.bootstrapServers = String(line.bootstrap_servers ?? '');
    this.brokers = this.bootstrapServers.split(',').filter(Boolean);
    this.schemaRegistryUrl = String(line.schema_registry_url ?? '');
    this.httpUrl = String(line.http_url ?? '');
    this.directory = String(line.directory);

    /** @type {api.Broker['listeners']} */
    this.listeners = line.listeners ?? {};
    /** @type {api.Broker['addresses']} */
    this.addresses = {};
    for (const node of line.nodes ?? []) this.addresses[node.id] = node.addresses;
  }

  /** @param {api.Settings} settings */
  static async start(settings) {
    const unknown = Object.keys(settings).find(name => !['nodes', 'options', 'timeoutMs'].includes(name));
    if (unknown) throw new StartError(`${unknown} is no setting. Put the broker's options into "options".`);

    const supervisor = new Supervisor(settings);
    try {
      return new Broker(await supervisor.reply(), supervisor);
    } catch (error) {
      await supervisor.close();
      throw error;
    }
  }

  /** Returns the broker of `chronik-broker -- COMMAND`, if this process runs below that command. */
  static ofTheRun() {
    const { env } = process;
    if (!env.CHRONIK_TEST_DIRECTORY) return undefined;

    return new Broker({
      bootstrap_servers: env.KAFKA_BOOTSTRAP_SERVERS,
      schema_registry_url: env.SCHEMA_REGISTRY_URL,
      http_url: env.CHRONIK_TEST_HTTP_URL,
      control_url: env.CHRONIK_TEST_HTTP_URL,
      admin_key: env.CHRONIK_TEST_ADMIN_KEY,
      directory: env.CHRONIK_TEST_DIRECTORY,
    });
  }

  get ownsNodes() {
    return this.#supervisor !== undefined;
  }

  /** @param {number} [node] */
  start(node) {
    return this.#command('start', node);
  }

  /** @param {number} [node] */
  stop(node) {
    return this.#command('stop', node);
  }

  /** @param {number} [node] */
  kill(node) {
    return this.#command('kill', node);
  }

  /** @param {number} [node] */
  restart(node) {
    return this.#command('restart', node);
  }

  /** @param {number} [node] */
  async log(node) {
    if (node !== undefined) return fs.readFileSync(path.join(this.directory, `node${node}.log`), 'utf8');
    return this.logSince(new Map());
  }

  /** Returns the size of each node's log, by its file name. A closed broker has none. */
  logSizes() {
    const names = fs.existsSync(this.directory) ? fs.readdirSync(this.directory) : [];
    const logs = names.filter(name => /^node\d+\.log$/.test(name)).sort();
    return new Map(logs.map(name => [name, fs.statSync(path.join(this.directory, name)).size]));
  }

  /** @param {Map<string, number>} sizes an earlier result of logSizes() */
  logSince(sizes) {
    const parts = [...this.logSizes().keys()].map(name => {
      const lines = fs.readFileSync(path.join(this.directory, name)).subarray(sizes.get(name));
      return lines.length > 0 ? `${name}:\n${lines}` : '';
    });
    return parts.join('');
  }

  /** Verifies the faults of a test that has had the broker to itself, also if it has killed or closed it. */
  async verifyOnlyTest() {
    if (this.#closing) return this.#verdictAtClose;
    if (!this.hasFaults || !this.ownsNodes) return;

    if (!this.controlUrl) await this.start();
    await this.verify();
  }

  async close() {
    this.#closing ??= this.#end();
    await this.#closing;
  }

  async #end() {
    this.#verdictAtClose = this.verifyOnlyTest();
    await this.#verdictAtClose.catch(() => {});

    this.controlUrl = null;
    await this.#supervisor?.close();
  }

  /**
   * @param {string} verb
   * @param {number} [node]
   */
  async #command(verb, node) {
    if (!this.#supervisor) {
      throw new StartError(
        `${verb}() cannot act on the broker of the whole run. Give this test its own, with start().`,
      );
    }

    this.controlUrl = (await this.#supervisor.command(`${verb} ${node ?? ''}`)).control_url;
  }
}

const NODE = ['number?'];
checkMethods(Broker.prototype, { start: NODE, stop: NODE, kill: NODE, restart: NODE, log: NODE, close: [] });

module.exports = { Broker };
