// The dialogs that send messages: a new one, an edited one, or the hits of a search.

import { address, currentView, placeOf } from './address.js';
import { Refusal, search } from './api.js';
import { ctlCommand, shellQuote } from './command.js';
import { formFields, formValues, openChangeDialog, topicNames } from './dialog.js';
import { element } from './dom.js';
import { framedId, partFields, partMembers, storedPart } from './encoding.js';
import { asSentence, formatBytes, formatCount, plural } from './format.js';
import { headerLines, readHeaders } from './headers.js';
import { LIMIT_FIELD, cutWarning, hitCollector, hitCount, recordOf, searchCommand } from './hits.js';
import { ROW_VALUE_BYTES } from './list.js';
import { fetchMessage, valueLength } from './message.js';
import { identityPath, previewOf } from './previews.js';
import { NoAnswer, idempotencyKeys, nullOnStatus, readOnce } from './requests.js';
import { invalidateView } from './router.js';
import { fieldsOf } from './rows.js';
import { parseValue, sourceOf, tokenizeJson } from './values.js';

const BODY_BYTES_MAX = 1048000;
const BATCH_BYTES = 200000;

const jsonBytes = value => new TextEncoder().encode(JSON.stringify(value)).length;

const recordsPath = topic => `admin/topics/${encodeURIComponent(topic)}/records`;

// Returns {isMissing, target, previews}, where `target` is that of a scheduling topic. Without the right to see a
// topic, the node also refuses to write it.
async function lookAtTopic(topic, signal) {
  try {
    const identity = await readOnce('GET', identityPath(topic), undefined, signal).catch(nullOnStatus(404));
    return {
      isMissing: !identity,
      target: identity?.target,
      previews: [previewOf(identityPath(topic), identity, 'id')],
    };
  } catch (error) {
    if (error.status !== 403) throw error;
    return { previews: [] };
  }
}

const missingPlan = (topic, previews) => ({ says: `There is no topic ${topic}. Create it first.`, previews });

// The page sends no timestamps, and a scheduling topic takes the present time as the due time.
const schedulingWarning = (topic, target) =>
  `${topic} schedules messages for ${target}. A message from here is due now, so ${target} gets it at once. ` +
  'It replaces a waiting message with the same key, which is then never delivered. A tombstone only cancels that one.';

// The latest version of the subject TOPIC-key or TOPIC-value, or null. A node without a registry answers 404 too.
const latestSchema = (topic, name, signal) =>
  readOnce('GET', `registry/subjects/${encodeURIComponent(topic)}-${name}/versions/latest`, undefined, signal).catch(
    nullOnStatus(404),
  );

// Returns a warning if the part goes as text although its topic has a schema for it. A failed lookup joins `failures`.
async function unencodedWarning(record, name, topic, isKnown, failures, signal) {
  // Stored bytes with a frame may be valid text by chance.
  if (typeof record[name] !== 'string' || record[name][0] === '\0') return '';
  try {
    if (!isKnown && !(await latestSchema(topic, name, signal))) return '';
  } catch (error) {
    failures.push(error);
    return `The ${name} goes as text. Whether ${topic} has a schema for it is not known: ${asSentence(error.message)}`;
  }
  return (
    `The ${name} goes as text, but ${topic} has a schema for its ${name}s. Its deserializers cannot read that` +
    (name === 'key' ? ', and it equals no encoded key.' : '.')
  );
}

