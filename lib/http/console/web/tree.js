// Lays out a value as JSON that folds, with its secrets masked.

import { button, element, softText } from './dom.js';
import { formatTime } from './format.js';
import { MASK, SECRET_PAIR, displayText, mapMatches, unescapeUnicode } from './values.js';

export function maskedText(text, words) {
  const masked = element(
    'span',
    MASK + ' ',
    button('Show', () => masked.replaceWith(...displayText(text, words).flat()), '.plain.added'),
  );
  return masked;
}

export const maskSecrets = (text, words) =>
  mapMatches(
    text,
    SECRET_PAIR,
    match => [displayText(match[1], words), maskedText(match[2], words)],
    between => displayText(between, words),
  );

// A number, or its digits in a string, that is probably a time.
function timeHint({ text, of: fieldName }) {
  const digits = /^"?(\d{10}|\d{13}|\d{16}|\d{19})"?$/.exec(text);
  if (!digits || (digits[1].length === 10 && !/time|date|stamp|ts$|_at$|At$|since|until|exp|iat/.test(fieldName))) {
    return '';
  }
  const ms = Number(digits[1].slice(0, 13).padEnd(13, '0'));
  return ms > 9466848e5 && ms < 41024448e5
    ? element('span.soft.added', ' ' + formatTime(ms, ms % 1000 ? 1 : 1000))
    : '';
}

// A control within text. Unlike a button, it is selected and copied with that text.
const inlineControl = (kind, press, ...children) =>
  element(
    'span' + kind,
    {
      role: 'button',
      tabindex: 0,
      click: event => getSelection().isCollapsed && press(event.currentTarget),
      keydown: event => {
        if (event.key === 'Enter' || event.key === ' ') {
          event.preventDefault();
          press(event.currentTarget);
        }
      },
    },
    children,
  );

function foldControl(sign, body, folded) {
  const set = (toggle, hidden) => {
    body.hidden = hidden;
    toggle.ariaExpanded = !hidden;
    return toggle;
  };
  return Object.assign(
    set(
      inlineControl('.fold', toggle => set(toggle, !body.hidden), sign),
      folded,
    ),
    { ariaLabel: 'Fold or unfold' },
  );
}

// A line for each field, and for a short list. `pick` gets the first value of a field whose name is pressed.
export function layOutJson(all, words, pick) {
  const FOLDS_DEEP = 20;
  const stack = [element('span')];
  const put = (...parts) => stack.at(-1).append(...parts.flat(Infinity));
  const begins = token => token && (token.text === '{' || token.text === '[');
  const ends = token => token && (token.text === '}' || token.text === ']');
  const connect = all.some(token => token.name === 'payload' && token.depth === 1);
  let flat = 0; // Tokens before this index stay on the current line.
  const name = (token, value) => {
    const text = displayText(/^[\w.-]+$/.test(token.name) ? token.name : unescapeUnicode(token.text), words);
    return pick && value?.field && !value.secret
      ? inlineControl('.soft.name', () => pick(value), text)
      : softText(text);
  };
  all.forEach((token, i) => {
    const line = () => {
      if (i >= flat) put('\n' + '  '.repeat(token.depth));
    };
    if (begins(token) && i >= flat) {
      const end =
        i + 1 + all.slice(i + 1, i + (token.text === '[' ? 80 : 2)).findIndex(next => begins(next) || ends(next));
      if (ends(all[end]) && all[end].at - token.at < 80) flat = end + 1;
    }
    if (ends(token)) line();
    if (ends(token) && i >= flat && token.depth > 0 && token.depth < FOLDS_DEEP) stack.pop();
    if (begins(token) && i >= flat && token.depth > 1 && token.depth <= FOLDS_DEEP) {
      const body = element('span');
      put(foldControl(token.text, body, connect && token.depth === 2 && all[i - 2]?.name === 'schema'), body);
      stack.push(body);
    } else if (token.name !== undefined) put(name(token, all[i + (all[i + 2]?.text === '[' ? 3 : 2)]));
    else if (token.secret) put(maskedText(token.text, words));
    else if (token.path === undefined) {
      put(token.text, token.text === ':' || (token.text === ',' && i < flat) ? ' ' : '');
    }
    // An escaped line feed also breaks the line, for stack traces.
    else {
      put(
        element(
          token.text[0] === '"' ? 'span.string' : /\d/.test(token.text) ? 'span.number' : 'span.constant',
          maskSecrets(
            unescapeUnicode(token.text).replace(/\\./g, match => (match === '\\n' ? '\\n\n' : match)),
            words,
          ),
        ),
        timeHint(token),
      );
    }
    if (token.text === ',' || begins(token)) line();
  });
  return stack[0];
}
