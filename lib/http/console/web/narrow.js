// The dialog that narrows the list to a time, a partition and offsets. It writes an address and words as a user
// could, so its result can be shared and edited.

import { address, linkWith } from './address.js';
import { Refusal } from './api.js';
import { formFields, formValues, openDialog, topicNames } from './dialog.js';
import { button, element } from './dom.js';
import { DAY, HOUR, MINUTE, asSentence, formatCount } from './format.js';
import { fetchPartitions } from './requests.js';
import { navigate } from './router.js';

const AGES = { '15 minutes': 15 * MINUTE, '1 hour': HOUR, '24 hours': DAY, '7 days': 7 * DAY };

// The words that this dialog has added stand at the end of the query.
const PLACE_WORDS = /^(.*?)(?:(?:^| )partition:(\d+))?(?:(?:^| )offset:(\d+)\.\.(\d*))?$/s;

function splitQuery(query) {
  const [, words, partition = '', first = '', last = ''] = PLACE_WORDS.exec(query);
  // Behind OR or NOT, or within quotes, such a word means something else.
  const apart = !/\bNOT$/.test(words) && words.split('"').length % 2 && groupedWords(words) === words;
  return apart ? { words, partition, first, last } : { words: query, partition: '', first: '', last: '' };
}

// Puts the words in parentheses if they have an OR outside of any.
function groupedWords(words) {
  let outer = words.replace(/"[^"]*"/g, '""');
  while (/\([^()]*\)/.test(outer)) outer = outer.replace(/\([^()]*\)/g, '_');
  return /(^| )OR( |$)/.test(outer) ? `(${words})` : words;
}

// A time as a field of the type datetime-local has it.
const localTime = ms =>
  ms > 0 && ms < 2e14 ? new Date(ms - new Date(ms).getTimezoneOffset() * MINUTE).toISOString().slice(0, 19) : '';

function addressFor(values, words) {
  const { topic, partition, first, last } = values;
  // A time that was not edited keeps its milliseconds.
  const time = name => {
    const ms = Date.parse(values[name]) || 0;
    return localTime(ms) === localTime(address[name]) ? address[name] : ms;
  };
  const [from, to] = [time('from'), time('to')];
  if (to && to <= from) throw new Refusal('The end must lie after the start');
  if (![partition, first, last].every(text => /^\d*$/.test(text))) {
    throw new Refusal('A partition or an offset is a whole number');
  }
  if (first && last && BigInt(last) < BigInt(first)) throw new Refusal('The last offset lies before the first');
  const place = [partition && `partition:${partition}`, (first || last) && `offset:${first || 0}..${last}`].filter(
    Boolean,
  );
  const query = [place.length ? groupedWords(words) : words, ...place].filter(Boolean).join(' ');
  // A scan takes the whole query as its text.
  return linkWith({ topic, q: query, from, to, old: +values.old, within: place.length ? 0 : address.within });
}

// Says which partitions and offsets the topic has.
async function describeBounds({ topic, partition }) {
  const answer = /^[\w.-]+$/.test(topic) && (await fetchPartitions(topic).catch(() => null));
  if (!answer) return '';
  const last = answer.partitions.length - 1;
  const bounds = (partition || !last) && answer.partitions[+partition];
  if (!bounds) return last ? `${topic} has the partitions 0 to ${last}.` : `${topic} has only partition 0.`;
  if (bounds.end === null) return `Partition ${bounds.partition} does not answer.`;
  return bounds.end > bounds.start
    ? `Partition ${bounds.partition} has the offsets ${formatCount(bounds.start)} to ${formatCount(bounds.end - 1)}.`
    : `Partition ${bounds.partition} is empty.`;
}

export function narrowList() {
  const { words, partition, first, last } = splitQuery(address.q);
  const timeField = (label, ms) => ({ label, type: 'datetime-local', step: 1, value: localTime(ms) });
  const numberField = (label, value, hint) => ({ label, type: 'number', min: 0, value, hint });
  const times = formFields({
    from: timeField('From, in local time', address.from),
    to: timeField('Before', address.to),
  });
  const places = formFields({
    topic: {
      label: 'Topic',
      hint: 'all',
      suggest: topicNames(),
      value: address.topic || (address.view === 'topic' && address.args[0]) || '',
    },
    partition: numberField('Partition', partition, 'all'),
    first: numberField('First offset', first, 'the start'),
    last: numberField('Last offset', last, 'the end'),
    old: { label: 'Order', choices: { 0: 'Newest first', 1: 'Oldest first' }, value: address.old ? '1' : '0' },
  });
  const bounds = element('p.soft.verdict', { role: 'status' });
  const problem = element('p.problem', { role: 'alert' });
  const set = values => Object.entries(values).forEach(([name, value]) => (form.elements[name].value = value));
  let turn = 0;
  const showBounds = async () => {
    const ownTurn = ++turn;
    const text = await describeBounds(formValues(form));
    if (ownTurn === turn) bounds.textContent = text;
  };
  const submit = event => {
    event.preventDefault();
    try {
      navigate(addressFor(formValues(form), words));
      end();
    } catch (error) {
      problem.textContent = asSentence(error.message);
    }
  };
  const form = element(
    'form',
    { submit, input: event => ['topic', 'partition'].includes(event.target.name) && showBounds() },
    element('h3', 'Time'),
    element(
      'div.toolbar',
      Object.entries(AGES).map(([name, ms]) =>
        button(`Last ${name.replace(/^1 /, '')}`, () => set({ from: localTime(Date.now() - ms), to: '' })),
      ),
      button('Any time', () => set({ from: '', to: '' })),
    ),
    times,
    element('h3', 'Place'),
    places,
    bounds,
    element(
      'div.foot',
      problem,
      element(
        'span.end',
        button('Cancel', () => end()),
        element('button.main', 'Show'),
      ),
    ),
  );
  const { end } = openDialog('Time, partition and offset', form);
  showBounds();
}
