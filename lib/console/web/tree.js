'use strict';
// A value laid out: JSON that folds, Protobuf by its field numbers, and bytes.

function cover(text, words) {
  const e = el('span', DOTS + ' ', button('Show', () => e.replaceWith(...shown(text, words).flat()), '.plain.added'));
  return e;
}
const covered = (text, words) => pieces(text, PAIR, m => [shown(m[1], words), cover(m[2], words)], x => shown(x, words));

// A number, or its digits in a string, that is probably a time.
function timeIn({ text, of }) {
  const digits = /^"?(\d{10}|\d{13}|\d{16}|\d{19})"?$/.exec(text);
  if (!digits || (digits[1].length === 10 && !/time|date|stamp|ts$|_at$|At$|since|until|exp|iat/.test(of))) return '';
  const ms = Number(digits[1].slice(0, 13).padEnd(13, '0'));
  return ms > 9466848e5 && ms < 41024448e5 ? el('span.soft.added', ' ' + clock(ms, ms % 1000 ? 1 : 1000)) : '';
}

// A control within text. Unlike a button, it is selected and copied with that text.
const control = (kind, press, ...inside) => el('span' + kind, { role: 'button', tabindex: 0, click: e => getSelection().isCollapsed && press(e.currentTarget),
  keydown: e => { if (e.key === 'Enter' || e.key === ' ') { e.preventDefault(); press(e.currentTarget); } } }, inside);

function folding(sign, body, folded) {
  const set = (e, hidden) => { body.hidden = hidden; e.ariaExpanded = !hidden; return e; };
  return Object.assign(set(control('.fold', e => set(e, !body.hidden), sign), folded), { ariaLabel: 'Fold or unfold' });
}
// A line for each field, and for a short list. `pick` gets the first value of a field whose name is pressed.
function laidOut(all, words, pick) {
  const FOLDS_DEEP = 20, stack = [el('span')], put = (...parts) => stack.at(-1).append(...parts.flat(Infinity));
  const begins = t => t && (t.text === '{' || t.text === '['), ends = t => t && (t.text === '}' || t.text === ']'), connect = all.some(t => t.name === 'payload' && t.depth === 1);
  let flat = 0; // up to this token all stays on the line
  const name = (t, value) => {
    const text = shown(/^[\w.-]+$/.test(t.name) ? t.name : unescaped(t.text), words);
    return pick && value?.field && !value.secret ? control('.soft.name', () => pick({ ...value, member: t.text }), text) : soft(text);
  };
  all.forEach((t, i) => {
    const line = () => { if (i >= flat) put('\n' + '  '.repeat(t.depth)); };
    if (begins(t) && i >= flat) {
      const end = i + 1 + all.slice(i + 1, i + (t.text === '[' ? 80 : 2)).findIndex(x => begins(x) || ends(x));
      if (ends(all[end]) && all[end].at - t.at < 80) flat = end + 1;
    }
    if (ends(t)) line();
    if (ends(t) && i >= flat && t.depth > 0 && t.depth < FOLDS_DEEP) stack.pop();
    if (begins(t) && i >= flat && t.depth > 1 && t.depth <= FOLDS_DEEP) {
      const body = el('span');
      put(folding(t.text, body, connect && t.depth === 2 && all[i - 2]?.name === 'schema'), body);
      stack.push(body);
    } else if (t.name !== undefined) put(name(t, all[i + (all[i + 2]?.text === '[' ? 3 : 2)]));
    else if (t.secret) put(cover(t.text, words));
    else if (t.path === undefined) put(t.text, t.text === ':' || (t.text === ',' && i < flat) ? ' ' : '');
    else put(el(t.text[0] === '"' ? 'span.string' : /\d/.test(t.text) ? 'span.number' : 'span.constant', covered(unescaped(t.text).replace(/\\./g, m => m === '\\n' ? '\\n\n' : m), words)), timeIn(t)); // stack traces have lines
    if (t.text === ',' || begins(t)) line();
  });
  return stack[0];
}

// Protobuf without a schema, as JSON text; the types are guesses. null: the bytes are no Protobuf.
function byNumbers(bytes, framed, depth = 0) {
  let at = framed ? 5 : 0;
  const take = n => { if (at + n > bytes.length) throw new RangeError(); return bytes.slice(at, at += n); };
  const varint = (shift = 0n, [b] = take(shift < 70n ? 1 : Infinity)) => BigInt(b & 127) << shift | (b > 127 ? varint(shift + 7n) : 0n);
  const nested = (part, text = new TextDecoder().decode(part)) => /[\p{Cc}\ufffd]/u.test(text) ? depth < 20 && byNumbers(part, false, depth + 1) || `"${hexOf(part)}"` : JSON.stringify(text);
  const fixed = (n, get) => JSON.stringify(new DataView(take(n).buffer)[get](0, true));
  const wire = { 0: () => BigInt.asIntN(64, varint()), 1: () => fixed(8, 'getFloat64'), 2: () => nested(take(Number(varint()))), 5: () => fixed(4, 'getFloat32') }, fields = [];
  try {
    for (let indexes = framed ? varint() / 2n : 0n; indexes > 0n; indexes--) varint();
    while (at < bytes.length) {
      const tag = varint();
      if (tag < 8n || !wire[tag & 7n]) return null;
      fields.push(`"${tag >> 3n}":${wire[tag & 7n]()}`);
    }
  } catch { return null; }
  return fields.length ? `{${fields}}` : null;
}

const hex = bytes => Array.from({ length: Math.min(256, Math.ceil(bytes.length / 16)) }, (_, i) => bytes.subarray(16 * i, 16 * i + 16))
  .map((row, i) => `${(16 * i).toString(16).padStart(4, '0')}  ${hexOf(row).padEnd(48)} ${[...row].map(b => b > 31 && b < 127 ? String.fromCharCode(b) : '·').join('')}`).join('\n');
