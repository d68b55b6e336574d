// Completes field names in the search field, from the route _mapping.

import { address } from './address.js';
import { indexOf, requestJson } from './api.js';
import { byId, element, searchField, updateChildren } from './dom.js';
import { MINUTE } from './format.js';

const NAMES_SHOWN = 8;

// The field names of one topic, or of all. They are kept for a minute.
let cachedNames = {};

const pathsOf = (properties, before = '') =>
  Object.entries(properties).flatMap(([name, field]) =>
    field.properties ? pathsOf(field.properties, `${before}${name}.`) : before + name,
  );

async function fetchFieldNames(topic) {
  const topics = Object.values(await requestJson(`${indexOf(topic) || '_all'}/_mapping?timeout=2s`));
  const paths = topics
    .flatMap(mapping => pathsOf(mapping.mappings.properties))
    .map(path => path.replace(/^value\./, ''));
  return [...new Set(paths)].filter(path => /^[\p{L}\p{M}\p{N}_.@$-]+$/u.test(path)).sort();
}

export async function completeFieldName() {
  if (cachedNames.topic !== address.topic || Date.now() - cachedNames.at > MINUTE) {
    cachedNames = { topic: address.topic, at: Date.now(), names: fetchFieldNames(address.topic) };
  }
  const names = await cachedNames.names;
  const [, before, has, begun] = /^((?:.*[\s(])?-?(has:)?)(.*)$/s.exec(searchField.value);
  // A query may name only the end of a path.
  const rests = names.flatMap(name => name.split('.').map((_, i, parts) => parts.slice(i).join('.')));
  const fitting =
    begun || has ? [...new Set(rests)].filter(name => name.toLowerCase().startsWith(begun.toLowerCase())) : [];
  updateChildren(
    byId('names'),
    fitting.slice(0, NAMES_SHOWN).map(name => element('option', { value: before + name + (has ? '' : ':') })),
  );
}
