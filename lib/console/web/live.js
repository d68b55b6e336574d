'use strict';
// Waits for messages: the live view, a search without hits, and a node without topics.

// Each second what is new behind the last ends. first: nothing is there yet, and the first message ends that.
async function follow(f, first) {
  let ends = await endsNow(), since = null; // since: where a pause began
  const begin = () => { live.on = true; first = false; page(sum('Live', el('span.soft', { id: 'live-text' })), rowList(f.hits, f.words)); status(); };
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
      const shared = sharedBy(f.hits = f.hits.slice(-2 * PAGE));
      rows.prepend(...fresh.map(h => row(h, f.words, shared)));
      while (rows.children.length > ROWS_MAX) rows.lastChild.remove();
      if (f.places.size > 20 * ROWS_MAX) f.places.clear();
    }
    status();
  }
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
async function noHit(f) {
  const words = now.within || /["(]|[:<>=] |\b(OR|AND|NOT) /.test(now.q) ? [] : now.q.split(/\s+/).filter(w => w && w[0] !== '-'), time = now.from || now.to, stopped = f !== found;
  page(card([el('b', now.q ? ['No message has ', el('bdi', '“', shown(now.q), '”')] : 'No messages'), `${now.topic && ' in ' + now.topic}${time ? ' at that time' : ''}. `,
    f.left ? `${unseen(f)} were not looked at.` : f.missing ? `${many(f.missing, 'partition')} could not be looked at: other nodes have them.` : f.binary ? '' : 'Everything was looked at.',
    f.binary ? ` ${many(f.binary, 'binary message')} could not be decoded: only the texts in them were searched.` : ''],
  f.left && button('Look further back', () => { found = f; further(f, true).catch(failed); }, '.main'), now.topic && now.q && el('a.button', { href: link({ topic: '' }) }, 'Look in all topics'),
  time ? button('At any time', () => narrow(0, 0)) : !stopped && 'It appears here as soon as somebody produces it.'));
  list.append(...notesOf(f));
  if (!stopped && !f.left && mayScan()) await scan(f, list.appendChild(el('div')));
  if (f !== found) return;
  if (words.length > 1 && words.length < 8) {
    const counts = await Promise.all(words.map(w => ask(`${now.topic && encodeURIComponent(now.topic) + '/'}_count?timeout=2s`, { query: query(w) }, view.signal)));
    list.append(el('div.card', el('h3', 'Word by word'), el('ul.read', words.map((w, i) => el('li', el('a', { href: link({ q: w }) }, shown(w)), soft(many(counts[i].count, 'message') + (counts[i].timed_out ? ' or more' : '')))))));
  }
  if (!f.left && !time) await follow(f, true);
}

async function first() { // nobody has sent anything yet
  info = await ask('_page/node', null, view.signal);
  const command = `echo hello | kcat -b ${broker()} -P -t greetings`;
  page(card([el('b', 'Nothing here yet.'), ' Send the first message, and watch it arrive:', el('pre', command)], button('Copy', () => copy(command, 'the command'), '.main'),
    action('Create a topic', 'topic_actions', () => createTopic()), 'Waiting for it …'));
  await follow(start(), true);
}
