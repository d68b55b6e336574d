'use strict';

class StartError extends Error {
  name = 'StartError';
}

class ControlError extends Error {
  name = 'ControlError';

  /** @param {string} message */
  constructor(message, status = 0) {
    super(message);
    this.status = status;
  }
}

module.exports = { ControlError, StartError };
