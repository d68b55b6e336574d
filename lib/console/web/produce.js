// The dialogs that send messages: a new one, an edited one, or the hits of a search.

import { address, currentView, placeOf } from './address.js';
import { Refusal, requestJson, search } from './api.js';
import { ctlCommand, shellQuote } from './command.js';
import { formFields, formValues, openChangeDialog, topicNames } from './dialog.js';
import { element } from './dom.js';
import { asSentence, formatBytes, formatCount, plural } from './format.js';
import { LIMIT_FIELD, cutWarning, hitCollector, hitCount, recordOf, searchCommand } from './hits.js';
import { ROW_VALUE_BYTES } from './list.js';
import { fetchMessage, valueLength } from './message.js';
import { sendOnce } from './requests.js';
import { invalidateView } from './router.js';
import { fieldsOf } from './rows.js';
import { keyText, parseValue, sourceOf, tokenizeJson } from './values.js';

const BODY_BYTES_MAX = 1048000;
const BATCH_BYTES = 200000;

const jsonBytes = value => new TextEncoder().encode(JSON.stringify(value)).length;

const recordsPath = topic => `admin/topics/${encodeURIComponent(topic)}/records`;

const base64Of = bytes => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));

const headerLines = headers =>
  headers
    .map(([name, value]) => (value === null ? name : `${name}=${value.base64 ?? value}`))
    .map(text => text.replace(/\r\n?|\n/g, '⏎'));

// The value in the form, as members of a record.
async function valueFrom({ topic, format, value, type }, schema, signal) {
  if (format === 'text' || format === 'none') return { value: format === 'text' ? value : null };
  if (format === 'schema') {
    return {
      value_base64: (
        await (
          await sendOnce(
            'POST',
            `admin/topics/${encodeURIComponent(topic)}/encode`,
            { id: schema.id, message: type, json: value },
            { signal },
          )
        ).json()
      ).base64,
    };
  }
  try {
    return { value_base64: btoa(atob(value)) };
  } catch {
    throw new Refusal('The value is not base64');
  }
}

