// Dialogs, and the course of every change: a form, a preview with the command that does the same, and a button.

import { Refusal, pendingLogin, sleep } from './api.js';
import { button, byId, element, showToast, softText, updateChildren } from './dom.js';
import { formatJson } from './editor.js';
import { DAY, HOUR, MINUTE, asSentence } from './format.js';
import { notesOf } from './list.js';
import { showWarningsOf } from './notices.js';
import { copyToClipboard } from './output.js';
import { sendOnce } from './requests.js';
import { navigate } from './router.js';
import { refreshHealth, topicList } from './sidebar.js';
import { displayText } from './values.js';

// "7d" or "10 MB" as a plain number, if the option has such a unit.
export function withoutUnit(name, text) {
  const units = name.endsWith('ms')
    ? {
        ms: 1,
        s: 1000,
        second: 1000,
        m: MINUTE,
        min: MINUTE,
        minute: MINUTE,
        h: HOUR,
        hour: HOUR,
        d: DAY,
        day: DAY,
        w: 7 * DAY,
        week: 7 * DAY,
      }
    : /byte/.test(name)
      ? { kb: 1e3, mb: 1e6, gb: 1e9, tb: 1e12, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40 }
      : null;
  if (!units || /^(-?\d+)?$/.test(text)) return text;
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?) ?([a-z]+)$/.exec(text.toLowerCase()) || [];
  const scaled = number * (units[unit] || units[unit.replace(/s$/, '')]);
  if (isNaN(scaled)) {
    throw new Refusal(`Give a number, or one with a unit: ${units.ms ? '30m, 12h, 7d' : '500 kB, 10 MB, 1 GiB'}`);
  }
  return String(Math.round(scaled));
}

export const CONFIRM_FIELD = { confirm: { label: 'Type the topic’s name to confirm' } };

export const topicNames = () => topicList.topics.map(entry => entry.topic);

// Opens a dialog, and returns {end, signal}. Closing it or leaving the view aborts the signal.
export function openDialog(title, ...children) {
  const closed = new AbortController();
  const { signal } = closed;
  const end = () => {
    closed.abort();
    if (box.contains(byId('login'))) {
      byId('bar').append(byId('login'));
      byId('bar').hidden = false;
    }
    box.close();
    box.remove();
  };
  const box = element(
    'dialog',
    { 'aria-label': title, close: end },
    element(
      'div.tools',
      element('h2', displayText(title)),
      element('button', { type: 'button', 'aria-label': 'Close', click: end }, '✕'),
    ),
    children,
  );
  document.querySelector('dialog')?.close();
  addEventListener('hashchange', end, { signal });
  document.body.appendChild(box).showModal();
  if (pendingLogin) box.append(byId('login'));
  (box.querySelector('input') || box.querySelector('select, textarea, .more a'))?.focus();
  return { end, signal };
}

// A field is {label, value, hint, type, min, step}, with `choices` for a menu, `suggest` for completions, or `rows`
// for a long text. With `json` that is an editor, which grows with its lines and has a button that lays out JSON.
function formField(name, { label, value = '', hint, type, min, step, choices, suggest, rows, json }) {
  const common = {
    name,
    placeholder: hint,
    spellcheck: 'false',
    autocapitalize: 'off',
    autocomplete: type === 'password' ? 'new-password' : 'off',
  };
  const input = choices
    ? element(
        'select',
        { name },
        (Array.isArray(choices) ? choices.map(choice => [choice, choice]) : Object.entries(choices)).map(
          ([option, text]) => element('option', { value: option, selected: option === value }, text),
        ),
      )
    : rows
      ? element('textarea.mono', { ...common, rows }, value)
      : element('input', { ...common, type, min, step, value, list: suggest && `for-${name}` });
  const labelled = element(
    rows ? 'label.long' : 'label',
    softText(label),
    input,
    suggest &&
      element(
        'datalist',
        { id: `for-${name}` },
        suggest.map(option => element('option', { value: option })),
      ),
  );
  return json ? element('div.long.editor', labelled, formatButton(input, label)) : labelled;
}

