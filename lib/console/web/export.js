'use strict';
// Collects the hits of the current search with all their bytes, and saves them.

const HITS_MAX = 100000, HITS_CHARS_MAX = 2e8, CSV_FIELDS_MAX = 500;

// As `chronik-ctl produce --json` reads it.
const recordOf = ({ key, key_base64, value, value_base64, headers }) => ({ key, key_base64, value, value_base64, headers });

// The newest hits, in their order of arrival. It fails rather than leave one out.
async function collect(limit, signal) {
  const hits = [];
  for (let more = true, chars = 0; more && hits.length <= limit;) {
    const wanted = Math.min(5000, limit + 1 - hits.length), a = await search(now.topic, { query: query(now.q), size: wanted, timeout: '30s', sort: [{ timestamp: 'desc' }],
      track_total_hits: false, search_after: hits.at(-1)?.sort, _chronik: { header_list: true } }, signal), large = a.hits.hits.find(h => h._source.value_left_out);
    if (a._shards.failed || a._chronik.batches_not_opened) throw new Refusal('Some partitions cannot be read, so hits would be missing');
    if (a.timed_out) throw new Refusal('The search takes too long. Narrow it to a topic or a time');
    if (large) throw new Refusal(`${placeOf(large._source)} is too large for the page. Use chronik-ctl consume --json`);
    if ((chars += total(a.hits.hits, h => (h._source.value_base64 || h._source.value || '').length)) > HITS_CHARS_MAX) throw new Refusal('The hits have more than 200 MB. Take fewer');
    hits.push(...a.hits.hits);
    more = a.hits.hits.length === wanted || a._chronik.page_cut;
  }
  return { hits: arrived(hits.slice(0, limit)).reverse(), cut: hits.length > limit };
}
// Searches again only if the limit has changed.
function collector(kept = {}) {
  return async (limit, signal) => {
    if (!(limit >= 1 && limit <= HITS_MAX)) throw new Refusal(`Take 1 to ${count(HITS_MAX)} messages`);
    return kept = kept.limit === limit ? kept : { limit, ...await collect(Math.floor(limit), signal) };
  };
}
const LIMIT_FIELD = { label: 'At most', type: 'number', min: 1, value: 10000 };
const hitCount = ({ hits, cut }) => el('b', (cut ? 'The newest ' : '') + many(hits.length, 'message'));
const cutWarning = ({ cut }) => cut && 'There are more hits. Raise the limit to take them all.';
const searchCommand = limit => ctl('search', now.within ? `*${piece()}*` : now.q.replace(/^-/, ' -'), !!now.topic && ['-t', now.topic], !!now.from && ['--since', new Date(now.from).toISOString()],
  !!now.to && ['--until', new Date(now.to - 1).toISOString()], '-n', limit, '--json') + ' | tac';

// A spreadsheet would run a text that begins like a formula. Plain numbers are safe.
const csvLine = cells => cells.map(c => `"${(/^\s*[=+@-]|^[\t\r]/.test(c) && !/^-\d+(\.\d+)?$/.test(c) ? "'" + c : String(c)).replaceAll('"', '""')}"`).join() + '\r\n';
function csvOf(hits) {
  const rows = hits.map(sourceOf).map(s => {
    const v = valueOf(s, 'value'), k = valueOf(s, 'key');
    return { s, key: k.none ? '' : keyText(k), whole: v.bytes ? hexOf(v.bytes) : v.text, fields: fieldsOf(v, t => t.text[0] === '"' ? JSON.parse(t.text) : t.text) };
  });
  const all = now.columns.length ? now.columns : [...new Set(rows.flatMap(r => [...r.fields.keys()]))], names = all.slice(0, CSV_FIELDS_MAX), whole = all.length > names.length || rows.some(r => !r.fields.size);
  return ['\ufeff', csvLine(['topic', 'partition', 'offset', 'time', 'key', ...names, ...whole ? ['value'] : []]),
    ...rows.map(r => csvLine([r.s.topic, r.s.partition, r.s.offset, new Date(r.s.timestamp).toJSON(), r.key, ...names.map(n => r.fields.get(n) ?? ''), ...whole ? [r.whole] : []]))];
}
const wholeText = decoded => decoded?.size ? undefined : decoded?.text;
const jsonLines = hits => hits.map(({ _source: s, _decoded: d }) => JSON.stringify({ topic: s.topic, partition: s.partition, offset: s.offset, timestamp: s.timestamp, ...recordOf(s),
  decoded_key: wholeText(d?.key), decoded_value: wholeText(d?.value) }) + '\n');

function exportHits() {
  const take = collector();
  act('Export the hits', 'Save', { format: { label: 'Format', choices: { jsonl: 'JSON lines', csv: 'CSV' } }, limit: LIMIT_FIELD }, async ({ format, limit }, signal) => {
    const got = await take(+limit, signal), file = `${now.topic || 'messages'}.${format}`, csv = format === 'csv';
    return { says: [hitCount(got), `, the oldest first. ${csv ? 'Fields become columns.' : 'chronik-ctl produce --json reads the file.'} Secrets are not masked.`], warning: cutWarning(got),
      command: !csv && `${searchCommand(limit)} > ${quoted(file)}`, run: () => save((csv ? csvOf : jsonLines)(got.hits), file), done: `Saved: ${file}`, next: false };
  });
}
