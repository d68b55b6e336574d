import { TestEnvironment } from 'jest-environment-node';
import type { Broker } from './index.js';

declare global {
  /** The broker of the environment chronik-broker/jest. It is reset before each test. */
  var kafka: Broker;
}

/** Takes its Settings from the member `kafka` of `testEnvironmentOptions`. */
declare class ChronikEnvironment extends TestEnvironment {}

export = ChronikEnvironment;
