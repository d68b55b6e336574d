'use strict';
// Elements, requests and the address, for all views. The content of messages becomes text nodes (el, shown), never markup.
// The address is #/TOPIC/PARTITION/OFFSET?q=WORDS&in=TOPIC&from=MS&to=MS&within=1&all=1&col=FIELD, or #VIEW/ARGUMENTS. It never starts a change.

const PAGE = 50, ROWS_MAX = 500, LIST_BYTES = 12288, SHOWN_BYTES = 262144, MINUTE = 60000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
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
const enc = encodeURIComponent;
const total = (items, of) => items.reduce((n, x) => n + of(x), 0);
const soft = (...text) => el('span.soft', ...text);
const count = n => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ','); // Intl takes 70 ms to start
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
const day = d => d.toDateString().replace(/^\w+ (\w+) 0?(\d+)/, '$2 $1').replace(` ${new Date().getFullYear()}`, ''); // Intl is slow, and each row has a time
function clock(ms, unit = 1) { // as exact as the unit
  const d = new Date(ms);
  if (isNaN(d)) return String(ms);
  const time = d.toTimeString().slice(0, unit < MINUTE ? 8 : 5) + (unit < 1000 ? '.' + String(d.getMilliseconds()).padStart(3, '0') : '');
  return unit >= DAY ? day(d) : d.toDateString() === new Date().toDateString() ? time : `${day(d)} ${time}`;
}
function say(text) {
  $('note').textContent = text;
  $('note').hidden = false;
  clearTimeout(say.timer);
  say.timer = setTimeout(() => { $('note').hidden = true; }, 2600);
}

// ---- asking the node -------------------------------------------------------------------------------------------------

let info = { host: '', port: 9092, paused: [] }; // /_page/node
const broker = () => `${info.host || location.hostname}:${info.port}`;

let key = sessionStorage.getItem('key'), keyComes = null, lastAnswer = Date.now(), failures = 0;

// Who waits for a key goes on when it is there.
function login(refused) {
  if (key !== refused) return null; // another request has got one meanwhile
  if (!keyComes) {
    $('login-why').textContent = refused ? 'Wrong name, password or key.' : 'admin.api.key, or the file admin.key in its data directory';
    (document.querySelector('dialog[open]') || $('bar')).append($('login'));
    $('login').hidden = false;
    $('bar').hidden = !$('bar').contains($('login'));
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
  $('bar').append($('login'));
  keyComes = null;
});
function gone(seconds, why) {
  $('gone').textContent = seconds ? (why ? `No data: ${why}` : `The node has not answered since ${clock(lastAnswer, 1000)}: the page shows data from then`) + `. The next try is in ${seconds} s.` : '';
  $('gone').hidden = !seconds;
  $('bar').hidden = !seconds && $('login').hidden;
}

class Refusal extends Error {}
const reason = answer => answer.json().then(a => a.message || a.error.reason || a.error).catch(() => '');

const keyHeader = () => ({ 'X-API-Key': unescape(encodeURI(key || '')) });

