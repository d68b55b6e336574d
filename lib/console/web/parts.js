'use strict';
// Parts of several views.

const FORMATS = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

const table = (names, rows) => el('table.num', el('tr', names.map(n => el('th', n))), rows.map(r => el('tr', r.map(x => el('td', x)))));
const groupLink = name => el('a', { href: '#group/' + encodeURIComponent(name) }, shown(name));
const figure = n => n === null ? 'unknown' : count(n);
function gaps(...answers) { // one line for each reason
  const places = new Map();
  for (const g of answers.flatMap(a => a.gaps || [])) places.set(g.reason, (places.get(g.reason) || new Set()).add(`${g.topic}/${g.partition}`));
  return [...places].map(([why, at]) => card([el('b', `No answer from ${[...at].slice(0, 3).join(', ')}${at.size > 3 ? ' and others' : ''}:`), ` ${why}.`]));
}

const topicLink = name => el('a', { href: '#topic/' + enc(name) }, name);
const warn = (...text) => el('b.warn', ...text);
const nodeList = ids => ids.length ? `node${ids.length > 1 ? 's' : ''} ${[...ids].sort((a, b) => a - b).join(', ')}` : '';
const section = (title, ...inside) => el('div.card', el('h3', title), inside);
const tiles = figures => el('div.tiles', Object.entries(figures).map(([name, value]) => value !== false && el('div', soft(name), el('b.num', value))));
const finder = (label, input) => el('input', { type: 'search', placeholder: label, 'aria-label': label, autocapitalize: 'off', spellcheck: 'false', input });
const groupTable = (groups, time) => table(['Group', 'Messages to read', 'Members', 'Type', ''], groups.map(g => [groupLink(g.group), figure(g.lag),
  { Stable: 'reading', Empty: 'none', NotReady: 'waiting for a topic' }[g.state] || 'being given partitions', g.type, isBehind(g, time) && warn('behind')]));
function meter(share, wrong) {
  const bar = el(wrong ? 'div.lag.not' : 'div.lag');
  bar.style.width = 100 * share + '%';
  return share > 0 && bar;
}
// "7 days" for retention.ms=604800000.
const inWords = (name, value) => !/\.(ms|bytes)$/.test(name) || !/^-?\d+$/.test(value) ? '' : +value === -1 || value > 9e18 ? 'no limit' : value < 1000 ? '' : name.endsWith('ms') ? span(+value) : size(+value);

const partitionsOf = (topic, query = '') => ask(`admin/topics/${enc(topic)}/partitions?partial=true${query}`, null, view.signal);
// For `catch`: a refusal with this status gives null.
const unless = status => e => { if (e.status !== status) throw e; return null; };

// Unlike `request`, it never repeats a request that may have had an effect.
async function send(method, path, body, { signal, accept = 'application/json' } = {}) {
  if (/\/\.\.?(\/|$)/.test(path)) throw new Refusal('A browser cannot name this in an address. Use the command');
  for (;;) {
    const used = key, headers = { ...keyHeader(), Accept: accept, 'Content-Type': 'application/json' };
    const answer = await fetch(path, { method, body: body && JSON.stringify(body), headers, signal })
      .catch(e => { throw signal?.aborted ? e : new Refusal('The node does not answer. The request may still have had its effect'); });
    if (answer.ok) return answer;
    if (answer.status !== 401) throw Object.assign(new Refusal(await reason(answer) || `The node says ${answer.status}`), { status: answer.status });
    await login(used);
    signal?.throwIfAborted();
  }
}

function save(parts, download) {
  const href = URL.createObjectURL(new Blob(parts));
  el('a', { href, download }).click();
  setTimeout(() => URL.revokeObjectURL(href), MINUTE);
}
async function copy(text, what) {
  const old = () => { // without HTTPS there is no other way
    const area = (document.querySelector('dialog[open]') || document.body).appendChild(el('textarea', text));
    area.select();
    document.execCommand('copy');
    area.remove();
  };
  await (navigator.clipboard ? navigator.clipboard.writeText(text).catch(old) : old());
  say(`Copied: ${what}`);
}
