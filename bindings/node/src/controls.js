// The controls of a test's broker, and its records, over HTTP. The broker decides everything: chronik-controls(7).
'use strict';

const http = require('node:http');
const { text } = require('node:stream/consumers');
const { checkMethods, typeOf } = require('./arguments.js');
const { ControlError } = require('./errors.js');

/** @import * as api from '../types/index.js' */

const PATIENCE_MS = 120_000; // for a response, beyond the time that the request lets the broker wait

/** @implements {api.Controls} */
class Controls {
  /** @type {number | undefined} */
  seed;
  hasFaults = false;

  /**
   * @param {string | null} controlUrl
   * @param {string} adminKey
   */
  constructor(controlUrl, adminKey) {
    this.controlUrl = controlUrl;
    this.adminKey = adminKey;
  }

  /** @type {api.Controls['control']} */
  async control(verb, members = {}) {
    if (verb === 'fault') checkDefined(members);

    const response = await this.#request(`/_test/${verb}`, members, members.timeout_ms);
    if (verb === 'fault' || verb === 'chaos') this.hasFaults = true;
    if (verb === 'chaos') this.seed = response.seed;
    return response;
  }

  /** @type {api.Controls['fault']} */
  async fault(rule) {
    const { id } = await this.control('fault', rule);
    /** @type {api.Fault} */
    const fault = {
      id,
      wait: async ({ timeout_ms = 10_000 } = {}) => void (await this.control('faults', { id, timeout_ms })),
      fired: async () => (await this.control('faults', { id })).faults[0].fired,
      clear: async () => void (await this.control('clear', { id })),
    };
    return checkMethods(fault, { wait: [{ timeout_ms: 'number' }], fired: [], clear: [] });
  }

  /** @type {api.Controls['chaos']} */
  async chaos(members) {
    return (await this.control('chaos', members)).seed;
  }

  /** @type {api.Controls['report']} */
  async report(members) {
    return /** @type {api.Report} */ (await this.control('report', members));
  }

  async clear() {
    await this.control('clear');
  }

  async verify() {
    await this.control('verify');
  }

  /** @type {api.Controls['wait']} */
  async wait(members) {
    return /** @type {api.Group} */ (await this.control('wait', members));
  }

  /** @type {api.Controls['reset']} */
  async reset() {
    return (await this.control('reset')).lagging;
  }

  /** @type {api.Controls['move']} */
  async move(members) {
    return (await this.control('move', members)).leader;
  }

  /** @type {api.Controls['rebalance']} */
  async rebalance(members) {
    await this.control('rebalance', members);
  }

  /** @type {api.Controls['evict']} */
  async evict(members) {
    return (await this.control('evict', members)).member;
  }

  /** @type {api.Controls['records']} */
  async records(topic, { min = 0, timeout_ms = 10_000, raw = false } = {}) {
    /** @type {api.StoredRecord[]} */
    const found = [];
    /** @type {api.Json} */
    const query = { raw };
    const deadline = performance.now() + timeout_ms;

    for (;;) {
      const missing = min - found.length;
      const waits = missing > 0 ? { min: missing, wait: `${timeout_ms}ms` } : {};
      const page = await this.#request(recordsPath(topic, { ...query, ...waits }), undefined, timeout_ms).catch(
        explainMissingTopic,
      );

      // An assertion on a part of the records could pass wrongly.
      if (page.stalled) {
        throw new ControlError(`${topic} cannot be read completely: ${JSON.stringify(page.stalled)}`, 503);
      }

      for (const record of page.records) found.push(decodeRecord(record));
      if (!page.more) {
        if (!page.warning) return found;

        // An open transaction hides records.
        if (performance.now() >= deadline) {
          throw new ControlError(`${topic} cannot be read completely: ${page.warning}`, 408);
        }
        query.wait = '50ms';
      }
      query.from = page.next;
    }
  }

  /** @type {api.Controls['send']} */
  async send(topic, value, { key = null, headers = [], partition } = {}) {
    const pairs = Array.isArray(headers) ? headers : Object.entries(headers);
    const envelope = {
      ...encodeMember('key', key),
      ...encodeMember('value', value),
      headers: pairs.map(([name, data]) => [name, ArrayBuffer.isView(data) ? { base64: base64(data) } : data]),
      partition,
    };
    JSON.stringify(envelope, checkStorable);

    const [stored] = (await this.#request(recordsPath(topic, { envelope: true }), envelope)).partitions;
    return { partition: stored.partition, offset: stored.offset };
  }

  /**
   * Posts the body, or gets the path if there is none.
   * @param {string} path
   * @param {api.Json | undefined} body
   * @param {unknown} [waitMs]
   * @returns {Promise<api.Json>}
   */
  async #request(path, body, waitMs) {
    if (!this.controlUrl) throw new ControlError('No node serves HTTP. Start one, and leave http.enable on.');

    const request = http.request(this.controlUrl + path, {
      method: body ? 'POST' : 'GET',
      headers: { 'X-API-Key': this.adminKey },
      agent: false, // The global agent may be a proxy's, and its idle connections break when a node restarts.
      timeout: PATIENCE_MS + (typeof waitMs === 'number' && waitMs > 0 ? waitMs : 0),
    });
    request.on('timeout', () => request.destroy(new ControlError(`The broker has not responded to ${path}.`)));

    /** @type {http.IncomingMessage} */
    const response = await new Promise((resolve, reject) => {
      request.on('response', resolve).on('error', reject).end(JSON.stringify(body));
    });

    const said = await text(response);
    if (response.statusCode !== 200) throw new ControlError(JSON.parse(said).error ?? said, response.statusCode);
    return JSON.parse(said);
  }
}

