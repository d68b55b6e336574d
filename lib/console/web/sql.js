'use strict';
// #sql/STATEMENT: a field, a table, and a chart where the first column is a time.

const CELL_CHARS = 500;
const sqlLink = text => '#sql/' + encodeURIComponent(text);

// Unlike a search, a failed statement is not sent again: it may be costly, or change a view.
const runSql = (query, signal, accept, limit = 1000) => send('POST', '_sql', { query, limit }, { signal, accept });
// Integers that JavaScript would round become text.
const parseExactly = text => JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-+.\de]+/g, t => /^-?\d{16,}$/.test(t) ? `"${t}"` : t));

// ---- the chart -------------------------------------------------------------------------------------------------------

// Milliseconds from 2001 to 2100, or ISO 8601, which is in UTC unless it names a zone. Else NaN.
function instant(v) {
  if (typeof v === 'number') return v >= 1e12 && v < 41e11 ? v : NaN;
  return /^\d{4}-\d\d-\d\d/.test(v) ? Date.parse(v.replace(/[ T]([\d:.]+)$/, 'T$1Z')) : NaN;
}
// A line for each column of numbers, and for each value of the one column of text. The highest come first.
function seriesOf({ columns: [time, ...others], rows }) {
  const columns = others.filter(c => !rows.every(r => instant(r[c]))), lines = new Map();
  const labels = columns.filter(c => rows.some(r => typeof r[c] === 'string')), numbers = columns.filter(c => !labels.includes(c));
  if (labels.length > 1 || !rows.every(r => instant(r[time]))) return [];
  for (const r of rows) for (const c of numbers.filter(c => r[c] !== null)) {
    const name = !labels.length ? c : numbers.length > 1 ? `${r[labels[0]]} ${c}` : String(r[labels[0]]);
    if (!lines.has(name)) lines.set(name, []);
    lines.get(name).push([instant(r[time]), r[c]]);
  }
  return [...lines].map(([name, points]) => ({ name, points: points.sort((a, b) => a[0] - b[0]), top: Math.max(...points.map(p => p[1])) })).sort((a, b) => b.top - a.top);
}

// ---- the table -------------------------------------------------------------------------------------------------------

function rowTable({ columns, rows }) {
  const isTime = c => /^(_timestamp|window_start|window_end)$/.test(c), kinds = columns.map(c => isTime(c) || rows.some(r => typeof r[c] === 'string') ? '' : '.r');
  const cell = (c, v) => v === null ? soft('NULL') : isSecret(c) ? button(DOTS, e => e.target.replaceWith(el('span', shown(String(v)))), '.plain')
    : typeof v === 'string' ? shown(line(v.slice(0, CELL_CHARS), v.length > CELL_CHARS) + (v.length > CELL_CHARS ? ' …' : ''))
    : isTime(c) ? el('span', { title: v }, clock(v, c === '_timestamp' || v % 1000 ? 1 : 1000)) : String(v);
  return el('div.card', { tabindex: 0, role: 'region', 'aria-label': 'Rows' }, el('table.num', el('tr', columns.map((c, i) => el('th' + kinds[i], shown(c)))),
    rows.map(r => el('tr', columns.map((c, i) => el('td' + kinds[i], cell(c, r[c])))))));
}
async function saveCsv(text) {
  const answer = await runSql(text, view.signal, 'text/csv', 1e9);
  save([await answer.blob()], 'rows.csv');
  if (answer.headers.has('Chronik-Truncated')) say('There are more rows: the file ends at 15 MiB.');
}
async function sqlResult(text, signal) {
  const a = parseExactly(await (await runSql(text, signal)).text()), has = a.columns.length > 0;
  return [sum(has ? `${a.truncated ? 'The first ' : ''}${many(a.row_count, 'row')}` : 'Done', soft(span(a.execution_time_ms)),
    has && onlyReads(text) && button('Save as CSV', () => saveCsv(text).catch(e => say(e.message)))),
  a.warnings.map(w => el('p.warning', shown(w))), lineChart(seriesOf(a), 'The rows over time'), has && rowTable(a)];
}
async function sqlExamples(signal) {
  const { tables } = await ask('_sql/tables', null, signal), t = tables.length && `"${tables[0].name}"`;
  if (!t) return card('Every topic is a table. There are no topics yet.');
  return el('div.card', el('p.say', 'Every topic is a table, and its JSON fields are columns. Try one:'),
    [`SELECT * FROM ${t} LIMIT 20`, `SELECT _key, count(*) AS records FROM ${t} GROUP BY _key ORDER BY records DESC LIMIT 10`,
      `SELECT window_start, count(*) AS records FROM tumble(${t}, _timestamp, '1m') WHERE _timestamp > ago('1h') GROUP BY window_start`]
      .map(s => el('a.mono.example', { href: sqlLink(s) }, s)));
}

// ---- the view --------------------------------------------------------------------------------------------------------

const onlyReads = text => /^\s*(select|with|show)\b/i.test(text);

// A link or the button Back runs only statements that read.
async function sqlView() {
  const { signal } = view, text = now.args.join('/'), pressed = sqlView.pressed === text, result = el('div');
  const run = () => go(sqlLink(sqlView.pressed = input.value.trim()));
  const input = el('textarea.mono', { rows: 4, 'aria-label': 'SQL statement', placeholder: 'SELECT …', spellcheck: 'false', autocapitalize: 'off',
    keydown: e => e.key === 'Enter' && (e.ctrlKey || e.metaKey) && run() }, text);
  const show = (...inside) => result.replaceChildren(el('div', inside));
  sqlView.pressed = null;
  page(el('div.sql', input, el('div.more', button('Run', run, '.main'), el('kbd.wide', 'Ctrl+Enter')), result));
  input.setSelectionRange(text.length, text.length);
  input.focus();
  if (text && !pressed && !onlyReads(text)) return;
  if (text) show(sum('Running …', button('Stop', () => view.abort())));
  try {
    show(await (text ? sqlResult(text, signal) : sqlExamples(signal)));
  } catch (e) {
    if (!signal.aborted && !(e instanceof Refusal)) throw e;
    show(card(signal.aborted ? 'Stopped.' : shown(e.message)));
  }
}
views.sql = sqlView;