function formWarning(record, values) {
  if (values.value_format === 'text' && /^\s*[{[]/.test(values.value) && !tokenizeJson(values.value)) {
    return 'The value begins like JSON, but is not valid JSON.';
  }
  return record.value === null && record.key === null && 'A tombstone without a key deletes nothing.';
}

// Sends the message of one dialog once, however the form changes between the tries. A try that may have arrived is
// repeated under its key and with its partition, since only that partition can recognize it.
function messageSender() {
  const doubted = new Map(); // By the topic and the record.

  // Returns {partition, isRepeat, warning, send} for a plan. `id` is that of the topic, if it is known.
  return (topic, id, record, chosen) => {
    const name = JSON.stringify([id ?? topic, record]);
    const earlier = doubted.get(name);
    const attempt = earlier ?? { partition: chosen, key: idempotencyKeys()('') };
    const repeats =
      'An earlier try may have stored this message. Send completes that try, and stores no second message.' +
      (attempt.partition === chosen ? '' : ' So the partition stays that of the earlier try.');
    return {
      partition: attempt.partition,
      isRepeat: Boolean(earlier),
      warning: earlier
        ? repeats
        : doubted.size > 0 && 'An earlier try may have stored its message. This is another one.',
      async send(call) {
        const wasDoubted = doubted.has(name);
        doubted.set(name, attempt);
        const body = { records: [record], partition: attempt.partition };
        const response = await call('POST', recordsPath(topic), body, attempt.key).catch(error => {
          if (!wasDoubted && error.status < 500) doubted.delete(name);
          throw error;
        });
        return (await response.json()).partitions[0];
      },
    };
  };
}

// `parts` are the key and the value, as encoding.js describes them. Whatever is not edited keeps its bytes.
function messageForm(title, topic, old, parts) {
  const fields = {
    topic: { label: 'Topic', value: topic, suggest: topicNames() },
    partition: { label: 'Partition', type: 'number', min: 0, hint: 'automatic' },
    ...partFields({ hint: 'none', ...parts[0] }),
    ...partFields(parts[1]),
    headers: { label: 'Headers', rows: 2, value: headerLines(old.headers), hint: 'name=value, one on each line' },
  };
  const before = formValues(formFields(fields));
  const senderOf = messageSender();
  openChangeDialog(title, 'Send', fields, async (values, signal) => {
    if (!values.topic) return { says: 'Name a topic.' };
    if (
      !old.topic &&
      !values.value &&
      values.value_format !== 'none' &&
      !(values.key && values.value_format === 'text')
    ) {
      return { says: 'Type a value.' };
    }
    const same = name => ['', '_format', '_type'].every(ending => values[name + ending] === before[name + ending]);
    const edited = parts.filter(part => !old.topic || !same(part.name));
    const record = Object.assign(
      recordOf(old),
      ...(await Promise.all(edited.map(part => partMembers(part, values, signal)))),
    );
    if (!same('headers')) record.headers = readHeaders(values.headers);
    // The message keeps its partition, since its producer may hash keys in another way.
    const chosen =
      values.partition !== '' ? +values.partition : same('topic') && same('key') ? old.partition : undefined;
    if (jsonBytes(record) > BODY_BYTES_MAX) throw new Refusal('The page sends up to 1 MB. Use chronik-ctl produce');
    // Unedited bytes stay readable while a header or their topic names their schema.
    const staysReadable = ({ name }) =>
      same(name) &&
      old.decoded?.[name]?.text !== undefined &&
      ((same('topic') && same('headers')) || record.headers.some(([header]) => header === `__${name}_schema_id`));
    const { isMissing, target, previews } = await lookAtTopic(values.topic, signal);
    if (isMissing) return missingPlan(values.topic, previews);

    const { partition, isRepeat, warning, send } = senderOf(values.topic, previews[0]?.same?.id, record, chosen);
    const failures = [];
    const warnings = await Promise.all(
      parts
        .filter(part => !staysReadable(part))
        .map(({ name, schemas }) =>
          unencodedWarning(record, name, values.topic, schemas && same('topic'), failures, signal),
        ),
    );
    return {
      says: [
        record.value === null ? 'A tombstone' : `One message of ${formatBytes(valueLength(record))}`,
        ' goes to ',
        element('b', values.topic),
        partition !== undefined && `, partition ${partition}`,
        '.',
        old.topic && !(target && same('topic')) && ' The original stays, and the copy gets the current time.',
      ],
      warning: [warning, target && schedulingWarning(values.topic, target), formWarning(record, values), ...warnings]
        .filter(Boolean)
        .join(' '),
      more:
        edited.some(
          part => part.kind === 'JSON' && values[part.name] && part.schemas?.[values[part.name + '_format']],
        ) && element('p.soft', 'A JSON Schema is not checked here.'),
      command:
        !target &&
        !isRepeat &&
        `printf '%s\\n' ${shellQuote(JSON.stringify(record))} | ` +
          `${ctlCommand('produce', [values.topic], '--json', partition !== undefined && ['-p', partition])}`,
      previews,
      incomplete: failures.some(error => error instanceof NoAnswer),
      async run(call) {
        const sent = await send(call);
        invalidateView();
        return {
          done: sent.duplicate ? 'The earlier try had stored the message' : 'Sent',
          next: `#/${values.topic}/${sent.partition}/${sent.offset}?in=${values.topic}`,
        };
      },
    };
  });
  const editor = document.querySelector('dialog[open] [name=value]');
  editor.setSelectionRange(0, 0);
  editor.focus();
}

// Some recent messages, if the user may read them and they come soon.
async function recentMessages(topic) {
  const body = {
    size: 10,
    sort: [{ timestamp: 'desc' }],
    track_total_hits: false,
    _chronik: { value_bytes: ROW_VALUE_BYTES },
  };
  const answer = await search(topic, body, AbortSignal.timeout(3000)).catch(() => null);
  return answer?.hits.hits.map(sourceOf) || [];
}

// A new part is encoded if its topic has a schema for it. A key holds its schema's id, so only the id in use gives the
// bytes of the stored keys. A Protobuf schema may have many types, so the form proposes the one in use.
function newPart(name, latest, messages) {
  const source = messages.find(message => framedId(message, name) !== undefined);
  const recent = source && parseValue(source, name);
  const id = name === 'key' ? (recent?.id ?? latest?.id) : (latest?.id ?? recent?.id);
  if (id === undefined) return { name, format: 'text' };
  const names = recent ? [...fieldsOf(recent, token => token.text).keys()] : [];
  return {
    name,
    format: 'schema',
    schemas: { schema: id, ...(latest && latest.id !== id && { latest: latest.id }) },
    kind: recent?.format ?? latest.schemaType,
    message: recent?.message ?? (latest?.schemaType === 'PROTOBUF' ? '' : undefined),
    hint: names.length > 0 && `Fields of a recent ${name}: ${names.join(', ')}`,
  };
}

// If the registry fails, the preview warns of text.
async function newParts(topic) {
  const { signal } = currentView;
  const [messages, key, value] = await Promise.all([
    recentMessages(topic),
    ...['key', 'value'].map(name => latestSchema(topic, name, signal).catch(() => null)),
  ]);
  return { key: newPart('key', key, messages), value: newPart('value', value, messages) };
}

export async function composeMessage(topic) {
  const { key, value } = await newParts(topic);
  messageForm('Send a message', topic, { key: null, headers: [] }, [key, value]);
}

export async function sendAgain(place) {
  const { signal } = currentView;
  const source = await fetchMessage(place, BODY_BYTES_MAX, signal);
  if (!source || source.value_size || source.decoded?.value?.size) {
    throw new Refusal(source ? 'The page sends up to 1 MB' : 'The message is not there any more');
  }
  // A missing key or value may be typed in, and is then encoded like that of a new message.
  const blank = (source.key === null || source.value === null) && (await newParts(source.topic));
  const parts = await Promise.all([
    source.key === null ? blank.key : storedPart(source, 'key', signal),
    source.value === null ? { ...blank.value, format: 'none' } : storedPart(source, 'value', signal),
  ]);
  messageForm('Edit and send again', source.topic, source, parts);
}

// A scheduling topic's log also has the messages that no longer wait. A pattern never matches such a topic.
async function refuseScheduled(signal) {
  for (const topic of address.topic.split(',').filter(name => /^[\w.-]+$/.test(name))) {
    const identity = await readOnce('GET', identityPath(topic), undefined, signal)
      .catch(nullOnStatus(403))
      .catch(nullOnStatus(404));
    if (identity?.schedules) {
      throw new Refusal(
        `The scheduling topic ${topic} also holds cancelled and delivered messages, and the scheduler’s own ` +
          'records, so its hits cannot be sent. Its page Details lists the scheduled messages',
      );
    }
  }
}

// The time tells a message from one at the same offset in a later topic of the name.
const sourcePlace = source => `${placeOf(source)} ${source.timestamp}`;

// A batch is {records, places}.
function batchesOf(hits) {
  const batches = [];
  let room = 0;
  for (const { _source: source } of hits) {
    const record = recordOf(source);
    const bytes = jsonBytes(record);
    if (bytes > BODY_BYTES_MAX) {
      throw new Refusal(
        `${placeOf(source)} is too large: the page sends up to 1 MB. ` +
          'Export the hits, and use chronik-ctl produce --json',
      );
    }
    if (bytes > room) {
      batches.push({ records: [], places: [] });
      room = BATCH_BYTES;
    }
    batches.at(-1).records.push(record);
    batches.at(-1).places.push(sourcePlace(source));
    room -= bytes;
  }
  return batches;
}

// Sends the hits of one dialog to one topic, each once, however the form changes between the tries. A batch that may
// have arrived is repeated whole and under its key, since only that lets the node recognize it.
function hitSender(topic) {
  const stored = new Set();
  const doubted = new Set();

  const sendBatch = async (call, batch) => {
    batch.key ||= idempotencyKeys()('');
    await call('POST', recordsPath(topic), { records: batch.records }, batch.key).catch(error => {
      if ([403, 404, 412, 429].includes(error.status)) throw error;

      doubted.add(batch);
      throw new Refusal(
        `${asSentence(error.message)} Some of the next ${formatCount(batch.records.length)} may have arrived; ` +
          'Send goes on there, and stores none twice',
      );
    });
    doubted.delete(batch);
    for (const place of batch.places) stored.add(place);
  };

  // Returns {warning, run} for a plan.
  return hits => {
    const chosen = new Set(hits.map(hit => sourcePlace(hit._source)));
    const repeats = [...doubted].filter(batch => batch.places.some(place => chosen.has(place)));
    const repeated = new Set(repeats.flatMap(batch => batch.places));
    const fresh = hits.filter(hit => ![stored, repeated].some(set => set.has(sourcePlace(hit._source))));
    const batches = [...repeats, ...batchesOf(fresh)];
    const countSent = () => [...chosen].filter(place => stored.has(place)).length;
    const beyond = [...repeated].filter(place => !chosen.has(place)).length;
    return {
      warning: [
        countSent() > 0 && `An earlier try has stored ${formatCount(countSent())} of them, which Send leaves out.`,
        repeated.size > 0 &&
          `${plural(repeated.size, 'message')} of an earlier try may be there already. Send completes that try` +
            `${beyond ? `, with ${formatCount(beyond)} beyond this limit` : ''}, and stores none twice.`,
      ]
        .filter(Boolean)
        .join(' '),
      async run(call, tell, closed) {
        for (; batches.length; batches.shift()) {
          const sent = countSent();
          if (closed.aborted) {
            return { done: `Stopped after ${formatCount(sent)} of ${plural(hits.length, 'message')}` };
          }
          if (sent) tell(`${formatCount(sent)} of ${formatCount(hits.length)} are sent.`);
          await sendBatch(call, batches[0]);
        }
        return {};
      },
    };
  };
}

export function replayHits() {
  const take = hitCollector();
  const senders = new Map(); // By the topic's id.
  const origin = /^(?:dlq[._-](.+)|(.+)[._-](?:dl[qt]|dead(?:[._-]letters?)?))$/i.exec(address.topic);
  openChangeDialog(
    'Send these to a topic',
    'Send',
    {
      topic: { label: 'Topic', value: origin ? origin[1] || origin[2] : '', suggest: topicNames() },
      limit: LIMIT_FIELD,
    },
    async ({ topic, limit }, signal) => {
      await refuseScheduled(signal);
      const got = await take(+limit, signal);
      const source = searchCommand(got, '._source | del(.topic, .partition, .offset, .timestamp)');
      if (!topic) return { says: [hitCount(got), '. Name the topic that gets them.'], notes: got.notes };

      const { isMissing, target, previews } = await lookAtTopic(topic, signal);
      if (isMissing) return missingPlan(topic, previews);

      const id = previews[0]?.same?.id ?? topic;
      if (!senders.has(id)) senders.set(id, hitSender(topic));
      const { warning: earlier, run } = senders.get(id)(got.hits);
      return {
        says: [
          hitCount(got),
          ' will go to ',
          element('b', topic),
          ', the oldest first. They keep their keys, values and headers, and get the current time. The originals stay.',
        ],
        more: target && element('p.warn', schedulingWarning(topic, target)),
        warning:
          cutWarning(got) ||
          (got.hits.some(hit => hit._index === topic) &&
            `${topic} has some of them already, and will have them twice.`),
        notes: [...got.notes, ...(earlier ? [earlier] : [])],
        command: source && !target && !earlier && `${source} | ${ctlCommand('produce', [topic], '--json')}`,
        done: `Sent ${plural(got.hits.length, 'message')} to ${topic}`,
        next: '#?in=' + encodeURIComponent(topic),
        previews,
        run,
      };
    },
  );
}
