'use strict';
// The frame around the views: health, the left column, the keyboard, and the choice of the view.

// ---- health --------------------------------------------------------------------------------------------------------

const isBehind = (g, now) => g.lag > 0 && (g.state === 'Empty' || g.lag >= 10000 || g.since >= 0 && now - g.since > 20000);

const TROUBLE = { full: 'The disk is full: producers wait.', fenced: 'The disk has failed: nothing is written until a restart.' };
function trouble(n, incomplete) {
  const down = n.nodes.filter(x => !x.up).map(x => x.node);
  if (n.status !== 'ok') return TROUBLE[n.status] || `It is ${n.status}.`;
  if (down.length) return down.length > 1 ? `Nodes ${down.join(', ')} are down.` : `Node ${down} is down.`;
  if (incomplete) return 'Some partitions do not answer.';
  if (n.damaged) return 'The disk is damaged.';
  const ill = n.cluster?.nodes?.find(x => x.state !== 'up');
  if (ill) return `Node ${ill.node_id} is ${ill.state}.`;
  if (n.paused.length) return n.paused.length > 1 ? `${n.paused.length} views are paused.` : 'A view is paused.';
  return n.cluster?.unwell_count ? 'Some replicas are out of sync.' : '';
}
function pauseNotice({ topic, reason: why }) {
  const [remedy, ...verbs] = /Drop the view/.test(why) ? ['It cannot go on.', 'Drop'] : /^a user asked/.test(why) ? ['It writes no rows until it is resumed.', 'Resume']
    : /window|offset/.test(why) ? ['It writes no rows meanwhile. Mend the cause and resume it, or skip the part that fails.', 'Resume', 'Skip'] : ['It writes no rows meanwhile. Mend the cause, then resume it.', 'Resume'];
  return el('div.notice', el('p', el('b', `View ${topic} is paused: `), shown(why.replace(/\.?$/, '.')), el('br'), remedy), el('span.end', verbs.map(v => action(v, 'topic_actions', () => changeView(topic, v)))));
}
const showNotices = () => swap($('notices'), now.view !== 'node' && info.paused.length > 0 && [pauseNotice(info.paused.find(v => v.topic === (now.topic || now.args[0])) || info.paused[0]),
  info.paused.length > 1 && el('a.notice', { href: '#node' }, `See all ${info.paused.length} paused views`)]);

async function askNode(signal) {
  const n = info = await ask('_page/node', null, signal);
  document.body.classList.toggle('writable', !n.read_only);
  $('health').previousSibling.textContent = n.nodes.length ? 'Cluster' : 'Node';
  $('read-only').hidden = !n.read_only;
  showNotices();
  return { ...n, cluster: n.admin && await ask('admin/status?partitions=unwell', null, signal) };
}

// ---- the keyboard --------------------------------------------------------------------------------------------------

document.addEventListener('keydown', e => {
  if (e.ctrlKey || e.altKey || e.metaKey || e.isComposing || document.querySelector('dialog')) return;
  const typing = e.target.matches('input:not([type=checkbox]), textarea, select'), menu = message.querySelector('details[open]');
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
    m: () => message.focus(), y: () => now.place && copy(here('#/' + now.place), 'link'), x: () => now.place && message.querySelector('.compare').click(),
  }[e.key];
  if (!does) return;
  e.preventDefault();
  does();
});

// ---- the left column -----------------------------------------------------------------------------------------------------------

const compact = (n, power = 0) => n >= 999.5 && power < 4 ? compact(n / 1000, power + 1) : +n.toFixed(n < 10 ? 1 : 0) + ['', 'K', 'M', 'B', 'T'][power];

