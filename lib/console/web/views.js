'use strict';
// The views beside the list of messages. app.js loads this file when one is opened.

// ---- two messages ----------------------------------------------------------------------------------------------------------

async function compare(args) {
  const places = [args.slice(0, 3).join('/'), args.slice(3).join('/')], both = await Promise.all(places.map(p => fetchMessage(p, SHOWN_BYTES, view.signal)));
  if (!both[0] || !both[1]) throw new Refusal('One of the two messages is not there any more');
  const values = both.map(s => valueOf(s, 'value')), json = values.every(v => v.all);
  const sides = values.map(v => new Map(json ? v.all.filter(t => t.path !== undefined).map((t, i, all) => [t.path + '′'.repeat(all.slice(0, i).filter(x => x.path === t.path).length), t.secret ? DOTS : unescaped(t.text)])
    : (v.bytes ? hex(v.bytes) : line(v.text)).split('\n').map((text, i) => [i, text])));
  const names = [...new Set([...sides[0].keys(), ...sides[1].keys()])], differs = n => sides[0].get(n) !== sides[1].get(n);
  page(sum('Two messages', soft(`${count(names.filter(differs).length)} of ${many(names.length, json ? 'field' : 'line')} differ`), button('Back', () => history.back())),
    el('div.card.two', places.map((p, i) => el('h3', el('a', { href: '#/' + p }, p), clock(both[i].timestamp))),
      names.map(n => [json && el('div.path.mono', shown(n)), sides.map(side => el(differs(n) ? 'pre.other' : 'pre', side.has(n) ? shown(side.get(n)) : soft('not there')))])));
}

// ---- groups and the node ----------------------------------------------------------------------------------------------------

const table = (names, rows) => el('table.num', el('tr', names.map(n => el('th', n))), rows.map(r => el('tr', r.map(x => el('td', x)))));
const groupLink = name => el('a', { href: '#group/' + encodeURIComponent(name) }, shown(name));
const figure = n => n === null ? 'unknown' : count(n);
function gaps(...answers) { // one line for each reason
  const places = new Map();
  for (const g of answers.flatMap(a => a.gaps || [])) places.set(g.reason, (places.get(g.reason) || new Set()).add(`${g.topic}/${g.partition}`));
  return [...places].map(([why, at]) => card([el('b', `No answer from ${[...at].slice(0, 3).join(', ')}${at.size > 3 ? ' and others' : ''}:`), ` ${why}.`]));
}

const groups = () => every(5000, async signal => {
  const a = await ask('_page/groups?partial=true&size=1000', null, signal);
  page(sum(many(a.total, 'group'), a.missing > 0 && soft('the list is incomplete')), gaps(a),
    el('div.card', table(['Group', 'Messages to read', 'Members', 'Type', ''], a.groups.map(g => [groupLink(g.group), figure(g.lag), g.state === 'Stable' ? 'reading' : g.state === 'Empty' ? 'none' : g.state === 'NotReady' ? 'waiting for a topic' : 'being given partitions', g.type, isBehind(g, a.now) && el('b', 'behind')]))));
});

const QUEUE_COLUMNS = [['Waiting', 'waiting'], ['Locked', 'locked'], ['Delayed', 'delayed'], ['Dead letters due', 'archiving'], ['Oldest offset', 'next']];

