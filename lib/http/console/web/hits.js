// Collects the hits of the current search with all their bytes, for an export or a replay.

import { address, placeOf } from './address.js';
import { Refusal, search } from './api.js';
import { ctlCommand, shellQuote } from './command.js';
import { element } from './dom.js';
import { formatCount, plural, sumOf } from './format.js';
import { buildQuery, scanText, sortByArrival } from './list.js';

const HITS_MAX = 100000;
const HITS_CHARS_MAX = 2e8;

// As `chronik-ctl produce --json` reads it.
export const recordOf = ({ key, key_base64, value, value_base64, headers }) => ({
  key,
  key_base64,
  value,
  value_base64,
  headers,
});

// The newest hits, in their order of arrival. It fails rather than leave one out.
async function collectHits(limit, signal) {
  const hits = [];
  const notes = [];
  for (let more = true, chars = 0; more && hits.length <= limit;) {
    const wanted = Math.min(5000, limit + 1 - hits.length);
    const answer = await search(
      address.topic,
      {
        query: buildQuery(address.q),
        size: wanted,
        timeout: '30s',
        sort: [{ timestamp: 'desc' }],
        track_total_hits: false,
        search_after: hits.at(-1)?.sort,
        _chronik: { header_list: true },
      },
      signal,
    );
    const large = answer.hits.hits.find(hit => hit._source.value_left_out);
    if (answer._shards.failed || answer._chronik.batches_not_opened) {
      throw new Refusal('Some partitions cannot be read, so hits would be missing');
    }
    if (answer.timed_out) throw new Refusal('The search takes too long. Narrow it to a topic or a time');
    if (large) throw new Refusal(`${placeOf(large._source)} is too large for the page. Use chronik-ctl consume --json`);
    if (
      (chars += sumOf(answer.hits.hits, hit => (hit._source.value_base64 || hit._source.value || '').length)) >
      HITS_CHARS_MAX
    ) {
      throw new Refusal('The hits have more than 200 MB. Take fewer');
    }
    notes.push(...(answer._chronik.notes || []));
    hits.push(...answer.hits.hits);
    more = answer.hits.hits.length === wanted || answer._chronik.page_cut;
  }
  return { hits: sortByArrival(hits.slice(0, limit)).reverse(), cut: hits.length > limit, notes };
}

// Searches again only if the limit has changed.
export function hitCollector(kept = {}) {
  return async (limit, signal) => {
    if (!(limit >= 1 && limit <= HITS_MAX)) throw new Refusal(`Take 1 to ${formatCount(HITS_MAX)} messages`);
    return (kept = kept.limit === limit ? kept : { limit, ...(await collectHits(Math.floor(limit), signal)) });
  };
}

export const LIMIT_FIELD = { label: 'At most', type: 'number', min: 1, value: 10000 };

export const hitCount = ({ hits, cut }) => element('b', (cut ? 'The newest ' : '') + plural(hits.length, 'message'));

export const cutWarning = ({ cut }) => cut && 'There are more hits. Raise the limit to take them all.';

// The order of sortByArrival, reversed.
const JQ_ORDER =
  '(now * 1000) as $now | [group_by(._source | [.topic, .partition])[] | sort_by(._source.offset) | ' +
  'foreach .[] as $hit (0; [., ([$hit._source.timestamp, $now] | min)] | max; $hit + {came: .})] | ' +
  'sort_by(.came, ._source.offset)[]';

const JQ_HEADER_LIST = '._source.headers |= [to_entries[] | [.key] + ([.value] | flatten[] | [.])]';

// `chronik-ctl search` gives at most 256 headers, and groups them by name.
const keepsHeaders = ({ _source: { headers } }) =>
  headers.length <= 256 && headers.filter(([name], i) => name !== headers[i - 1]?.[0]).length === new Map(headers).size;

// The command that prints these hits in their order, each through jq's `filter`. False if there is none: a typed query
// has no filters, and scans only for a single word.
export const searchCommand = ({ hits, limit }, filter) =>
  !address.filters.length &&
  !(address.within && /[\s*?"()\\]/.test(scanText())) &&
  hits.every(keepsHeaders) &&
  ctlCommand(
    'search',
    [address.q && address.within ? `*${scanText()}*` : address.q.replace(/^-/, ' -')],
    !!address.topic && `--topic=${address.topic}`,
    !!address.from && ['--since', new Date(address.from).toISOString()],
    !!address.to && ['--until', new Date(address.to - 1).toISOString()],
    '-n',
    Math.floor(limit),
    '--json',
  ) + ` | jq -cs ${shellQuote(`${JQ_ORDER} | ${JQ_HEADER_LIST} | ${filter}`)}`;
