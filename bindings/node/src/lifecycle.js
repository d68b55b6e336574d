// The steps before and after a test, for all runners.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const { Broker } = require('./broker.js');
const { ControlError } = require('./errors.js');

/** @import { Settings } from '../types/index.js' */
/** @typedef {'passed' | 'failed' | 'skipped'} Outcome */
/** @typedef {(outcome: Outcome) => Promise<void>} EndTest rejects if one of the test's faults has never fired */

/**
 * Returns the broker of the whole run, unless there is none or the settings ask for another.
 * @param {Settings} settings
 */
async function acquire(settings) {
  const wantsItsOwn = Object.values(settings).some(value => value !== undefined);
  return (wantsItsOwn ? undefined : Broker.ofTheRun()) ?? Broker.start(settings);
}

/**
 * Begins the only test of a new broker.
 * @param {Broker} broker
 * @returns {EndTest}
 */
function beginOnlyTest(broker) {
  return outcome => conclude(broker, outcome, new Map(), () => broker.verifyOnlyTest());
}

/**
 * Begins one of a broker's many tests, with a reset.
 * @param {Broker} broker
 * @returns {Promise<EndTest>}
 */
async function beginSharedTest(broker) {
  const release = claim(broker);
  const sizes = broker.logSizes();
  broker.seed = undefined;

  try {
    const { warning } = await broker.control('reset', { between_tests: true });
    if (warning) console.error(`chronik: WARNING: ${warning}`);
  } catch (error) {
    release();
    throw error;
  }

  return async outcome => {
    try {
      if (broker.ownsNodes) await broker.start(); // The test may have killed one.
      await conclude(broker, outcome, sizes, () => broker.verify());
    } finally {
      await broker.clear().catch(ignoreUnfired).finally(release);
    }
  };
}

/**
 * `conclude` has already judged the faults that never fired.
 * @param {unknown} error
 */
function ignoreUnfired(error) {
  if (!(error instanceof ControlError && error.status === 409)) throw error;
}

/**
 * Verifies the faults. After any failure, it prints the test's part of the log, and the seed.
 * @param {Broker} broker
 * @param {Outcome} outcome
 * @param {Map<string, number>} sizes
 * @param {() => Promise<void>} verify
 */
async function conclude(broker, outcome, sizes, verify) {
  let passed = false;
  try {
    if (outcome !== 'skipped') await verify();
    passed = outcome !== 'failed';
  } finally {
    broker.hasFaults = false;
    const seed = broker.seed === undefined ? '' : `chronik: chaos({ seed: ${broker.seed} })`;
    if (!passed) console.error(`chronik: the broker's log:\n${broker.logSince(sizes) || '(empty)\n'}${seed}`);
  }
}

/**
 * Reserves the broker for one test, and returns the function that releases it.
 * Runners work in parallel by default, and one test's reset would silently delete another's records.
 * @param {Broker} broker
 */
function claim(broker) {
  const link = path.join(broker.directory, 'running-test');
  const release = () => fs.rmSync(link, { force: true });

  // A symbolic link is created together with its content, which is the owner's pid.
  for (;;) {
    try {
      fs.symlinkSync(String(process.pid), link);
      return release;
    } catch (error) {
      if (codeOf(error) !== 'EEXIST') throw error;
    }

    try {
      process.kill(Number(fs.readlinkSync(link)), 0);
    } catch (error) {
      if (codeOf(error) === 'ESRCH') release(); // Its worker has crashed.
      if (codeOf(error) === 'ESRCH' || codeOf(error) === 'ENOENT') continue;
    }

    throw new ControlError(
      'Another test is using this broker, and a reset would delete its records. Run one test at a time: ' +
        'vitest --no-file-parallelism, jest --runInBand, or node --test --test-concurrency=1.',
    );
  }
}

/** @param {unknown} error */
function codeOf(error) {
  return /** @type {NodeJS.ErrnoException} */ (error).code;
}

module.exports = { acquire, beginOnlyTest, beginSharedTest };
