// Writes the shell commands that dialogs show.

import { brokerAddress } from './api.js';

// A word for a POSIX shell. Control characters are escaped, since a terminal would act on them.
export function shellQuote(word) {
  if (/^[\w.,:=/@+-]+$/.test(word)) return word;
  const escaped = character => '\\x' + character.charCodeAt(0).toString(16).padStart(2, '0');
  return /[\0-\x1f\x7f]/.test(word)
    ? `$'${word.replace(/[\0-\x1f\x7f'\\]/g, escaped)}'`
    : `'${word.replaceAll("'", "'\\''")}'`;
}

export const ctlCommand = (...words) =>
  ['chronik-ctl', ...words.flat(Infinity).filter(word => word !== false), '-b', brokerAddress()]
    .map(word => shellQuote(String(word)))
    .join(' ');
