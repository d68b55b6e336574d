// Draws the rows of a list. A row leaves out the fields that are equal in all rows of its topic, or shows the columns
// that the address names.

import { address, linkWith, placeOf } from './address.js';
import { element, softText } from './dom.js';
import { formatBytes, formatTime, sumOf } from './format.js';
import {
  MASK,
  SECRET_PAIR,
  displayText,
  keyText,
  maskedLine,
  parseValue,
  sourceOf,
  unescapeUnicode,
} from './values.js';

export const ROW_CHARS = 300;

const DEBEZIUM_OPERATIONS = { '"c"': 'insert', '"u"': 'update', '"d"': 'delete', '"r"': 'snapshot', '"t"': 'truncate' };

const valueOfHit = hit => (hit.value ||= parseValue(sourceOf(hit), 'value'));

// The values by field, as JSON text. Those of a list are joined.
export function fieldsOf(
  { all },
  textOf = token => (token.secret ? MASK : unescapeUnicode(token.text).replace(SECRET_PAIR, '$1' + MASK)),
) {
  const fields = new Map();
  for (const token of all || []) {
    if (token.field) {
      fields.set(token.field, (fields.has(token.field) ? fields.get(token.field) + ', ' : '') + textOf(token));
    }
  }
  return fields;
}

const fieldsOfHit = hit => (hit.fields ||= fieldsOf(valueOfHit(hit)));

const shortName = name =>
  name
    .replace(/^(payload\.)?((after|before|data)\.)?/, '')
    .split('.')
    .slice(-2)
    .join('.');

// Debezium's operation, and the columns that it changed.
function debeziumChange(fields) {
  const prefix = fields.has('payload.op') ? 'payload.' : '';
  const operation = fields.get(prefix + 'op');
  const side = prefix + (operation === '"d"' ? 'before.' : 'after.');
  if (!DEBEZIUM_OPERATIONS[operation] || !fields.has(prefix + 'source.connector')) return null;
  const columns = [...fields]
    .filter(([name]) => name.startsWith(side))
    .map(([name, text]) => [name, text, operation === '"u"' && fields.get(name.replace(side, prefix + 'before.'))]);
  return [
    [prefix + 'op', DEBEZIUM_OPERATIONS[operation]],
    ...columns
      .filter(column => column[1] !== column[2])
      .map(([name, text, old]) => [name, old ? `${old} → ${text}` : text]),
  ];
}

// For each topic with several rows, the fields that all of them share.
export function sharedFields(hits) {
  const shared = new Map();
  for (const topic of new Set(hits.map(hit => hit._index))) {
    const all = hits
      .filter(hit => hit._index === topic)
      .map(fieldsOfHit)
      .filter(fields => fields.size);
    if (all.length > 1) {
      shared.set(topic, new Map([...all[0]].filter(([name, text]) => all.every(fields => fields.get(name) === text))));
    }
  }
  return shared;
}

// Begins shortly before the first word.
function excerpt(text, words, chars) {
  const at = text.search(words);
  if (at > 50) text = '… ' + text.slice(at - 30).replace(/^[^\s,{]{0,24}[\s,{]/, '');
  return displayText(text.length > chars ? text.slice(0, chars) + '…' : text, words);
}

// A field with a word of the search always shows, and early enough to be seen.
function fieldSummary(fields, words, shared) {
  const isSchema = name => name.startsWith('schema.') && fields.get('schema.type') === '"struct"';
  const matches = field => field.join(' ').search(words) >= 0;
  const all = [...fields].filter(field => !isSchema(field[0]));
  let chosen = address.all
    ? all
    : debeziumChange(fields) || all.filter(field => shared?.get(field[0]) !== field[1] || matches(field));
  if (!chosen.length) chosen = all;
  const first = chosen.find(matches) || [...fields].find(matches);
  const at = chosen.indexOf(first);
  if (first && (at < 0 || chosen.slice(0, at).join().length > 60)) {
    chosen = [first, ...chosen.filter(field => field !== first)];
  }
  return chosen
    .slice(0, 16)
    .map(([name, text], i) => [
      softText(i ? ', ' : '', displayText(shortName(name).slice(0, 60), words), ': '),
      excerpt(text, words, ROW_CHARS / 2),
    ]);
}

export function rowValue(hit, words, shared) {
  const value = valueOfHit(hit);
  const fields = fieldsOfHit(hit);
  if (fields.size && address.columns.length) {
    return element(
      'div.cells',
      address.columns.map(column =>
        element(
          'div.val',
          fields.has(column)
            ? excerpt(fields.get(column).replace(/^"([^"]*)"$/, '$1'), words, ROW_CHARS)
            : softText('–'),
        ),
      ),
    );
  }
  const parts = fields.size ? fieldSummary(fields, words, shared?.get(hit._index)) : [];
  return element(
    'div.val',
    parts.length
      ? parts
      : excerpt(
          value.none
            ? '(no value: deleted)'
            : value.bytes
              ? value.text || `${formatBytes(hit._source.value_size || value.bytes.length)} of binary data`
              : maskedLine(value.from ? value.text.replace(/^[^\s",]*/, '') : value.text, value.size),
          words,
          ROW_CHARS,
        ),
  );
}

export function hitRow(hit, words, shared, gap) {
  const source = sourceOf(hit);
  const place = placeOf(source);
  return element(
    'li',
    element(
      'a',
      { href: linkWith({ place }), 'data-place': place, 'aria-current': place === address.place },
      element(
        'div.top.num',
        element('span', formatTime(source.timestamp)),
        source.topic !== address.topic && element('b', source.topic),
        element('span', `${source.partition}/${source.offset}`),
        gap && element('span', gap),
        element('span.key', displayText(keyText(parseValue(source, 'key')).slice(0, 80), words)),
      ),
      rowValue(hit, words, shared),
    ),
  );
}

export function rowList(hits, words, gap) {
  const shared = sharedFields(hits);
  const hides = sumOf([...shared.values()], fields => fields.size) > 0;
  const columnHeader = column =>
    element(
      'span',
      displayText(column),
      ' ',
      element(
        'a',
        {
          href: linkWith({ columns: address.columns.filter(other => other !== column), place: address.place }),
          'aria-label': `Remove the column ${column}`,
        },
        '✕',
      ),
    );
  return [
    address.columns.length
      ? element('p.cells.columns', address.columns.map(columnHeader))
      : hides &&
        element(
          'p.soft.hint',
          !address.all && 'Fields that are equal in all rows are left out. ',
          element(
            'a',
            { href: linkWith({ all: +!address.all, place: address.place }) },
            address.all ? 'Show only the fields that differ' : 'Show all',
          ),
        ),
    element(
      'ul.rows',
      hits.map((hit, i) => hitRow(hit, words, shared, gap?.(i))),
    ),
  ];
}