function formatButton(input, label) {
  const format = () => {
    input.value = formatJson(input.value);
    input.dispatchEvent(new Event('input', { bubbles: true }));
    input.focus();
  };
  const control = Object.assign(button('Format', format, '.plain'), { ariaLabel: `Format the ${label.toLowerCase()}` });
  const offer = () => (control.hidden = formatJson(input.value) === input.value);
  input.addEventListener('input', offer);
  offer();
  return control;
}

export const formFields = fields =>
  element(
    'div.fields',
    Object.entries(fields).map(([name, field]) => field && formField(name, field)),
  );

export const formValues = form =>
  Object.fromEntries(
    [...form.querySelectorAll('[name]')].map(input => [
      input.name,
      input.type === 'text' ? input.value.trim() : input.value,
    ]),
  );

// plan(values, signal) changes nothing. It gives {says, more, warning, notes, command, run, done, next}:
// - Without `run` the button stays off. With `waits` it does too, and the plan is made again every second.
// - run(call, tell) makes exactly the previewed change, through `call`. `next` is the address afterwards; false: the
// view stays as it is. If the node's answer decides `done` and `next`, then `run` returns them.
export function openChangeDialog(title, verb, fields, plan, danger) {
  let current;
  let planning = new AbortController();
  const preview = element('div.preview', { role: 'status' });
  const problem = element('p.problem', { role: 'alert' });
  // An editor can push the preview off the screen, so there the warning stands beside the button.
  const footWarning =
    Object.values(fields).some(field => field?.json) && element('p.warn', { role: 'status', hidden: '' });
  const showFootWarning = text =>
    footWarning && Object.assign(footWarning, { hidden: !text }).replaceChildren(text || '');
  const submit = element(danger ? 'button.main.danger' : 'button.main', verb);
  const controls = element('fieldset', formFields(fields));
  const complain = error => {
    if (error.name !== 'AbortError') problem.textContent = asSentence(error.message);
  };
  const replan = async ms => {
    planning.abort();
    const { signal: planSignal } = (planning = new AbortController());
    submit.disabled = true;
    try {
      await sleep(ms, planSignal);
      const planned = await plan(formValues(controls), planSignal);
      if (planSignal.aborted) return;
      problem.textContent = '';
      updateChildren(
        preview,
        element('p', planned.says),
        !footWarning && (planned.waits || planned.warning) && element('p.warn', planned.waits || planned.warning),
        notesOf(planned),
        planned.more,
        planned.command && [
          element(
            'h3',
            'The same on the command line',
            button(
              'Copy',
              event =>
                copyToClipboard(planned.command, 'the command').then(() => {
                  event.target.textContent = 'Copied';
                }),
              '.plain',
            ),
          ),
          element('pre.command', displayText(planned.command)),
        ],
      );
      showFootWarning(planned.warning);
      current = planned;
      submit.disabled = !planned.run || !!planned.waits;
      if (planned.waits) replan(1000);
    } catch (error) {
      if (planSignal.aborted) return;
      updateChildren(preview);
      showFootWarning('');
      complain(error);
    }
  };
  const carryOut = async () => {
    submit.disabled = controls.disabled = true;
    problem.textContent = '';
    try {
      const result = await current.run(
        (method, path, body) => sendOnce(method, path, body, { signal }).then(showWarningsOf),
        text => updateChildren(preview, element('p', text)),
      );
      end();
      const { done, next } = { ...current, ...result };
      showToast(done);
      if (next !== false) navigate(next || location.hash || '#');
      refreshHealth().catch(() => {});
    } catch (error) {
      complain(error);
      submit.disabled = controls.disabled = false;
    }
  };
  const { end, signal } = openDialog(
    title,
    element(
      'form',
      {
        input: () => replan(200),
        submit: event => {
          event.preventDefault();
          if (!submit.disabled) carryOut();
        },
      },
      controls,
      preview,
      element(
        'div.foot',
        footWarning,
        problem,
        element(
          'span.end',
          button('Cancel', () => end()),
          submit,
        ),
      ),
    ),
  );
  signal.addEventListener('abort', () => planning.abort());
  replan(0);
}
