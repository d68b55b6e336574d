'use strict';
// Completes the names of fields, from _mapping. app.js loads this file when somebody types.

const NAMES_SHOWN = 8;
let mapped = {}; // the names of one topic, or of all; kept for a minute

const pathsOf = (properties, before = '') => Object.entries(properties).flatMap(([name, f]) => f.properties ? pathsOf(f.properties, `${before}${name}.`) : before + name);
async function namesOf(topic) {
  const topics = Object.values(await ask(`${encodeURIComponent(topic) || '_all'}/_mapping?timeout=2s`));
  const paths = topics.flatMap(t => pathsOf(t.mappings.properties)).map(path => path.replace(/^value\./, ''));
  return [...new Set(paths)].filter(path => /^[\p{L}\p{M}\p{N}_.@$-]+$/u.test(path)).sort();
}
async function complete() {
  if (mapped.topic !== now.topic || Date.now() - mapped.at > MINUTE) mapped = { topic: now.topic, at: Date.now(), names: namesOf(now.topic) };
  const names = await mapped.names, [, before, has, begun] = /^((?:.*[\s(])?-?(has:)?)(.*)$/s.exec(field.value);
  const rests = names.flatMap(name => name.split('.').map((_, i, parts) => parts.slice(i).join('.'))); // a query may name the end of a path
  const fitting = begun || has ? [...new Set(rests)].filter(name => name.toLowerCase().startsWith(begun.toLowerCase())) : [];
  swap($('names'), fitting.slice(0, NAMES_SHOWN).map(name => el('option', { value: before + name + (has ? '' : ':') })));
}
