// Writes the shell commands that dialogs show.

import { brokerAddress, nodeInfo } from './api.js';

const escapeBytes = character =>
  Array.from(new TextEncoder().encode(character), byte => '\\x' + byte.toString(16).padStart(2, '0')).join('');

// A word for a POSIX shell. Invisible characters are escaped, since a terminal would act on them or drop them.
export function shellQuote(word) {
  if (/^[\w.,:=/@+-]+$/.test(word)) return word;
  return /[\p{C}\u2028\u2029]/u.test(word)
    ? `$'${word.replace(/[\p{C}\u2028\u2029'\\]/gu, escapeBytes)}'`
    : `'${word.replaceAll("'", "'\\''")}'`;
}

// The options with which curl logs in as the page has, with a blank behind them.
export const curlLogin = () =>
  ({
    key: '-H "X-API-Key: $CHRONIK_ADMIN_API_KEY" ',
    token: '-H "Authorization: Bearer $TOKEN" ',
    password: `-u ${shellQuote(nodeInfo.user || '')} `,
  })[nodeInfo.login] || '';

// An operand that begins with a hyphen would be read as an option, so then all operands go behind --.
export function ctlCommand(command, operands, ...options) {
  const flags = [options, '-b', brokerAddress()];
  const words = operands.some(word => /^-./s.test(word)) ? [flags, '--', operands] : [operands, flags];
  const quoted = words
    .flat(Infinity)
    .filter(word => word !== false)
    .map(word => shellQuote(String(word)));
  return `chronik-ctl ${command} ${quoted.join(' ')}`;
}
