// The process `chronikd test`, which owns the nodes and their directory. chronikd(1) describes its lines.
'use strict';

const { spawn } = require('node:child_process');
const { createInterface } = require('node:readline');
const { StartError } = require('./errors.js');
const { program } = require('./program.js');

/** @import { Socket } from 'node:net' */
/** @import { Json, Settings } from '../types/index.js' */

class Supervisor {
  #child;
  #lines;
  #ended;
  #said = '';
  #waiters = 0;
  #closed = false;

  /** @param {Settings} settings */
  constructor({ nodes, options, timeoutMs }) {
    const flags = Object.entries({ nodes, 'start-timeout-ms': timeoutMs, ...options })
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `--${name}=${value}`);

    this.#child = spawn(program(), ['test', ...flags]);
    this.#child.on('error', error => (this.#said += error.message));
    this.#child.stderr.setEncoding('utf8').on('data', text => (this.#said += text));
    this.#child.stdin.on('error', () => {}); // The missing reply reports it.

    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    this.#ended = new Promise(resolve => this.#child.on('close', resolve));
  }

  /**
   * Returns the next line.
   * @returns {Promise<Json>}
   */
  async reply() {
    const line = await this.#hold(this.#lines.next());
    if (line.done) {
      await this.#hold(this.#ended);
      throw new StartError(`${this.#child.spawnfile} test has ended.\n${this.#said}`);
    }

    const reply = JSON.parse(line.value);
    if ('error' in reply) throw new StartError(reply.error);
    return reply;
  }

  /** @param {string} line */
  async command(line) {
    if (this.#closed) throw new StartError('The broker is closed.');

    this.#child.stdin.write(`${line}\n`);
    return this.reply();
  }

  async close() {
    this.#closed = true;
    this.#child.stdin.end();
    await this.#hold(this.#ended);
  }

  /**
   * Keeps Node.js alive until the promise settles. An idle broker does not, so a missing close() cannot hang a run.
   * @template T
   * @param {Promise<T>} promise
   */
  async #hold(promise) {
    const child = this.#child;
    const handles = [child, .../** @type {Socket[]} */ ([child.stdin, child.stdout, child.stderr])];

    if (this.#waiters++ === 0) handles.forEach(handle => handle.ref());
    try {
      return await promise;
    } finally {
      if (--this.#waiters === 0) handles.forEach(handle => handle.unref());
    }
  }
}

module.exports = { Supervisor };
