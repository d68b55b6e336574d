// Writes headers as lines for an editor, and reads such lines back to the same bytes.
//
// A line is NAME, NAME=TEXT, NAME=base64:BYTES or NAME=text:"A STRING OF JSON". A name may be a string of JSON too.

import { Refusal } from './api.js';

const needsEscapes = text => /[\0-\x1f]/.test(text);

// `trace: abc` is how HTTP writes a header, so such a name needs quotes.
const looksLikeHttp = (name, hasValue) => (hasValue ? /:\s/ : /:/).test(name);

const nameText = (name, hasValue) =>
  needsEscapes(name) || looksLikeHttp(name, hasValue) || /^$|^"|=/.test(name) ? JSON.stringify(name) : name;

function valueText(value) {
  if (value.base64 !== undefined) return 'base64:' + value.base64;
  return needsEscapes(value) || /^(base64|text):/.test(value) ? 'text:' + JSON.stringify(value) : value;
}

export const headerLines = headers =>
  headers
    .map(([name, value]) => nameText(name, value !== null) + (value === null ? '' : '=' + valueText(value)))
    .join('\n');

function unquote(json, what) {
  try {
    const text = JSON.parse(json);
    if (typeof text === 'string' && !/\p{Surrogate}/u.test(text)) return text;
  } catch {
    // The refusal below says it better.
  }
  throw new Refusal(`${what} must be a string of JSON, such as "a\\r\\nb"`);
}

function readValue(name, text) {
  if (text.startsWith('text:')) return unquote(text.slice('text:'.length), `In the header ${name}, what follows text:`);
  if (!text.startsWith('base64:')) return text;
  try {
    return { base64: btoa(atob(text.slice('base64:'.length))) };
  } catch {
    throw new Refusal(`The header ${name} is not base64`);
  }
}

function readHeader(line) {
  const [, written, value] = /^("(?:[^"\\]|\\.)*"|[^=]*)(?:=(.*))?$/s.exec(line);
  if (written[0] !== '"' && looksLikeHttp(written, value !== undefined)) {
    throw new Refusal(`Write a header as NAME=VALUE, not as “${line}”. A name with a colon goes in double quotes`);
  }
  const name = written[0] === '"' ? unquote(written, 'A header’s name in quotes') : written;
  return [name, value === undefined ? null : readValue(name, value)];
}

export const readHeaders = text => text.split('\n').filter(Boolean).map(readHeader);
