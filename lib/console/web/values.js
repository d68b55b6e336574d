'use strict';
// Keys and values as text: marked words, odd characters, covered secrets.

// ---- texts -----------------------------------------------------------------------------------------------------------

// One expression for all words that were asked for; what stood together in the question may have other signs between.
function wanted(q) {
  const words = [];
  for (const [, phrase, word] of unescaped(q).replace(/"[^"]*"\s*:|\b(NOT \S+|OR|AND|(since|until|partition|offset):\S+)(?!\S)|\b\w+:?[<>]\S+/g, ' ').matchAll(/"([^"]+)"?|(\S+)/g)) {
    const parts = (phrase || word.replace(/^-.*|^[\w.-]+:(?=[^/])/, '')).match(/[\p{L}\p{M}\p{N}_]+/gu);
    if (parts && words.length < 20) words.push(parts.join('[^\\p{L}\\p{N}_]{1,8}'));
  }
  return words.length ? new RegExp(words.join('|'), 'giu') : /$^/g;
}
const isId = q => /^[\w.:/@-]{6,}$/.test(q) && /\d/.test(q);

// The text in pieces: each match as `make` gives it.
function pieces(text, expression, make, rest = x => x) {
  const out = [];
  let at = 0;
  for (const m of text.matchAll(expression)) {
    out.push(rest(text.slice(at, m.index)), make(m));
    at = m.index + m[0].length;
  }
  return [...out, rest(text.slice(at))];
}
// Control characters, and those that turn or hide text, are shown as what they are; the words looked for are marked.
// Joiners are a part of emoji, and of words in Persian and Indic scripts: there they stay.
const ODD = /(?:[\0-\x08\v-\x1f\x7f-\x9f\xad\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]|(?<![\u0620-\u0dff\ufe0f\p{ExtPict}\p{EMod}])[\u200c\u200d])+/gu;
// JSON's \uXXXX as characters. A quote, a backslash or a control character keeps its escape.
const unescaped = text => text.replace(/\\(?:u(?!00[01]|0022|005c)([\da-f]{4})|.)/gi, (m, hex) => hex ? String.fromCharCode(parseInt(hex, 16)) : m);
const odd = text => pieces(text, ODD, m => el('span.odd', [...m[0]].map(c => '\\u' + c.charCodeAt(0).toString(16).padStart(4, '0')).join('')));
const shown = (text, words = /$^/g) => pieces(text, words, m => el('mark', odd(m[0])), odd);

// ---- values: JSON from its text, so that no digit is lost --------------------------------------------------------------

const DOTS = '••••••';
const SECRET = /\b(pass(word|wd|phrase)?|pwd|secret|tokens?|jwt|card|cvv|cvc|authorization|credentials?|cookie|(api|private|access) ?key)\b/;
const isSecret = name => SECRET.test(String(name).replace(/([a-z\d])([A-Z])/g, '$1 $2').replace(/[^a-zA-Z\d]+/g, ' ').toLowerCase());
// In text that is no JSON, or only a piece of it.
const PAIR = /\b((?:pass(?:word|wd)?|pwd|secret|(?:\w*[_-])?token|api[_-]?key|authorization|card[_-]?number)["']?\s*[:=]\s*["']?(?:bearer |basic )?)([^\s"',;&}]{3,})/gi;

// Its tokens: {text, at, depth}; names have `name`, values `path`, `field` (the path without indexes), the name before them (`of`), and `secret`. null: it is no object or list.
function tokens(text, cut) {
  const out = [], open = [];
  if (!/^\s*[{[]/.test(text)) return null;
  if (!cut) try { JSON.parse(text); } catch { return null; }
  for (const m of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\],:]|[^\s{}[\],:"]+/gs)) {
    const t = { text: m[0], at: m.index }, c = t.text, top = open[open.length - 1];
    if (c === '}' || c === ']') open.pop();
    else if (c === ',') top.name = top.list ? top.name + 1 : null;
    else if (c !== ':' && top && top.name === null) t.name = top.name = unescaped(c.slice(1, -1));
    else if (c !== ':') {
      const secret = top && (top.secret || isSecret(top.name));
      if (c === '{' || c === '[') open.push({ list: c === '[', name: c === '[' ? 0 : null, secret });
      else Object.assign(t, { path: open.map(o => o.name).join('.'), field: open.filter(o => !o.list).map(o => o.name).join('.'), of: top.name, secret: secret && (c[0] === '"' ? c.length > 2 : /\d{12}/.test(c)) }); // small numbers are counts
    }
    t.depth = open.length;
    out.push(t);
    if (cut && !open.length) return null;
  }
  return out;
}
// One line for the list, with secrets covered.
function line(text, cut) {
  const all = tokens(text, cut), hide = t => t.replace(PAIR, '$1' + DOTS);
  return all ? unescaped(all.map(t => t.secret ? DOTS : t.path === undefined ? t.text : hide(t.text)).join('')) : hide(cut || text[0] === '"' ? unescaped(text) : text);
}

const bytesOf = base64 => Uint8Array.from(atob(base64), c => c.charCodeAt(0));
const sourceOf = hit => ({ ...hit._source, decoded: hit._decoded });
// What a value or a key is: {none}, {text, all} or {bytes}, and the number of its schema. all: tokens of JSON.
function valueOf(s, name) {
  let text = s[name], bytes = text === undefined ? bytesOf(s[name + '_base64'] || '') : text && (name === 'key' && [4, 8].includes(new Blob([text]).size) ? /[\0-\b\v\f\x0e-\x1a\x1c-\x1f]/ : /^\0/).test(text) ? new TextEncoder().encode(text) : null, schema;
  if (text === null) return { none: true, text: '' };
  const d = s.decoded?.[name];
  if (d?.text !== undefined) return { ...d, schema: d.id, all: d.from ? null : tokens(d.text, d.size) };
  if (bytes && bytes.length > 5 && !bytes[0] && !s[name + '_from']) { // the schema's number stands before it
    schema = new DataView(bytes.buffer).getUint32(1);
    const rest = new TextDecoder().decode(bytes.subarray(5));
    if (tokens(rest, s.value_size)) [text, bytes] = [rest, null];
  }
  return bytes ? { bytes, schema, error: d?.error, text: textsIn(bytes).join('\n') } : { text, schema, from: s.value_from, size: s.value_size, all: s.value_from ? null : tokens(text, s.value_size) };
}
// Texts within bytes, as Avro and Protobuf have them.
const textsIn = bytes => (new TextDecoder().decode(bytes).match(/[^\p{C}\ufffd]{4,}/gu) || []).slice(0, 200);
const hexOf = bytes => [...bytes].map(b => b.toString(16).padStart(2, '0')).join(' ');
function numberIn(bytes) { // Java's keys
  const data = new DataView(bytes.buffer);
  return bytes.length === 8 ? String(data.getBigInt64(0)) : bytes.length === 4 ? String(data.getInt32(0)) : '';
}
const keyText = k => k.none ? 'no key' : k.bytes ? numberIn(k.bytes) || hexOf(k.bytes.subarray(0, 20)) : k.text;
