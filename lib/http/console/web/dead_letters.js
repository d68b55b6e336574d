// Reads the dead letters that no retry has sent, and keeps the positions among them as `chronik-ctl group retry` does.
// A position is {topic, partition, offset, skipped, end}. The group GROUP.retry commits its offset, and the commit's
// metadata lists the earlier letters that are unsent, as in "skipped 3-7,9". `skipped` has these as ranges [from, to).

import { Refusal, search } from './api.js';
import { fetchNamedGroup, nullOnStatus } from './requests.js';
import { sourceOf } from './values.js';

export const HEADER_PREFIX = '__dlq.errors.';

const LETTERS_MAX = 500; // So many skipped letters are read at once, and as many new ones.
const PARTITIONS_MAX = 1000;
const PREVIEW_BYTES = 512;
const LABEL = 'skipped ';

export const retryGroupOf = group => `${group}.retry`;

// The job's own headers come first, and may have the same names.
export const headerOf = (letter, name) => letter.headers.findLast(([key]) => key === HEADER_PREFIX + name)?.[1];

export const hasCopy = letter => letter.key !== null || letter.value !== null;

function parseSkipped({ metadata = '', committed }) {
  if (!metadata.startsWith(LABEL)) return [];
  let end = 0;
  return metadata
    .slice(LABEL.length)
    .trimEnd()
    .split(',')
    .map(text => {
      const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(text) || [];
      if (!(end <= +first && +first <= +last && +last < committed)) {
        throw new Refusal(
          'The list of skipped dead jobs is damaged. A reset of the group that ends in .retry discards it',
        );
      }
      end = +last + 1;
      return [+first, end];
    });
}

// The position as the route for a group's offsets takes it.
export function commitOf({ topic, partition, offset, skipped }) {
  const list = skipped.map(([from, to]) => (to - from > 1 ? `${from}-${to - 1}` : from)).join();
  return { topic, partition, offset, metadata: list && LABEL + list };
}

// Returns the position after a retry has dealt with the offsets [from, to). Unsent ones stay on its list.
export function advance(position, from, to, isSent) {
  const ranges = [
    ...position.skipped.map(([first, end]) => [first, Math.min(end, from)]),
    [from, isSent ? from : to],
    ...position.skipped.map(([first, end]) => [Math.max(first, to), end]),
  ];

  const skipped = [];
  for (const range of ranges.filter(([first, end]) => first < end)) {
    if (skipped.at(-1)?.[1] === range[0]) skipped.at(-1)[1] = range[1];
    else skipped.push(range);
  }
  return { ...position, offset: Math.max(position.offset, to), skipped };
}

// A position would pass any letter that a search has left out.
async function searchAll(topic, body, signal) {
  const answer = await search(topic, { track_total_hits: false, ...body }, signal);
  if (answer._shards.failed || answer._chronik.batches_not_opened || answer.timed_out) {
    throw new Refusal(`Some of ${topic} cannot be read, so dead jobs would be missing`);
  }
  return answer;
}

export async function fetchCommits(group, topic, signal) {
  const query = `&size=${PARTITIONS_MAX}&filter=${encodeURIComponent(topic + '/')}`;
  const answer = await fetchNamedGroup('_page', retryGroupOf(group), query, signal).catch(nullOnStatus(404));
  if (answer?.type === 'share') throw new Refusal(`${answer.group} is a queue, so it cannot record the retries`);
  if (answer?.rows.length >= PARTITIONS_MAX) throw new Refusal(`${topic} has too many partitions. Use chronik-ctl`);
  return answer?.rows.filter(row => row.topic === topic && row.committed >= 0) || [];
}

// Returns a position for each partition of the dead-letter topic.
export async function fetchPositions(topic, commits, signal) {
  const { ends } = (await searchAll(topic, { size: 0, _chronik: { ends: true } }, signal))._chronik;
  return ends.map(({ partition, from: end }) => {
    const row = commits.find(commit => commit.partition === partition && commit.committed <= (commit.end ?? end));
    return { topic, partition, end, offset: row?.committed ?? 0, skipped: row ? parseSkipped(row) : [] };
  });
}

// Returns the first letters of a range. A sorted search reads all of its range, so a short one is tried first.
async function readSome({ topic, partition }, from, to, size, notes, signal) {
  for (const end of new Set([Math.min(to, from + size), to])) {
    const only = [{ topic, partition, from, to: end }];
    const body = { size, sort: [{ offset: 'asc' }], _chronik: { only, header_list: true, value_bytes: PREVIEW_BYTES } };
    const {
      hits: { hits },
      _chronik: extras,
    } = await searchAll(topic, body, signal);
    notes.push(...(extras.notes || []));
    if (hits.length) return hits.map(sourceOf);
  }
  return [];
}

async function readRanges(group, ranges, notes, signal) {
  const letters = [];
  let left = LETTERS_MAX;
  for (const [position, start, end] of ranges) {
    let from = start;
    for (let next = start; next < end;) {
      if (left <= 0) return { letters, cut: true };
      const some = await readSome(position, next, end, left, notes, signal);
      for (const letter of some.filter(one => headerOf(one, 'group') === group)) {
        letters.push({ ...letter, from });
        from = letter.offset + 1;
      }
      left -= some.length;
      next = some.length ? some.at(-1).offset + 1 : end;
    }
  }
  return { letters, cut: false };
}

// Returns {letters, cut, notes}: the group's unsent letters with the starts of their values; whether there may be more.
// The offsets between a letter's `from` and its own have no other letter of the group.
export async function fetchLetters(group, positions, signal) {
  const notes = [];
  const [old, fresh] = await Promise.all([
    readRanges(
      group,
      positions.flatMap(position => position.skipped.map(range => [position, ...range])),
      notes,
      signal,
    ),
    readRanges(
      group,
      positions.map(position => [position, position.offset, position.end]),
      notes,
      signal,
    ),
  ]);
  return { letters: [...old.letters, ...fresh.letters], cut: old.cut || fresh.cut, notes };
}
