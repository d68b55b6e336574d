// Explains a search without hits, scans within words, and then waits for a hit.

import { address, currentView, linkWith } from './address.js';
import { requestJson, search } from './api.js';
import { button, card, element, listPane, softText, updateChildren } from './dom.js';
import { formatBytes, plural } from './format.js';
import {
  buildQuery,
  describeUnsearched,
  listing,
  live,
  mayScan,
  narrowToTime,
  notesOf,
  searchFurther,
  setListing,
  startListing,
  unreadableNote,
} from './list.js';
import { followLive } from './live.js';
import { keepView, showFailure, showPage } from './router.js';
import { displayText } from './values.js';

// No message has the words, so the text may be a piece of one. The first hit turns the view into that of a scan.
async function scanWithinWords(results, target, only, bytes = 0) {
  const tell = (...children) => updateChildren(target, card(...children));
  for (const until = Date.now() + 10000; Date.now() < until;) {
    tell(`Scanning for the text within words: ${formatBytes(bytes)} so far …`);
    const answer = await search(address.topic, {
      query: buildQuery(address.q, true),
      size: 1,
      timeout: '1s',
      _source: false,
      _chronik: { only },
    });
    if (results !== listing || live.on) return;
    if (answer.hits.hits.length) {
      address.within = 1;
      keepView();
      history.replaceState(null, '', linkWith({ place: address.place }));
      return searchFurther(Object.assign(startListing(), { left: only, instead: true }));
    }
    bytes += answer._chronik.bytes;
    only = answer._chronik.left;
    if (!only) return tell(`A scan of ${formatBytes(bytes)} did not find the text within words either.`);
  }
  tell(
    `A scan of ${formatBytes(bytes)} has not found the text within words. ` +
      `Up to ${describeUnsearched({ left: only })} are left.`,
    button('Scan further', () => scanWithinWords(results, target, only, bytes).catch(showFailure)),
  );
}

// Says how much was searched, and offers the next steps.
export async function showNoHits(results) {
  const words =
    address.within || /["(]|[:<>=] |\b(OR|AND|NOT) /.test(address.q)
      ? []
      : address.q.split(/\s+/).filter(word => word && word[0] !== '-');
  const time = address.from || address.to;
  const stopped = results !== listing;
  showPage(
    card(
      [
        element('b', address.q ? ['No message has ', element('bdi', '“', displayText(address.q), '”')] : 'No messages'),
        `${address.topic && ' in ' + address.topic}${time ? ' at that time' : ''}`,
        address.filters.length ? ' with these filters. ' : '. ',
        results.left
          ? `${describeUnsearched(results)} were not looked at.`
          : results.missing
            ? `${plural(results.missing, 'partition')} could not be looked at: other nodes have them.`
            : results.binary || results.skipped
              ? ''
              : 'Everything was looked at.',
        results.skipped ? ' Damaged or too large batches were skipped.' : '',
        results.binary
          ? ` ${plural(results.binary, 'binary message')} could not be decoded: only the texts in them were searched.`
          : '',
      ],
      results.left &&
        button(
          'Look further back',
          () => {
            setListing(results);
            searchFurther(results, true).catch(showFailure);
          },
          '.main',
        ),
      address.topic && address.q && element('a.button', { href: linkWith({ topic: '' }) }, 'Look in all topics'),
      time
        ? button('At any time', () => narrowToTime(0, 0))
        : !stopped && 'It appears here as soon as somebody produces it.',
      unreadableNote(),
    ),
  );
  listPane.append(...notesOf(results));
  if (!stopped && !results.left && mayScan()) await scanWithinWords(results, listPane.appendChild(element('div')));
  if (results !== listing) return;
  if (words.length > 1 && words.length < 8) {
    const counts = await Promise.all(
      words.map(word =>
        requestJson(
          `${address.topic && encodeURIComponent(address.topic) + '/'}_count?timeout=2s`,
          { query: buildQuery(word) },
          currentView.signal,
        ),
      ),
    );
    listPane.append(
      element(
        'div.card',
        element('h3', 'Word by word'),
        element(
          'ul.read',
          words.map((word, i) =>
            element(
              'li',
              element('a', { href: linkWith({ q: word }) }, displayText(word)),
              softText(plural(counts[i].count, 'message') + (counts[i].timed_out ? ' or more' : '')),
            ),
          ),
        ),
      ),
    );
  }
  if (!results.left && !time) await followLive(results, true);
}
