'use strict';
// #keys: the syntax of searches, and the shortcuts.

const SYNTAX = {
  'declined card': 'both words, anywhere; also names of fields', '"declined card"': 'one behind the other', 'status:declined': 'in a field, a header or the key',
  '"status": "declined"': 'pasted JSON, also a whole message', 'amount>100': 'also <, >=, <=, != and amount:5..9', 'error OR warn': 'either; parentheses group more',
  '-refund': 'without it; also NOT refund', 'has:user.id': 'the field has a value', 'decl*': 'words that begin so', '*Exception*': 'also within words; scans the messages',
  'since:2h': 'also until:2026-12-24, in UTC', 'partition:3 offset:1200..': 'by its place', 'payments/3/1201': 'this message',
};
const KEYS = { '/': 'the field', j: 'next message of the list', k: 'the one before', Enter: 'open it', Esc: 'back', '[': 'before it in its partition', ']': 'after it', l: 'live, or go on', y: 'copy the link', x: 'compare', m: 'move into the open message', '?': 'this list' };
views.keys = () => {
  const letters = el('input', { type: 'checkbox', change: () => localStorage.setItem('letters', letters.checked ? '' : 'off') });
  letters.checked = !localStorage.getItem('letters');
  page(sum('Searching'), el('div.card', el('dl', Object.entries(SYNTAX).map(([q, text]) => [el('dt.mono', q), el('dd', text)]))),
    sum('Keys'), el('div.card', el('dl', Object.entries(KEYS).map(([k, text]) => [el('dt', el('kbd', k)), el('dd', text)]))), el('label', letters, ' Single-letter shortcuts'));
};
