// What the deletion of a topic would remove, and what became of a topic: for deletes, restores and purges.

import { nodeInfo, requestJson } from './api.js';
import { plural, sumOf } from './format.js';
import { identifyTopic, identityPath, previewOf, topicPath } from './previews.js';
import { fetchPartitions, readOnce } from './requests.js';

const GROWS = 'The topic is being written. Messages that still arrive are deleted with it.';
const HIDDEN =
  'Scheduled messages that you may not see can wait for this topic. A new topic of its name would get them.';

// Returns the list of a scheduling topic without its records. It is null for another topic, and has no count if the
// user may not see it or its scheduler does not answer.
async function fetchWaiting(topic, signal) {
  const path = `${topicPath(topic)}/schedule?limit=0`;
  try {
    return { topic, path, waiting: (await readOnce('GET', path, undefined, signal)).waiting };
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    return [400, 404].includes(error.status) ? null : { topic, path };
  }
}

function fateOf(holder, topic, count) {
  if (holder === topic) return `${count === 1 ? 'It is' : 'They are'} deleted with the topic.`;
  return count === 1
    ? 'It stays, and a new topic of this name would get it.'
    : 'They stay, and a new topic of this name would get them.';
}

const waitingText = ({ topic, waiting }, deleted) =>
  waiting === undefined
    ? `It is not known how many scheduled messages wait in ${topic}.`
    : waiting > 0 &&
      `${plural(waiting, 'scheduled message')} ${waiting === 1 ? 'waits' : 'wait'} in ${topic}. ` +
        fateOf(topic, deleted, waiting);

async function countInWords(topic, { messages }) {
  if (messages !== null) return plural(messages, 'message');
  const { partitions } = await fetchPartitions(topic);
  return `at least ${plural(
    sumOf(partitions, partition => partition.end - partition.start),
    'message',
  )}`;
}

// Returns {deletion, messages, sentences, previews}: the response of /deletion, its count in words, the warnings, and
// the facts behind all that. `limit` is the dialog's growthLimiter.
export async function previewDeletion(topic, limit, signal) {
  const [path, detailsPath] = ['/deletion', ''].map(rest => `${topicPath(topic)}${rest}?partial=true`);
  const deletion = await requestJson(path, null, signal);
  const details = await requestJson(detailsPath, null, signal);
  const { schedules } = await requestJson(identityPath(topic), null, signal);
  const holders = [...(schedules ? [topic] : []), ...(details.scheduling_topics || [])];
  const lists = (await Promise.all(holders.map(name => fetchWaiting(name, signal)))).filter(Boolean);

  const own = limit(deletion.id, { end_offset_sum: deletion.end_offset_sum });
  const counted = lists.filter(list => list.waiting !== undefined);
  const limits = counted.map(list => limit(deletion.id + list.topic, { waiting: list.waiting }));
  const restorable = Math.min(deletion.restorable_for_ms, Number.MAX_SAFE_INTEGER);
  return {
    deletion,
    messages: await countInWords(topic, deletion),
    sentences: [
      ...lists.map(list => waitingText(list, topic)),
      !schedules && nodeInfo.limits.topics && HIDDEN,
      [own, ...limits].some(one => one.grows) && GROWS,
    ]
      .filter(Boolean)
      .join(' '),
    previews: [
      {
        ...previewOf(path, deletion, 'id'),
        at_most: own.at_most,
        at_least: deletion.final ? {} : { restorable_for_ms: restorable },
      },
      previewOf(detailsPath, details, 'scheduling_topics'),
      ...counted.map((list, i) => ({ path: list.path, at_most: limits[i].at_most })),
    ],
  };
}

// Returns {isLive, until} for the topic with this id. A deleted one has `until` while it can be restored.
export async function locateTopic(topic, id, signal) {
  if ((await identifyTopic(topic, signal)).same?.id === id) return { isLive: true };

  const path = `admin/deleted-topics?partial=true&topic=${encodeURIComponent(topic)}`;
  const { topics } = await readOnce('GET', path, undefined, signal);
  return { isLive: false, until: topics.find(entry => entry.id === id)?.until_ms };
}