// The broker checks the members of the controls.
checkMethods(Controls.prototype, {
  control: ['string', 'object?'],
  fault: ['object'],
  chaos: ['object?'],
  report: ['object?'],
  clear: [],
  verify: [],
  wait: ['object'],
  reset: [],
  move: ['object'],
  rebalance: ['object'],
  evict: ['object'],
  records: ['string', { min: 'number', timeout_ms: 'number', raw: 'boolean' }],
  send: ['string', 'value', { key: 'value', headers: 'object|array', partition: 'number' }],
});

/**
 * JSON omits such a member, so a misspelt constant would leave a rule without its effect or its selector.
 * @param {api.Json} rule
 */
function checkDefined(rule) {
  for (const [name, value] of Object.entries(rule)) {
    if (value === undefined) throw new TypeError(`The rule's ${name} is undefined. Give a value, or leave it out.`);
  }
}

/**
 * @param {ControlError} error
 * @returns {never}
 */
function explainMissingTopic(error) {
  if (error.status !== 404) throw error;

  const remedy = 'To expect no records, create the topic first, as with the option create.topics.';
  throw new ControlError(`${error.message}. ${remedy}`, error.status);
}

/**
 * @param {string} topic
 * @param {api.Json} query
 */
function recordsPath(topic, query) {
  return `/_topics/${encodeURIComponent(topic)}/records?${new URLSearchParams(query)}`;
}

/**
 * A replacer for JSON.stringify, which would write these objects as `{}`.
 * @param {string} name
 * @param {unknown} value
 */
function checkStorable(name, value) {
  const type = typeOf(value);
  if (type === 'promise') throw new TypeError(`send() cannot store the promise in ${name}. Await it first.`);
  if (['map', 'set', 'weakmap', 'weakset', 'arraybuffer'].includes(type)) {
    throw new TypeError(`send() cannot store the ${type} in ${name}. Give a plain object, an array or a Buffer.`);
  }
  return value;
}

/** @param {ArrayBufferView} bytes */
function base64(bytes) {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64');
}

/**
 * @param {string} name
 * @param {unknown} data
 */
function encodeMember(name, data) {
  // instanceof would miss the arrays of Jest's sandbox.
  return ArrayBuffer.isView(data) ? { [`${name}_base64`]: base64(data) } : { [name]: data };
}

/**
 * @param {api.Json} record
 * @returns {api.StoredRecord}
 */
function decodeRecord(record) {
  const { partition, offset, timestamp } = record;
  const [key, value] = ['key', 'value'].map(name =>
    `${name}_base64` in record ? Buffer.from(record[`${name}_base64`], 'base64') : record[name],
  );
  const headers = record.headers.map((/** @type {[string, any]} */ [name, data]) => [
    name,
    data?.base64 === undefined ? data : Buffer.from(data.base64, 'base64'),
  ]);
  return { partition, offset, timestamp, key, value, headers };
}

module.exports = { Controls };
