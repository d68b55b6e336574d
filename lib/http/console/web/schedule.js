// The card that lists and finds the records of a scheduling topic, and the dialog that cancels one.

import { Refusal, requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { openChangeDialog } from './dialog.js';
import { button, element, softText, updateChildren } from './dom.js';
import { asSentence, formatBytes, formatDuration, formatTime, plural } from './format.js';
import { needing } from './loader.js';
import { filterInput, section, table, topicLink, warningText } from './parts.js';
import { identifyTopic, topicPath } from './previews.js';
import { nullOnStatus, poll, readOnce } from './requests.js';
import { showFailure } from './router.js';
import { displayText, maskedLine } from './values.js';

const PAGE_ROWS = 10;
const CELL_CHARS = 60;
const VALUE_CHARS = 2000;
const QUERY_CHARS_MAX = 1500; // The node takes addresses of 2 kB.
const LATE_MS = 1000;

const schedulePath = topic => `${topicPath(topic)}/schedule`;

// `name` is key, copy_key or value.
function partText(record, name, most = CELL_CHARS) {
  const text = record[name];
  if (record[`${name}_base64`] !== undefined) return softText('binary');
  if (typeof text !== 'string') return softText('none');

  const isCut = text.length > most;
  return displayText(
    (name === 'value' ? maskedLine(text.slice(0, most), isCut) : text.slice(0, most)) + (isCut ? '…' : ''),
  );
}

const hasId = record => Boolean(record.key || record.key_base64);

// A record without an id shows the key of its copy.
const keyText = record =>
  hasId(record) || record.copy_key === undefined
    ? partText(record, 'key')
    : [partText(record, 'copy_key'), ' ', softText('(no id)')];

// Returns the query that finds the record by its key, or null.
function lookupOf({ key, key_base64: coded }) {
  const query = coded ? `key_base64=${encodeURIComponent(coded)}` : key && `key=${encodeURIComponent(key)}`;
  return query && query.length <= QUERY_CHARS_MAX ? query : null;
}

// Returns [list, record, preview] for the record that the row's key names now. A record without a key never changes.
async function findAgain(listed, row, signal) {
  const lookup = lookupOf(row);
  if (!lookup) {
    const preview = await identifyTopic(listed.topic, signal);
    return [listed, preview.same?.id === listed.id && row, preview];
  }

  const path = `${schedulePath(listed.topic)}?${lookup}`;
  const list = await readOnce('GET', path, undefined, signal);
  const records = list.records.map(({ offset }) => ({ offset }));
  const record = list.records.find(one => one.offset === row.offset) ?? list.records[0];
  return [list, record, { path: `${path}&values=false`, same: { id: list.id, records } }];
}

// The topic's id and the offset name exactly the previewed record.
async function planCancel(listed, row, signal) {
  const [{ topic, id, target }, record, preview] = await findAgain(listed, row, signal);
  if (!record) {
    return {
      says: 'This message does not wait any more. It was delivered, cancelled or deleted.',
      previews: [preview],
    };
  }

  const { offset, due_ms: due } = record;
  return {
    says: [
      `The message at offset ${offset}`,
      (hasId(record) || record.copy_key !== undefined) && [' with the key ', element('b', keyText(record))],
      ` is due at ${formatTime(due, 1000)}. It will never reach ${target}.`,
    ],
    warning: (id !== listed.id || offset !== row.offset) && 'This is a newer message than the one in the list.',
    more: element('pre', partText(record, 'value', VALUE_CHARS)),
    command: ctlCommand('schedule cancel', [topic], `--offset=${offset}`),
    previews: [preview],
    run: call => call('POST', `${schedulePath(topic)}/cancel?id=${id}`, { offset }),
    done: 'Cancelled the message',
  };
}

function recordRow(list, record) {
  const { topic } = list;
  const { offset, state } = record;
  const plan = (_, signal) => planCancel(list, record, signal);
  const open = () => openChangeDialog('Cancel a scheduled message', 'Cancel the message', {}, plan, true);
  // The id makes the button of a later topic differ, so that a redraw replaces it.
  const cancel = button('Cancel', open, '.act.plain');
  cancel.setAttribute('aria-label', `Cancel offset ${offset}`);
  cancel.dataset.id = list.id;

  return [
    offset,
    formatTime(record.due_ms, 1000),
    keyText(record),
    partText(record, 'value'),
    formatBytes(record.bytes),
    state === 'refused' ? warningText(state) : state,
    state !== 'copying' && needing('WRITE', { topic }, cancel),
  ];
}

function summary({ topic, target, waiting, blocked, late_ms: late }) {
  return [
    element(
      'p',
      `${plural(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'} in `,
      topicLink(topic),
      ' for ',
      topicLink(target),
      '.',
    ),
    blocked && element('p.warn', displayText(asSentence(blocked))),
    late >= LATE_MS && element('p.warn', `The oldest is ${formatDuration(late)} late.`),
  ];
}

const recordTable = list =>
  list.records.length > 0 &&
  table(
    ['Offset', 'Due', 'Key', 'Value', 'Size', 'State', ''],
    list.records.map(record => recordRow(list, record)),
  );

const lookupResult = list =>
  list.records.length
    ? [recordTable(list), element('pre', partText(list.records[0], 'value', VALUE_CHARS))]
    : element(
        'p',
        list.ordered
          ? 'No waiting message has this id. Messages with this key and no id may still wait: see the whole list.'
          : 'No message with this key waits. It was delivered, cancelled or never scheduled.',
      );

// Returns the card of a scheduling topic, and the function that refreshes it.
function scheduleCard(topic, signal) {
  const [top, rows] = [element('div'), element('div')];
  const cursors = []; // One for each page before the shown one.
  let [turn, next] = [0, null];
  const refreshNow = () => refresh().catch(showFailure);
  const finder = filterInput('Find a key', refreshNow);
  const pager = () =>
    element(
      'div.more',
      cursors.length > 0 && button('Earlier', () => cursors.pop() && refreshNow()),
      next && button('Later', () => next !== cursors.at(-1) && cursors.push(next) && refreshNow()),
    );

  // Without READ, a user gets only the count.
  const fetchContent = async key => {
    const page = { limit: PAGE_ROWS, values: true, ...(cursors.length && { after: cursors.at(-1) }) };
    const fetchList = query => requestJson(`${schedulePath(topic)}?${new URLSearchParams(query)}`, null, signal);
    const list = await fetchList(key ? { key } : page).catch(nullOnStatus(403));
    return list ? { list, mayRead: true } : { list: await fetchList({ limit: 0 }) };
  };
  const refresh = async () => {
    const [ownTurn, key] = [++turn, finder.value];
    const { list, mayRead, error } = await fetchContent(key).catch(failure => {
      if (!(failure instanceof Refusal)) throw failure;
      return { error: failure };
    });
    if (ownTurn !== turn) return;

    next = list?.next;
    finder.hidden = !mayRead && !key;
    updateChildren(top, error ? element('p.warn', displayText(asSentence(error.message))) : summary(list));
    updateChildren(rows, mayRead && (key ? lookupResult(list) : [recordTable(list), pager()]));
  };

  finder.hidden = true;
  return [section('Scheduled', top, element('div.fields', finder), rows), refresh];
}

export function pollSchedules(target, topics, signal) {
  const cards = topics.map(topic => scheduleCard(topic, signal));
  target.replaceChildren(...cards.map(([card]) => card));
  return poll(5000, () => Promise.all(cards.map(([, refresh]) => refresh())), signal);
}
