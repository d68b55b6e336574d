// The view #keys: the syntax of searches, the shortcuts, and the pages of the manual.

import { element, headline } from './dom.js';
import { showPage } from './router.js';

const SYNTAX = {
  'declined card': 'both words, anywhere; also names of fields',
  '"declined card"': 'one behind the other',
  'status:declined': 'in a field, a header or the key',
  '"status": "declined"': 'pasted JSON, also a whole message',
  'amount>100': 'also <, >=, <=, != and amount:5..9',
  'error OR warn': 'either; parentheses group more',
  '-refund': 'without it; also NOT refund',
  'has:user.id': 'the field has a value',
  'decl*': 'words that begin so',
  '*Exception*': 'also within words; scans the messages',
  'since:2h': 'also until:2026-12-24, in UTC',
  'partition:3 offset:1200..': 'by its place',
  'payments/3/1201': 'this message',
};

const KEYS = {
  '/': 'the field',
  j: 'next message of the list',
  k: 'the one before',
  Enter: 'open it',
  Esc: 'back',
  '[': 'before it in its partition',
  ']': 'after it',
  l: 'live, or go on',
  y: 'copy the link',
  x: 'compare',
  m: 'move into the open message',
  '?': 'this list',
};

const MANUAL = {
  'man chronik-console': 'this console',
  'man chronik-search': 'all forms of a search',
  'man chronik-sql': 'SQL and its functions',
  'man chronik': 'concepts, and all other pages',
};

function typedList(rows) {
  return element(
    'div.card',
    element(
      'dl',
      Object.entries(rows).map(([typed, text]) => [element('dt.mono', typed), element('dd', text)]),
    ),
  );
}

function showKeys() {
  const letters = element('input', {
    type: 'checkbox',
    change: () => localStorage.setItem('letters', letters.checked ? '' : 'off'),
  });
  letters.checked = !localStorage.getItem('letters');
  showPage(
    headline('Searching'),
    typedList(SYNTAX),
    headline('Keys'),
    element(
      'div.card',
      element(
        'dl',
        Object.entries(KEYS).map(([key, text]) => [element('dt', element('kbd', key)), element('dd', text)]),
      ),
    ),
    element('label', letters, ' Single-letter shortcuts'),
    headline('Manual'),
    typedList(MANUAL),
    element('p', 'In a browser, start at man/README.md in the source.'),
  );
}

export const views = { keys: showKeys };
