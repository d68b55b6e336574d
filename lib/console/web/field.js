'use strict';
// The menu of a field in a message: filter, exclude, make a column, top values.

// A part of a query. `member` is the last part of the name; it and `text` are JSON.
function condition(name, member, text) {
  if (!/^[\p{L}_][\p{L}\p{N}_.-]*$/u.test(name) || /\\|^null$|^""$/.test(text)) return `(${member}: ${text})`;
  return `${valuePath(name)}:${text}`;
}
// A record has members of these names too.
const valuePath = name => /^(topic|partition|offset|timestamp|key|value|headers|since|until|has)(\.|$)/.test(name) ? 'value.' + name : name;
const narrowed = part => link({ q: `${now.within ? `*${piece()}*` : now.q} ${part}`.trim() });

async function fieldMenu({ field: name, member, text }, topic) {
  const top = el('div', soft('Counting …')), shows = now.columns.includes(name), option = (label, href) => el('a.button', { href }, label);
  const { signal } = dialog(name, el('pre', shown(line(text.slice(0, ROW_CHARS)))),
    el('div.more', option('Filter by this value', narrowed(condition(name, member, text))), option('Exclude it', narrowed('-' + condition(name, member, text))),
      option(shows ? 'Remove the column' : 'Make a column', link({ place: now.place, columns: shows ? now.columns.filter(c => c !== name) : [...now.columns, name] }))),
    el('h3', `Top values in ${topic}${now.q && ', among the hits'}`), top);
  const a = await search(topic, { query: query(now.q), size: 0, timeout: '3s', aggs: { top: { terms: { field: valuePath(name), size: 10 } } } }, signal);
  const { buckets, sum_other_doc_count: others } = a.aggregations.top, json = b => text[0] !== '"' && /^[\w.+-]+$/.test(b.key) ? String(b.key) : JSON.stringify(String(b.key));
  swap(top, table(['Value', 'Messages', ''], buckets.map(b => [el('a', { href: narrowed(condition(name, member, json(b))) }, shown(line(String(b.key)) || '""')), count(b.doc_count), meter(b.doc_count / buckets[0].doc_count)])),
    soft(others > 0 && `${count(others)} have other values. `, (a.timed_out || a._shards.failed > 0) && 'Only a part of the messages was counted.'));
}
