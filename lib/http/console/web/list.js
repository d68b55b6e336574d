// The list of messages: runs the search that the address names, and draws its hits.

import { address, currentView, linkWith, placeOf } from './address.js';
import { search } from './api.js';
import { button, byId, card, element, headline, listPane, softText } from './dom.js';
import { asSentence, formatBytes, formatCount, formatDuration, formatTime, plural } from './format.js';
import { actionButton, loadModule, needing, withModule } from './loader.js';
import { goLive, navigate, route, showFailure, showPage } from './router.js';
import { rowList } from './rows.js';
import { displayText, highlightPattern, looksLikeId } from './values.js';

export const PAGE_HITS = 50;
export const ROW_VALUE_BYTES = 12288;

// Draws the hits over time. Dragging across bars narrows the search to their time.
function histogram(buckets) {
  const SVG = 'http://www.w3.org/2000/svg';
  const bucketCount = buckets.hits.length;
  const most = Math.max(...buckets.hits);
  const svg = document.createElementNS(SVG, 'svg');
  const setAttributes = (shape, attributes) => {
    for (const name in attributes) shape.setAttribute(name, attributes[name]);
    return shape;
  };
  const rect = (x, width, height, kind) =>
    svg.appendChild(
      setAttributes(document.createElementNS(SVG, 'rect'), { x, width, y: 56 - height, height, class: kind }),
    );
  const bucketAt = event =>
    Math.max(0, Math.min(bucketCount - 1, Math.floor((event.offsetX / svg.clientWidth) * bucketCount)));
  let begin = null;
  let pick = null;
  setAttributes(svg, {
    class: 'bars',
    viewBox: `0 0 ${bucketCount * 10} 56`,
    preserveAspectRatio: 'none',
    role: 'img',
    'aria-label':
      `Over time: most of them, ${formatCount(most)} within ${formatDuration(buckets.step)}, ` +
      `at ${formatTime(buckets.from + buckets.hits.indexOf(most) * buckets.step, buckets.step)}`,
  });
  buckets.hits.forEach(
    (hits, i) => hits && rect(i * 10 + 0.75, 8.5, Math.max(2, (hits / most) * 54), hits === most ? 'most' : ''),
  );
  svg.onpointerdown = svg.onpointermove = event => {
    if (event.type === 'pointerdown') begin = bucketAt(event);
    if (begin === null) return;
    if (pick) pick.remove();
    pick = rect(Math.min(begin, bucketAt(event)) * 10, (Math.abs(bucketAt(event) - begin) + 1) * 10, 56, 'pick');
  };
  svg.onpointerup = event =>
    narrowToTime(
      buckets.from + Math.min(begin, bucketAt(event)) * buckets.step,
      buckets.from + (Math.max(begin, bucketAt(event)) + 1) * buckets.step,
    );
  return [
    svg,
    element(
      'div.axis.num',
      { 'aria-hidden': true },
      [0, 0.25, 0.5, 0.75, 1].map(share =>
        element(
          'span',
          formatTime(
            buckets.from + share * bucketCount * buckets.step,
            bucketCount * buckets.step > 5000 ? Math.max(buckets.step, 1000) : 1,
          ),
        ),
      ),
    ),
  ];
}

export const narrowToTime = (from, to) => navigate(linkWith({ from: Math.floor(from), to: Math.ceil(to) }));

// The state of the search that the list shows. A search ends when its results are no longer this object.
// Beside `hits`, it has `left` (the ranges not searched yet), `full` (a page was filled, so more may follow), `after`
// (the cursor of the next page), `arrival` (the ranges left when listing by offsets), `reading` (how the node read the
// query), `missing` and `held` (partitions that are away, or behind an open transaction), and `bars` (the histogram).
export let listing = null;

export function setListing(results) {
  listing = results;
}

// Returns the text that a scan looks for.
export const scanText = () => address.q.replace(/^"([^"]+)"$/, '$1');

export const mayScan = () => !!address.q && !address.within && !/\*.+\*/.test(address.q);

function filterClause([sign, field, text]) {
  const clause = text === null ? { is_null: { field } } : { term: { [field + '.keyword']: text } };
  return sign === 'not' ? { bool: { must_not: [clause] } } : clause;
}

export const buildQuery = (words, within = words && address.within) => ({
  bool: {
    must: [within ? { contains: scanText() } : { plain: words }],
    filter: [
      ...(address.from || address.to ? [{ range: { timestamp: { gte: address.from, lt: address.to || 1e15 } } }] : []),
      ...address.filters.map(filterClause),
    ],
  },
});

export const describeUnsearched = results =>
  plural(
    results.left.reduce((sum, range) => sum + range.to - range.from, 0),
    'message',
  );

export const addNotes = (results, answer) =>
  (results.notes = [...(results.notes || []), ...(answer._chronik.notes || [])]);

export const notesOf = results =>
  [...new Set(results.notes)].map(note => element('p.warn.hint', displayText(asSentence(note))));

export const startListing = () => {
  listing = { hits: [], words: highlightPattern(address.q), places: new Set(), bytes: 0, binary: 0, began: Date.now() };
  return listing;
};

