#!/usr/bin/env node
// The command chronik-broker: `chronikd test` with the same arguments, streams, signals and exit code.
'use strict';

const { spawn } = require('node:child_process');
const { constants } = require('node:os');
const { isatty } = require('node:tty');
const { program } = require('./program.js');

/** @type {NodeJS.Signals[]} */
const FORWARDED = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'];

/** @param {unknown} error */
function fail(error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

try {
  // Without a command, the broker outlasts one SIGINT. It gets a Ctrl-C directly too, which must not count twice.
  const outlastsOne = !process.argv.includes('--') && !isatty(0);
  let interrupts = 0;
  for (const signal of FORWARDED) {
    process.on(signal, () => {
      if (signal !== 'SIGINT' || !outlastsOne) child.kill(signal);
      else if (++interrupts > 1) child.kill('SIGTERM');
    });
  }

  // The handlers come first, since the child may announce itself before this process goes on.
  const child = spawn(program(), ['test', ...process.argv.slice(2)], { stdio: 'inherit' });
  child.on('error', fail);
  child.on('exit', (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : (code ?? 1)));
} catch (error) {
  fail(error);
}
