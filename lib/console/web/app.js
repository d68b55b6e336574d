'use strict';
// The page for people. What it shows, it asks the node for; what messages say becomes text nodes alone (el, shown), never markup.
// Its address: #/TOPIC/PARTITION/OFFSET?q=WORDS&in=TOPIC&from=MS&to=MS&within=1, #groups, #group/NAME, #node, #keys, #compare/PLACE/PLACE, #sql/STATEMENT

const PAGE = 50, ROWS_MAX = 500, LIST_BYTES = 2048, SHOWN_BYTES = 262144, MINUTE = 60000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const $ = id => document.getElementById(id), list = $('list'), main = $('main'), message = $('message'), field = $('q');

// ---- elements, and how things are written ----------------------------------------------------------------------------

// el('p.soft', {title: …}, 'text', element): the attributes may be left out; functions are listeners.
function el(tag, ...inside) {
  const [name, ...classes] = tag.split('.'), e = document.createElement(name);
  if (classes.length) e.className = classes.join(' ');
  if (inside[0] && inside[0].constructor === Object)
    for (const [k, v] of Object.entries(inside.shift()))
      if (typeof v === 'function') e.addEventListener(k, v);
      else if (v !== false && v != null) e.setAttribute(k, v);
  e.append(...inside.flat(Infinity).filter(x => x != null && x !== false));
  return e;
}
const button = (text, click, kind = '') => el('button' + kind, { type: 'button', click }, text);
const soft = (...text) => el('span.soft', ...text);
const count = n => Math.round(n).toLocaleString('en');
const many = (n, what) => `${count(n)} ${what}${n === 1 ? '' : 's'}`;
const sleep = (ms, signal = new AbortController().signal) => new Promise((done, stop) => {
  const end = () => stop(signal.reason);
  signal.addEventListener('abort', end);
  setTimeout(() => { signal.removeEventListener('abort', end); done(); }, ms);
});
const visible = () => document.hidden && new Promise(done => document.addEventListener('visibilitychange', done, { once: true })).then(visible);

function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log10(bytes || 1) / 3)), n = bytes / 1000 ** power;
  return `${power && n < 10 ? n.toFixed(1) : Math.round(n)} ${['bytes', 'kB', 'MB', 'GB', 'TB'][power]}`;
}
function span(ms) {
  const [unit, name] = ms < 1000 ? [1, 'ms'] : ms < 2 * MINUTE ? [1000, 's'] : ms < 2 * HOUR ? [MINUTE, 'min'] : ms < 2 * DAY ? [HOUR, 'hours'] : [DAY, 'days'];
  return `${unit === 1000 && ms < 10000 ? (ms / unit).toFixed(1) : Math.max(0, Math.floor(ms / unit))} ${name}`;
}
const day = d => d.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year: d.getFullYear() === new Date().getFullYear() ? undefined : 'numeric' });
function clock(ms, unit = 1) { // as exact as the unit
  const d = new Date(ms);
  if (isNaN(d)) return String(ms);
  const time = d.toTimeString().slice(0, unit < MINUTE ? 8 : 5) + (unit < 1000 ? '.' + String(d.getMilliseconds()).padStart(3, '0') : '');
  return unit >= DAY ? day(d) : day(d) === day(new Date()) ? time : `${day(d)} ${time}`;
}
function say(text) {
  $('note').textContent = text;
  $('note').hidden = false;
  clearTimeout(say.timer);
  say.timer = setTimeout(() => { $('note').hidden = true; }, 2600);
}

// ---- asking the node -------------------------------------------------------------------------------------------------

let key = sessionStorage.getItem('key'), keyComes = null, lastAnswer = Date.now(), failures = 0;

// Who waits for a key goes on when it is there.
function login(refused) {
  if (key !== refused) return null; // another request has got one meanwhile
  if (!keyComes) {
    $('login-why').textContent = refused ? 'Wrong name, password or key.' : 'admin.api.key, or the file admin.key in its data directory';
    $('bar').hidden = $('login').hidden = false;
    $('key').focus();
    keyComes = new Promise(done => $('login').addEventListener('submit', done, { once: true }));
  }
  return keyComes;
}
$('login').addEventListener('submit', e => {
  e.preventDefault();
  sessionStorage.setItem('key', key = $('key').value.trim());
  $('key').value = '';
  $('bar').hidden = $('login').hidden = true;
  keyComes = null;
});
function gone(seconds, why) {
  $('gone').textContent = seconds ? (why ? `No data: ${why}` : `The node has not answered since ${clock(lastAnswer, 1000)}: the page shows data from then`) + `. The next try is in ${seconds} s.` : '';
  $('gone').hidden = !seconds;
  $('bar').hidden = !seconds && $('login').hidden;
}

class Refusal extends Error {}
const reason = answer => answer.json().then(a => a.error.reason || a.error).catch(() => '');