const reportNoHits = (results, { signal } = currentView) =>
  loadModule('no_hits').then(module => signal.aborted || module.showNoHits(results));

export function addHits(results, hits) {
  const fresh = hits.filter(hit => !results.places.has(placeOf(hit._source)));
  for (const hit of fresh) results.places.add(placeOf(hit._source));
  results.hits.push(...fresh);
  return fresh;
}

// Fetches the next hits, and goes on by itself while there is none. An id may pass through several topics, so its
// search goes on to the end.
export async function searchFurther(results, again) {
  const until = Date.now() + (again ? 10000 : 60000);
  for (let timeout = 1; results === listing; timeout = Math.min(2 * timeout, 10)) {
    const answer = await search(address.topic, {
      query: buildQuery(address.q),
      size: PAGE_HITS,
      timeout: timeout + 's',
      sort: [{ timestamp: address.old ? 'asc' : 'desc' }],
      track_total_hits: false,
      search_after: results.after,
      _chronik: { value_bytes: ROW_VALUE_BYTES, bars: true, only: results.left },
    });
    const extras = answer._chronik;
    const hits = answer.hits.hits;
    results.bytes += extras.bytes;
    results.binary += extras.unreadable_records || 0;
    results.reading = address.within
      ? `contains “${scanText()}”, by a scan${results.instead ? '. No message has it as whole words' : ''}`
      : extras.read_as;
    addNotes(results, answer);
    results.skipped ||= extras.batches_not_opened;
    results.missing = answer._shards.failed;
    results.held = extras.partitions_behind_open_transactions;
    results.full = hits.length === PAGE_HITS || extras.page_cut;
    if (!results.hits.length && !results.full && !extras.left) results.bars = extras.bars;
    addHits(results, hits);
    results.hits.sort((a, b) => (address.old ? 1 : -1) * (a._source.timestamp - b._source.timestamp));
    results.after = results.full && !extras.left ? hits[hits.length - 1].sort : undefined;
    results.left = extras.left || (results.full ? results.left : undefined);
    results.busy =
      !results.full && results.left && (!results.hits.length || looksLikeId(address.q)) && Date.now() < until;
    drawListing(results);
    if (!results.busy) break;
  }
  if (results !== listing) return;
  if (!results.hits.length) await reportNoHits(results);
  else if (!results.bars) await loadOverview(results);
}

// Fetches the number of all hits and their histogram, when the list shows only the newest.
async function loadOverview(results) {
  const answer = await search(address.topic, {
    query: buildQuery(address.q),
    size: 0,
    timeout: '2s',
    track_total_hits: 1000000,
    _chronik: { bars: true },
  });
  addNotes(results, answer);
  results.total = answer.hits.total;
  results.bars = answer._chronik.bars;
  drawListing(results);
}

// Returns {ends, notes}, with the end offset of each partition in view.
export const fetchPartitionEnds = async () =>
  (await search(address.topic, { size: 0, track_total_hits: false, _chronik: { ends: true } }))._chronik;

// Lists a topic backwards by offsets, so that the producers' clocks do not matter.
export async function loadEarlier(results) {
  const first = !results.arrival;
  if (first) {
    const { ends, notes } = await fetchPartitionEnds();
    results.notes = notes;
    results.arrival = ends.map(end => ({ ...end, to: end.from }));
  }
  for (
    let step = Math.max(5, Math.ceil(PAGE_HITS / results.arrival.length)), got = 0;
    !got && results.arrival.some(range => range.to);
    step *= 4
  ) {
    const only = results.arrival
      .filter(range => range.to)
      .map(range => ({ ...range, from: Math.max(0, range.to - step) }));
    const answer = await search(address.topic, {
      size: 1000,
      track_total_hits: false,
      _chronik: { only, value_bytes: ROW_VALUE_BYTES },
    });
    addNotes(results, answer);
    got = addHits(results, sortByArrival(answer.hits.hits)).length;
    results.arrival = only.map(range => ({ ...range, to: range.from }));
  }
  drawListing(results);
  if (!results.hits.length) await reportNoHits(results);
  else if (first) await loadOverview(results);
}

// Sorts the newest first. Offsets decide within a partition. Between partitions the latest timestamp up to the hit
// decides, capped at the present.
export function sortByArrival(hits) {
  const latest = {};
  const now = Date.now();
  hits.sort(
    ({ _source: a }, { _source: b }) =>
      a.offset - b.offset || (a.topic > b.topic) - (a.topic < b.topic) || a.partition - b.partition,
  );
  for (const hit of hits) {
    const { topic, partition, timestamp } = hit._source;
    hit.came = latest[[topic, partition]] = Math.max(latest[[topic, partition]] || 0, Math.min(timestamp, now));
  }
  return hits.sort((a, b) => a.came - b.came).reverse();
}

