// The dialog that sends a queue's dead jobs to their partitions again, by the rules of `chronik-ctl group retry`.
// The position passes a letter only after its job is stored, so a failure loses no job. Until then the page keeps the
// job's idempotency key, so its next retry does not store that job again.

import { placeOf } from './address.js';
import { Refusal } from './api.js';
import { ctlCommand } from './command.js';
import {
  HEADER_PREFIX,
  advance,
  commitOf,
  fetchCommits,
  fetchLetters,
  fetchPositions,
  hasCopy,
  headerOf,
  retryGroupOf,
} from './dead_letters.js';
import { openChangeDialog } from './dialog.js';
import { element } from './dom.js';
import { asSentence, formatCount, plural } from './format.js';
import { recordOf } from './hits.js';
import { fetchMessage } from './message.js';
import { identifyTopic } from './previews.js';
import { allPartitions, fetchNamedGroup, fetchPartitions, idempotencyKeys } from './requests.js';
import { withRetryLock } from './retry_lock.js';
import { displayText } from './values.js';

const VALUE_BYTES_MAX = 700000; // In base64 it fits into a request.
const REASONS_SHOWN = 3;

const keyOf = idempotencyKeys();

const letterName = letter => `${placeOf(letter)} ${letter.timestamp}`;

// The job cannot be sent, and stays among the dead jobs. The others go on.
class Skip extends Error {}

// Any writer of the dead-letter topic can forge the headers, so only the queue's own partitions count.
const destinationOf = (queue, letter) =>
  queue.partitions.find(
    ({ topic, partition }) =>
      topic === headerOf(letter, 'topic') && String(partition) === headerOf(letter, 'partition'),
  );

// Without a topic's id, only its age shows that a record is the letter's.
async function fetchOriginal(letter, { topic, partition }, signal) {
  const [id, offset] = [headerOf(letter, 'topic.id'), headerOf(letter, 'offset')];
  const job =
    /^\d{1,15}$/.test(offset) && (await fetchMessage(placeOf({ topic, partition, offset }), VALUE_BYTES_MAX, signal));
  const isSame = job && (id ? id === (await fetchPartitions(topic)).id : job.timestamp <= letter.timestamp);
  if (!isSame) throw new Skip('it has no copy, and its job is deleted or cannot be read');
  return job;
}

async function sendJob(call, queue, letter, signal) {
  const to = destinationOf(queue, letter);
  if (!to) throw new Skip('it names no partition of this queue');

  const job = await (hasCopy(letter)
    ? fetchMessage(placeOf(letter), VALUE_BYTES_MAX, signal)
    : fetchOriginal(letter, to, signal));
  if (!job) throw new Skip('it cannot be read');
  if (job.value_size || job.value_left_out) throw new Skip('it is too large for the page; use the command');
  if (job.headers.some(([name]) => name.includes('\ufffd'))) {
    throw new Skip('a header’s name is binary; use the command');
  }

  const record = { ...recordOf(job), headers: job.headers.filter(([name]) => !name.startsWith(HEADER_PREFIX)) };
  const body = { records: [record], partition: to.partition };
  await call('POST', `admin/topics/${encodeURIComponent(to.topic)}/records`, body, keyOf(letterName(letter))).catch(
    error => {
      throw [400, 413, 422].includes(error.status) ? new Skip(error.message) : error;
    },
  );
}

const loadPositions = async (group, topic, signal) =>
  fetchPositions(topic, await fetchCommits(group, topic, signal), signal);

// Sends the previewed letters under the lock. It reads the positions again, since another retry may have sent some.
async function retry(call, tell, holder, queue, topic, previewed, signal) {
  const path = `admin/groups/${encodeURIComponent(retryGroupOf(queue.group))}/offsets`;
  const commit = some =>
    call('POST', path, { offsets: some.map(commitOf), ...holder }).catch(error => {
      throw error.status === 409 ? new Refusal('This retry has lost its lock, and has stopped') : error;
    });
  const [positions, bounds] = await Promise.all([loadPositions(queue.group, topic, signal), allPartitions(topic)]);
  const places = new Set(previewed.map(placeOf));
  const letters = (await fetchLetters(queue.group, positions, signal)).letters;

  // A missing permission shows here, before any job is sent.
  for (const position of positions) position.offset = Math.max(position.offset, bounds[position.partition].start);
  await commit(positions);

  const reasons = [];
  const ended = new Set(); // These partitions have reached a letter that the preview lacks.
  let sent = 0;
  for (const letter of letters) {
    const i = positions.findIndex(position => position.partition === letter.partition);
    if (!places.has(placeOf(letter)) && letter.offset >= positions[i].offset) ended.add(i);
    if (!places.has(placeOf(letter)) || ended.has(i)) continue;
    if (signal.aborted) break;

    const skip = await sendJob(call, queue, letter, signal).catch(error => {
      if (!(error instanceof Skip) && error.name !== 'AbortError') throw error;
      return error;
    });
    if (skip?.name === 'AbortError') break;
    if (skip) reasons.push(`${placeOf(letter)}: ${asSentence(skip.message)}`);
    else sent++;
    tell(`Sent ${formatCount(sent)} of ${plural(previewed.length, 'dead job')}.`);

    positions[i] = advance(positions[i], letter.from, letter.offset + 1, !skip);
    await commit([positions[i]]).catch(error => {
      throw skip
        ? error
        : new Refusal(`${asSentence(error.message)} A retry from elsewhere may send the last job once more`);
    });
    keyOf.forget(letterName(letter));
  }

  if (signal.aborted) return { done: `Stopped after ${formatCount(sent)} of ${plural(previewed.length, 'job')}` };
  if (!reasons.length) return { done: `Retried ${plural(sent, 'job')}` };
  throw new Refusal(
    `Kept ${plural(reasons.length, 'dead job')} for a later retry. ${reasons.slice(0, REASONS_SHOWN).join(' ')}`,
  );
}

export const retryDeadJobs = (group, topic) =>
  openChangeDialog(`Retry the dead jobs of ${group}`, 'Retry', {}, async (_, signal) => {
    const source = await identifyTopic(topic, signal);
    const queue = await fetchNamedGroup('admin', group, '', signal);
    const { letters, cut, notes } = await fetchLetters(group, await loadPositions(group, topic, signal), signal);
    const targets = letters.map(letter => destinationOf(queue, letter)?.topic).filter(Boolean);
    const names = [...new Set(targets)].join(', ');
    if (!targets.length) return { says: 'No dead job of this queue’s partitions waits for a retry.' };

    const isOrdered = 'stopped' in queue;
    return {
      verb: isOrdered && 'Retry out of order',
      says: [
        element('b', plural(targets.length, 'job')),
        ' will be appended to ',
        element('b', names),
        ' again, with the same partition, key, value and headers.',
        cut && ' There may be more: retry again afterwards, or use the command.',
      ],
      warning:
        (isOrdered ? 'This breaks the order: each job runs after the later jobs of its key. ' : '') +
        `Every other group, view and link that reads ${names} gets these messages a second time.`,
      more: element(
        'p.soft',
        displayText(`The dead letters stay in ${topic}. The group ${retryGroupOf(group)} records which are retried.`),
      ),
      notes,
      command: ctlCommand('group retry', [group], isOrdered && '--out-of-order'),
      previews: [source, ...(await Promise.all([...new Set(targets)].map(name => identifyTopic(name, signal))))],
      run: (call, tell, closed) =>
        withRetryLock(group, holder => retry(call, tell, holder, queue, topic, letters, closed)),
    };
  });
