// The dialog that saves the hits of a search as JSON lines or CSV.

import { address } from './address.js';
import { shellQuote } from './command.js';
import { openChangeDialog } from './dialog.js';
import { LIMIT_FIELD, cutWarning, hitCollector, hitCount, recordOf, searchCommand } from './hits.js';
import { csvLine, saveFile } from './output.js';
import { fieldsOf } from './rows.js';
import { hexOf, keyText, parseValue, sourceOf } from './values.js';

const CSV_FIELDS_MAX = 500;

// Readers of CSV want distinct names, and some ignore their case. So a taken name gets value. in front.
function columnNames(fields, whole, exact) {
  const [before, behind] = [['topic', 'partition', 'offset', 'time', 'key'], whole ? ['value'] : []];
  const taken = new Set([...before, ...behind]);
  const distinct = name => {
    while (taken.has(name.toLowerCase())) name = 'value.' + name;
    taken.add(name.toLowerCase());
    return name;
  };
  return [...before, ...fields.map(distinct), ...behind, ...exact.map(distinct)];
}

// The fields within lists, each as nested arrays of JSON texts. An element without the field leaves a hole.
function listsOf({ all }) {
  const lists = new Map();
  for (const { field, indexes, text } of all || []) {
    if (!field || !indexes.length) continue;
    if (!lists.has(field)) lists.set(field, []);
    const inner = (list, index) => (Array.isArray(list[index]) ? list[index] : (list[index] = []));
    indexes.slice(0, -1).reduce(inner, lists.get(field))[indexes.at(-1)] = text;
  }
  return lists;
}

const listText = list => (Array.isArray(list) ? `[${Array.from(list, listText)}]` : (list ?? 'null'));

// The other cells lose types, nulls and headers. A user who has chosen columns does not want the rest of the record.
const recordText = source => JSON.stringify(recordOf(source), address.columns.length ? ['key', 'key_base64'] : null);

function csvOf(hits) {
  const rows = hits.map(sourceOf).map(source => {
    const value = parseValue(source, 'value');
    const parsedKey = parseValue(source, 'key');
    return {
      s: source,
      key: parsedKey.none ? '' : keyText(parsedKey, Infinity),
      whole: value.bytes ? hexOf(value.bytes) : value.text,
      lists: listsOf(value),
      fields: fieldsOf(value, token => (token.text[0] === '"' ? JSON.parse(token.text) : token.text)),
    };
  });
  const all = address.columns.length ? address.columns : [...new Set(rows.flatMap(row => [...row.fields.keys()]))];
  const names = all.slice(0, CSV_FIELDS_MAX);
  const whole = all.length > names.length || rows.some(row => !row.fields.size);
  const lists = names.filter(name => rows.some(row => row.lists.has(name)));
  return [
    '\ufeff',
    csvLine(columnNames(names, whole, [...lists.map(name => name + '[]'), '_record'])),
    ...rows.map(row =>
      csvLine([
        row.s.topic,
        row.s.partition,
        row.s.offset,
        new Date(row.s.timestamp).toJSON(),
        row.key,
        ...names.map(name => row.fields.get(name) ?? ''),
        ...(whole ? [row.whole] : []),
        ...lists.map(name => listText(row.lists.get(name) ?? '')),
        recordText(row.s),
      ]),
    ),
  ];
}

const wholeText = decoded => (decoded?.size ? undefined : decoded?.text);

const jsonLines = hits =>
  hits.map(
    ({ _source: source, _decoded: decoded }) =>
      JSON.stringify({
        topic: source.topic,
        partition: source.partition,
        offset: source.offset,
        timestamp: source.timestamp,
        ...recordOf(source),
        decoded_key: wholeText(decoded?.key),
        decoded_value: wholeText(decoded?.value),
      }) + '\n',
  );

// The same lines, from the hits that chronik-ctl prints.
const JQ_LINE =
  '._source + (._decoded // {} | with_entries(select(.value | .text and (.size | not)) | ' +
  '{key: ("decoded_" + .key), value: .value.text}))';

export function exportHits() {
  const take = hitCollector();
  openChangeDialog(
    'Export the hits',
    'Save',
    { format: { label: 'Format', choices: { jsonl: 'JSON lines', csv: 'CSV' } }, limit: LIMIT_FIELD },
    async ({ format, limit }, signal) => {
      const got = await take(+limit, signal);
      const file = `${address.topic || 'messages'}.${format}`;
      const csv = format === 'csv';
      const command = !csv && searchCommand(got, JQ_LINE);
      return {
        says: [
          hitCount(got),
          ', the oldest first. ' +
            (csv
              ? 'Fields become columns, and _record has the stored bytes.'
              : 'chronik-ctl produce --json reads the file.') +
            ' Secrets are not masked.',
        ],
        warning: cutWarning(got),
        notes: got.notes,
        command: command && `${command} > ${shellQuote(file)}`,
        run: () => saveFile((csv ? csvOf : jsonLines)(got.hits), file),
        done: `Saved: ${file}`,
        next: false,
      };
    },
  );
}
