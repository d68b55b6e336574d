// Finds chronikd in this platform's package. tools/package/npm writes those packages.
'use strict';

const path = require('node:path');
const { StartError } = require('./errors.js');

const PLATFORMS = ['linux-x64', 'linux-arm64', 'darwin-x64', 'darwin-arm64'];

/** Returns the path of chronikd. */
function program() {
  const platform = `${process.platform}-${process.arch}`;
  if (!PLATFORMS.includes(platform)) {
    throw new StartError(
      `chronik-broker has no program for ${platform}, only for ${PLATFORMS.join(', ')}. ` +
        "Run the tests on one of those, or use Chronik's image with Testcontainers.",
    );
  }

  const { version } = require('../package.json');
  const name = `chronik-broker-${platform}`;
  const remedy =
    `Install ${name}-${version}.tgz too. ` + 'If node_modules comes from another platform, install it again here.';

  let manifest;
  try {
    manifest = require.resolve(`${name}/package.json`);
  } catch (cause) {
    throw new StartError(`The package ${name}, which has the broker's program, is missing. ${remedy}`, { cause });
  }

  const found = require(manifest).version;
  if (found !== version) throw new StartError(`${name} is ${found}, but chronik-broker is ${version}. ${remedy}`);
  return path.join(path.dirname(manifest), 'bin', 'chronikd');
}

module.exports = { program };
