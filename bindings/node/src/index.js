// The package's entry, for require and import alike. ../types/index.d.ts documents it.
'use strict';

const { checkArguments } = require('./arguments.js');
const { Broker } = require('./broker.js');
const { ControlError, StartError } = require('./errors.js');
const { beginOnlyTest, beginSharedTest } = require('./lifecycle.js');

/** @import * as api from '../types/index.js' */

/** @type {typeof api.start} */
async function start(...given) {
  checkArguments('start', given, ['object?']);
  const { test, ...settings } = given[0] ?? {};
  const broker = await Broker.start(settings);
  if (test) {
    endAfter(test, beginOnlyTest(broker));

    // The signal follows all hooks, so the test's own can still disconnect their clients.
    if (test.signal.aborted) await broker.close();
    test.signal.addEventListener('abort', () => broker.close());
  }
  return broker;
}

/** @type {typeof api.connect} */
function connect(...given) {
  checkArguments('connect', given, []);
  const broker = Broker.ofTheRun();
  if (!broker) throw new StartError('This run has no broker. Start it with: npx chronik-broker -- COMMAND');
  return broker;
}

/** @type {typeof api.share} */
async function share(...given) {
  checkArguments('share', given, ['object', 'object']);
  const [broker, test] = given;
  endAfter(test, await beginSharedTest(/** @type {Broker} */ (broker)));
}

/**
 * @param {api.TestContext} test
 * @param {import('./lifecycle.js').EndTest} end
 */
function endAfter(test, end) {
  const after = test.after.bind(test);
  /** @type {Promise<void> | undefined} */
  let ending;
  after(() => (ending ??= end(test.passed ? 'passed' : 'failed')).catch(() => {}));

  // node:test skips the hooks behind a failed one, and a consumer that stays connected hangs the run.
  // So each new hook gets a report behind it, and only the last report fails the test.
  let reports = 0;
  const appendReport = () => {
    const number = ++reports;
    after(async () => (number === reports ? ending : undefined));
  };

  appendReport();
  test.after = (...hook) => {
    after(...hook);
    appendReport();
  };
}

module.exports = { ControlError, StartError, connect, share, start };
