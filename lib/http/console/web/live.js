// Shows messages as they arrive: the live view, and the welcome of a node without topics.

import { address, currentView } from './address.js';
import { brokerAddress, nodeInfo, refreshNodeInfo, search, sleep, untilVisible } from './api.js';
import { button, byId, card, element, headline, listPane, showToast, updateChildren } from './dom.js';
import { formatCount, plural } from './format.js';
import {
  PAGE_HITS,
  ROW_VALUE_BYTES,
  addHits,
  buildQuery,
  fetchPartitionEnds,
  listing,
  live,
  notesOf,
  showLiveStatus,
  sortByArrival,
  startListing,
  unreadableNote,
} from './list.js';
import { actionButton } from './loader.js';
import { copyToClipboard } from './output.js';
import { route, showPage } from './router.js';
import { hitRow, rowList, sharedFields } from './rows.js';

const ROWS_MAX = 500;

// Adds the new messages to the list every second. With `awaitsFirst` the page stays as it is until one arrives.
export async function followLive(results, awaitsFirst) {
  const start = await fetchPartitionEnds();
  const topicIds = new Map(start.topics.map(({ topic, id }) => [topic, id]));
  let { ends } = start;
  let since = null; // The ends at which the current pause began.
  const begin = () => {
    live.on = true;
    awaitsFirst = false;
    showPage(
      headline('Live', element('span.soft', { id: 'live-text' }), unreadableNote()),
      element('div', { id: 'live-notes' }, notesOf(start)),
      rowList(results.hits, results.words),
    );
    showLiveStatus();
  };
  const newest = { query: buildQuery(address.q), size: PAGE_HITS, track_total_hits: true, timeout: '5s' };
  // Asked for after the ends, so that nothing is missed: also a message that has come since an empty search.
  addHits(
    results,
    sortByArrival(
      (await search(address.topic, { ...newest, track_total_hits: false, _chronik: { value_bytes: ROW_VALUE_BYTES } }))
        .hits.hits,
    ),
  );
  if (!awaitsFirst || results.hits.length) begin();
  for (let turn = 1; results === listing; turn++) {
    await sleep(ends.length > 2000 ? 5000 : 1000, currentView.signal);
    await untilVisible();
    if (turn % 5 === 0) {
      // topics that are new
      const known = new Set(ends.map(end => end.topic + end.partition));
      for (const end of (await fetchPartitionEnds()).ends) {
        if (!known.has(end.topic + end.partition)) ends.push({ ...end, from: 0 });
      }
    }
    if (live.paused && !since) since = ends;
    if (!live.paused && since) [ends, since, live.missed] = [since, null, 0];
    if (!ends.length) continue;
    const answer = await search('', {
      ...newest,
      size: since ? 0 : PAGE_HITS,
      _chronik: { only: ends, ends: true, value_bytes: ROW_VALUE_BYTES },
    });
    const total = answer.hits.total.value;
    if (!!live.paused !== !!since) continue;
    for (const { topic, id } of answer._chronik.topics) {
      if (!topicIds.has(topic)) topicIds.set(topic, id);
      if (topicIds.get(topic) === id || since) continue;
      showToast(`${topic} was deleted. The list starts anew, with the new topic of that name`);
      route(true, live.on);
      return;
    }
    ends = answer._chronik.ends;
    if (byId('live-notes')) updateChildren(byId('live-notes'), notesOf(answer._chronik));
    if (since) live.missed += total;
    const fresh = addHits(results, sortByArrival(answer.hits.hits));
    const rows = listPane.querySelector('.rows');
    live.text =
      total > fresh.length
        ? `${formatCount(total)} messages in the last second: the newest ${fresh.length} are shown`
        : `${plural(total, 'message')} in the last second`;
    if (awaitsFirst && fresh.length) {
      begin();
    } else if (rows && live.on) {
      const shared = sharedFields((results.hits = results.hits.slice(-2 * PAGE_HITS)));
      rows.prepend(...fresh.map(hit => hitRow(hit, results.words, shared)));
      while (rows.children.length > ROWS_MAX) rows.lastChild.remove();
      if (results.places.size > 20 * ROWS_MAX) results.places.clear();
    }
    showLiveStatus();
  }
}

// Welcomes the user of a node without topics, and waits for the first message.
export async function showWelcome() {
  await refreshNodeInfo(currentView.signal);
  const create =
    !nodeInfo.limits.create && actionButton('Create a topic', 'topic_actions', module => module.createTopic());
  const command = `echo hello | kcat -b ${brokerAddress()} -P -t greetings`;
  showPage(
    nodeInfo.limits.topics
      ? card(
          [
            element('b', 'There is no topic that you may see.'),
            ' You need the permission READ or DESCRIBE on a topic.',
          ],
          create,
        )
      : card(
          [element('b', 'Nothing here yet.'), ' Send the first message, and watch it arrive:', element('pre', command)],
          button('Copy', () => copyToClipboard(command, 'the command'), '.main'),
          create,
          'Waiting for it …',
        ),
  );
  await followLive(startListing(), true);
}