async function group(name) {
  const filter = el('input', { type: 'search', placeholder: 'Topic/partition', 'aria-label': 'Filter partitions' }), members = soft(), top = el('div'), rows = el('div.card');
  await every(2000, async signal => {
    const g = await ask(`_page/groups/${encodeURIComponent(name)}?partial=true&size=20&filter=${encodeURIComponent(filter.value)}`, null, signal), open = g.rows.filter(r => r.lag);
    const only = open.map(r => ({ topic: r.topic, partition: r.partition, from: r.next, to: r.next + 1 })), waits = {}; // since when the next message waits
    if (open.length) for (const h of (await search('', { size: 20, _source: ['timestamp'], _chronik: { only } }, signal)).hits.hits) waits[h._index + h._id] = span(g.now - h._source.timestamp);
    const parts = g.type === 'share' ? QUEUE_COLUMNS : [];
    swap(top, card([el('b', g.says), ' ', g.because], g.look && el('a.button.main', { href: '#/' + g.look }, 'Open the message'), g.look && !parts.length && `${g.look} is the next to be read.`), gaps(g));
    swap(rows, table(['Partition', 'Behind', '', 'In time', ...parts.length ? parts.map(p => p[0]) : ['Member']], g.rows.map(r => {
      const bar = r.lag ? el(r.waits ? 'div.lag.not' : 'div.lag') : '';
      const member = r.member === undefined ? 'nobody' : [shown(r.member), ' at ', shown(r.host.replace('/', '')), r.revoking && el('b', ' has to give it up')];
      if (bar) bar.style.width = 100 * r.lag / g.rows[0].lag + '%';
      return [`${r.topic}/${r.partition}`, figure(r.lag), bar, r.lag ? waits[`${r.topic}${r.partition}-${r.next}`] || '?' : '', ...parts.length ? parts.map(p => figure(r[p[1]])) : [member]];
    })), g.partitions > g.rows.length && soft(`The ${g.rows.length} that lag most, of ${count(g.partitions)}.`));
    swap(members, `a ${g.type === 'classic' ? 'consumer' : g.type} group of ${many(g.members, 'member')}`);
    if (!top.isConnected) page(sum(shown(name), members, g.partitions > 20 && filter), top, rows);
  });
}

const node = () => every(5000, async signal => {
  const [n, ...lists] = await Promise.all(['node', 'topics', 'groups'].map(path => ask(`_page/${path}?partial=true&size=1`, null, signal))), missing = gaps(...lists);
  info = n;
  page(sum(`Node ${n.node}`, soft(`Chronik ${n.version}`)),
    card([el('b', trouble(n, missing.length) || 'All is well.'), n.damaged ? ` ${many(n.damaged, 'place')} on the disk cannot be read: the log names them.` : ''],
      (n.disk ? `This node’s files take ${size(n.disk.used)}, with the room reserved for new messages; ${size(n.disk.usable)} of ${size(n.disk.total)} are free. ` : '') + `Kafka clients connect to ${broker()}.`), missing,
    n.nodes.length > 0 && el('div.card', table(['Node', 'Address', ''], n.nodes.map(x => [x.node, `${x.address}:${x.port}`, x.up ? 'up' : el('b', 'down')]))));
});

// ---- help -------------------------------------------------------------------------------------------------------------------

const SYNTAX = {
  'declined card': 'both words, anywhere; also names of fields', '"declined card"': 'one behind the other', 'status:declined': 'in a field, a header or the key',
  '"status": "declined"': 'pasted JSON, also a whole message', 'amount>100': 'also <, >=, <=, != and amount:5..9', 'error OR warn': 'either; parentheses group more',
  '-refund': 'without it; also NOT refund', 'has:user.id': 'the field has a value', 'decl*': 'words that begin so', '*Exception*': 'also within words; scans the messages',
  'since:2h': 'also until:2026-12-24, in UTC', 'partition:3 offset:1200..': 'by its place', 'payments/3/1201': 'this message',
};
const KEYS = { '/': 'the field', j: 'next message of the list', k: 'the one before', Enter: 'open it', Esc: 'back', '[': 'before it in its partition', ']': 'after it', l: 'live, or go on', y: 'copy the link', x: 'compare', '?': 'this list' };
function keys() {
  const letters = el('input', { type: 'checkbox', change: () => localStorage.setItem('letters', letters.checked ? '' : 'off') });
  letters.checked = !localStorage.getItem('letters');
  page(sum('Searching'), el('div.card', el('dl', Object.entries(SYNTAX).map(([q, text]) => [el('dt.mono', q), el('dd', text)]))),
    sum('Keys'), el('div.card', el('dl', Object.entries(KEYS).map(([k, text]) => [el('dt', el('kbd', k)), el('dd', text)]))), el('label', letters, ' Single-letter shortcuts'));
}

const views = { groups, group: () => group(now.args.join('/')), node, keys, compare: () => compare(now.args) };