// Parts that are not edited keep their bytes, which a form could not hold.
function messageForm(title, topic, old, start, schema) {
  const oldKey = parseValue(old, 'key');
  const lines = headerLines(old.headers);
  const formats = {
    text: 'Text or JSON',
    ...(schema && { schema: `JSON, encoded by schema ${schema.id}` }),
    base64: 'Bytes in base64',
    none: 'No value (a tombstone)',
  };
  const fields = {
    topic: { label: 'Topic', value: topic, suggest: topicNames() },
    partition: { label: 'Partition', type: 'number', min: 0, hint: 'automatic' },
    key: { label: 'Key', value: oldKey.none ? '' : keyText(oldKey), hint: 'none' },
    format: { label: 'The value is', choices: formats, value: start.format },
    type: schema?.message !== undefined && {
      label: 'Protobuf message',
      value: schema.message,
      hint: 'the schema’s first',
    },
    value: { label: 'Value', rows: 7, value: start.value, hint: start.hint },
    headers: { label: 'Headers', rows: 2, value: lines.join('\n'), hint: 'name=value, one on each line' },
  };
  const before = formValues(formFields(fields));
  const header = text =>
    old.headers[lines.indexOf(text)] || [...text.replaceAll('⏎', '\n').split(/=(.*)/s), null].slice(0, 2);
  openChangeDialog(title, 'Send', fields, async (values, signal) => {
    if (!values.topic) return { says: 'Name a topic.' };
    const same = name => values[name] === before[name];
    const record = recordOf(old);
    // The message keeps its partition, since its producer may hash keys in another way.
    const partition =
      values.partition !== '' ? +values.partition : same('topic') && same('key') ? old.partition : undefined;
    if (!old.topic && !values.value && values.format !== 'none' && !values.key) return { says: 'Type a value.' };
    if (!same('key')) Object.assign(record, { key: values.key || null, key_base64: undefined });
    if (!same('headers')) record.headers = values.headers.split('\n').filter(Boolean).map(header);
    if (!old.topic || !same('value') || !same('format') || !same('type')) {
      Object.assign(record, { value: undefined, value_base64: undefined }, await valueFrom(values, schema, signal));
    }
    if (jsonBytes(record) > BODY_BYTES_MAX) throw new Refusal('The page sends up to 1 MB. Use chronik-ctl produce');
    return {
      says: [
        record.value === null ? 'A tombstone' : `One message of ${formatBytes(valueLength(record))}`,
        ' goes to ',
        element('b', values.topic),
        partition !== undefined && `, partition ${partition}`,
        '.',
        old.topic && ' The original stays.',
      ],
      warning:
        values.format === 'text' && /^\s*[{[]/.test(values.value) && !tokenizeJson(values.value)
          ? 'The value begins like JSON, but is not valid JSON.'
          : !same('key') &&
            (oldKey.bytes || oldKey.format) &&
            'The original key is binary; the new one is sent as text.',
      more:
        values.format === 'schema' &&
        !same('value') &&
        element('p.soft', 'Fields that the schema lacks are not kept. A JSON Schema is not checked.'),
      command:
        `printf '%s\\n' ${shellQuote(JSON.stringify(record))} | ` +
        `${ctlCommand('produce', values.topic, '--json', partition !== undefined && ['-p', partition])}`,
      done: 'Sent',
      async run(call) {
        const [sent] = (await (await call('POST', recordsPath(values.topic), { records: [record], partition })).json())
          .partitions;
        this.next = `#/${values.topic}/${sent.partition}/${sent.offset}?in=${values.topic}`;
        invalidateView();
      },
    };
  });
  document.querySelector('dialog[open] textarea').focus();
}

// The decoded value of a recent message, if the user may read one and it comes soon.
async function recentValue(topic) {
  const body = {
    size: 10,
    sort: [{ timestamp: 'desc' }],
    track_total_hits: false,
    _chronik: { value_bytes: ROW_VALUE_BYTES },
  };
  const answer = await search(topic, body, AbortSignal.timeout(3000)).catch(() => null);
  return answer?.hits.hits.map(hit => parseValue(sourceOf(hit), 'value')).find(value => value.format);
}

// A topic with a schema gets encoded messages. A Protobuf schema may have many types, so the form proposes the one in
// use.
export async function composeMessage(topic) {
  const subjects = await requestJson('registry/subjects', null, AbortSignal.timeout(3000)).catch(() => []);
  const latest =
    subjects.includes(topic + '-value') && (await requestJson(`registry/subjects/${topic}-value/versions/latest`));
  const recent = latest && (await recentValue(topic));
  const names = recent ? [...fieldsOf(recent, token => token.text).keys()] : [];
  messageForm(
    'Send a message',
    topic,
    { key: null, headers: [] },
    { format: latest ? 'schema' : 'text', hint: names.length > 0 && `Fields of a recent message: ${names.join(', ')}` },
    latest && { id: latest.id, message: latest.schemaType === 'PROTOBUF' ? (recent?.message ?? '') : undefined },
  );
}

export async function sendAgain(place) {
  const source = await fetchMessage(place, BODY_BYTES_MAX, currentView.signal);
  const value = source && parseValue(source, 'value');
  if (!source || source.value_size || value.size) {
    throw new Refusal(source ? 'The page sends up to 1 MB' : 'The message is not there any more');
  }
  const schema = value.id !== undefined && value.all && { id: value.id, message: value.message };
  const binary = value.bytes || value.format || value.schema !== undefined;
  messageForm(
    'Edit and send again',
    source.topic,
    source,
    value.none
      ? { format: 'none' }
      : schema || !binary
        ? { format: schema ? 'schema' : 'text', value: value.text }
        : { format: 'base64', value: source.value_base64 ?? base64Of(new TextEncoder().encode(source.value)) },
    schema,
  );
}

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
      batches.push([]);
      room = BATCH_BYTES;
    }
    batches.at(-1).push(record);
    room -= bytes;
  }
  return batches;
}

// After a failure the button goes on with the batch that failed.
export function replayHits() {
  const take = hitCollector();
  const origin = /^(?:dlq[._-](.+)|(.+)[._-](?:dl[qt]|dead(?:[._-]letters?)?))$/i.exec(address.topic);
  openChangeDialog(
    'Send these to a topic',
    'Send',
    {
      topic: { label: 'Topic', value: origin ? origin[1] || origin[2] : '', suggest: topicNames() },
      limit: LIMIT_FIELD,
    },
    async ({ topic, limit }, signal) => {
      const got = await take(+limit, signal);
      const batches = batchesOf(got.hits);
      let sent = 0;
      if (!topic) return { says: [hitCount(got), '. Name the topic that gets them.'] };
      return {
        says: [
          hitCount(got),
          ' will go to ',
          element('b', topic),
          ', the oldest first. They keep their keys, values and headers, and get the current time. The originals stay.',
        ],
        warning:
          cutWarning(got) ||
          (got.hits.some(hit => hit._index === topic) &&
            `${topic} has some of them already, and will have them twice.`),
        command:
          `${searchCommand(limit)} | jq -c '._source | {key, key_base64, value, ` +
          `value_base64, headers}' | ${ctlCommand('produce', topic, '--json')}`,
        done: `Sent ${plural(got.hits.length, 'message')} to ${topic}`,
        next: '#?in=' + encodeURIComponent(topic),
        async run(call, tell) {
          for (; batches.length; sent += batches.shift().length) {
            if (sent) tell(`${formatCount(sent)} of ${formatCount(got.hits.length)} are sent.`);
            await call('POST', recordsPath(topic), { records: batches[0] }).catch(error => {
              throw [403, 404, 429].includes(error.status)
                ? error
                : new Refusal(
                    `${asSentence(error.message)} ` +
                      `Some of the next ${formatCount(batches[0].length)} may have arrived; ` +
                      'Send repeats these and goes on',
                  );
            });
          }
        },
      };
    },
  );
}
