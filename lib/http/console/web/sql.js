// The view #sql/STATEMENT: an editor, a table, and a chart if the first column is a time.

import { address, currentView } from './address.js';
import { Refusal, nodeInfo, requestJson } from './api.js';
import { lineChart } from './chart.js';
import { button, card, element, headline, showToast, softText, updateChildren } from './dom.js';
import { DAY, formatDuration, formatTime, plural } from './format.js';
import { headerWarnings } from './notices.js';
import { csvLine, saveFile } from './output.js';
import { sendOnce } from './requests.js';
import { navigate, showPage } from './router.js';
import { MASK, displayText, isSecretName, maskedLine } from './values.js';

const CELL_CHARS = 500;

const sqlLink = text => '#sql/' + encodeURIComponent(text);

// Unlike a search, a failed statement is not sent again: it may be costly, or change a view. It has no
// time limit of its own, since the node has one and the user has Stop.
const runSql = (query, signal, format = 'json', accept = 'application/json') =>
  sendOnce('POST', '_sql?format=' + format, { query }, { signal, headers: { Accept: accept }, ms: DAY });

// Integers that JavaScript would round become text. So do objects and lists in a row, which keep their spelling.
// With `spells`, so do all numbers.
function parseExactly(text, spells) {
  const ROW_DEPTH = 3;
  let depth = 0;
  let nested = '';
  const rewrite = token => {
    if (token === '{' || token === '[') depth++;
    const isNested = depth > ROW_DEPTH;
    if (token === '}' || token === ']') depth--;
    if (!isNested) return (spells ? /^-?\d/ : /^-?\d{16,}$/).test(token) ? `"${token}"` : token;
    nested += token;
    if (depth > ROW_DEPTH) return '';
    const cell = JSON.stringify(nested);
    nested = '';
    return cell;
  };
  return JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-+.\deE]+|[^]/g, rewrite));
}

const isLabel = value => typeof value === 'string' || typeof value === 'boolean';

// Milliseconds from 2001 to 2100, or ISO 8601, which is in UTC unless it names a zone. Else NaN.
function parseInstant(value) {
  if (typeof value === 'number') return value >= 1e12 && value < 41e11 ? value : NaN;
  return /^\d{4}-\d\d-\d\d/.test(value) ? Date.parse(value.replace(/[ T]([\d:.]+)$/, 'T$1Z')) : NaN;
}

// A line for each column of numbers, and for each value of the one column of text. The highest come first.
function seriesOf({ columns: [time, ...others], rows }) {
  const columns = others.filter(column => !rows.every(row => parseInstant(row[column])));
  const lines = new Map();
  const labels = columns.filter(column => rows.some(row => isLabel(row[column])));
  const numbers = columns.filter(column => !labels.includes(column));
  if (labels.length > 1 || !rows.every(row => parseInstant(row[time]))) return [];
  for (const row of rows) {
    for (const column of numbers.filter(column => row[column] !== null)) {
      const name = !labels.length
        ? column
        : numbers.length > 1
          ? `${row[labels[0]]} ${column}`
          : String(row[labels[0]]);
      if (!lines.has(name)) lines.set(name, []);
      lines.get(name).push([parseInstant(row[time]), row[column]]);
    }
  }
  return [...lines]
    .map(([name, points]) => ({
      name,
      points: points.sort((a, b) => a[0] - b[0]),
      top: Math.max(...points.map(point => point[1])),
    }))
    .sort((a, b) => b.top - a.top);
}

// `spelled` has the same rows with the node's digits.
function rowTable({ columns, rows }, spelled) {
  const isTime = column => /^(_timestamp|window_start|window_end)$/.test(column);
  const kinds = columns.map(column => (isTime(column) || rows.some(row => isLabel(row[column])) ? '' : '.r'));
  const cell = (column, value, text) =>
    value === null
      ? softText('NULL')
      : isSecretName(column)
        ? button(MASK, error => error.target.replaceWith(element('span', displayText(text))), '.plain')
        : typeof value === 'string'
          ? displayText(
              maskedLine(value.slice(0, CELL_CHARS), value.length > CELL_CHARS) +
                (value.length > CELL_CHARS ? ' …' : ''),
            )
          : isTime(column)
            ? element('span', { title: text }, formatTime(value, column === '_timestamp' || value % 1000 ? 1 : 1000))
            : text;
  return element(
    'div.card',
    { tabindex: 0, role: 'region', 'aria-label': 'Rows' },
    element(
      'table.num',
      element(
        'tr',
        columns.map((column, i) => element('th' + kinds[i], displayText(column))),
      ),
      rows.map((row, at) =>
        element(
          'tr',
          columns.map((column, i) => element('td' + kinds[i], cell(column, row[column], String(spelled[at][column])))),
        ),
      ),
    ),
  );
}

