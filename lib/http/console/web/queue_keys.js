// The card of an ordered queue's page that lists its keys, and the dialogs that retry or skip the job of a stopped key.
// A dialog names the job by its offset, so it never reaches the key's next job.

import { placeOf } from './address.js';
import { Refusal, requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { openChangeDialog } from './dialog.js';
import { button, element, softText, updateChildren } from './dom.js';
import { asSentence, formatCount, formatDuration, plural } from './format.js';
import { section, table, warningText } from './parts.js';
import { identifyTopic } from './previews.js';
import { checkPath, poll, readOnce } from './requests.js';
import { displayText, keyText, maskedLine, parseValue } from './values.js';

const KEY_CHARS = 60;
const REASON_CHARS = 160;

const keysPath = group => `admin/groups/${encodeURIComponent(group)}/keys`;

const hasFailed = job => job.state === 'stopped' || job.state === 'skipping';

const shortText = (text, most) => displayText(text.length > most ? text.slice(0, most) + '…' : text);

function keyName({ key, key_base64: coded }) {
  if (key === null && !coded) return softText('unreadable');
  if (key === '') return softText('empty');
  return shortText(keyText(parseValue(coded ? { key_base64: coded } : { key }, 'key')), KEY_CHARS);
}

const reasonLine = ({ reason }) =>
  !!reason && element('span.reason', shortText(maskedLine(reason.trim().split(/\r?\n/)[0]), REASON_CHARS));

async function planChange(group, { topic, partition, offset }, isSkip, signal) {
  const place = { topic, partition, offset };
  const preview = await identifyTopic(topic, signal);
  const list = await readOnce('GET', `${keysPath(group)}?${new URLSearchParams(place)}`, undefined, signal);
  const job = list.keys.find(hasFailed);
  if (!job) return { says: 'This job is not stopped any more. It was retried, skipped or deleted.' };

  const action = isSkip ? 'skip' : 'retry';
  const fate = list.dead_letters ? 'becomes a dead letter' : 'is dropped for good';
  return {
    says: [
      `The job ${placeOf(job)} of the key `,
      element('b', keyName(job)),
      isSkip ? ` ${fate}.` : ' runs again, with all its attempts.',
      ` The key has ${plural(job.behind, 'later job')}.`,
    ],
    warning: isSkip && 'The key goes on without this job.',
    more: !!job.reason && element('pre', displayText(maskedLine(job.reason))),
    command: ctlCommand(
      `group ${action}`,
      [group],
      `--topic=${topic}`,
      `--partition=${partition}`,
      `--offset=${offset}`,
    ),
    previews: [preview],
    run: call => call('POST', `${keysPath(group)}/${action}`, place),
    done: isSkip ? 'Skipped the job' : 'Retried the job',
  };
}

function changeButton(group, job, verb) {
  const isSkip = verb === 'Skip';
  const plan = (_, signal) => planChange(group, job, isSkip, signal);
  const open = () => openChangeDialog(`${verb} a stopped job`, `${verb} the job`, {}, plan, isSkip);
  return Object.assign(button(verb, open, '.act.plain'), { ariaLabel: `${verb} ${placeOf(job)}` });
}

const keyRow = ({ group, now }, job) => [
  keyName(job),
  hasFailed(job) ? warningText(job.state) : job.state,
  element('a', { href: `#/${placeOf(job)}?in=${job.topic}`, title: 'Open the job' }, placeOf(job)),
  formatCount(job.attempts),
  formatCount(job.behind),
  job.timestamp === null ? 'unknown' : formatDuration(Math.max(0, now - job.timestamp)),
  reasonLine(job),
  job.state === 'stopped' && [changeButton(group, job, 'Retry'), ' ', changeButton(group, job, 'Skip')],
];

function summary({ missing, stopped }) {
  if (missing) {
    const [{ topic, partition, reason }] = missing;
    const why = displayText(asSentence(reason));
    return element(
      'p.warn',
      `The list is incomplete, so more keys may be stopped. ${topic}/${partition} is missing: `,
      why,
    );
  }
  if (!stopped) return element('p', 'No key is stopped.');
  return element(
    'p',
    warningText(plural(stopped, 'stopped key')),
    '. A key waits until its failed job is retried or skipped.',
  );
}

async function cardContent(queue, signal) {
  await checkPath(keysPath(queue.group), signal);
  const list = await requestJson(`${keysPath(queue.group)}?partial=true`, null, signal);
  return [
    summary(list),
    list.keys.length > 0 &&
      table(
        ['Key', 'State', 'Oldest job', 'Attempts', 'Behind it', 'Age', 'Reason', ''],
        list.keys.map(job => keyRow(queue, job)),
      ),
    list.count > list.keys.length && softText(`The first ${list.keys.length} of ${plural(list.count, 'key')}.`),
  ];
}

function refusalNote(error) {
  if (!(error instanceof Refusal)) throw error;
  return error.status === 403
    ? element('p.rights', 'To see the keys, you need the permission READ on the group and on its topics.')
    : element('p.warn', displayText(asSentence(error.message)));
}

// `latestQueue` returns the latest response of /_page/groups/GROUP.
export function pollKeys(target, latestQueue, signal) {
  const show = async () => {
    const queue = latestQueue();
    updateChildren(target, !!queue.ordered && section('Keys', await cardContent(queue, signal).catch(refusalNote)));
  };
  return poll(2000, show, signal);
}
