// Vitest's `test`, with the fixture `kafka`.
import { test as base } from 'vitest';
import { acquire, beginOnlyTest, beginSharedTest } from './lifecycle.js';

/** @import { Fixtures } from '../types/vitest.mjs' */

/** @type {Parameters<typeof base.extend<Fixtures>>[0]} */
const FIXTURES = {
  kafkaSettings: {},

  kafka: async ({ kafkaSettings, task }, use) => {
    const broker = await acquire(kafkaSettings);

    // The worker of a killed Vitest would run for ever, and keep the broker. Vitest disables process.exit.
    const abandon = () => broker.close().then(() => process.kill(process.pid));
    if (process.connected) process.once('disconnect', abandon);

    try {
      const end = broker.ownsNodes ? beginOnlyTest(broker) : await beginSharedTest(broker);
      await use(broker);
      await end(outcomeOf(task.result?.state));
    } finally {
      process.off('disconnect', abandon);
      await broker.close();
    }
  },
};

/** @type {import('vitest').TestAPI<Fixtures>} */
export const test = withSettings(define(FIXTURES), FIXTURES);

/** @param {object} fixtures */
function define(fixtures) {
  return base.extend({ ...fixtures });
}

/**
 * Lets `extend` replace `kafkaSettings`. Before Vitest 4.1, `kafka` keeps the value that it was defined with,
 * so all fixtures are defined again.
 * @param {any} api a `test`
 * @param {object} fixtures all that it has
 */
function withSettings(api, fixtures) {
  const extend = api.extend.bind(api);

  api.extend = (/** @type {any[]} */ ...given) => {
    const [added] = given;
    if (typeof added !== 'object') return extend(...given); // Only newer versions take a name.

    const all = { ...fixtures, ...added };
    return withSettings('kafkaSettings' in added ? define(all) : extend(...given), all);
  };
  return api;
}

export { test as it };

/** @param {string | undefined} state */
function outcomeOf(state) {
  if (state === 'skip') return 'skipped';
  return state === 'fail' ? 'failed' : 'passed';
}