// The table has only the first rows, so the statement runs again. Its warnings go to `target`.
async function saveAllRows(text, target) {
  const answer = await runSql(text, currentView.signal, 'csv', 'text/csv');
  const rows = await answer.blob().catch(() => {
    throw new Refusal('The rows broke off, so no file was saved');
  });
  saveFile([rows], 'rows.csv');
  updateChildren(
    target,
    ['The file is newer than this table, so its values may differ.', ...headerWarnings(answer)].map(warningLine),
  );
}

const saveTable = (columns, rows) =>
  saveFile([columns, ...rows.map(row => columns.map(column => row[column]))].map(csvLine), 'rows.csv');

const warningLine = text => element('p.warning', displayText(text));

async function sqlResult(text, signal) {
  const json = await (await runSql(text, signal)).text();
  const answer = parseExactly(json);
  const has = answer.columns.length > 0;
  const spelled = parseExactly(json, true).rows;
  const fileNotes = element('div');
  const saveAll = () => saveAllRows(text, fileNotes).catch(error => showToast(error.message));
  return [
    headline(
      has ? `${answer.truncated ? 'The first ' : ''}${plural(answer.row_count, 'row')}` : 'Done',
      softText(formatDuration(answer.execution_time_ms)),
      has && button('Save as CSV', () => saveTable(answer.columns, spelled)),
      answer.truncated && button('Run again and save all rows', saveAll),
    ),
    answer.warnings.map(warningLine),
    fileNotes,
    lineChart(seriesOf(answer), 'The rows over time'),
    has && rowTable(answer, spelled),
  ];
}

async function sqlExamples(signal) {
  const { tables } = await requestJson('_sql/tables', null, signal);
  const tableName = tables.length && `"${tables[0].name}"`;
  if (!tableName) {
    return card(
      `Every topic is a table. There are no topics ${nodeInfo.limits.messages ? 'that you may read' : 'yet'}.`,
    );
  }
  return element(
    'div.card',
    element('p.say', 'Every topic is a table, and its JSON fields are columns. Try one:'),
    [
      `SELECT * FROM ${tableName} LIMIT 20`,
      `SELECT _key, count(*) AS records FROM ${tableName} GROUP BY _key ORDER BY records DESC LIMIT 10`,
      `SELECT window_start, count(*) AS records FROM tumble(${tableName}, ` +
        `_timestamp, '1m') WHERE _timestamp > ago('1h') GROUP BY window_start`,
    ].map(statement => element('a.mono.example', { href: sqlLink(statement) }, statement)),
  );
}

const onlyReads = text => /^\s*(select|with|show)\b/i.test(text);

// The statement for which the user has just pressed Run.
let submitted = null;

// A link or the button Back runs only statements that read.
async function showSql() {
  const { signal } = currentView;
  const text = address.args.join('/');
  const pressed = submitted === text;
  const result = element('div');
  const run = () => {
    submitted = input.value.trim();
    navigate(sqlLink(submitted));
  };
  const input = element(
    'textarea.mono',
    {
      rows: 4,
      'aria-label': 'SQL statement',
      placeholder: 'SELECT …',
      spellcheck: 'false',
      autocapitalize: 'off',
      keydown: event => event.key === 'Enter' && (event.ctrlKey || event.metaKey) && run(),
    },
    text,
  );
  const show = (...children) => result.replaceChildren(element('div', children));
  submitted = null;
  showPage(
    element(
      'div.sql',
      input,
      element('div.more', button('Run', run, '.main'), element('kbd.wide', 'Ctrl+Enter')),
      result,
    ),
  );
  input.setSelectionRange(text.length, text.length);
  input.focus();
  if (text && !pressed && !onlyReads(text)) return;
  if (text) {
    show(
      headline(
        'Running …',
        button('Stop', () => currentView.abort()),
      ),
    );
  }
  try {
    show(await (text ? sqlResult(text, signal) : sqlExamples(signal)));
  } catch (error) {
    if (!signal.aborted && !(error instanceof Refusal)) throw error;
    show(card(signal.aborted ? 'Stopped.' : displayText(error.message)));
  }
}

export const views = { sql: showSql };
