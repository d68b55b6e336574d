// The menu of a field in a message: filter by it, exclude it, make it a column, and see its top values.

import { address, linkWith } from './address.js';
import { search } from './api.js';
import { openDialog } from './dialog.js';
import { element, softText, updateChildren } from './dom.js';
import { formatCount } from './format.js';
import { buildQuery, notesOf } from './list.js';
import { meter, table } from './parts.js';
import { ROW_CHARS } from './rows.js';
import { displayText, maskedLine } from './values.js';

// The text by which a search compares a token of JSON. A number keeps its spelling.
const comparedText = json => (json === 'null' ? null : json[0] === '"' ? JSON.parse(json) : json);

export async function openFieldMenu({ field: name, text, cut }, topic) {
  const field = 'value.' + JSON.parse(`"${name}"`);
  // The values are counted in this topic, so the links lead there.
  const filterLink = (sign, value) => linkWith({ topic, filters: [...address.filters, [sign, field, value]] });
  const top = element('div', softText('Counting …'));
  const shows = address.columns.includes(name);
  const option = (label, href) => element('a.button', { href }, label);
  const { signal } = openDialog(
    name,
    element('pre', displayText(maskedLine(text.slice(0, ROW_CHARS)))),
    element(
      'div.more',
      cut
        ? softText('To filter by this value, first show all of it.')
        : [
            option('Filter by this value', filterLink('is', comparedText(text))),
            option('Exclude it', filterLink('not', comparedText(text))),
          ],
      option(
        shows ? 'Remove the column' : 'Make a column',
        linkWith({
          place: address.place,
          columns: shows ? address.columns.filter(column => column !== name) : [...address.columns, name],
        }),
      ),
    ),
    element('h3', `Top values in ${topic}${address.q || address.filters.length ? ', among the hits' : ''}`),
    top,
  );
  const answer = await search(
    topic,
    {
      query: buildQuery(address.q),
      size: 0,
      timeout: '3s',
      aggs: { top: { terms: { field: field + '.keyword', size: 10 } } },
    },
    signal,
  );
  const { buckets, sum_other_doc_count: others } = answer.aggregations.top;
  updateChildren(
    top,
    notesOf(answer._chronik),
    table(
      ['Value', 'Messages', ''],
      buckets.map(bucket => [
        element('a', { href: filterLink('is', bucket.key) }, displayText(maskedLine(bucket.key) || '""')),
        formatCount(bucket.doc_count),
        meter(bucket.doc_count / buckets[0].doc_count),
      ]),
    ),
    softText(
      others > 0 && `${formatCount(others)} have other values. `,
      (answer.timed_out || answer._shards.failed > 0 || answer._chronik.batches_not_opened > 0) &&
        'Only a part of the messages was counted.',
    ),
  );
}
