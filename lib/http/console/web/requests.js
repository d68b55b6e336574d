// Requests that only the later views and the dialogs make.

import { currentView } from './address.js';
import {
  READ_MS,
  Refusal,
  errorTextOf,
  fetchWithin,
  login,
  loginCount,
  needsLogin,
  pageHeaders,
  requestJson,
  sleep,
  untilVisible,
} from './api.js';

// The node itself gives a change 30 s.
export const CHANGE_MS = 45000;

// The node has not answered, so a later try may succeed.
export class NoAnswer extends Refusal {}

export const fetchPartitions = (topic, query = '') =>
  requestJson(`admin/topics/${encodeURIComponent(topic)}/partitions?partial=true${query}`, null, currentView.signal);

// Returns the topics that schedule messages for this one, as far as the user may see them.
export async function fetchSchedulingTopics(topic, signal) {
  const details = await requestJson(`admin/topics/${encodeURIComponent(topic)}?partial=true`, null, signal)
    .catch(nullOnStatus(403))
    .catch(nullOnStatus(404));
  return details?.scheduling_topics ?? [];
}

// For `catch`: a refusal with this status gives null.
export const nullOnStatus = status => error => {
  if (error.status !== status) throw error;
  return null;
};

const BROWSER_CHANGES_NAME = 'A browser cannot name this in an address. Use the command line';

const PROXY_CHANGES_NAME =
  'A proxy changes this name on its way to the node, so a request could reach something else. ' +
  'Let the proxy pass paths on unchanged, as in chronik-http(7), or use chronik-ctl';

// Refuses a path whose names might not arrive as they are. Each probe finds its file only if a proxy takes the escaped
// separator for a real one.
export async function checkPath(path, signal) {
  const [names] = path.split('?');
  if (/\/\.\.?(\/|$)/.test(names)) throw new Refusal(BROWSER_CHANGES_NAME);

  for (const separator of new Set(names.match(/%(25)*(2F|5C)/gi))) {
    for (const probe of [`_page${separator}release.js`, `_page/x${separator}..${separator}release.js`]) {
      const response = await fetchWithin(READ_MS, probe, { headers: pageHeaders, signal }).catch(() =>
        signal?.throwIfAborted(),
      );
      if (response?.ok) throw new Refusal(PROXY_CHANGES_NAME);
      if (![400, 401, 403, 404, 405].includes(response?.status)) throw new NoAnswer('The node does not answer');
    }
  }
}

// Gets a group from the routes below `area`, and refuses the response for any other group.
export async function fetchNamedGroup(area, name, query, signal) {
  const isFolded = /^\.\.?$/.test(name);
  if (isFolded && area !== '_page') throw new Refusal(BROWSER_CHANGES_NAME);

  const path = isFolded ? `_page/group?group=${name}&` : `${area}/groups/${encodeURIComponent(name)}?`;
  const group = await requestJson(`${path}partial=true${query}`, null, signal);
  if (group.group !== name) throw new Refusal(PROXY_CHANGES_NAME);
  return group;
}

const DOUBT = '. The request may still have had its effect';

// Sends a request. Unlike `request`, it never repeats one that may have had an effect.
// - `signal` aborts it. `unwanted` only keeps it from being sent after a login.
// - With `reads`, a failure leaves no doubt. `ms` limits the wait for the response.
export async function sendOnce(method, path, body, options = {}) {
  const { signal, unwanted = signal, reads, ms = reads ? READ_MS : CHANGE_MS } = options;
  const doubt = reads ? '' : DOUBT;
  await checkPath(path, signal);
  for (;;) {
    const countBefore = loginCount;
    const headers = {
      ...pageHeaders,
      Accept: 'application/json',
      'Content-Type': 'application/json',
      ...options.headers,
    };
    const init = { method, body: body && JSON.stringify(body), headers, signal };
    const response = await fetchWithin(ms, path, init).catch(error => {
      throw signal?.aborted ? error : new NoAnswer(`The node does not answer${doubt}`);
    });
    if (response.ok) return response;

    const { status } = response;
    if (!(await needsLogin(response))) {
      const text = (await errorTextOf(response)) || `The node says ${status}${status >= 500 ? doubt : ''}`;
      throw Object.assign(new (status >= 500 ? NoAnswer : Refusal)(text), { status });
    }
    await login(countBefore);
    unwanted?.throwIfAborted();
  }
}

// Returns the JSON of a request that changes nothing. Unlike `requestJson`, it fails while the node is away.
export const readOnce = async (method, path, body, signal) =>
  (await sendOnce(method, path, body, { signal, reads: true })).json();

// Returns keyOf(text), which gives equal texts the same Idempotency-Key until keyOf.forget(text).
export function idempotencyKeys() {
  const keys = new Map();
  const keyOf = text => {
    if (!keys.has(text)) keys.set(text, crypto.getRandomValues(new Uint32Array(4)).join('-'));
    return { 'Idempotency-Key': keys.get(text) };
  };
  return Object.assign(keyOf, { forget: text => keys.delete(text) });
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
