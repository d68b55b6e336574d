// The menu of a field in a message: filter by it, exclude it, make it a column, and see its top values.

import { address, linkWith } from './address.js';
import { search } from './api.js';
import { openDialog } from './dialog.js';
import { element, softText, updateChildren } from './dom.js';
import { formatCount } from './format.js';
import { buildQuery, scanText } from './list.js';
import { meter, table } from './parts.js';
import { ROW_CHARS } from './rows.js';
import { displayText, maskedLine } from './values.js';

// A part of a query. `member` is the last part of the name; it and `text` are JSON.
function fieldCondition(name, member, text) {
  if (!/^[\p{L}_][\p{L}\p{N}_.-]*$/u.test(name) || /\\|^null$|^""$/.test(text)) return `(${member}: ${text})`;
  return `${valuePath(name)}:${text}`;
}

// A record has members of these names too.
const valuePath = name =>
  /^(topic|partition|offset|timestamp|key|value|headers|since|until|has)(\.|$)/.test(name) ? 'value.' + name : name;

const narrowedLink = part => linkWith({ q: `${address.within ? `*${scanText()}*` : address.q} ${part}`.trim() });

export async function openFieldMenu({ field: name, member, text }, topic) {
  const top = element('div', softText('Counting …'));
  const shows = address.columns.includes(name);
  const option = (label, href) => element('a.button', { href }, label);
  const { signal } = openDialog(
    name,
    element('pre', displayText(maskedLine(text.slice(0, ROW_CHARS)))),
    element(
      'div.more',
      option('Filter by this value', narrowedLink(fieldCondition(name, member, text))),
      option('Exclude it', narrowedLink('-' + fieldCondition(name, member, text))),
      option(
        shows ? 'Remove the column' : 'Make a column',
        linkWith({
          place: address.place,
          columns: shows ? address.columns.filter(column => column !== name) : [...address.columns, name],
        }),
      ),
    ),
    element('h3', `Top values in ${topic}${address.q && ', among the hits'}`),
    top,
  );
  const answer = await search(
    topic,
    {
      query: buildQuery(address.q),
      size: 0,
      timeout: '3s',
      aggs: { top: { terms: { field: valuePath(name), size: 10 } } },
    },
    signal,
  );
  const { buckets, sum_other_doc_count: others } = answer.aggregations.top;
  const json = bucket =>
    text[0] !== '"' && /^[\w.+-]+$/.test(bucket.key) ? String(bucket.key) : JSON.stringify(String(bucket.key));
  updateChildren(
    top,
    table(
      ['Value', 'Messages', ''],
      buckets.map(bucket => [
        element(
          'a',
          { href: narrowedLink(fieldCondition(name, member, json(bucket))) },
          displayText(maskedLine(String(bucket.key)) || '""'),
        ),
        formatCount(bucket.doc_count),
        meter(bucket.doc_count / buckets[0].doc_count),
      ]),
    ),
    softText(
      others > 0 && `${formatCount(others)} have other values. `,
      (answer.timed_out || answer._shards.failed > 0) && 'Only a part of the messages was counted.',
    ),
  );
}
