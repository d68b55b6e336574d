// Writes the shell commands that dialogs show.

import { brokerAddress, nodeInfo } from './api.js';

// A word for a POSIX shell. Control characters are escaped, since a terminal would act on them.
export function shellQuote(word) {
  if (/^[\w.,:=/@+-]+$/.test(word)) return word;
  const escaped = character => '\\x' + character.charCodeAt(0).toString(16).padStart(2, '0');
  return /[\0-\x1f\x7f]/.test(word)
    ? `$'${word.replace(/[\0-\x1f\x7f'\\]/g, escaped)}'`
    : `'${word.replaceAll("'", "'\\''")}'`;
}

// The options with which curl logs in as the page has, with a blank behind them.
export const curlLogin = () =>
  ({
    key: '-H "X-API-Key: $CHRONIK_ADMIN_API_KEY" ',
    token: '-H "Authorization: Bearer $TOKEN" ',
    password: `-u ${shellQuote(nodeInfo.user || '')} `,
  })[nodeInfo.login] || '';

export const ctlCommand = (...words) =>
  ['chronik-ctl', ...words.flat(Infinity).filter(word => word !== false), '-b', brokerAddress()]
    .map(word => shellQuote(String(word)))
    .join(' ');
