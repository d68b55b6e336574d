// Requests that only the later views and the dialogs make.

import { currentView } from './address.js';
import {
  Refusal,
  errorTextOf,
  login,
  loginCount,
  needsLogin,
  pageHeaders,
  requestJson,
  sleep,
  untilVisible,
} from './api.js';

export const fetchPartitions = (topic, query = '') =>
  requestJson(`admin/topics/${encodeURIComponent(topic)}/partitions?partial=true${query}`, null, currentView.signal);

// What a deletion of the topic would do: {messages, bytes}, and `restorable_for_ms` or the sentence `final`.
export const fetchDeletion = topic =>
  requestJson(`admin/topics/${encodeURIComponent(topic)}/deletion?partial=true`, null, currentView.signal);

// Returns NAME.scheduled if that topic exists, and otherwise null.
export async function findScheduleOf(name, signal) {
  const wanted = `${name}.scheduled`;
  const { topics } = await requestJson(
    `_page/topics?partial=true&size=100&filter=${encodeURIComponent(wanted)}`,
    null,
    signal,
  );
  return topics.some(entry => entry.topic === wanted) ? wanted : null;
}

// For `catch`: a refusal with this status gives null.
export const nullOnStatus = status => error => {
  if (error.status !== status) throw error;
  return null;
};

const PROXY_CHANGES_NAME =
  'A proxy changes this name on its way to the node, so a request could reach something else. ' +
  'Let the proxy pass paths on unchanged, as in chronik-http(7), or use chronik-ctl';

// Refuses a path whose names might not arrive as they are. Each probe finds its file only if a proxy takes the escaped
// separator for a real one.
export async function checkPath(path, signal) {
  const [names] = path.split('?');
  if (/\/\.\.?(\/|$)/.test(names)) throw new Refusal('A browser cannot name this in an address. Use the command');

  for (const separator of new Set(names.match(/%(25)*(2F|5C)/gi))) {
    for (const probe of [`_page${separator}release.js`, `_page/x${separator}..${separator}release.js`]) {
      const response = await fetch(probe, { headers: pageHeaders, signal }).catch(() => signal?.throwIfAborted());
      if (response?.ok) throw new Refusal(PROXY_CHANGES_NAME);
      if (![400, 401, 403, 404, 405].includes(response?.status)) throw new Refusal('The node does not answer');
    }
  }
}

// Gets a group from the routes below `area`, and refuses the response for any other group.
export async function fetchNamedGroup(area, name, query, signal) {
  const path = `${area}/groups/${encodeURIComponent(name)}?partial=true${query}`;
  const group = await requestJson(path, null, signal);
  if (group.group !== name) throw new Refusal(PROXY_CHANGES_NAME);
  return group;
}

// Sends a request. Unlike `request`, it never repeats one that may have had an effect.
export async function sendOnce(method, path, body, { signal, accept = 'application/json' } = {}) {
  await checkPath(path, signal);
  for (;;) {
    const countBefore = loginCount;
    const headers = { ...pageHeaders, Accept: accept, 'Content-Type': 'application/json' };
    const response = await fetch(path, { method, body: body && JSON.stringify(body), headers, signal }).catch(error => {
      throw signal?.aborted
        ? error
        : new Refusal('The node does not answer. The request may still have had its effect');
    });
    if (response.ok) return response;
    if (!(await needsLogin(response))) {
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

// Calls `step` every `ms` until the signal aborts. It rests while the tab is hidden or text is selected.
export async function poll(ms, step, signal = currentView.signal) {
  for (;;) {
    await step(signal);
    do await sleep(ms, signal);
    while (!getSelection().isCollapsed); // A redraw would drop the selection.
    await untilVisible();
  }
}
