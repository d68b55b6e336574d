// The entry point: connects the keyboard and the controls of index.html, and shows the first view.

import { address, linkWith } from './address.js';
import { byId, listPane, messagePane, searchField } from './dom.js';
import { toggleLive } from './list.js';
import { loadModule, withModule } from './loader.js';
import { navigate, neighborLinks, route, showFailure } from './router.js';
import { watchSidebar } from './sidebar.js';

function onKeyDown(event) {
  if (event.ctrlKey || event.altKey || event.metaKey || event.isComposing || document.querySelector('dialog')) return;
  const typing = event.target.matches('input:not([type=checkbox]), textarea, select');
  const menu = messagePane.querySelector('details[open]');
  if (event.key === 'Escape') {
    if (menu) menu.open = false;
    else if (typing) listPane.focus();
    else if (address.place) navigate(linkWith({}));
  }
  if (typing || localStorage.getItem('letters')) return;
  const links = [...listPane.querySelectorAll('.rows a')];
  const current = links.findIndex(anchor => anchor.matches(address.place ? '[aria-current=true]' : ':focus'));
  const step = anchor => {
    if (anchor) anchor.focus();
    if (anchor && address.place) location.replace(anchor.hash);
  };
  const jump = hash => hash && navigate(hash);
  const shortcut = {
    '/': () => searchField.select(),
    j: () => step(links[current + 1]),
    k: () => step(links[current - 1]),
    l: toggleLive,
    '?': () => navigate('#keys'),
    '[': () => jump(neighborLinks['[']),
    ']': () => jump(neighborLinks[']']),
    m: () => messagePane.focus(),
    y: () => address.place && withModule('message', module => module.copyLink(address.place))(),
    x: () => address.place && messagePane.querySelector('.compare').click(),
  }[event.key];
  if (!shortcut) return;
  event.preventDefault();
  shortcut();
}

function onSubmitSearch(event) {
  event.preventDefault();
  const text = searchField.value.trim();
  const pasted = /^https?:\/\/\S+?(#\/\S+)$/.exec(text);
  const place = /^[\w.-]+\/\d+\/\d+$/.test(text) && text;
  listPane.focus();
  navigate(pasted ? pasted[1] : linkWith({ place: place || '', q: place ? '' : text, from: 0, to: 0 }));
}

byId('ask').addEventListener('submit', onSubmitSearch);

byId('new').addEventListener(
  'click',
  withModule('topic_actions', module => module.createTopic()),
);

byId('narrow').addEventListener(
  'click',
  withModule('narrow', module => module.narrowList()),
);

byId('logout').addEventListener(
  'click',
  withModule('login', module => module.logOut()),
);

byId('live').addEventListener('click', toggleLive);

// Typing works without the names, so a failure is ignored.
searchField.addEventListener('input', () =>
  loadModule('names')
    .then(module => module.completeFieldName())
    .catch(() => {}),
);

document.addEventListener('keydown', onKeyDown);
addEventListener('hashchange', route);
route();
watchSidebar().catch(showFailure);
