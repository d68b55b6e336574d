// Shows the view and the message that the address names.

import { address, currentView, linkWith, readAddress, restartView } from './address.js';
import { Refusal, nodeInfo, refreshNodeInfo, requestJson } from './api.js';
import {
  button,
  byId,
  card,
  element,
  listPane,
  mainArea,
  messagePane,
  searchField,
  softText,
  updateChildren,
} from './dom.js';
import { asSentence } from './format.js';
import {
  listing,
  live,
  loadEarlier,
  pauseLive,
  searchFurther,
  setListing,
  showLiveStatus,
  startListing,
} from './list.js';
import { actionButton, loadModule, needing } from './loader.js';
import { refreshHealth, refreshTopics, showNotices } from './sidebar.js';
import { displayText } from './values.js';

export const navigate = hash => {
  if ((location.hash || '#') === hash) route(true);
  else location.hash = hash;
};

// Replaces the view with the error, unless the view was merely left.
export function showFailure(error) {
  if (error.name === 'AbortError') return;
  if (!(error instanceof Refusal)) console.error(error);
  showPage(
    card(
      error instanceof Refusal ? asSentence(error.message) : 'Something went wrong on this page.',
      button('Try again', () => route(true), '.main'),
    ),
  );
}

export const topicHeader = topic =>
  element(
    'div.head',
    element('h2', topic),
    element('a', { href: '#?in=' + encodeURIComponent(topic), 'aria-current': !address.view }, 'Messages'),
    element('a', { href: '#topic/' + encodeURIComponent(topic), 'aria-current': !!address.view }, 'Details'),
    needing(
      'WRITE',
      { topic },
      actionButton('Send a message', 'produce', module => module.composeMessage(topic)),
    ),
  );

// The module filters.js, which is loaded with the first filter.
let filterView = null;

// Fills the middle column.
export const showPage = (...children) =>
  updateChildren(
    listPane,
    !address.view && /^[\w.-]+$/.test(address.topic) && topicHeader(address.topic),
    listing && listing.reading && element('p.soft.reading', 'Read as: ', element('bdi', displayText(listing.reading))),
    !address.view && filterView?.filterLinks(),
    children,
  );

// The module of each view. It exports `views`, which has a function for each of these names.
const VIEW_MODULES = {
  groups: 'group',
  group: 'group',
  topic: 'topic',
  overview: 'topics',
  deleted: 'topics',
  node: 'node',
  connections: 'connections',
  users: 'users',
  links: 'links',
  schemas: 'schemas',
  schema: 'schemas',
  sql: 'sql',
  keys: 'keys',
  compare: 'compare',
};

let listScrollTop = 0;
let shownIdentity = null;
let startsLive = false;

// Its signal aborts when the open message is closed or replaced.
export let openedMessage = new AbortController();

// The addresses to which the keys [ and ] lead. message.js fills them in.
export let neighborLinks = {};

// Shows the message at `place` beside the list. An empty place closes it.
export async function openMessage(place, bytes) {
  openedMessage.abort();
  const signal = (openedMessage = new AbortController()).signal;
  const wasOpen = mainArea.classList.contains('open');
  if (place && !wasOpen) listScrollTop = listPane.scrollTop;
  for (const anchor of listPane.querySelectorAll('[data-place]')) {
    anchor.setAttribute('aria-current', anchor.dataset.place === place);
  }
  mainArea.classList.toggle('open', !!place);
  messagePane.hidden = !place;
  neighborLinks = {};
  if (!place && wasOpen) listPane.scrollTop = listScrollTop;
  if (!place) return messagePane.replaceChildren();
  // The buttons of the previous message must not be pressed while the next one loads.
  for (const old of messagePane.children) old.inert = true;
  pauseLive('opened a message');
  const module = await loadModule('message');
  await module.showMessage(place, signal, bytes);
}

async function startView(follows) {
  const { signal } = currentView;
  const name = address.view;
  if (Object.hasOwn(VIEW_MODULES, name)) {
    // The views word their facts by the user's limits.
    const [{ views }] = await Promise.all([loadModule(VIEW_MODULES[name]), nodeInfo.limits || refreshNodeInfo(signal)]);
    return signal.aborted || views[name](...address.args);
  }
  if (address.filters.length) filterView = await loadModule('filters');
  const empty = !address.q && !address.topic && !(await requestJson('_page/topics?size=0', null, signal)).found;
  const liveView = (empty || follows) && (await loadModule('live'));
  if (signal.aborted) return;
  if (empty) return liveView.showWelcome();
  const results = startListing();
  setTimeout(() => {
    if (results === listing && !results.hits.length && !listPane.firstChild) showPage(softText('Looking …'));
  }, 300);
  live.on = follows;
  showLiveStatus();
  if (follows) return liveView.followLive(results);
  const listsAll = !address.q && !address.from && !address.old && !address.filters.length;
  return address.topic && listsAll ? loadEarlier(results) : searchFurther(results);
}

// Two addresses with the same identity show the same view, perhaps with different messages open.
const viewIdentity = () => JSON.stringify({ ...address, args: address.view && address.args, place: 0 });

// Lets the running view stand for the address, after the view itself has changed it.
export function keepView() {
  shownIdentity = viewIdentity();
}

// Makes the next change of the address start its view again.
export function invalidateView() {
  shownIdentity = null;
}

export function goLive() {
  startsLive = true;
  navigate(linkWith({}));
}

// Brings the page in line with the address. With `force` the view starts again even if it is the same.
export function route(force, follows) {
  readAddress();
  const topicsOnly = address.view === 'topics';
  const identity = viewIdentity();
  document.body.classList.toggle('topics', topicsOnly);
  byId('to-topics').href = topicsOnly ? linkWith({}) : '#topics' + linkWith({}).slice(1);
  if (topicsOnly) return;
  if (force === true || identity !== shownIdentity) {
    shownIdentity = identity;
    restartView();
    setListing(null);
    Object.assign(live, { on: false, paused: '', missed: 0, text: '' });
    showLiveStatus();
    searchField.value = address.q;
    document.title = `${address.q || address.topic || address.args.join(' ') || address.view || 'Messages'} – Chronik`;
    listPane.replaceChildren();
    showNotices();
    for (const anchor of byId('views').children) {
      anchor.ariaCurrent = VIEW_MODULES[anchor.hash.slice(1)] === VIEW_MODULES[address.view];
    }
    startView(follows === true || startsLive).catch(showFailure);
    startsLive = false;
    refreshTopics().catch(() => {});
    if (address.view.startsWith('group')) refreshHealth().catch(() => {});
  }
  openMessage(address.place).catch(showFailure);
}
