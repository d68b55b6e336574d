// Turns keys and values into text. It marks search words, reveals invisible characters and masks secrets.

import { element } from './dom.js';

// Returns one expression that matches all words of a query. The words of a phrase may have other signs between them.
export function highlightPattern(queryText) {
  const words = [];
  for (const [, phrase, word] of unescapeUnicode(queryText)
    .replace(/"[^"]*"\s*:|\b(NOT \S+|OR|AND|(since|until|partition|offset):\S+)(?!\S)|\b\w+:?[<>]\S+/g, ' ')
    .matchAll(/"([^"]+)"?|(\S+)/g)) {
    const parts = (phrase || word.replace(/^-.*|^[\w.-]+:(?=[^/])/, '')).match(/[\p{L}\p{M}\p{N}_]+/gu);
    if (parts && words.length < 20) words.push(parts.join('[^\\p{L}\\p{N}_]{1,8}'));
  }
  return words.length ? new RegExp(words.join('|'), 'giu') : /$^/g;
}

export const looksLikeId = queryText => /^[\w.:/@-]{6,}$/.test(queryText) && /\d/.test(queryText);

// Splits the text into an array. `make` maps each match, and `rest` the text between matches.
export function mapMatches(text, expression, make, rest = between => between) {
  const parts = [];
  let position = 0;
  for (const match of text.matchAll(expression)) {
    parts.push(rest(text.slice(position, match.index)), make(match));
    position = match.index + match[0].length;
  }
  return [...parts, rest(text.slice(position))];
}

// Control characters, and those that reverse or hide text.
const CONTROL = /[\0-\x08\v-\x1f\x7f-\x9f\xad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/u;

// A joiner belongs within emoji, and within words of Persian and Indic scripts.
const STRAY_JOINER = /(?<![\ufe0f\u0620-\u0dff\p{ExtPict}\p{EMod}])[\u200c\u200d]/u;

const INVISIBLE_CHARACTERS = new RegExp(`(?:${CONTROL.source}|${STRAY_JOINER.source})+`, 'gu');

// JSON's \uXXXX as characters. A quote, a backslash or a control character keeps its escape.
export const unescapeUnicode = text =>
  text.replace(/\\(?:u(?!00[01]|0022|005c)([\da-f]{4})|.)/gi, (match, hex) =>
    hex ? String.fromCharCode(parseInt(hex, 16)) : match,
  );

const revealInvisible = text =>
  mapMatches(text, INVISIBLE_CHARACTERS, match =>
    element(
      'span.odd',
      [...match[0]].map(character => '\\u' + character.charCodeAt(0).toString(16).padStart(4, '0')).join(''),
    ),
  );

// Returns children for `element`: the text with `words` marked and invisible characters revealed.
export const displayText = (text, words = /$^/g) =>
  mapMatches(text, words, match => element('mark', revealInvisible(match[0])), revealInvisible);

export const MASK = '••••••';

const SECRET_NAME =
  /\b(pass(word|wd|phrase)?|pwd|secret|tokens?|jwt|card|cvv|cvc|authorization|credentials?|cookie|(api|private|access) ?key)\b/;

export const isSecretName = name =>
  SECRET_NAME.test(
    String(name)
      .replace(/([a-z\d])([A-Z])/g, '$1 $2')
      .replace(/[^a-zA-Z\d]+/g, ' ')
      .toLowerCase(),
  );

// Finds a name and its secret in text that is not JSON, or is only a piece of it.
export const SECRET_PAIR =
  /\b((?:pass(?:word|wd)?|pwd|secret|(?:\w*[_-])?token|api[_-]?key|authorization|card[_-]?number)["']?\s*[:=]\s*["']?(?:bearer |basic )?)([^\s"',;&}]{3,})/gi;

