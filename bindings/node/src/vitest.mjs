// Vitest's `test`, with the fixture `kafka`.
import { test as base } from 'vitest';
import { acquire, beginOnlyTest, beginSharedTest } from './lifecycle.js';

/** @import { Fixtures } from '../types/vitest.mjs' */

/** @type {import('vitest').TestAPI<Fixtures>} */
export const test = base.extend(
  /** @type {Parameters<typeof base.extend<Fixtures>>[0]} */ ({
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
  }),
);

export { test as it };

/** @param {string | undefined} state */
function outcomeOf(state) {
  if (state === 'skip') return 'skipped';
  return state === 'fail' ? 'failed' : 'passed';
}
