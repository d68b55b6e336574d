// Requests that only the later views and the dialogs make.

import { currentView } from './address.js';
import { Refusal, errorTextOf, login, loginCount, pageHeaders, requestJson } from './api.js';

export const fetchPartitions = (topic, query = '') =>
  requestJson(`admin/topics/${encodeURIComponent(topic)}/partitions?partial=true${query}`, null, currentView.signal);

// What a deletion of the topic would do: {messages, bytes}, and `restorable_for_ms` or the sentence `final`.
export const fetchDeletion = topic =>
  requestJson(`admin/topics/${encodeURIComponent(topic)}/deletion?partial=true`, null, currentView.signal);

// For `catch`: a refusal with this status gives null.
export const nullOnStatus = status => error => {
  if (error.status !== status) throw error;
  return null;
};

// Sends a request. Unlike `request`, it never repeats one that may have had an effect.
export async function sendOnce(method, path, body, { signal, accept = 'application/json' } = {}) {
  if (/\/\.\.?(\/|$)/.test(path)) throw new Refusal('A browser cannot name this in an address. Use the command');
  for (;;) {
    const countBefore = loginCount;
    const headers = { ...pageHeaders, Accept: accept, 'Content-Type': 'application/json' };
    const response = await fetch(path, { method, body: body && JSON.stringify(body), headers, signal }).catch(error => {
      throw signal?.aborted
        ? error
        : new Refusal('The node does not answer. The request may still have had its effect');
    });
    if (response.ok) return response;
    if (response.status !== 401) {
      const doubt = response.status >= 500 ? '. The request may still have had its effect' : '';
      throw Object.assign(new Refusal((await errorTextOf(response)) || `The node says ${response.status}${doubt}`), {
        status: response.status,
      });
    }
    await login(countBefore);
    signal?.throwIfAborted();
  }
}

// For a preview that must be whole.
export function refuseIfMissing(topic, { missing }) {
  if (missing) throw new Refusal(`Partition ${missing[0].partition} of ${topic} is missing: ${missing[0].reason}`);
}

// All partitions, or a refusal.
export async function allPartitions(topic, at) {
  const answer = await fetchPartitions(topic, at === undefined ? '' : `&at=${Math.max(0, Math.floor(at))}`);
  refuseIfMissing(topic, answer);
  return answer.partitions;
}
