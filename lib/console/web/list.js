'use strict';
// Searches, and draws the hits.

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
const notesOf = f => (f.notes || []).map(note => el('p.warn.hint', shown(sentence(note))));
const start = () => { found = { hits: [], words: wanted(now.q), places: new Set(), bytes: 0, binary: 0, began: Date.now() }; return found; };

const none = (f, { signal } = view) => load('live').then(() => signal.aborted || noHit(f));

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
    f.notes = own.notes;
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
  const amount = (f.total || !f.arrival ? many(f.total ? f.total.value : hits.length, 'message') : '') + (less ? ' or more' : '');
  const gap = (i, before = hits[i + (now.old ? -1 : 1)]) => trail && (before ? '+ ' + span(Math.abs(hits[i]._source.timestamp - before._source.timestamp)) : 'first');
  page(
    sum((amount || 'Messages') + (trail && topics > 1 ? ` in ${topics} topics` : ''),
      !!(now.from || now.to) && el('span', `${clock(now.from, 1000)} to ${clock(now.to, 1000)} `, button('all time', () => narrow(0, 0), '.plain')),
      b && b.step * b.hits.length > 5000 && soft('most at ', button(clock(most, b.step), () => narrow(most, most + b.step), '.plain')),
      mayScan() && !/["<>]|\w:\S| OR |(^| )(-|NOT )/.test(piece()) && button('Scan within words too', () => go(link({ within: 1 })), '.plain'),
      f.arrival ? soft('latest arrival first') : button(now.old ? 'Oldest first' : 'Newest first', () => go(link({ old: now.old ? 0 : 1 })), '.plain'),
      el('span.end', button('Export', later('export', () => exportHits()), '.plain'), action('Send these to a topic', 'produce', () => replay(), '.plain'))),
    notesOf(f),
    b && bars(b), rowList(hits, f.words, gap), end(f));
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
