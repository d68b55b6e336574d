// Sends requests to the node. It asks for a login when the node wants one, and retries while the node is away.

import { currentView } from './address.js';
import { byId } from './dom.js';
import { formatTime } from './format.js';
import { loadModule } from './loader.js';

// The latest response of /_page/node.
export let nodeInfo = { host: '', port: 9092, paused: [] };

export const refreshNodeInfo = async signal => (nodeInfo = await requestJson('_page/node', null, signal));

export const brokerAddress = () => `${nodeInfo.host || location.hostname}:${nodeInfo.port}`;

// The node accepts its cookie only with the first header. The second keeps the browser's own login dialog closed.
export const pageHeaders = { 'X-Chronik-Page': location.pathname, 'X-API-Key': '' };

export let loginCount = 0;

// While the login form is open, this promise waits for a login.
export let pendingLogin = null;

// Tells the page's other tabs of a login or a logout. After a logout they drop the data that they show.
export const otherTabs = new BroadcastChannel(location.pathname);
otherTabs.addEventListener('message', event => event.data === 'logout' && location.reload());

let lastResponseTime = Date.now();
let failures = 0;

// Asks for a login, unless there was one since the refused request began. All callers wait for the same form.
export function login(countBefore) {
  if (loginCount !== countBefore) return null;
  pendingLogin ||= loadModule('login')
    .then(module => module.askForLogin())
    .then(() => loginCount++)
    .finally(() => (pendingLogin = null));
  return pendingLogin;
}

// Says that the node is away and when the next try is. With 0 seconds it hides the notice.
function showOutage(seconds, cause) {
  byId('gone').textContent = seconds
    ? (cause
        ? `No data: ${cause}`
        : `The node has not answered since ${formatTime(lastResponseTime, 1000)}: the page shows data from then`) +
      `. The next try is in ${seconds} s.`
    : '';
  byId('gone').hidden = !seconds;
  document.body.classList.toggle('away', !!seconds);
  byId('bar').hidden = !seconds && byId('login').hidden;
}

// An expected failure, whose message is for the user.
export class Refusal extends Error {}

export const errorTextOf = response =>
  response
    .json()
    .then(body => body.message || body.error.reason || body.error)
    .catch(() => '');

// Like fetch, but it fails unless the response begins within `ms`. A hung node keeps its connections open.
export async function fetchWithin(ms, path, options = {}) {
  options.signal?.throwIfAborted();
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), ms);
  const abort = () => limit.abort(options.signal.reason);
  // The listener outlasts the body's download, but does not stay with a view that polls for days.
  options.signal?.addEventListener('abort', abort, { signal: AbortSignal.timeout(10 * ms) });
  return fetch(path, { ...options, signal: limit.signal }).finally(() => clearTimeout(timer));
}

export const READ_MS = 8000;

// A node without users gives 403 to a client behind a proxy, until it shows the key.
export const needsLogin = async ({ status }) =>
  status === 401 ||
  (status === 403 && (await fetchWithin(READ_MS, '_page/node', { headers: pageHeaders })).status === 403);

// Sends a GET, or a POST of `body`, and repeats it while the node is busy or away. It is for requests that only read.
export async function request(path, body, signal) {
  for (let waitSeconds = 1; ; waitSeconds = Math.min(2 * waitSeconds, 30)) {
    const countBefore = loginCount;
    const headers = pageHeaders;
    // A search may take long, and a slow node gets more time with each try.
    const ms = (body ? 8 : 1) * READ_MS * Math.ceil(waitSeconds);
    const method = body ? 'POST' : 'GET';
    const response = await fetchWithin(ms, path, { method, body, headers, signal }).catch(error => {
      if (signal && signal.aborted) throw error;
    });
    if (response && ![429, 502, 503, 504].includes(response.status)) {
      lastResponseTime = Date.now();
      if (failures) showOutage((failures = 0));
      if (response.ok) return response;
      const text = await errorTextOf(response);
      if (!(await needsLogin(response))) {
        throw Object.assign(new Refusal(text || `the node says ${response.status}`), { status: response.status });
      }
      await login(countBefore);
      waitSeconds = 0.5;
      continue;
    }
    // A node that is busy only once is not reported.
    if (!response || ++failures > 1) showOutage((failures = waitSeconds), response && (await errorTextOf(response)));
    await sleep(waitSeconds * 1000, signal);
  }
}

// Like `request`, with JSON both ways. JavaScript would round the large number in a hit's `sort`, so it stays a string
// until it is sent back as `search_after`.
export async function requestJson(path, body, signal) {
  const text = await (
    await request(path, body && JSON.stringify(body).replace(/("search_after":\[)"#(-?\d+)"/, '$1$2'), signal)
  ).text();
  return JSON.parse(text.replace(/"sort":\[(-?\d+),/g, '"sort":["#$1",'));
}

// A topic in the paths of searches. The comma keeps a name such as _all or _page from its other meaning.
export const indexOf = topic => encodeURIComponent(topic).replace(/^(_.*|admin|registry)$/, '$&,');

export const search = (topic, body, signal = currentView.signal) =>
  requestJson(`${topic && indexOf(topic) + '/'}_search`, body, signal);

export const sleep = (ms, signal = new AbortController().signal) =>
  new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener('abort', abort);
    setTimeout(() => {
      signal.removeEventListener('abort', abort);
      resolve();
    }, ms);
  });

export const untilVisible = () =>
  document.hidden &&
  new Promise(done => document.addEventListener('visibilitychange', done, { once: true })).then(untilVisible);
