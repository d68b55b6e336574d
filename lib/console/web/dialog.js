'use strict';
// Dialogs, and the course of every change: a form, a preview with the command that does the same, and a button.

// A word for a POSIX shell. Control characters are escaped, since a terminal would act on them.
function quoted(word) {
  if (/^[\w.,:=/@+-]+$/.test(word)) return word;
  return /[\0-\x1f\x7f]/.test(word) ? `$'${word.replace(/[\0-\x1f\x7f'\\]/g, c => '\\x' + c.charCodeAt(0).toString(16).padStart(2, '0'))}'` : `'${word.replaceAll("'", "'\\''")}'`;
}
const ctl = (...words) => ['chronik-ctl', ...words.flat(Infinity).filter(w => w !== false), '-b', broker()].map(w => quoted(String(w))).join(' ');

// "7d" or "10 MB" as a plain number, if the option has such a unit.
function withoutUnit(name, text) {
  const units = name.endsWith('ms') ? { ms: 1, s: 1000, second: 1000, m: MINUTE, min: MINUTE, minute: MINUTE, h: HOUR, hour: HOUR, d: DAY, day: DAY, w: 7 * DAY, week: 7 * DAY }
    : /byte/.test(name) ? { kb: 1e3, mb: 1e6, gb: 1e9, tb: 1e12, kib: 2 ** 10, mib: 2 ** 20, gib: 2 ** 30, tib: 2 ** 40 } : null;
  if (!units || /^(-?\d+)?$/.test(text)) return text;
  const [, number, unit = ''] = /^(\d+(?:\.\d+)?) ?([a-z]+)$/.exec(text.toLowerCase()) || [], n = number * (units[unit] || units[unit.replace(/s$/, '')]);
  if (isNaN(n)) throw new Refusal(`Give a number, or one with a unit: ${units.ms ? '30m, 12h, 7d' : '500 kB, 10 MB, 1 GiB'}`);
  return String(Math.round(n));
}
// All partitions, for a preview that must be whole.
async function allPartitions(topic, at) {
  const a = await partitionsOf(topic, at === undefined ? '' : `&at=${Math.max(0, Math.floor(at))}`);
  if (a.missing) throw new Refusal(`Partition ${a.missing[0].partition} of ${topic} is missing: ${a.missing[0].reason}`);
  return a.partitions;
}
const topicNames = () => column.topics.map(t => t.topic);

// Closing it aborts `signal`. So does leaving the view.
function dialog(title, ...inside) {
  const closed = new AbortController(), { signal } = closed, end = () => {
    closed.abort();
    if (box.contains($('login'))) {
      $('bar').append($('login'));
      $('bar').hidden = false;
    }
    box.close();
    box.remove();
  };
  const box = el('dialog', { 'aria-label': title, close: end }, el('div.tools', el('h2', shown(title)), el('button', { type: 'button', 'aria-label': 'Close', click: end }, '✕')), inside);
  document.querySelector('dialog')?.close();
  addEventListener('hashchange', end, { signal });
  document.body.appendChild(box).showModal();
  if (keyComes) box.append($('login'));
  (box.querySelector('input') || box.querySelector('select, textarea, .more a'))?.focus();
  return { end, signal };
}

// A field is {label, value, hint, type, min}, with `choices` for a menu, `suggest` for completions, or `rows` for a long text.
function formField(name, { label, value = '', hint, type, min, choices, suggest, rows }) {
  const plain = { name, placeholder: hint, spellcheck: 'false', autocapitalize: 'off', autocomplete: type === 'password' ? 'new-password' : 'off' };
  const input = choices ? el('select', { name }, (Array.isArray(choices) ? choices.map(c => [c, c]) : Object.entries(choices)).map(([v, text]) => el('option', { value: v, selected: v === value }, text)))
    : rows ? el('textarea.mono', { ...plain, rows }, value) : el('input', { ...plain, type, min, value, list: suggest && `for-${name}` });
  return el(rows ? 'label.long' : 'label', soft(label), input, suggest && el('datalist', { id: `for-${name}` }, suggest.map(v => el('option', { value: v }))));
}
const formFields = fields => el('div.fields', Object.entries(fields).map(([name, f]) => f && formField(name, f)));
const formValues = form => Object.fromEntries([...form.querySelectorAll('[name]')].map(e => [e.name, e.type === 'text' && e.name !== 'key' ? e.value.trim() : e.value]));

// plan(values, signal) changes nothing. It gives {says, more, warning, command, run, done, next}:
// - Without `run` the button stays off. With `waits` it does too, and the plan is made again every second.
// - run(call, tell) makes exactly the previewed change, through `call`. `next` is the address afterwards; false: the view stays as it is.
function act(title, verb, fields, plan, danger) {
  let current, planning = new AbortController();
  const preview = el('div.preview', { role: 'status' }), problem = el('p.problem', { role: 'alert' }), submit = el(danger ? 'button.main.danger' : 'button.main', verb);
  const controls = el('fieldset', formFields(fields)), complain = e => { if (e.name !== 'AbortError') problem.textContent = sentence(e.message); };
  const look = async ms => {
    planning.abort();
    const { signal: mine } = planning = new AbortController();
    submit.disabled = true;
    try {
      await sleep(ms, mine);
      const p = await plan(formValues(controls), mine);
      if (mine.aborted) return;
      problem.textContent = '';
      swap(preview, el('p', p.says), (p.waits || p.warning) && el('p.warn', p.waits || p.warning), p.more,
        p.command && [el('h3', 'The same on the command line', button('Copy', e => copy(p.command, 'the command').then(() => { e.target.textContent = 'Copied'; }), '.plain')), el('pre.command', shown(p.command))]);
      current = p;
      submit.disabled = !p.run || !!p.waits;
      if (p.waits) look(1000);
    } catch (e) {
      if (mine.aborted) return;
      swap(preview);
      complain(e);
    }
  };
  const carryOut = async () => {
    submit.disabled = controls.disabled = true;
    problem.textContent = '';
    try {
      await current.run((method, path, body) => send(method, path, body, { signal }), text => swap(preview, el('p', text)));
      end();
      say(current.done);
      if (current.next !== false) go(current.next || location.hash || '#');
      health().catch(() => {});
    } catch (e) {
      complain(e);
      submit.disabled = controls.disabled = false;
    }
  };
  const { end, signal } = dialog(title, el('form', { input: () => look(200), submit: e => { e.preventDefault(); if (!submit.disabled) carryOut(); } },
    controls, preview, el('div.foot', problem, el('span.end', button('Cancel', () => end()), submit))));
  signal.addEventListener('abort', () => planning.abort());
  look(0);
}
