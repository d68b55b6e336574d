// Shows the filters of the list. Unlike the words of a query, they compare whole values at one exact path.
//
// A filter is ['is' or 'not', field, text]. The field is _key or value.PATH, and the text is null for JSON's null.

import { address, linkWith } from './address.js';
import { element } from './dom.js';
import { displayText, maskedLine } from './values.js';

const SHOWN_CHARS = 80;

function describeFilter([sign, field, text]) {
  const name = field === '_key' ? 'The key' : field.replace(/^value\./, '');
  const value = text && maskedLine(text.slice(0, SHOWN_CHARS)) + (text.length > SHOWN_CHARS ? '…' : '');
  return `${name} is ${sign === 'not' ? 'not ' : ''}${text === null ? 'null' : `“${value}”`}`;
}

// Shows each filter as a link that removes it.
export const filterLinks = () =>
  address.filters.length > 0 &&
  element(
    'div.filters',
    address.filters.map(filter =>
      element(
        'a.button',
        { href: linkWith({ filters: address.filters.filter(other => other !== filter) }), title: 'Remove this filter' },
        element('bdi', displayText(describeFilter(filter))),
        ' ✕',
      ),
    ),
  );
