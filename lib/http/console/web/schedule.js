// The card that lists the next records of a scheduling topic, and the dialog that cancels one.

import { Refusal, requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { openChangeDialog } from './dialog.js';
import { button, element, softText, updateChildren } from './dom.js';
import { asSentence, formatBytes, formatDuration, formatTime, plural } from './format.js';
import { needing } from './loader.js';
import { section, table, topicLink, warningText } from './parts.js';
import { nullOnStatus, poll } from './requests.js';
import { displayText } from './values.js';

const ROWS_SHOWN = 10;
const KEY_CHARS = 60;
const LATE_MS = 1000;

const schedulePath = topic => `admin/topics/${encodeURIComponent(topic)}/schedule`;

function keyText({ key, key_base64: coded }) {
  if (coded !== undefined) return softText('binary');
  if (key === null) return softText('none');
  return displayText(key.length > KEY_CHARS ? key.slice(0, KEY_CHARS) + '…' : key);
}

// The offset names exactly the shown record, also if its key has been scheduled again since.
function cancelRecord({ topic, target }, { offset, due_ms: due }) {
  const plan = () => ({
    says: `The message at offset ${offset} is due at ${formatTime(due, 1000)}. It will never reach ${target}.`,
    command: ctlCommand('schedule cancel', [topic], `--offset=${offset}`),
    run: async call => {
      await call('POST', schedulePath(topic) + '/cancel', { offset });
    },
    done: 'Cancelled the message',
  });
  openChangeDialog('Cancel a scheduled message', 'Cancel the message', {}, plan, true);
}

function recordRow(list, record) {
  const { topic } = list;
  const { offset, state } = record;
  const cancel = button('Cancel', () => cancelRecord(list, record), '.act.plain');
  cancel.setAttribute('aria-label', `Cancel offset ${offset}`);

  return [
    offset,
    formatTime(record.due_ms, 1000),
    keyText(record),
    formatBytes(record.bytes),
    state === 'refused' ? warningText(state) : state,
    state !== 'copying' && needing('WRITE', { topic }, cancel),
  ];
}

// Without READ, a user gets only the count.
async function cardContent(topic, signal) {
  const fetchList = limit => requestJson(`${schedulePath(topic)}?limit=${limit}`, null, signal);
  const list = (await fetchList(ROWS_SHOWN).catch(nullOnStatus(403))) || (await fetchList(0));
  const { waiting, records, blocked, late_ms: late } = list;

  return [
    element(
      'p',
      `${plural(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'} in `,
      topicLink(topic),
      ' for ',
      topicLink(list.target),
      '.',
    ),
    blocked && element('p.warn', displayText(asSentence(blocked))),
    late >= LATE_MS && element('p.warn', `The oldest is ${formatDuration(late)} late.`),
    records.length > 0 &&
      table(
        ['Offset', 'Due', 'Key', 'Size', 'State', ''],
        records.map(record => recordRow(list, record)),
      ),
    records.length > 0 && waiting > records.length && softText(`The next ${records.length} are shown.`),
  ];
}

export function pollSchedule(target, topic, signal) {
  const explain = error => {
    if (!(error instanceof Refusal)) throw error;
    return element('p.warn', displayText(asSentence(error.message)));
  };
  const show = async () =>
    updateChildren(target, section('Scheduled', await cardContent(topic, signal).catch(explain)));
  return poll(5000, show, signal);
}
