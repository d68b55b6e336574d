import type { TestAPI } from 'vitest';
import type { Broker, Settings } from './index.js';

export interface Fixtures {
  /** A new broker. Below `chronik-broker -- COMMAND` and without settings, it is the run's broker, after a reset. */
  kafka: Broker;
  /** Override it with `test.extend`. */
  kafkaSettings: Settings;
}

export const test: TestAPI<Fixtures>;
export { test as it };
