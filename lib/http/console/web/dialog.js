// Dialogs, and the course of every change: a form, a preview with the command that does the same, and a button.

import { Refusal, pendingLogin, sleep } from './api.js';
import { button, byId, element, showToast, softText, updateChildren } from './dom.js';
import { formatJson } from './editor.js';
import { DAY, HOUR, MINUTE, asSentence } from './format.js';
import { notesOf } from './list.js';
import { addNotice, showWarningsOf } from './notices.js';
import { copyToClipboard } from './output.js';
import { NoAnswer, sendOnce } from './requests.js';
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
  if (units.ms && /\d ?M$/.test(text)) throw new Refusal('M may mean minutes or months. Write 6min, or 180d');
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
// An `optional` field is hidden until a plan offers it.
function formField(name, { label, value = '', hint, type, min, step, choices, suggest, rows, json, optional }) {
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
    { hidden: optional && '', 'data-optional': optional && name },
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

const ARMING_MS = 500; // The second tap of a double tap must not confirm.
const REPLAN_MS = 1000;
const OUT_OF_DATE = 'This has changed since the preview, so the node has refused. Check the new preview.';
const EARLIER_TRY = 'Your earlier try may have made this change already.';
const REPLACED = 'This has changed since the preview: another one has its name now. Check the new preview.';

const commandPart = command => [
  element(
    'h3',
    'The same on the command line',
    button(
      'Copy',
      event =>
        copyToClipboard(command, 'the command').then(() => {
          event.target.textContent = 'Copied';
        }),
      '.plain',
    ),
  ),
  element('pre.command', displayText(command)),
];

const setText = (target, text) => Object.assign(target, { hidden: !text }).replaceChildren(text || '');

// A header takes only ASCII, and the node knows no prefix of a proxy.
const previewHeader = (previews = []) =>
  previews.length > 0 && {
    'Chronik-Preview': JSON.stringify(previews.map(one => ({ ...one, path: '/' + one.path }))).replace(
      /[^ -~]/g,
      character => '\\u' + character.charCodeAt(0).toString(16).padStart(4, '0'),
    ),
  };

// Returns whether a subject has another id than in an earlier plan, and notes the ids. A schema's id is that of one
// version, so a further version replaces nothing.
function notesReplacement(ids, previews = []) {
  const named = previews
    .filter(one => one.same?.id !== undefined)
    .map(({ path, same }) => [`${path} ${same.version}`, same.id]);
  const isReplaced = named.some(([subject, id]) => ids.has(subject) && ids.get(subject) !== id);
  for (const [subject, id] of named) ids.set(subject, id);
  return isReplaced;
}

const isRefused = error => error instanceof Refusal && !(error instanceof NoAnswer);

// Returns {done, next} if the node shows that the change of this plan has happened.
async function outcomeOf(unanswered, signal) {
  const found = await unanswered?.findOutcome?.(signal);
  return found && { ...unanswered, ...found };
}

// Runs a plan. A request that is sent cannot be called back, so closing the dialog aborts none. A notice then shows
// that the change runs, and its outcome. Returns {done, next}, or null if the dialog has closed. `unanswered` is the
// plan of an earlier try without a response. If that try has had its effect, the node refuses this one.
async function runPlan(title, planned, unanswered, tell, closed) {
  const headers = previewHeader(planned.previews);
  const call = (method, path, body, more) =>
    sendOnce(method, path, body, { unwanted: closed, headers: { ...headers, ...more } }).then(showWarningsOf);
  let removeNotice;
  const onClose = () => (removeNotice = addNotice(`${title}: this is still running`));
  closed.addEventListener('abort', onClose);

  const run = async () => ({ ...planned, ...(await planned.run(call, tell, closed)) });
  const recover = async error => (isRefused(error) && (await outcomeOf(unanswered))) || Promise.reject(error);

  try {
    const outcome = await run().catch(recover);
    if (!closed.aborted) return outcome;
    addNotice(`${title}: ${outcome.done}`);
  } catch (error) {
    if (!closed.aborted) throw error;
    addNotice(`${title}: ${error.name === 'AbortError' ? 'this has stopped before its end' : error.message}`);
  } finally {
    closed.removeEventListener('abort', onClose);
    removeNotice?.();
  }
  return null;
}

// plan(values, signal) changes nothing, and reads all that it shows anew. It gives
// {says, more, warning, notes, command, previews, offers, verb, run, findOutcome, done, next}:
// - Without `run` the button stays off. With `waits` it does too, and the plan is made again every second. `incomplete`
// only repeats the plan.
// - `previews` are the facts that it shows (previews.js). If the node refuses for one of them, the plan is made again.
// - `offers` names the optional fields that apply, and `verb` makes the button a dangerous one with that text.
// - run(call, tell, closed) makes exactly the previewed change, through `call`. One with several steps stops when the
// signal `closed` aborts. `next` is the address afterwards; false: the view stays as it is. If the node's answer
// decides `done` and `next`, then `run` returns them.
// - findOutcome(signal) only reads, after a lost response. It returns the same as `run` if the change has happened.
export function openChangeDialog(title, verb, fields, plan, danger) {
  let current;
  let unanswered; // the last plan whose run has left its outcome open
  let planning = new AbortController();
  let armedAt = 0; // 0: the next preview is a new one
  const ids = new Map();
  const preview = element('div.preview', { role: 'status' });
  const problem = element('p.problem', { role: 'alert' });
  const news = element('p.warn.news', { role: 'alert', hidden: '' });
  // An editor can push the preview off the screen, so there the warning stands beside the button.
  const footWarning =
    Object.values(fields).some(field => field?.json) && element('p.warn', { role: 'status', hidden: '' });
  const submit = element(danger ? 'button.main.danger' : 'button.main', verb);
  const cancel = button('Cancel', () => end());
  const controls = element('fieldset', formFields(fields));

  const complain = error => {
    if (error.name !== 'AbortError') problem.textContent = asSentence(error.message);
  };
  const announce = text => {
    setText(news, text);
    armedAt = 0;
  };
  const show = planned => {
    const warning = planned.waits || planned.warning;
    problem.textContent = '';
    submit.textContent = planned.verb || verb;
    submit.classList.toggle('danger', !!(danger || planned.verb));
    for (const field of controls.querySelectorAll('[data-optional]')) {
      field.hidden = !planned.offers?.[field.dataset.optional];
    }
    updateChildren(
      preview,
      element('p', planned.says),
      !footWarning && warning && element('p.warn', warning),
      notesOf(planned),
      planned.more,
      planned.command && commandPart(planned.command),
    );
    if (footWarning) setText(footWarning, planned.warning);
  };

  const finish = outcome => {
    refreshHealth().catch(() => {});
    if (!outcome) return;

    end();
    showToast(outcome.done);
    if (outcome.next !== false) navigate(outcome.next || location.hash || '#');
  };

  // With `isRepeat` the button stays as it is meanwhile, since the form is the same.
  const replan = async (ms, isRepeat) => {
    planning.abort();
    const { signal: planSignal } = (planning = new AbortController());
    if (!isRepeat) submit.disabled = true;
    try {
      await sleep(ms, planSignal);
      const outcome = await outcomeOf(unanswered, planSignal);
      if (planSignal.aborted) return;
      if (outcome) {
        finish(outcome);
        return;
      }

      const planned = await plan(formValues(controls), planSignal);
      if (planSignal.aborted) return;
      if (notesReplacement(ids, planned.previews)) {
        // A typed name has confirmed the former subject.
        for (const input of controls.querySelectorAll('[name=confirm]')) input.value = '';
        announce(REPLACED);
        replan(0);
        return;
      }

      show(planned);
      current = planned;
      armedAt ||= Date.now() + ARMING_MS;
      await sleep(armedAt - Date.now(), planSignal);
      submit.disabled = !planned.run || !!planned.waits;
      if (planned.waits || planned.incomplete) replan(REPLAN_MS, true);
    } catch (error) {
      if (planSignal.aborted) return;
      submit.disabled = true;
      updateChildren(preview);
      if (footWarning) setText(footWarning, '');
      complain(error);
      if (error instanceof NoAnswer) replan(REPLAN_MS, true);
    }
  };

  const setRunning = isRunning => {
    submit.disabled = controls.disabled = isRunning;
    cancel.textContent = isRunning ? 'Close' : 'Cancel';
    setText(news, isRunning && 'This is running. Closing the dialog does not undo it.');
  };
  const carryOut = async () => {
    planning.abort();
    problem.textContent = '';
    setRunning(true);
    try {
      finish(await runPlan(title, current, unanswered, text => updateChildren(preview, element('p', text)), signal));
    } catch (error) {
      setRunning(false);
      if (!isRefused(error)) unanswered = current;

      const doubt = isRefused(error) && unanswered && !unanswered.findOutcome && EARLIER_TRY;
      if (error.status === 412) {
        announce(doubt ? `${doubt} ${OUT_OF_DATE}` : OUT_OF_DATE);
        replan(0);
      } else {
        setText(news, doubt);
        complain(error);
      }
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
      element('div.foot', footWarning, news, problem, element('span.end', cancel, submit)),
    ),
  );
  signal.addEventListener('abort', () => planning.abort());
  replan(0);
}
