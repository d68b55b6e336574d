// Loads the modules that the first view does not need, on their first use.

import { currentView } from './address.js';
import { READ_MS, Refusal, fetchWithin, loginCount, nodeInfo, requestJson } from './api.js';
import { button, element, showToast } from './dom.js';
import { RELEASE } from './release.js';
import { showFailure } from './router.js';

const loads = new Map();

// Shares one load among all callers. After a failure the next call tries again.
function loadOnce(name, begin) {
  if (!loads.has(name)) {
    loads.set(
      name,
      begin().catch(error => {
        loads.delete(name);
        throw error;
      }),
    );
  }
  return loads.get(name);
}

const noAnswer = () => new Refusal('The node does not answer');

const loadStyles = () =>
  new Promise((resolve, reject) => {
    document.head.append(
      element('link', { rel: 'stylesheet', href: '_page/parts.css', load: resolve, error: () => reject(noAnswer()) }),
    );
  });

// A browser never repeats a failed import, and a tab may outlive an upgrade. So a plain request first checks that the
// node answers and still serves this release.
async function importModule(name) {
  const response = await fetchWithin(READ_MS, '_page/release.js', { cache: 'no-store' }).catch(() => null);
  if (!response || (!response.ok && response.status !== 404)) throw noAnswer();
  if (!(await response.text()).includes(RELEASE)) {
    throw new Refusal('The node runs another release now. Reload the page');
  }
  return import(`./${name}.js`).catch(error => {
    throw error instanceof TypeError ? new Refusal('A part of the page did not arrive. Reload the page') : error;
  });
}

// Returns the exports of NAME.js, once the styles of the later views are there too.
export async function loadModule(name) {
  const [module] = await Promise.all([loadOnce(name, () => importModule(name)), loadOnce('parts.css', loadStyles)]);
  return module;
}

// Returns a listener that loads a module and passes it to `run`.
export const withModule = (name, run) => () =>
  loadModule(name)
    .then(run)
    .catch(error => (error instanceof Refusal ? showToast(error.message) : showFailure(error)));

// Returns {may, ready} for {topic}, for {group}, or with {} for the cluster. An empty name stands for at least one.
// `may` lists the user's rights once the promise `ready` is fulfilled. Each view asks the node once.
export function rightsOn(resource) {
  const query = Object.entries(resource).map(([kind, name]) => `${kind}=${encodeURIComponent(name)}`);
  const rights = ((currentView.rights ||= {})[loginCount + query] ||= {});
  rights.ready ||= requestJson('_page/rights?' + query).then(
    ({ may }) => (rights.may = may),
    () => {},
  );
  return rights;
}

// Returns the control, hidden unless the user has the right on the resource.
export function needing(right, resource, control) {
  if (nodeInfo.limits?.any === false) return control;
  const rights = rightsOn(resource);
  const show = () => (control.hidden = !rights.may?.includes(right));
  show();
  rights.ready.then(show);
  return control;
}

// Makes a button that leads to a change. A read-only page hides it.
export const actionButton = (text, name, run, kind = '') => button(text, withModule(name, run), '.act' + kind);
