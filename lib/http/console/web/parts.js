// Tables, links and other elements that several views use.

import { nodeInfo } from './api.js';
import { card, element, softText } from './dom.js';
import { DAY, HOUR, MINUTE, formatBytes, formatCount, plural } from './format.js';
import { rightsOn } from './loader.js';
import { isBehind } from './sidebar.js';
import { displayText } from './values.js';

export const SCHEMA_FORMATS = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

export const table = (names, rows) =>
  element(
    'table.num',
    element(
      'tr',
      names.map(name => element('th', name)),
    ),
    rows.map(row =>
      element(
        'tr',
        row.map(cell => element('td', cell)),
      ),
    ),
  );

export const groupLink = name => element('a', { href: '#group/' + encodeURIComponent(name) }, displayText(name));

export const countOrUnknown = number => (number === null ? 'unknown' : formatCount(number));

// Makes a card for each reason why partitions did not answer.
export function gapCards(...answers) {
  const places = new Map();
  for (const gap of answers.flatMap(answer => answer.gaps || [])) {
    places.set(gap.reason, (places.get(gap.reason) || new Set()).add(`${gap.topic}/${gap.partition}`));
  }
  return [...places].map(([why, where]) =>
    card([
      element('b', `No answer from ${[...where].slice(0, 3).join(', ')}${where.size > 3 ? ' and others' : ''}:`),
      ` ${why}.`,
    ]),
  );
}

export const topicLink = name => element('a', { href: '#topic/' + encodeURIComponent(name) }, name);

export const warningText = (...text) => element('b.warn', ...text);

export const nodeList = ids =>
  ids.length ? `node${ids.length > 1 ? 's' : ''} ${[...ids].sort((a, b) => a - b).join(', ')}` : '';

export const section = (title, ...children) => element('div.card', element('h3', title), children);

export const tiles = figures =>
  element(
    'div.tiles',
    Object.entries(figures).map(
      ([name, value]) => value !== false && element('div', softText(name), element('b.num', value)),
    ),
  );

export const filterInput = (label, onInput) =>
  element('input', {
    type: 'search',
    placeholder: label,
    'aria-label': label,
    autocapitalize: 'off',
    spellcheck: 'false',
    input: onInput,
  });

const LIMIT_NOTES = {
  topics: 'Only the topics on which you have the permission DESCRIBE are shown.',
  groups: 'Only the groups on which you have the permission DESCRIBE are shown.',
};

// Says that the user's rights may hide some 'topics' or 'groups'.
export const limitNote = (kind, text = LIMIT_NOTES[kind]) => nodeInfo.limits?.[kind] && element('p.rights', text);

// Lists the user's rights on a {topic} or a {group}, if some that the view's buttons need are missing.
export async function rightsNote(resource, needed) {
  const may = nodeInfo.limits.any && (await rightsOn(resource).ready);
  const missing = may ? needed.filter(right => !may.includes(right)) : [];
  return (
    missing.length > 0 &&
    element('p.rights', `Some actions are not offered, since you lack these permissions here: ${missing.join(', ')}.`)
  );
}

export const lagNotes = ({ deleted, skipped }) => [
  deleted > 0 && element('span.soft.wraps', ` (${formatCount(deleted)} of it is deleted)`),
  skipped > 0 && element('span.soft.wraps', ` (${formatCount(skipped)} of it is a gap)`),
];

function groupLag(group) {
  if (group.lag !== null && !group.partitions) {
    return softText(nodeInfo.limits.topics ? 'not shown to you' : 'no commits');
  }
  return [
    countOrUnknown(group.lag),
    ...lagNotes(group),
    group.uncommitted > 0 &&
      element('span.soft.wraps', ` and up to ${formatCount(group.uncommitted_messages)} without a commit`),
  ];
}

export const groupTable = (groups, time) =>
  table(
    ['Group', 'Messages to read', 'Members', 'Type', ''],
    groups.map(group => [
      groupLink(group.group),
      groupLag(group),
      [
        countOrUnknown(group.members),
        !['Stable', 'Empty'].includes(group.state) &&
          softText(group.state === 'NotReady' ? ', waiting for a topic' : ', being given partitions'),
      ],
      group.type,
      isBehind(group, time) ? warningText('behind') : group.uncommitted > 0 && warningText('may be behind'),
    ]),
  );

export function meter(share, wrong) {
  const bar = element(wrong ? 'div.lag.not' : 'div.lag');
  bar.style.width = 100 * share + '%';
  return share > 0 && bar;
}

const EXACT_UNITS = [
  [DAY, count => plural(count, 'day')],
  [HOUR, count => plural(count, 'hour')],
  [MINUTE, count => `${count} min`],
  [1000, count => `${count} s`],
  [1, count => `${count} ms`],
];

// Writes a limit without rounding it: "2 days 12 hours".
export const exactDuration = ms =>
  EXACT_UNITS.map(([unit, write], i) => [Math.floor((i ? ms % EXACT_UNITS[i - 1][0] : ms) / unit), write])
    .filter(([count]) => count)
    .map(([count, write]) => write(count))
    .join(' ') || '0 ms';

// "7 days" for retention.ms=604800000.
export const optionInWords = (name, value) =>
  !/\.(ms|bytes)$/.test(name) || !/^(-1|\d+)$/.test(value)
    ? ''
    : +value === -1 || value > 9e18
      ? 'no limit'
      : name.endsWith('ms')
        ? exactDuration(+value)
        : formatBytes(+value);
