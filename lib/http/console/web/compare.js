// The view #compare/PLACE/PLACE: two messages side by side.

import { currentView } from './address.js';
import { Refusal } from './api.js';
import { hexDump } from './binary.js';
import { button, element, headline, softText } from './dom.js';
import { formatCount, formatTime, plural } from './format.js';
import { MESSAGE_VALUE_BYTES, fetchMessage } from './message.js';
import { showPage } from './router.js';
import { MASK, displayText, maskedLine, parseValue, unescapeUnicode } from './values.js';

async function showComparison(...args) {
  const places = [args.slice(0, 3).join('/'), args.slice(3).join('/')];
  const both = await Promise.all(places.map(place => fetchMessage(place, MESSAGE_VALUE_BYTES, currentView.signal)));
  if (!both[0] || !both[1]) throw new Refusal('One of the two messages is not there any more');
  const values = both.map(source => parseValue(source, 'value'));
  const json = values.every(value => value.all);
  const sides = values.map(
    value =>
      new Map(
        json
          ? value.all
              .filter(token => token.path !== undefined)
              .map((token, i, all) => [
                token.path + '′'.repeat(all.slice(0, i).filter(other => other.path === token.path).length),
                token.secret ? MASK : unescapeUnicode(token.text),
              ])
          : (value.bytes ? hexDump(value.bytes) : maskedLine(value.text)).split('\n').map((text, i) => [i, text]),
      ),
  );
  const names = [...new Set([...sides[0].keys(), ...sides[1].keys()])];
  const differs = name => sides[0].get(name) !== sides[1].get(name);
  showPage(
    headline(
      'Two messages',
      softText(
        `${formatCount(names.filter(differs).length)} of ${plural(names.length, json ? 'field' : 'line')} differ`,
      ),
      button('Back', () => history.back()),
    ),
    element(
      'div.card.two',
      places.map((place, i) =>
        element('h3', element('a', { href: '#/' + place }, place), formatTime(both[i].timestamp)),
      ),
      names.map(name => [
        json && element('div.path.mono', displayText(name)),
        sides.map(side =>
          element(
            differs(name) ? 'pre.other' : 'pre',
            side.has(name) ? displayText(side.get(name)) : softText('not there'),
          ),
        ),
      ]),
    ),
  );
}

export const views = { compare: showComparison };