// A node that is busy or gone is asked again.
async function request(path, body, signal) {
  for (let wait = 1;; wait = Math.min(2 * wait, 30)) {
    const shown = key, headers = keyHeader();
    const answer = await fetch(path, { method: body ? 'POST' : 'GET', body, headers, signal }).catch(e => { if (signal && signal.aborted) throw e; });
    if (answer && ![429, 502, 503, 504].includes(answer.status)) {
      lastAnswer = Date.now();
      if (failures) gone(failures = 0);
      if (answer.ok) return answer;
      const text = await reason(answer);
      if (answer.status !== 401) throw Object.assign(new Refusal(text || `the node says ${answer.status}`), { status: answer.status });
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
// Scripts that the first view does not need, with those that they call. All get parts.js and parts.css.
const NEEDS = { message: ['tree'], compare: ['message'], topic: ['chart'], group: ['chart'], sql: ['chart'], field: ['dialog'], users: ['dialog'], schemas: ['dialog'],
  export: ['dialog'], produce: ['export', 'message'], topic_actions: ['dialog'], group_actions: ['dialog'] };
const loadFile = file => loadFile[file] ||= new Promise((load, stop) => {
  const error = () => { loadFile[file] = null; stop(new Refusal('The node does not answer')); }, url = `_page/${file}`;
  document.head.append(file.endsWith('.js') ? el('script', { src: url, load, error }) : el('link', { rel: 'stylesheet', href: url, load, error }));
});
const load = name => Promise.all([...['parts.js', 'parts.css', name + '.js'].map(loadFile), ...(NEEDS[name] || []).map(load)]);
const later = (name, run) => () => load(name).then(run).catch(e => e instanceof Refusal ? say(e.message) : failed(e));
// A button that leads to a change. A read-only page hides it.
const action = (text, name, run, kind = '') => button(text, later(name, run), '.act' + kind);
const sentence = text => (/^[a-z]+ /.test(text) ? text[0].toUpperCase() + text.slice(1) : text).replace(/[^.?]$/, '$&.');
function failed(e) {
  if (e.name === 'AbortError') return;
  if (!(e instanceof Refusal)) console.error(e);
  page(card(e instanceof Refusal ? sentence(e.message) : 'Something went wrong on this page.', button('Try again', () => route(true), '.main')));
}

// ---- the address -----------------------------------------------------------------------------------------------------

let now = {}, view = new AbortController(); // what the address says; what it has begun

function read(hash) {
  const [path, query] = hash.replace(/^#/, '').split(/\?(.*)/s), p = new URLSearchParams(query);
  const [name, ...args] = path.split('/').map(s => { try { return decodeURIComponent(s); } catch { return s; } });
  return { view: name, args, place: !name && /^\d+\/\d+$/.test(args.slice(1).join('/')) ? args.join('/') : '',
    q: p.get('q') || '', topic: p.get('in') || '', from: +p.get('from'), to: +p.get('to'), old: +p.get('old'), within: +p.get('within'), all: +p.get('all'), columns: p.getAll('col') };
}
function link(changes) {
  const s = { ...now, place: '', within: 'q' in changes ? 0 : now.within, ...changes };
  const p = new URLSearchParams([...Object.entries({ q: s.q, in: s.topic, from: s.from, to: s.to, old: s.old, within: s.within, all: s.all }).filter(x => x[1]), ...s.columns.map(c => ['col', c])]).toString();
  return `#${s.place && '/' + s.place}${p && '?' + p}`;
}
const go = hash => { if ((location.hash || '#') === hash) route(true); else location.hash = hash; };
const placeOf = s => `${s.topic}/${s.partition}/${s.offset}`;
const split = place => { const [topic, partition, offset] = place.split('/'); return { topic, partition: +partition, offset: +offset }; };

// ---- the middle column -------------------------------------------------------------------------------------------------

// New contents, where they are others; the focus and the place stay.
function swap(to, ...inside) {
  const next = el('div', inside), at = to.firstChild && to.scrollTop, focus = to.contains(document.activeElement) && document.activeElement, name = e => e.href || e.ariaLabel || e.textContent;
  if (next.innerHTML === to.innerHTML) return;
  const sideways = [...to.children].map(e => e.scrollLeft);
  to.replaceChildren(...next.childNodes);
  if (at) to.scrollTop = at; // it forces a layout
  sideways.forEach((x, i) => x && to.children[i]?.scrollTo(x, 0));
  if (focus) [...to.querySelectorAll('a, button')].find(e => name(e) === name(focus))?.focus({ preventScroll: true });
}
const topicHead = topic => el('div.head', el('h2', topic),
  el('a', { href: '#?in=' + enc(topic), 'aria-current': !now.view }, 'Messages'), el('a', { href: '#topic/' + enc(topic), 'aria-current': !!now.view }, 'Details'),
  action('Send a message', 'produce', () => compose(topic)));
const page = (...inside) => swap(list, !now.view && /^[\w.-]+$/.test(now.topic) && topicHead(now.topic),
  found && found.reading && el('p.soft.reading', 'Read as: ', el('bdi', shown(found.reading))), inside);
const card = (says, ...more) => el('div.card', el('p.say', { role: 'status' }, says), more.some(Boolean) && el('div.more', more));
const sum = (title, ...more) => el('div.sum', el('h2', { role: 'status' }, title), more);

// Again and again while somebody looks.
async function every(ms, step, signal = view.signal) {
  for (;;) {
    await step(signal);
    do await sleep(ms, signal); while (!getSelection().isCollapsed); // nobody wants to lose what he marks
    await visible();
  }
}