let column = { topics: [] };
async function topics() {
  const filter = $('filter').value.trim(), a = await ask(`_page/topics?partial=true&size=100&bytes=true&filter=${encodeURIComponent(filter)}`), old = new Map(column.filter === filter ? column.topics.map((t, i) => [t.topic, { ...t, i }]) : []);
  const rate = t => t.missing ? null : old.has(t.topic) && !old.get(t.topic).missing ? (t.end - old.get(t.topic).end) * 1000 / (a.now - column.now) : NaN;
  const told = n => n === null ? 'unknown' : !(n > 0) ? '' : `${n < 1 ? '< 1' : count(n)}/s`;
  const details = now.view === 'topic', brief = n => n < 1e4 ? many(n, 'message') : `${compact(n)} messages`;
  const item = (name, topic, n, t) => el('a', { href: details && t ? '#topic/' + topic : link({ topic, from: 0, to: 0, columns: [] }), title: name, 'aria-current': details ? now.args[0] === topic : !now.view && now.topic === topic },
    el('span', name), t?.paused ? el('span.warn', 'paused') : el('span.num', told(n)), t && !t.missing && el('small.num', t.end > t.start ? [brief(t.end - t.start), t.bytes > 0 && `, ${size(t.bytes)}`] : 'empty'));
  const place = t => old.has(t.topic) ? old.get(t.topic).i : 1000; // nothing jumps under the pointer
  a.topics.sort((x, y) => place(x) - place(y));
  $('filter').placeholder = many(a.total, 'topic');
  swap($('topics'), !filter && item('All topics', '', a.gaps ? null : a.topics.reduce((n, t) => n + (rate(t) || 0), 0)), a.topics.map(t => item(t.topic, t.topic, rate(t), t)),
    a.found > a.topics.length ? el('p', `${count(a.found - a.topics.length)} more: type a part of the name.`) : a.found ? '' : el('p', filter ? 'No topic has that in its name.' : 'No topics yet.'));
  column = { ...a, filter };
  if (a.topics.some(t => !t.paused === info.paused.some(v => v.topic === t.topic))) await health();
}
const tell = (id, text, well) => { $(id).textContent = text; $(id).className = well ? '' : 'warn'; };
const tellHealth = well => tell('health', well ? 'all well' : info.status === 'ok' ? 'needs a look' : info.status, well);
async function health() {
  const [n, a] = await Promise.all([askNode(), ask('_page/groups?partial=true&size=1000')]), behind = a.groups.filter(g => isBehind(g, a.now)).length;
  tellHealth(!trouble(n, a.gaps || column.gaps));
  tell('behind', behind ? `${behind} of ${a.total} behind` : a.gaps ? 'unknown' : a.total ? 'none behind' : 'none yet', !behind && !a.gaps);
}
async function watch() {
  for (let turn = 0;; turn++) {
    try {
      await Promise.all([turn && topics(), turn % 3 || health()]);
      if (turn % 1000 === 1) await ask('_page/history'); // the node keeps it only if it is asked for
    } catch (e) {
      if (!(e instanceof Refusal)) throw e;
    }
    await Promise.race([sleep(turn ? 5000 : 1000), new Promise(done => { $('filter').oninput = () => setTimeout(done, 150); })]);
    await visible();
  }
}

// ---- what is shown ---------------------------------------------------------------------------------------------------------------

const views = {}; // each file adds its own
const VIEW_FILES = { groups: 'group', group: 'group', topic: 'topic', node: 'node', users: 'users', schemas: 'schemas', schema: 'schemas', sql: 'sql', keys: 'keys', compare: 'compare' };
let opened = new AbortController(), around = {};

async function open(place, bytes) {
  opened.abort();
  const signal = (opened = new AbortController()).signal, was = main.classList.contains('open');
  if (place && !was) open.at = list.scrollTop;
  for (const a of list.querySelectorAll('[data-place]')) a.setAttribute('aria-current', a.dataset.place === place);
  main.classList.toggle('open', !!place);
  message.hidden = !place;
  around = {};
  if (!place && was) list.scrollTop = open.at;
  if (!place) return message.replaceChildren();
  for (const old of message.children) old.inert = true; // its buttons are for the message before
  pause('opened a message');
  await load('message');
  await showMessage(place, signal, bytes);
}
async function begin(follows) {
  const { signal } = view, name = now.view;
  if (Object.hasOwn(VIEW_FILES, name)) return load(VIEW_FILES[name]).then(() => signal.aborted || views[name](...now.args));
  const empty = !now.q && !now.topic && !(await ask('_page/topics?size=0', null, signal)).total;
  if (empty || follows) await load('live');
  if (empty || signal.aborted) return signal.aborted || first();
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
    showNotices();
    for (const a of $('views').children) a.ariaCurrent = VIEW_FILES[a.hash.slice(1)] === VIEW_FILES[now.view];
    begin(follows === true || !!route.live).catch(failed);
    route.live = false;
    topics().catch(() => {});
    if (now.view.startsWith('group')) health().catch(() => {});
  }
  open(now.place).catch(failed);
}
$('new').addEventListener('click', later('topic_actions', () => createTopic()));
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
