'use strict';
// The rows of a list. They leave out the fields that are equal in all rows of a topic, or show the columns that the address names.

const ROW_CHARS = 300, OPERATIONS = { '"c"': 'insert', '"u"': 'update', '"d"': 'delete', '"r"': 'snapshot', '"t"': 'truncate' };

const valueOfHit = hit => hit.value ||= valueOf(sourceOf(hit), 'value');
// The values by field, as JSON text. Those of a list are joined.
function fieldsOf({ all }, text = t => t.secret ? DOTS : unescaped(t.text).replace(PAIR, '$1' + DOTS)) {
  const fields = new Map();
  for (const t of all || []) if (t.field) fields.set(t.field, (fields.has(t.field) ? fields.get(t.field) + ', ' : '') + text(t));
  return fields;
}
const fieldsOfHit = hit => hit.fields ||= fieldsOf(valueOfHit(hit));
const shortName = name => name.replace(/^(payload\.)?((after|before|data)\.)?/, '').split('.').slice(-2).join('.');

// Debezium's operation, and the columns that it changed.
function changeOf(fields) {
  const top = fields.has('payload.op') ? 'payload.' : '', op = fields.get(top + 'op'), side = top + (op === '"d"' ? 'before.' : 'after.');
  if (!OPERATIONS[op] || !fields.has(top + 'source.connector')) return null;
  const columns = [...fields].filter(([name]) => name.startsWith(side)).map(([name, text]) => [name, text, op === '"u"' && fields.get(name.replace(side, top + 'before.'))]);
  return [[top + 'op', OPERATIONS[op]], ...columns.filter(c => c[1] !== c[2]).map(([name, text, old]) => [name, old ? `${old} → ${text}` : text])];
}
// For each topic with several rows, the fields that all of them share.
function sharedBy(hits) {
  const shared = new Map();
  for (const topic of new Set(hits.map(h => h._index))) {
    const all = hits.filter(h => h._index === topic).map(fieldsOfHit).filter(f => f.size);
    if (all.length > 1) shared.set(topic, new Map([...all[0]].filter(([name, text]) => all.every(f => f.get(name) === text))));
  }
  return shared;
}
// Begins shortly before the first word.
function excerpt(text, words, chars) {
  const at = text.search(words);
  if (at > 50) text = '… ' + text.slice(at - 30).replace(/^[^\s,{]{0,24}[\s,{]/, '');
  return shown(text.length > chars ? text.slice(0, chars) + '…' : text, words);
}
// A field with a word of the search always shows, and early enough to be seen.
function summary(fields, words, shared) {
  const isSchema = name => name.startsWith('schema.') && fields.get('schema.type') === '"struct"', matches = f => f.join(' ').search(words) >= 0;
  const all = [...fields].filter(f => !isSchema(f[0]));
  let some = now.all ? all : changeOf(fields) || all.filter(f => shared?.get(f[0]) !== f[1] || matches(f));
  if (!some.length) some = all;
  const first = some.find(matches) || [...fields].find(matches), at = some.indexOf(first);
  if (first && (at < 0 || some.slice(0, at).join().length > 60)) some = [first, ...some.filter(f => f !== first)];
  return some.slice(0, 16).map(([name, text], i) => [soft(i ? ', ' : '', shown(shortName(name).slice(0, 60), words), ': '), excerpt(text, words, ROW_CHARS / 2)]);
}
function rowValue(hit, words, shared) {
  const v = valueOfHit(hit), fields = fieldsOfHit(hit);
  if (fields.size && now.columns.length) return el('div.cells', now.columns.map(c => el('div.val', fields.has(c) ? excerpt(fields.get(c).replace(/^"([^"]*)"$/, '$1'), words, ROW_CHARS) : soft('–'))));
  const parts = fields.size ? summary(fields, words, shared?.get(hit._index)) : [];
  return el('div.val', parts.length ? parts : excerpt(v.none ? '(no value: deleted)' : v.bytes ? v.text || `${size(hit._source.value_size || v.bytes.length)} of binary data`
    : line(v.from ? v.text.replace(/^[^\s",]*/, '') : v.text, v.size), words, ROW_CHARS));
}
function row(hit, words, shared, gap) {
  const s = sourceOf(hit), place = placeOf(s);
  return el('li', el('a', { href: link({ place }), 'data-place': place, 'aria-current': place === now.place },
    el('div.top.num', el('span', clock(s.timestamp)), s.topic !== now.topic && el('b', s.topic), el('span', `${s.partition}/${s.offset}`), gap && el('span', gap),
      el('span.key', shown(keyText(valueOf(s, 'key')).slice(0, 80), words))), rowValue(hit, words, shared)));
}
function rowList(hits, words, gap) {
  const shared = sharedBy(hits), hides = total([...shared.values()], s => s.size) > 0;
  const column = c => el('span', shown(c), ' ', el('a', { href: link({ columns: now.columns.filter(x => x !== c), place: now.place }), 'aria-label': `Remove the column ${c}` }, '✕'));
  return [now.columns.length ? el('p.cells.columns', now.columns.map(column))
    : hides && el('p.soft.hint', !now.all && 'Fields that are equal in all rows are left out. ', el('a', { href: link({ all: +!now.all, place: now.place }) }, now.all ? 'Show only the fields that differ' : 'Show all')),
  el('ul.rows', hits.map((h, i) => row(h, words, shared, gap?.(i))))];
}
