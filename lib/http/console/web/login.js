// The login form, and the logout. The node keeps the login in a cookie that no script can read.

import { READ_MS, Refusal, errorTextOf, fetchWithin, otherTabs, pageHeaders } from './api.js';
import { byId, element } from './dom.js';
import { loadModule } from './loader.js';
import { CHANGE_MS } from './requests.js';
import { fetchNodeStatus } from './sidebar.js';

const COOKIE_FAILS =
  'The login was right, but its cookie does not work. Allow cookies. ' +
  'For a login with the key behind a load balancer, all nodes need the same admin.api.key.';

const form = byId('login');

// A tab that is older than the node's release may still hold a password.
sessionStorage.removeItem('key');

const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

const reasonOf = async response => capitalize((await errorTextOf(response)) || `the node says ${response.status}`);

const field = (label, attributes) =>
  element('label', label, element('input', { autocapitalize: 'off', spellcheck: 'false', ...attributes }));

// Returns why the login has failed, or '' after a success.
async function tryLogin(name, secret) {
  // A header takes bytes, so the text goes as UTF-8.
  const shown = String.fromCharCode(...new TextEncoder().encode(name ? `${name}:${secret}` : secret.trim()));
  try {
    const response = await fetchWithin(READ_MS, '_page/login', {
      method: 'POST',
      headers: { ...pageHeaders, 'X-API-Key': shown },
    });
    if (!response.ok) return `${await reasonOf(response)}.`;
    const check = await fetchWithin(READ_MS, '_page/node', { headers: pageHeaders });
    if (![401, 403].includes(check.status) && (!check.ok || (await check.json()).login)) return '';
    return COOKIE_FAILS;
  } catch {
    return 'The node does not answer.';
  }
}

function showForm() {
  form.replaceChildren(
    field('Name', { id: 'login-name', name: 'username', autocomplete: 'username' }),
    field('Password, token or key', {
      id: 'login-secret',
      name: 'password',
      type: 'password',
      autocomplete: 'current-password',
      required: '',
    }),
    element('button.main', 'Log in'),
    element('p.problem', { id: 'login-why', role: 'alert' }),
    element(
      'p.soft',
      'A token or the key needs no name. The key is admin.api.key, or the file admin.key in the data directory.',
    ),
  );
  (document.querySelector('dialog[open]') || byId('bar')).append(form);
  form.hidden = false;
  byId('who').hidden = true;
  if (byId('bar').contains(form)) byId('bar').hidden = false;
  byId('login-name').focus();
}

function hideForm() {
  form.replaceChildren();
  form.hidden = true;
  byId('bar').append(form);
  byId('bar').hidden = byId('gone').hidden;
}

async function submit(onSuccess) {
  const [secret, why, send] = [byId('login-secret'), byId('login-why'), form.querySelector('button')];
  why.textContent = '';
  send.disabled = true;
  why.textContent = await tryLogin(byId('login-name').value.trim(), secret.value);
  send.disabled = false;
  if (why.textContent) {
    secret.value = '';
    secret.focus();
  } else {
    otherTabs.postMessage('login');
    onSuccess();
  }
}

// Shows the form until the user has logged in.
export async function askForLogin() {
  showForm();
  await new Promise(done => {
    form.onsubmit = event => {
      event.preventDefault();
      submit(done);
    };
    // A login in another tab counts too, but it must not start a change that waits in a dialog.
    otherTabs.onmessage = event => event.data === 'login' && !form.closest('dialog') && done();
  });
  hideForm();
  fetchNodeStatus().catch(() => {});
}

// Ends the login, and reloads the page so that it shows no data.
export async function logOut() {
  const response = await fetchWithin(CHANGE_MS, '_page/logout', { method: 'POST', headers: pageHeaders }).catch(() => {
    throw new Refusal('The node does not answer, so you are still logged in');
  });
  otherTabs.postMessage('logout');
  if (response.ok) {
    location.reload();
    return;
  }
  const [reason, { openDialog }] = await Promise.all([reasonOf(response), loadModule('dialog')]);
  const { signal } = openDialog('The logout is not complete', element('p', `${reason}.`));
  signal.addEventListener('abort', () => location.reload());
}
