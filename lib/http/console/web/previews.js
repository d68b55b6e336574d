// The facts behind a dialog's preview. Its change names them in the header Chronik-Preview, and the node refuses it if
// one has changed for the worse. A preview is {path, status, same, at_most, at_least}; see chronik-http-reference(7).

import { requestJson } from './api.js';
import { nullOnStatus, readOnce } from './requests.js';

export const topicPath = topic => `admin/topics/${encodeURIComponent(topic)}`;

export const identityPath = topic => `_page/identity/${encodeURIComponent(topic)}`;

// The preview of a response, whose named members must stay the same. Null stands for the status 404.
export const previewOf = (path, response, ...names) =>
  response
    ? { path, same: Object.fromEntries(names.map(name => [name, response[name] ?? null])) }
    : { path, status: 404 };

// Returns the response, which is null for a 404, and its preview.
export async function fetchPreview(path, names, signal) {
  const response = await requestJson(path, null, signal).catch(nullOnStatus(404));
  return [response, previewOf(path, response, ...names)];
}

export const topicWithId = (topic, id) => previewOf(identityPath(topic), { id }, 'id');

// The preview of the topic that has the name now, or of its absence.
export async function identifyTopic(topic, signal) {
  const response = await readOnce('GET', identityPath(topic), undefined, signal).catch(nullOnStatus(404));
  return previewOf(identityPath(topic), response, 'id');
}

// Returns {warning, previews}: the scheduled messages that get delivered once a topic has this name. `id` is that of a
// deleted topic that is being restored.
export async function previewDeliveries(topic, id, signal) {
  const path = `_page/schedules/${encodeURIComponent(topic)}`;
  const found = await readOnce('GET', path, undefined, signal).catch(nullOnStatus(403));
  if (!found) return { warning: '', previews: [] };

  const holders = found.deleted_ids.includes(id) ? 'this scheduling topic' : found.scheduling_topics.join(', ');
  return {
    warning: holders && `Any scheduled messages that wait in ${holders} are then delivered, the overdue ones at once.`,
    previews: [previewOf(path, found, 'scheduling_topics')],
  };
}

// The preview of some options in a response of /options.
export const optionsPreview = (topic, options, isShown) => ({
  path: `${topicPath(topic)}/options`,
  same: {
    options: options.map(({ name, value, default: usual }) => (isShown(name) ? { name, value, default: usual } : {})),
  },
});

// Returns limit(subject, figures), for one dialog. That gives {at_most, grows}: each known figure is a limit, unless it
// has grown since the dialog first showed it. A busy topic would pass every limit, so its preview says that it grows.
// Messages are limited by a sum of offsets, since a trim can hide new ones in a count.
export function growthLimiter() {
  const first = new Map();
  return (subject, figures) => {
    const known = Object.entries(figures).filter(([, figure]) => typeof figure === 'number');
    const steady = known.filter(([name, figure]) => {
      const key = `${subject} ${name}`;
      if (!first.has(key)) first.set(key, figure);
      return figure <= first.get(key);
    });
    return { at_most: Object.fromEntries(steady), grows: steady.length < known.length };
  };
}