// Splits JSON into tokens, so that no digit is lost. Returns null unless the text is an object or a list.
// Each token has `text`, `at` and `depth`. A name also has `name`. A value has `path`, `field` (the path without
// `indexes`), `of` (the name before it), `secret` and `cut` (its end may be missing).
export function tokenizeJson(text, isCut) {
  const result = [];
  const open = [];
  if (!/^\s*[{[]/.test(text)) return null;
  if (!isCut) {
    try {
      JSON.parse(text);
    } catch {
      return null;
    }
  }
  for (const match of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s{}[\],:"]+/gs)) {
    const token = { text: match[0], at: match.index };
    const symbol = token.text;
    const top = open[open.length - 1];
    if (symbol === '}' || symbol === ']') open.pop();
    else if (symbol === ',') top.name = top.list ? top.name + 1 : null;
    else if (symbol !== ':' && top && top.name === null) token.name = top.name = unescapeUnicode(symbol.slice(1, -1));
    else if (symbol !== ':') {
      // Under a secret's name, a small number is a count, and stays visible.
      const secret = top && (top.secret || isSecretName(top.name));
      if (symbol === '{' || symbol === '[') {
        open.push({ list: symbol === '[', name: symbol === '[' ? 0 : null, secret });
      } else {
        Object.assign(token, {
          path: open.map(level => level.name).join('.'),
          field: open
            .filter(level => !level.list)
            .map(level => level.name)
            .join('.'),
          indexes: open.filter(level => level.list).map(level => level.name),
          of: top.name,
          cut: isCut && token.at + symbol.length >= text.length - 1,
          secret: secret && (symbol[0] === '"' ? symbol.length > 2 : /\d{12}/.test(symbol)),
        });
      }
    }
    token.depth = open.length;
    result.push(token);
    if (isCut && !open.length) return null;
  }
  return result;
}

// Returns the text as one line for the list, with secrets masked.
export function maskedLine(text, cut) {
  const tokenList = tokenizeJson(text, cut);
  const hide = text => text.replace(SECRET_PAIR, '$1' + MASK);
  return tokenList
    ? unescapeUnicode(
        tokenList
          .map(token => (token.secret ? MASK : token.path === undefined ? token.text : hide(token.text)))
          .join(''),
      )
    : hide(cut || text[0] === '"' ? unescapeUnicode(text) : text);
}

export const decodeBase64 = base64 => Uint8Array.from(atob(base64), character => character.charCodeAt(0));

// Bytes can be valid UTF-8 by chance: an integer key, or a value with a schema's id in front.
function looksBinary(text, name) {
  const mayBeInteger = name === 'key' && [4, 8].includes(new Blob([text]).size);
  return (mayBeInteger ? /[\0-\b\v\f\x0e-\x1a\x1c-\x1f]/ : /^\0/).test(text);
}

export const sourceOf = hit => ({ ...hit._source, decoded: hit._decoded });

// Parses the 'key' or the 'value' of a message into {none}, {text, all} or {bytes}. `all` has the tokens of JSON, and
// `schema` is the id of its schema.
export function parseValue(source, name) {
  let text = source[name];
  let bytes = null;
  let schema;
  if (text === undefined) bytes = decodeBase64(source[name + '_base64'] || '');
  else if (text && looksBinary(text, name)) bytes = new TextEncoder().encode(text);
  if (text === null) return { none: true, text: '' };
  const decoded = source.decoded?.[name];
  if (decoded?.text !== undefined) {
    return { ...decoded, schema: decoded.id, all: decoded.from ? null : tokenizeJson(decoded.text, decoded.size) };
  }
  if (bytes && bytes.length > 5 && !bytes[0] && !source[name + '_from']) {
    // A zero byte and the schema's id precede the data.
    schema = new DataView(bytes.buffer).getUint32(1);
    const rest = new TextDecoder().decode(bytes.subarray(5));
    if (tokenizeJson(rest, source.value_size)) [text, bytes] = [rest, null];
  }
  return bytes
    ? { bytes, schema, error: decoded?.error, text: textsIn(bytes).join('\n') }
    : {
        text,
        schema,
        from: source.value_from,
        size: source.value_size,
        all: source.value_from ? null : tokenizeJson(text, source.value_size),
      };
}

// Texts within bytes, as Avro and Protobuf have them.
const textsIn = bytes => (new TextDecoder().decode(bytes).match(/[^\p{C}\ufffd]{4,}/gu) || []).slice(0, 200);

export const hexOf = bytes => [...bytes].map(byte => byte.toString(16).padStart(2, '0')).join(' ');

// Reads 4 or 8 bytes as the integer that Java's serializers write.
export function numberIn(bytes) {
  const data = new DataView(bytes.buffer);
  return bytes.length === 8 ? String(data.getBigInt64(0)) : bytes.length === 4 ? String(data.getInt32(0)) : '';
}

export const keyText = (key, bytes = 20) =>
  key.none ? 'no key' : key.bytes ? numberIn(key.bytes) || hexOf(key.bytes.subarray(0, bytes)) : key.text;
