// Jest loads this file twice, outside and inside its sandbox. So instanceof goes by an error's name.
'use strict';

class StartError extends Error {
  name = 'StartError';

  /** @param {any} error */
  static [Symbol.hasInstance](error) {
    return error?.name === 'StartError';
  }
}

class ControlError extends Error {
  name = 'ControlError';

  /** @param {any} error */
  static [Symbol.hasInstance](error) {
    return error?.name === 'ControlError';
  }

  /** @param {string} message */
  constructor(message, status = 0) {
    super(message);
    this.status = status;
  }
}

module.exports = { ControlError, StartError };