// A node that is busy or gone is asked again.
async function request(path, body, signal) {
  for (let wait = 1;; wait = Math.min(2 * wait, 30)) {
    const shown = key, headers = { 'X-API-Key': unescape(encodeURI(shown || '')) };
    const answer = await fetch(path, { method: body ? 'POST' : 'GET', body, headers, signal }).catch(e => { if (signal && signal.aborted) throw e; });
    if (answer && ![429, 502, 503, 504].includes(answer.status)) {
      lastAnswer = Date.now();
      if (failures) gone(failures = 0);
      if (answer.ok) return answer;
      const text = await reason(answer);
      if (answer.status !== 401) throw new Refusal(text || `the node says ${answer.status}`);
      await login(shown);
      wait = 0.5;
      continue;
    }
    if (!answer || ++failures > 1) gone(failures = wait, answer && await reason(answer)); // one that is busy for a moment is not told of
    await sleep(wait * 1000, signal);
  }
}
// JavaScript would round large numbers. Those that are sent back, in a hit's `sort`, stay text; within strings a quote has a \ before it.
async function ask(path, body, signal) {
  const text = await (await request(path, body && JSON.stringify(body).replace(/("search_after":\[)"#(-?\d+)"/, '$1$2'), signal)).text();
  return JSON.parse(text.replace(/"sort":\[(-?\d+),/g, '"sort":["#$1",'));
}
const search = (topic, body, signal = view.signal) => ask(`${topic && encodeURIComponent(topic) + '/'}_search`, body, signal);
// Scripts that the first view does not need.
const load = name => load[name] ||= new Promise((done, stop) => document.head.append(el('script', { src: `_page/${name}.js`, load: done,
  error: () => { load[name] = null; stop(new Refusal('The node does not answer')); } })));
function failed(e) {
  if (e.name === 'AbortError') return;
  if (!(e instanceof Refusal)) console.error(e);
  page(card([e instanceof Refusal ? e.message : 'Something went wrong on this page', '.'], button('Try again', () => route(true), '.main')));
}

// ---- the address -----------------------------------------------------------------------------------------------------

let now = {}, view = new AbortController(); // what the address says; what it has begun

function read(hash) {
  const [path, query] = hash.replace(/^#/, '').split(/\?(.*)/s), p = new URLSearchParams(query);
  const [name, ...args] = path.split('/').map(s => { try { return decodeURIComponent(s); } catch { return s; } });
  return { view: name, args, place: !name && /^\d+\/\d+$/.test(args.slice(1).join('/')) ? args.join('/') : '',
    q: p.get('q') || '', topic: p.get('in') || '', from: +p.get('from'), to: +p.get('to'), old: +p.get('old'), within: +p.get('within') };
}
function link(changes) {
  const s = { ...now, place: '', within: 'q' in changes ? 0 : now.within, ...changes };
  const p = new URLSearchParams(Object.entries({ q: s.q, in: s.topic, from: s.from, to: s.to, old: s.old, within: s.within }).filter(x => x[1])).toString();
  return `#${s.place && '/' + s.place}${p && '?' + p}`;
}
const go = hash => { if ((location.hash || '#') === hash) route(true); else location.hash = hash; };
const placeOf = s => `${s.topic}/${s.partition}/${s.offset}`;
const split = place => { const [topic, partition, offset] = place.split('/'); return { topic, partition: +partition, offset: +offset }; };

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

// Its tokens: {text, at, depth}; names have `name`, values `path`, the name before them (`of`), and `secret`. null: it is no object or list.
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
      else Object.assign(t, { path: open.map(o => o.name).join('.'), of: top.name, secret: secret && (c[0] === '"' ? c.length > 2 : /\d{12}/.test(c)) }); // small numbers are counts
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
// A line for each field, and for a short list.
function laidOut(all, words) {
  const out = [], begins = t => t && (t.text === '{' || t.text === '['), ends = t => t && (t.text === '}' || t.text === ']');
  let flat = 0; // up to this token all stays on the line
  all.forEach((t, i) => {
    const line = () => { if (i >= flat) out.push('\n' + '  '.repeat(t.depth)); };
    if (t.text === '[' && i >= flat) {
      const end = all.findIndex((x, n) => n > i && (begins(x) || ends(x)));
      if (end > 0 && ends(all[end]) && all[end].at - t.at < 80) flat = end + 1;
    }
    if (ends(t) && !begins(all[i - 1])) line();
    if (t.name !== undefined) out.push(soft(shown(/^[\w.-]+$/.test(t.name) ? t.name : unescaped(t.text), words)));
    else if (t.secret) out.push(cover(t.text, words));
    else if (t.path === undefined) out.push(t.text, t.text === ':' || (t.text === ',' && i < flat) ? ' ' : '');
    else out.push(covered(unescaped(t.text).replace(/\\./g, m => m === '\\n' ? '\\n\n' : m), words), timeIn(t)); // stack traces have lines
    if (t.text === ',' || (begins(t) && !ends(all[i + 1]))) line();
  });
  return out;
}

const bytesOf = base64 => Uint8Array.from(atob(base64), c => c.charCodeAt(0));
// What a value or a key is: {none}, {text, all} or {bytes}, and the number of its schema. all: tokens of JSON.
function valueOf(s, name) {
  let text = s[name], bytes = text === undefined ? bytesOf(s[name + '_base64'] || '') : text && (name === 'key' && [4, 8].includes(new Blob([text]).size) ? /[\0-\b\v\f\x0e-\x1a\x1c-\x1f]/ : /^\0/).test(text) ? new TextEncoder().encode(text) : null, schema;
  if (text === null) return { none: true, text: '' };
  if (bytes && bytes.length > 5 && !bytes[0] && !s[name + '_from']) { // the schema's number stands before it
    schema = new DataView(bytes.buffer).getUint32(1);
    const rest = new TextDecoder().decode(bytes.subarray(5));
    if (tokens(rest, s.value_size)) [text, bytes] = [rest, null];
  }
  return bytes ? { bytes, schema, text: textsIn(bytes).join('\n') } : { text, schema, all: s.value_from ? null : tokens(text, s.value_size) };
}
// Texts within bytes, as Avro and Protobuf have them.
const textsIn = bytes => (new TextDecoder('latin1').decode(bytes).match(/[\x20-\x7e]{4,}/g) || []).slice(0, 200);
const hexOf = bytes => [...bytes].map(b => b.toString(16).padStart(2, '0')).join(' ');
const hex = bytes => Array.from({ length: Math.min(256, Math.ceil(bytes.length / 16)) }, (_, i) => bytes.subarray(16 * i, 16 * i + 16))
  .map((row, i) => `${(16 * i).toString(16).padStart(4, '0')}  ${hexOf(row).padEnd(48)} ${[...row].map(b => b > 31 && b < 127 ? String.fromCharCode(b) : '·').join('')}`).join('\n');
function numberIn(bytes) { // Java's keys
  const data = new DataView(bytes.buffer);
  return bytes.length === 8 ? String(data.getBigInt64(0)) : bytes.length === 4 ? String(data.getInt32(0)) : '';
}
const keyText = k => k.none ? 'no key' : k.bytes ? numberIn(k.bytes) || hexOf(k.bytes.subarray(0, 20)) : k.text;

// ---- the middle column -------------------------------------------------------------------------------------------------

// New contents, where they are others; the focus and the place stay.
function swap(to, ...inside) {
  const next = el('div', inside), at = to.scrollTop, focus = to.contains(document.activeElement) && document.activeElement.href;
  if (next.innerHTML === to.innerHTML) return;
  to.replaceChildren(...next.childNodes);
  to.scrollTop = at;
  if (focus) for (const a of to.querySelectorAll('a')) if (a.href === focus) a.focus();
}
const page = (...inside) => swap(list, found && found.reading && el('p.soft.reading', 'Read as: ', el('bdi', shown(found.reading))), inside);
const card = (sentence, ...more) => el('div.card', el('p.say', { role: 'status' }, sentence), more.some(Boolean) && el('div.more', more));
const sum = (title, ...more) => el('div.sum', el('h2', { role: 'status' }, title), more);

function row({ _source: s }, words, gap) {
  const place = placeOf(s), v = valueOf(s, 'value');
  let text = v.none ? '(no value: deleted)' : v.bytes ? v.text || `${size(s.value_size || v.bytes.length)} of binary data` : line(s.value_from ? v.text.replace(/^[^\s",]*/, '') : v.text, s.value_size);
  const at = words ? text.search(words) : 0; // it begins shortly before the first word
  if (at > 50) text = '… ' + text.slice(at - 30).replace(/^[^\s,{]{0,24}[\s,{]/, '');
  return el('li', el('a', { href: link({ place }), 'data-place': place, 'aria-current': place === now.place },
    el('div.top.num', el('span', clock(s.timestamp)), el('b', s.topic), el('span', `${s.partition}/${s.offset}`), gap && el('span', gap), el('span.key', shown(keyText(valueOf(s, 'key')).slice(0, 80), words))),
    el('div.val', shown(text.slice(0, 300), words))));
}

// Hits over time. Two of them, and what is between, can be drawn over.
function bars(b) {
  const SVG = 'http://www.w3.org/2000/svg', n = b.hits.length, most = Math.max(...b.hits), svg = document.createElementNS(SVG, 'svg');
  const set = (e, attributes) => { for (const k in attributes) e.setAttribute(k, attributes[k]); return e; };
  const rect = (x, width, height, kind) => svg.appendChild(set(document.createElementNS(SVG, 'rect'), { x, width, y: 56 - height, height, class: kind }));
  const at = e => Math.max(0, Math.min(n - 1, Math.floor(e.offsetX / svg.clientWidth * n)));
  let begin = null, pick = null;
  set(svg, { class: 'bars', viewBox: `0 0 ${n * 10} 56`, preserveAspectRatio: 'none', role: 'img',
    'aria-label': `Over time: most of them, ${count(most)} within ${span(b.step)}, at ${clock(b.from + b.hits.indexOf(most) * b.step, b.step)}` });
  b.hits.forEach((v, i) => v && rect(i * 10 + .75, 8.5, Math.max(2, v / most * 54), v === most ? 'most' : ''));
  svg.onpointerdown = svg.onpointermove = e => {
    if (e.type === 'pointerdown') begin = at(e);
    if (begin === null) return;
    if (pick) pick.remove();
    pick = rect(Math.min(begin, at(e)) * 10, (Math.abs(at(e) - begin) + 1) * 10, 56, 'pick');
  };
  svg.onpointerup = e => narrow(b.from + Math.min(begin, at(e)) * b.step, b.from + (Math.max(begin, at(e)) + 1) * b.step);
  return [svg, el('div.axis.num', { 'aria-hidden': true }, [0, .25, .5, .75, 1].map(x => el('span', clock(b.from + x * n * b.step, n * b.step > 5000 ? Math.max(b.step, 1000) : 1))))];
}
const narrow = (from, to) => go(link({ from: Math.floor(from), to: Math.ceil(to) }));

// ---- searching ---------------------------------------------------------------------------------------------------------

let found = null; // what the list shows

const piece = () => now.q.replace(/^"([^"]+)"$/, '$1'); // the text that a scan looks for
const mayScan = () => !!now.q && !now.within && !/\*.+\*/.test(now.q);
const query = (words, within = words && now.within) => ({ bool: { must: [within ? { contains: piece() } : { plain: words }], filter: now.from || now.to ? [{ range: { timestamp: { gte: now.from, lt: now.to || 1e15 } } }] : [] } });
const unseen = f => many(f.left.reduce((n, r) => n + r.to - r.from, 0), 'message');
const start = () => { found = { hits: [], words: wanted(now.q), places: new Set(), bytes: 0, binary: 0, began: Date.now() }; return found; };

function add(f, hits) {
  const fresh = hits.filter(h => !f.places.has(placeOf(h._source)));
  for (const h of fresh) f.places.add(placeOf(h._source));
  f.hits.push(...fresh);
  return fresh;
}
// The next hits. While there is none it goes on by itself; for an id, which has a way through several topics, until there is nothing left.
async function further(f, again) {
  const until = Date.now() + (again ? 10000 : 60000);
  for (let timeout = 1; f === found; timeout = Math.min(2 * timeout, 10)) {
    const a = await search(now.topic, { query: query(now.q), size: PAGE, timeout: timeout + 's', sort: [{ timestamp: now.old ? 'asc' : 'desc' }], track_total_hits: false,
      search_after: f.after, _chronik: { value_bytes: LIST_BYTES, bars: true, only: f.left } }), own = a._chronik, hits = a.hits.hits;
    f.bytes += own.bytes;
    f.binary += own.unreadable_records || 0;
    f.reading = now.within ? `contains “${piece()}”, by a scan${f.instead ? '. No message has it as whole words' : ''}` : own.read_as;
    f.missing = a._shards.failed;
    f.held = own.partitions_behind_open_transactions;
    f.full = hits.length === PAGE || own.page_cut;
    if (!f.hits.length && !f.full && !own.left) f.bars = own.bars;
    add(f, hits);
    f.hits.sort((a, b) => (now.old ? 1 : -1) * (a._source.timestamp - b._source.timestamp));
    f.after = f.full && !own.left ? hits[hits.length - 1].sort : undefined;
    f.left = own.left || (f.full ? f.left : undefined);
    f.busy = !f.full && f.left && (!f.hits.length || isId(now.q)) && Date.now() < until;
    draw(f);
    if (!f.busy) break;
  }
  if (f !== found) return;
  if (!f.hits.length) await none(f);
  else if (!f.bars) await overview(f);
}
// Where only the newest are shown: how many there are, and when.
async function overview(f) {
  const a = await search(now.topic, { query: query(now.q), size: 0, timeout: '2s', track_total_hits: 1000000, _chronik: { bars: true } });
  f.total = a.hits.total;
  f.bars = a._chronik.bars;
  draw(f);
}

// What has come last to a topic, whatever its producers' clocks say: by offsets.
const endsNow = async () => (await search(now.topic, { size: 0, track_total_hits: false, _chronik: { ends: true } }))._chronik.ends;
async function earlier(f) {
  const first = !f.arrival;
  if (first) f.arrival = (await endsNow()).map(e => ({ ...e, to: e.from }));
  for (let step = Math.max(5, Math.ceil(PAGE / f.arrival.length)), got = 0; !got && f.arrival.some(r => r.to); step *= 4) {
    const only = f.arrival.filter(r => r.to).map(r => ({ ...r, from: Math.max(0, r.to - step) }));
    got = add(f, arrived((await search(now.topic, { size: 1000, track_total_hits: false, _chronik: { only, value_bytes: LIST_BYTES } })).hits.hits)).length;
    f.arrival = only.map(r => ({ ...r, to: r.from }));
  }
  draw(f);
  if (!f.hits.length) await none(f);
  else if (first) await overview(f);
}
// Newest first. Within a partition the offsets tell; between partitions the latest time up to there, as far as it is not in the future.
function arrived(hits) {
  const latest = {};
  hits.sort((a, b) => a._source.offset - b._source.offset);
  for (const h of hits) h.came = latest[h._index + h._source.partition] = Math.max(latest[h._index + h._source.partition] || 0, Math.min(h._source.timestamp, Date.now()));
  return hits.sort((a, b) => b.came - a.came || b._source.offset - a._source.offset);
}

function draw(f) {
  if (found !== f || live.on) return;
  if (!f.hits.length) {
    if (f.busy) page(card(`Nothing yet: ${size(f.bytes)} looked through.`, button('Stop', () => { found = null; none(f).catch(failed); })));
    return;
  }
  const hits = f.hits, trail = isId(now.q) && hits.length <= PAGE && !f.full, topics = new Set(hits.map(h => h._index)).size, less = f.total ? f.total.relation !== 'eq' : f.full || f.left;
  const b = f.bars && f.bars.hits.filter(Boolean).length > 2 && f.bars, most = b && b.from + b.hits.indexOf(Math.max(...b.hits)) * b.step;
  const total = (f.total || !f.arrival ? many(f.total ? f.total.value : hits.length, 'message') : '') + (less ? ' or more' : '');
  const gap = (i, before = hits[i + (now.old ? -1 : 1)]) => trail && (before ? '+ ' + span(Math.abs(hits[i]._source.timestamp - before._source.timestamp)) : 'first');
  page(
    sum(f.arrival ? now.topic : total + (trail && topics > 1 ? ` in ${topics} topics` : ''), f.arrival && soft(total),
      !!(now.from || now.to) && el('span', `${clock(now.from, 1000)} to ${clock(now.to, 1000)} `, button('all time', () => narrow(0, 0), '.plain')),
      b && b.step * b.hits.length > 5000 && soft('most at ', button(clock(most, b.step), () => narrow(most, most + b.step), '.plain')),
      mayScan() && !/["<>]|\w:\S| OR |(^| )(-|NOT )/.test(piece()) && button('Scan within words too', () => go(link({ within: 1 })), '.plain'),
      f.arrival ? soft('latest arrival first') : button(now.old ? 'Oldest first' : 'Newest first', () => go(link({ old: now.old ? 0 : 1 })), '.plain')),
    b && bars(b), el('ul.rows', hits.map((h, i) => row(h, f.words, gap(i)))), end(f));
}
// Either "all there are", or what was not looked at.
function end(f) {
  const more = (text, step, kind) => button(text, () => step(f, true).catch(failed), kind);
  return el('div.more',
    f.busy ? `Looking further: ${size(f.bytes)} so far …`
    : f.arrival ? (f.arrival.some(r => r.to) ? more('Show earlier ones', earlier) : 'These are all.')
    : f.full ? more(now.old ? 'Show later ones' : 'Show earlier ones', further)
    : f.left ? [more('Look further back', further, '.main'), el('span', `Up to ${unseen(f)} not looked at yet.`)]
    : `These are all: everything was looked at, in ${span(Date.now() - f.began)}.`,
    f.missing ? el('span', `${many(f.missing, 'partition')} could not be looked at: other nodes have them.`) : '', f.held ? el('span', `An open transaction hides the newest messages of ${many(f.held, 'partition')}.`) : '');
}

// No message has the words, so the text may be a piece of one. The first hit turns the view into that of a scan.
async function scan(f, to, only, bytes = 0) {
  const tell = (...inside) => swap(to, card(...inside));
  for (const until = Date.now() + 10000; Date.now() < until;) {
    tell(`Scanning for the text within words: ${size(bytes)} so far …`);
    const a = await search(now.topic, { query: query(now.q, true), size: 1, timeout: '1s', _source: false, _chronik: { only } });
    if (f !== found || live.on) return;
    if (a.hits.hits.length) {
      now.within = 1;
      route.shows = showing();
      history.replaceState(null, '', link({ place: now.place }));
      return further(Object.assign(start(), { left: only, instead: true }));
    }
    bytes += a._chronik.bytes;
    only = a._chronik.left;
    if (!only) return tell(`A scan of ${size(bytes)} did not find the text within words either.`);
  }
  tell(`A scan of ${size(bytes)} has not found the text within words. Up to ${unseen({ left: only })} are left.`, button('Scan further', () => scan(f, to, only, bytes).catch(failed)));
}
// No hit: how much was looked at, and what could be done.
async function none(f) {
  const words = now.within || /["(]|[:<>=] |\b(OR|AND|NOT) /.test(now.q) ? [] : now.q.split(/\s+/).filter(w => w && w[0] !== '-'), time = now.from || now.to, stopped = f !== found;
  page(card([el('b', now.q ? ['No message has ', el('bdi', '“', shown(now.q), '”')] : 'No messages'), `${now.topic && ' in ' + now.topic}${time ? ' at that time' : ''}. `,
    f.left ? `${unseen(f)} were not looked at.` : f.missing ? `${many(f.missing, 'partition')} could not be looked at: other nodes have them.` : f.binary ? '' : 'Everything was looked at.',
    f.binary ? ` ${many(f.binary, 'binary message')} could not be decoded: only the texts in them were searched.` : ''],
  f.left && button('Look further back', () => { found = f; further(f, true).catch(failed); }, '.main'), now.topic && now.q && el('a.button', { href: link({ topic: '' }) }, 'Look in all topics'),
  time ? button('At any time', () => narrow(0, 0)) : !stopped && 'It appears here as soon as somebody produces it.'));
  if (!stopped && !f.left && mayScan()) await scan(f, list.appendChild(el('div')));
  if (f !== found) return;
  if (words.length > 1 && words.length < 8) {
    const counts = await Promise.all(words.map(w => ask(`${now.topic && encodeURIComponent(now.topic) + '/'}_count?timeout=2s`, { query: query(w) }, view.signal)));
    list.append(el('div.card', el('h3', 'Word by word'), el('ul.read', words.map((w, i) => el('li', el('a', { href: link({ q: w }) }, shown(w)), soft(many(counts[i].count, 'message') + (counts[i].timed_out ? ' or more' : '')))))));
  }
  if (!f.left && !time) await follow(f, true);
}

// ---- live ----------------------------------------------------------------------------------------------------------------

const live = { on: false, paused: '', missed: 0, text: '' };

function status() {
  $('live').setAttribute('aria-pressed', live.on);
  $('live').textContent = live.paused ? `Go on: ${count(live.missed)} new` : 'Live';
  if ($('live-text')) $('live-text').textContent = live.paused ? `Paused since you ${live.paused}: ${many(live.missed, 'message')} since.` : live.text;
}
function pause(why) {
  if (!live.on || live.paused) return;
  live.paused = why;
  status();
}
// Each second what is new behind the last ends. first: nothing is there yet, and the first message ends that.
async function follow(f, first) {
  let ends = await endsNow(), since = null; // since: where a pause began
  const begin = () => { live.on = true; first = false; page(sum('Live', el('span.soft', { id: 'live-text' })), el('ul.rows', f.hits.map(h => row(h, f.words)))); status(); };
  const newest = { query: query(now.q), size: PAGE, track_total_hits: true, timeout: '5s' };
  // Asked for after the ends, so that nothing is missed: also a message that has come since an empty search.
  add(f, arrived((await search(now.topic, { ...newest, track_total_hits: false, _chronik: { value_bytes: LIST_BYTES } })).hits.hits));
  if (!first || f.hits.length) begin();
  for (let turn = 1; f === found; turn++) {
    await sleep(ends.length > 2000 ? 5000 : 1000, view.signal);
    await visible();
    if (turn % 5 === 0) { // topics that are new
      const known = new Set(ends.map(e => e.topic + e.partition));
      for (const e of await endsNow()) if (!known.has(e.topic + e.partition)) ends.push({ ...e, from: 0 });
    }
    if (live.paused && !since) since = ends;
    if (!live.paused && since) [ends, since, live.missed] = [since, null, 0];
    if (!ends.length) continue;
    const a = await search('', { ...newest, size: since ? 0 : PAGE, _chronik: { only: ends, ends: true, value_bytes: LIST_BYTES } }), total = a.hits.total.value;
    if (!!live.paused !== !!since) continue;
    ends = a._chronik.ends;
    if (since) live.missed += total;
    const fresh = add(f, arrived(a.hits.hits)), rows = list.querySelector('.rows');
    live.text = total > fresh.length ? `${count(total)} messages in the last second: the newest ${fresh.length} are shown` : `${many(total, 'message')} in the last second`;
    if (first && fresh.length) {
      begin();
    } else if (rows && live.on) {
      rows.prepend(...fresh.map(h => row(h, f.words)));
      while (rows.children.length > ROWS_MAX) rows.lastChild.remove();
      if (f.places.size > 20 * ROWS_MAX) f.places.clear();
      f.hits = [];
    }
    status();
  }
}
function toggleLive() {
  if (live.paused) {
    live.paused = '';
    list.scrollTop = 0;
    status();
  } else if (now.view) {
    route.live = true;
    go(link({}));
  } else {
    route(true, !live.on);
  }
}
list.addEventListener('scroll', () => { if (list.scrollTop > 8) pause('scrolled'); });
document.addEventListener('selectionchange', () => { if (!getSelection().isCollapsed && list.contains(getSelection().anchorNode)) pause('marked text'); });

// ---- one message ---------------------------------------------------------------------------------------------------------

let opened = new AbortController(), around = {}, compared = '', info = { host: '', port: 9092 };

async function copy(text, what) {
  const old = () => { // without HTTPS there is no other way
    const area = document.body.appendChild(el('textarea', text));
    area.select();
    document.execCommand('copy');
    area.remove();
  };
  await (navigator.clipboard ? navigator.clipboard.writeText(text).catch(old) : old());
  say(`Copied: ${what}`);
}
const here = hash => location.href.split('#')[0] + hash;
const broker = () => `${info.host || location.hostname}:${info.port}`;

async function fetchMessage(place, bytes, signal) {
  const { topic, partition, offset } = split(place);
  const a = await search(topic, { size: 1, _chronik: { only: [{ topic, partition, from: offset, to: offset + 1 }], value_bytes: bytes, header_list: true } }, signal);
  return a.hits.hits.length ? a.hits.hits[0]._source : null;
}
const lengthOf = s => s.value_size || (s.value === undefined ? bytesOf(s.value_base64) : new TextEncoder().encode(s.value)).length;
async function download(s) {
  const parts = [];
  for (let from = 0; from < lengthOf(s); from += 8e6)
    parts.push(await (await request(`${encodeURIComponent(s.topic)}/_doc/${s.partition}-${s.offset}/value?from=${from}&size=8000000`, null, opened.signal)).blob());
  const href = URL.createObjectURL(new Blob(parts));
  el('a', { href, download: `${s.topic}-${s.partition}-${s.offset}` }).click();
  setTimeout(() => URL.revokeObjectURL(href), MINUTE);
}
function valueParts(s, words, more) {
  const v = valueOf(s, 'value'), number = v.bytes && numberIn(v.bytes);
  if (v.none) return [el('h3', 'Value'), soft('None: with this message the key is deleted.')];
  const body = v.bytes ? el('pre.hex', hex(v.bytes)) : el('pre', v.all ? laidOut(v.all, words) : covered(v.text, words));
  return [
    el('h3', `Value, ${size(lengthOf(s))}, ${v.all ? 'JSON' : v.bytes ? 'binary' : 'text'}${v.schema === undefined ? '' : `, schema ${v.schema}`}`, button('Download', () => download(s).catch(failed), '.plain')),
    number && el('p', `As a number: ${number}`), v.bytes && !number && v.text && el('pre', shown(v.text, words)), body,
    body.textContent.includes(DOTS) && soft('Masked for screenshots. Any user with access to the topic can read it.'),
    s.value_size && el('div.more', button('Show more', more), el('span', `The first ${size(s.shown)} are here.`))];
}

async function open(place, bytes = SHOWN_BYTES) {
  opened.abort();
  const signal = (opened = new AbortController()).signal, was = main.classList.contains('open'), words = wanted(now.q);
  if (place && !was) open.at = list.scrollTop;
  for (const a of list.querySelectorAll('[data-place]')) a.setAttribute('aria-current', a.dataset.place === place);
  main.classList.toggle('open', !!place);
  message.hidden = !place;
  around = {};
  if (!place && was) list.scrollTop = open.at;
  if (!place) return;
  pause('opened a message');
  const { topic, partition, offset } = split(place), s = await fetchMessage(place, bytes, signal), near = el('div'), readers = el('div');
  const close = el('button', { type: 'button', 'aria-label': 'Close', click: () => go(link({})) }, '✕'), title = el('h2', `${topic} / ${partition} / ${offset}`);
  if (!s) {
    message.replaceChildren(el('div.tools', title, close), el('p', 'There is no message here. It has expired, was compacted away, is still to come, or its node does not answer.'), near);
    return neighbours(place, near, signal);
  }
  s.shown = bytes;
  const k = valueOf(s, 'key'), date = new Date(s.timestamp), { shown: _, ...plain } = s;
  const menu = el('details.menu', el('summary.button', 'Copy'), el('div', Object.entries({
    Link: here('#/' + place), Value: s.value === undefined ? s.value_base64 : s.value, 'Message as JSON': JSON.stringify(plain, null, 2),
    'kcat command': `kcat -b ${broker()} -C -t ${topic} -p ${partition} -o ${offset} -c 1`,
    'curl command': `curl -s ${key ? '-H "X-API-Key: $CHRONIK_ADMIN_API_KEY" ' : ''}'${here(`${topic}/_doc/${partition}-${offset}`)}'`,
  }).map(([name, text]) => text !== null && button([name, name === 'Link' && el('kbd.wide', 'y')], () => { menu.open = false; copy(text, name.toLowerCase()); }))));
  message.replaceChildren(...[
    el('div.tools', title, menu, button('Compare', () => {
      if (compared && compared !== place) go(`#compare/${compared}/${place}`);
      else say('Now press Compare on another message');
      compared = place;
    }, '.compare'), close),
    el('dl', el('dt', 'Time'), el('dd.num', clock(s.timestamp), !isNaN(date) && soft(`, ${day(date)}, ${date > Date.now() ? 'in the future' : span(Date.now() - date) + ' ago'}${date.getTimezoneOffset() ? '; UTC ' + date.toISOString().slice(11, 23) : ''}`, el('span', { id: 'whose' }))),
      el('dt', 'Key'), el('dd', k.none ? soft('none') : shown(keyText(k), words), ' ', (k.bytes ? numberIn(k.bytes) : k.text) && el('a', { href: link({ q: `key:"${keyText(k).replace(/"/g, ' ')}"`, topic }) }, 'same key'))),
    readers, valueParts(s, words, () => open(place, bytes * 8).catch(failed)), s.headers.length && el('h3', 'Headers'),
    el('dl.mono', s.headers.map(([name, v]) => [el('dt', shown(name, words)), el('dd', v === null ? soft('none') : v.base64 !== undefined ? hex(bytesOf(v.base64)) : isSecret(name) ? cover(v, words) : shown(v, words))])), near].flat().filter(Boolean));
  message.scrollTop = 0;
  await Promise.all([neighbours(place, near, signal), readBy(place, readers, signal)]);
}
async function neighbours(place, to, signal) {
  const { topic, partition, offset } = split(place), only = [{ topic, partition, from: Math.max(0, offset - 50), to: offset + 50 }];
  const hits = (await search(topic, { size: 100, _chronik: { only, value_bytes: 400 } }, signal)).hits.hits.sort((a, b) => a._source.offset - b._source.offset);
  const before = hits.filter(h => h._source.offset < offset), after = hits.filter(h => h._source.offset > offset);
  const step = (sign, hit, text, none) => hit ? el('a.button', { href: around[sign] = link({ place: placeOf(hit._source) }) }, text) : soft(none);
  to.replaceChildren(el('h3', `Around it, in partition ${partition}`), el('ul.rows', [...before.slice(-2), ...after.slice(0, 2)].map(h => row(h))),
    el('div.more', step('[', before[before.length - 1], '← Before it', 'It is the first here.'), step(']', after[0], 'After it →', 'It is the last here.')));
}
const readBy = (place, to, signal) => every(5000, async () => {
  const { topic, partition, offset } = split(place), a = await ask(`_page/groups?partial=true&topic=${encodeURIComponent(topic)}&partition=${partition}`, null, signal);
  if ($('whose')) $('whose').textContent = `; the ${a.clock}’s clock`;
  swap(to, el('h3', 'Read by'), a.groups.length ? el('ul.read', a.groups.map(g => el('li', el(g.offset > offset ? 'span.dot' : 'span.dot.not'), el('a', { href: '#group/' + encodeURIComponent(g.group) }, shown(g.group)),
    soft(g.offset > offset ? 'has read it' : g.type === 'share' ? 'may not have finished it' : g.offset === offset ? 'not yet: it is the next' : `not yet: ${many(offset - g.offset, 'message')} before it`)))) : !a.missing && soft('No group has committed anything in this partition.'), a.missing > 0 && soft('The list is incomplete.'));
}, signal);

// ---- health, and the keyboard --------------------------------------------------------------------------------------------------

// Again and again while somebody looks.
async function every(ms, step, signal = view.signal) {
  for (;;) {
    await step(signal);
    do await sleep(ms, signal); while (!getSelection().isCollapsed); // nobody wants to lose what he marks
    await visible();
  }
}
const isBehind = (g, now) => g.lag > 0 && (g.state === 'Empty' || g.lag >= 10000 || g.since >= 0 && now - g.since > 20000);

const TROUBLE = { full: 'The disk is full: producers wait.', fenced: 'The disk has failed: nothing is written until a restart.' };
function trouble(n, incomplete) {
  const down = n.nodes.filter(x => !x.up).map(x => x.node);
  if (n.status !== 'ok') return TROUBLE[n.status] || `It is ${n.status}.`;
  if (down.length) return down.length > 1 ? `Nodes ${down.join(', ')} are down.` : `Node ${down} is down.`;
  return incomplete ? 'Some partitions do not answer.' : n.damaged ? 'The disk is damaged.' : '';
}
document.addEventListener('keydown', e => {
  if (e.ctrlKey || e.altKey || e.metaKey || e.isComposing) return;
  const typing = e.target.matches('input:not([type=checkbox]), textarea'), menu = message.querySelector('details[open]');
  if (e.key === 'Escape') {
    if (menu) menu.open = false;
    else if (typing) list.focus();
    else if (now.place) go(link({}));
  }
  if (typing || localStorage.getItem('letters')) return;
  const links = [...list.querySelectorAll('.rows a')], current = links.findIndex(a => a.matches(now.place ? '[aria-current=true]' : ':focus'));
  const step = a => {
    if (a) a.focus();
    if (a && now.place) location.replace(a.hash);
  };
  const jump = hash => hash && go(hash);
  const does = {
    '/': () => field.select(), j: () => step(links[current + 1]), k: () => step(links[current - 1]), l: toggleLive, '?': () => go('#keys'), '[': () => jump(around['[']), ']': () => jump(around[']']),
    y: () => now.place && copy(here('#/' + now.place), 'link'), x: () => now.place && message.querySelector('.compare').click(),
  }[e.key];
  if (!does) return;
  e.preventDefault();
  does();
});

// ---- the left column -----------------------------------------------------------------------------------------------------------

let column = { topics: [] };
async function topics() {
  const filter = $('filter').value.trim(), a = await ask(`_page/topics?partial=true&size=100&filter=${encodeURIComponent(filter)}`), old = new Map(column.filter === filter ? column.topics.map((t, i) => [t.topic, { ...t, i }]) : []);
  const rate = t => t.missing ? null : old.has(t.topic) && !old.get(t.topic).missing ? (t.end - old.get(t.topic).end) * 1000 / (a.now - column.now) : NaN;
  const told = n => n === null ? 'unknown' : isNaN(n) ? '' : n <= 0 ? 'idle' : `${n < 1 ? '< 1' : count(n)}/s`;
  const item = (name, topic, n) => el('a', { href: link({ topic, from: 0, to: 0 }), title: name, 'aria-current': !now.view && now.topic === topic }, el('span', name), el('span.num', told(n)));
  const place = t => old.has(t.topic) ? old.get(t.topic).i : 1000; // nothing jumps under the pointer
  a.topics.sort((x, y) => place(x) - place(y));
  $('filter').placeholder = many(a.total, 'topic');
  swap($('topics'), !filter && item('All topics', '', a.gaps ? null : a.topics.reduce((n, t) => n + (rate(t) || 0), 0)), a.topics.map(t => item(t.topic, t.topic, rate(t))),
    a.topics.filter(t => t.paused).map(t => el('p', `View ${t.topic} is paused: ${t.paused}`)),
    a.found > a.topics.length ? el('p', `${count(a.found - a.topics.length)} more: type a part of the name.`) : a.found ? '' : el('p', filter ? 'No topic has that in its name.' : 'No topics yet.'));
  column = { ...a, filter };
}
async function health() {
  const tell = (id, text, well) => { $(id).textContent = text; $(id).className = well ? '' : 'warn'; };
  info = await ask('_page/node');
  const a = await ask('_page/groups?partial=true&size=1000'), behind = a.groups.filter(g => isBehind(g, a.now)).length, well = !trouble(info, a.gaps || column.gaps);
  tell('health', well ? 'all well' : info.status === 'ok' ? 'needs a look' : info.status, well);
  tell('behind', behind ? `${behind} of ${a.total} behind` : a.gaps ? 'unknown' : a.total ? 'none behind' : 'none yet', !behind && !a.gaps);
}
async function watch() {
  for (let turn = 0;; turn++) {
    try {
      await topics();
      if (turn % 3 === 0) await health();
    } catch (e) {
      if (!(e instanceof Refusal)) throw e;
    }
    await Promise.race([sleep(turn ? 5000 : 1000), new Promise(done => { $('filter').oninput = () => setTimeout(done, 150); })]);
    await visible();
  }
}

// ---- what is shown ---------------------------------------------------------------------------------------------------------------

async function first() { // nobody has sent anything yet
  info = await ask('_page/node', null, view.signal);
  const command = `echo hello | kcat -b ${broker()} -P -t greetings`;
  page(card([el('b', 'Nothing here yet.'), ' Send the first message, and watch it arrive:', el('pre', command)], button('Copy', () => copy(command, 'the command'), '.main'), 'Waiting for it …'));
  await follow(start(), true);
}
async function begin(follows) {
  const { signal } = view, name = now.view;
  if (/^(groups?|node|keys|compare)$/.test(name)) return load('views').then(() => signal.aborted || views[name]());
  if (name === 'sql') return load(name).then(() => signal.aborted || sqlView());
  if (!now.q && !now.topic && !(await ask('_page/topics?size=0', null, view.signal)).total) return first();
  const f = start();
  setTimeout(() => { if (f === found && !f.hits.length && !list.firstChild) page(soft('Looking …')); }, 300);
  live.on = follows;
  status();
  return follows ? follow(f) : now.topic && !now.q && !now.from && !now.old ? earlier(f) : further(f);
}
const showing = () => JSON.stringify({ ...now, args: now.view && now.args, place: 0 });
function route(again, follows) {
  now = read(location.hash);
  const topicsOnly = now.view === 'topics', shows = showing();
  document.body.classList.toggle('topics', topicsOnly);
  $('to-topics').href = topicsOnly ? link({}) : '#topics' + link({}).slice(1);
  if (topicsOnly) return;
  if (again === true || shows !== route.shows) {
    route.shows = shows;
    view.abort();
    view = new AbortController();
    found = null;
    Object.assign(live, { on: false, paused: '', missed: 0, text: '' });
    status();
    field.value = now.q;
    document.title = `${now.q || now.topic || now.args.join(' ') || now.view || 'Messages'} – Chronik`;
    list.replaceChildren();
    begin(follows === true || !!route.live).catch(failed);
    route.live = false;
    topics().catch(() => {});
  }
  open(now.place).catch(failed);
}
$('live').addEventListener('click', toggleLive);
field.addEventListener('input', () => load('names').then(() => complete()).catch(() => {})); // typing works without names
$('ask').addEventListener('submit', e => {
  e.preventDefault();
  const text = field.value.trim(), pasted = /^https?:\/\/\S+?(#\/\S+)$/.exec(text), place = /^[\w.-]+\/\d+\/\d+$/.test(text) && text;
  list.focus();
  go(pasted ? pasted[1] : link({ place: place || '', q: place ? '' : text, from: 0, to: 0 }));
});
addEventListener('hashchange', route);
route();
watch().catch(failed);
