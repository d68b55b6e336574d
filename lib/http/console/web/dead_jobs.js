// The card of a queue's page that shows its dead-letter topic and its dead jobs.

import { placeOf } from './address.js';
import { Refusal, nodeInfo } from './api.js';
import { fetchCommits, fetchLetters, fetchPositions, hasCopy, headerOf, retryGroupOf } from './dead_letters.js';
import { element, softText, updateChildren } from './dom.js';
import { asSentence, formatDuration, plural } from './format.js';
import { actionButton, rightsOn } from './loader.js';
import { section, table, topicLink, warningText } from './parts.js';
import { fetchPartitions, nullOnStatus, poll } from './requests.js';
import { rowValue } from './rows.js';
import { displayText, maskedLine } from './values.js';

const ROWS_SHOWN = 10;
const TEXT_CHARS = 60;
const REASON_CHARS = 160;

// Any writer of the topic can set the headers.
const shortText = (text, most = TEXT_CHARS) =>
  typeof text === 'string' && displayText(text.length > most ? text.slice(0, most) + '…' : text);

const letterLink = (letter, text) =>
  element('a', { href: `#/${placeOf(letter)}?in=${letter.topic}`, title: 'Open the dead letter' }, text);

// The worker's reason may be a traceback, which the opened letter shows in full.
function reasonCell(letter) {
  const reason = headerOf(letter, 'reason');
  if (typeof reason !== 'string' || !reason.trim()) return shortText(headerOf(letter, 'message'));
  return element(
    'span.reason',
    letterLink(letter, shortText(maskedLine(reason.trim().split(/\r?\n/)[0]), REASON_CHARS)),
  );
}

function letterRow(letter, now) {
  const source = ['topic', 'partition', 'offset'].map(name => headerOf(letter, name)).join('/');
  return [
    letterLink(letter, shortText(source)),
    hasCopy(letter) ? rowValue({ _source: letter, _decoded: letter.decoded }, /$^/g) : softText('no copy'),
    `${formatDuration(Math.max(0, now - letter.timestamp))} ago`,
    shortText(headerOf(letter, 'delivery.count')),
    reasonCell(letter),
  ];
}

// Returns the button, or a note that names the permissions which the user lacks for it.
async function retryControl({ group, rows, dead_letter_topic: topic }) {
  const may = async (right, resource) => !nodeInfo.limits.any || (await rightsOn(resource).ready)?.includes(right);
  const sources = rows.length ? rows.map(row => row.topic) : [''];
  const writes = await Promise.all(sources.map(source => may('WRITE', { topic: source })));
  const missing = [
    !(await may('READ', { group: retryGroupOf(group) })) && `READ on the group ${retryGroupOf(group)}`,
    !writes.includes(true) && 'WRITE on the topic of the jobs',
  ].filter(Boolean);

  if (missing.length) return element('p.rights', displayText(`To retry them, you need ${missing.join(' and ')}.`));
  return element(
    'div.more',
    actionButton('Retry dead jobs', 'retry', module => module.retryDeadJobs(group, topic)),
  );
}

// `cache` keeps the letters while the topic, its starts and the positions stay the same.
async function letterList(queue, cache, signal) {
  const { group, dead_letter_topic: topic } = queue;
  const commits = await fetchCommits(group, topic, signal).catch(nullOnStatus(403));
  const positions = await fetchPositions(topic, commits || [], signal);
  const { id, partitions } = await fetchPartitions(topic);
  const key = JSON.stringify([id, partitions.map(partition => partition.start), positions]);
  if (cache.key !== key) Object.assign(cache, await fetchLetters(group, positions, signal), { key });

  const { letters, cut } = cache;
  if (!letters.length) {
    return element(
      'p',
      cut
        ? 'Other groups have too many dead letters there. chronik-ctl group retry reads them all.'
        : 'No dead job waits for a retry.',
    );
  }
  return [
    element(
      'p',
      warningText(cut && 'At least ', plural(letters.length, 'dead job')),
      commits ? ', not retried yet.' : ', including any that were retried.',
    ),
    table(
      ['Job', 'Value', 'Failed', 'Attempts', 'Reason'],
      letters.slice(0, ROWS_SHOWN).map(letter => letterRow(letter, queue.now)),
    ),
    letters.length > ROWS_SHOWN && softText(`The first ${ROWS_SHOWN} are shown.`),
    await retryControl(queue),
  ];
}

async function cardContent(queue, cache, signal) {
  const topic = queue.dead_letter_topic;
  if (queue.creates_dead_letter_topic) {
    return element('p', 'No job is dead. The first one creates the dead-letter topic.');
  }
  if (topic === '') {
    return element(
      'p',
      warningText('This queue has no dead-letter topic.'),
      queue.ordered
        ? ' A job that is skipped is dropped. See chronik-queues(7).'
        : ' A job that is rejected, or has used up its attempts, is dropped. See chronik-queues(7).',
    );
  }
  if (!topic) return element('p.rights', 'To see them, you need the permission READ on the dead-letter topic.');

  return [
    element('p', 'The dead-letter topic is ', topicLink(topic), '.'),
    await letterList(queue, cache, signal).catch(error => {
      if (!(error instanceof Refusal)) throw error;
      return element('p.warn', displayText(asSentence(error.message)));
    }),
  ];
}

// `latestQueue` returns the latest response of /_page/groups/GROUP.
export function pollDeadJobs(target, latestQueue, signal) {
  const cache = {};
  const show = async () =>
    updateChildren(target, section('Dead jobs', await cardContent(latestQueue(), cache, signal)));
  return poll(5000, show, signal);
}