function drawListing(results) {
  if (listing !== results || live.on) return;
  if (!results.hits.length) {
    if (results.busy) {
      showPage(
        card(
          `Nothing yet: ${formatBytes(results.bytes)} looked through.`,
          button('Stop', () => {
            listing = null;
            reportNoHits(results).catch(showFailure);
          }),
        ),
      );
    }
    return;
  }
  const hits = results.hits;
  const trail = looksLikeId(address.q) && hits.length <= PAGE_HITS && !results.full;
  const topicCount = new Set(hits.map(hit => hit._index)).size;
  const isLowerBound = results.total ? results.total.relation !== 'eq' : results.full || results.left;
  const buckets = results.bars && results.bars.hits.filter(Boolean).length > 2 && results.bars;
  const most = buckets && buckets.from + buckets.hits.indexOf(Math.max(...buckets.hits)) * buckets.step;
  const amount =
    (results.total || !results.arrival ? plural(results.total ? results.total.value : hits.length, 'message') : '') +
    (isLowerBound ? ' or more' : '');
  const gap = (i, before = hits[i + (address.old ? -1 : 1)]) =>
    trail && (before ? '+ ' + formatDuration(Math.abs(hits[i]._source.timestamp - before._source.timestamp)) : 'first');
  showPage(
    headline(
      (amount || 'Messages') + (trail && topicCount > 1 ? ` in ${topicCount} topics` : ''),
      !!(address.from || address.to) &&
        element(
          'span',
          [
            address.from > 0 && `from ${formatTime(address.from, 1000)} `,
            address.to > 0 && `until ${formatTime(address.to, 1000)} `,
          ],
          button('all time', () => narrowToTime(0, 0), '.plain'),
        ),
      buckets &&
        buckets.step * buckets.hits.length > 5000 &&
        softText(
          'most at ',
          button(formatTime(most, buckets.step), () => narrowToTime(most, most + buckets.step), '.plain'),
        ),
      mayScan() &&
        !/["<>]|\w:\S| OR |(^| )(-|NOT )/.test(scanText()) &&
        button('Scan within words too', () => navigate(linkWith({ within: 1 })), '.plain'),
      results.arrival
        ? softText('latest arrival first')
        : button(
            address.old ? 'Oldest first' : 'Newest first',
            () => navigate(linkWith({ old: address.old ? 0 : 1 })),
            '.plain',
          ),
      element(
        'span.end',
        button(
          'Export',
          withModule('export', module => module.exportHits()),
          '.plain',
        ),
        needing(
          'WRITE',
          { topic: '' },
          actionButton('Send these to a topic', 'produce', module => module.replayHits(), '.plain'),
        ),
      ),
    ),
    notesOf(results),
    buckets && histogram(buckets),
    rowList(hits, results.words, gap),
    listingFooter(results),
  );
}

// Says that these are all hits, or names the messages that were not searched.
function nextStep(results) {
  const more = (text, step, kind) => button(text, () => step(results, true).catch(showFailure), kind);
  if (results.busy) return `Looking further: ${formatBytes(results.bytes)} so far …`;
  if (results.arrival) {
    return results.arrival.some(range => range.to) ? more('Show earlier ones', loadEarlier) : 'These are all.';
  }
  if (results.full) return more(address.old ? 'Show later ones' : 'Show earlier ones', searchFurther);
  if (results.left) {
    return [
      more('Look further back', searchFurther, '.main'),
      element('span', `Up to ${describeUnsearched(results)} not looked at yet.`),
    ];
  }
  if (results.skipped) return 'Damaged or too large batches were skipped.';
  return `These are all: everything was looked at, in ${formatDuration(Date.now() - results.began)}.`;
}

// It shows only to a user who may not read all topics.
export const unreadableNote = () =>
  !address.topic && element('span.limit', 'Only the topics that you may read were searched.');

function listingFooter(results) {
  return element(
    'div.more',
    nextStep(results),
    unreadableNote(),
    results.missing
      ? element('span', `${plural(results.missing, 'partition')} could not be looked at: other nodes have them.`)
      : '',
    results.held
      ? element('span', `An open transaction hides the newest messages of ${plural(results.held, 'partition')}.`)
      : '',
  );
}

// The state of the Live button. `paused` names the cause of a pause, and `missed` counts the messages since.
export const live = { on: false, paused: '', missed: 0, text: '' };

export function showLiveStatus() {
  byId('live').setAttribute('aria-pressed', live.on);
  byId('live').textContent = live.paused ? `Go on: ${formatCount(live.missed)} new` : 'Live';
  if (byId('live-text')) {
    byId('live-text').textContent = live.paused
      ? `Paused since you ${live.paused}: ${plural(live.missed, 'message')} since.`
      : live.text;
  }
}

export function pauseLive(why) {
  if (!live.on || live.paused) return;
  live.paused = why;
  showLiveStatus();
}

export function toggleLive() {
  if (live.paused) {
    live.paused = '';
    listPane.scrollTop = 0;
    showLiveStatus();
  } else if (address.view) {
    goLive();
  } else {
    route(true, !live.on);
  }
}

listPane.addEventListener('scroll', () => {
  if (listPane.scrollTop > 8) pauseLive('scrolled');
});

document.addEventListener('selectionchange', () => {
  if (!getSelection().isCollapsed && listPane.contains(getSelection().anchorNode)) pauseLive('marked text');
});
