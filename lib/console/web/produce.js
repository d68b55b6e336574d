'use strict';
// Sends messages: a new one, an edited one, or the hits of a search.

const BODY_BYTES_MAX = 1048000, BATCH_BYTES = 200000;
const jsonBytes = x => new TextEncoder().encode(JSON.stringify(x)).length;
const recordsPath = topic => `admin/topics/${enc(topic)}/records`;
const base64Of = bytes => btoa(Array.from(bytes, b => String.fromCharCode(b)).join(''));
const headerLines = headers => headers.map(([name, v]) => v === null ? name : `${name}=${v.base64 ?? v}`).map(text => text.replace(/\r\n?|\n/g, '⏎'));

// The value in the form, as members of a record.
async function valueFrom({ topic, format, value, type }, schema, signal) {
  if (format === 'text' || format === 'none') return { value: format === 'text' ? value : null };
  if (format === 'schema') return { value_base64: (await (await send('POST', `admin/topics/${enc(topic)}/encode`, { id: schema.id, message: type, json: value }, { signal })).json()).base64 };
  try { return { value_base64: btoa(atob(value)) }; } catch { throw new Refusal('The value is not base64'); }
}
// Parts that are not edited keep their bytes, which a form could not hold.
function messageForm(title, topic, old, start, schema) {
  const oldKey = valueOf(old, 'key'), lines = headerLines(old.headers), formats = { text: 'Text or JSON', ...schema && { schema: `JSON, encoded by schema ${schema.id}` }, base64: 'Bytes in base64', none: 'No value (a tombstone)' };
  const fields = { topic: { label: 'Topic', value: topic, suggest: topicNames() }, partition: { label: 'Partition', type: 'number', min: 0, hint: 'automatic' },
    key: { label: 'Key', value: oldKey.none ? '' : keyText(oldKey), hint: 'none' }, format: { label: 'The value is', choices: formats, value: start.format },
    type: schema?.message !== undefined && { label: 'Protobuf message', value: schema.message, hint: 'the schema’s first' },
    value: { label: 'Value', rows: 7, value: start.value, hint: start.hint }, headers: { label: 'Headers', rows: 2, value: lines.join('\n'), hint: 'name=value, one on each line' } };
  const before = formValues(formFields(fields)), header = text => old.headers[lines.indexOf(text)] || [...text.replaceAll('⏎', '\n').split(/=(.*)/s), null].slice(0, 2);
  act(title, 'Send', fields, async (v, signal) => {
    if (!v.topic) return { says: 'Name a topic.' };
    const same = name => v[name] === before[name], record = recordOf(old);
    const partition = v.partition !== '' ? +v.partition : same('topic') && same('key') ? old.partition : undefined; // its producer may hash keys in another way
    if (!old.topic && !v.value && v.format !== 'none' && !v.key) return { says: 'Type a value.' };
    if (!same('key')) Object.assign(record, { key: v.key || null, key_base64: undefined });
    if (!same('headers')) record.headers = v.headers.split('\n').filter(Boolean).map(header);
    if (!old.topic || !same('value') || !same('format') || !same('type')) Object.assign(record, { value: undefined, value_base64: undefined }, await valueFrom(v, schema, signal));
    if (jsonBytes(record) > BODY_BYTES_MAX) throw new Refusal('The page sends up to 1 MB. Use chronik-ctl produce');
    return { says: [record.value === null ? 'A tombstone' : `One message of ${size(lengthOf(record))}`, ' goes to ', el('b', v.topic), partition !== undefined && `, partition ${partition}`, '.', old.topic && ' The original stays.'],
      warning: v.format === 'text' && /^\s*[{[]/.test(v.value) && !tokens(v.value) ? 'The value begins like JSON, but is not valid JSON.' : !same('key') && (oldKey.bytes || oldKey.format) && 'The original key is binary; the new one is sent as text.',
      more: v.format === 'schema' && !same('value') && el('p.soft', 'Fields that the schema lacks are not kept. A JSON Schema is not checked.'),
      command: `printf '%s\\n' ${quoted(JSON.stringify(record))} | ${ctl('produce', v.topic, '--json', partition !== undefined && ['-p', partition])}`, done: 'Sent',
      async run(call) {
        const [sent] = (await (await call('POST', recordsPath(v.topic), { records: [record], partition })).json()).partitions;
        this.next = `#/${v.topic}/${sent.partition}/${sent.offset}?in=${v.topic}`;
        route.shows = null;
      } };
  });
  document.querySelector('dialog[open] textarea').focus();
}
// The decoded value of a recent message, if the user may read one and it comes soon.
async function recentValue(topic) {
  const body = { size: 10, sort: [{ timestamp: 'desc' }], track_total_hits: false, _chronik: { value_bytes: LIST_BYTES } };
  const a = await search(topic, body, AbortSignal.timeout(3000)).catch(() => null);
  return a?.hits.hits.map(h => valueOf(sourceOf(h), 'value')).find(v => v.format);
}
// A topic with a schema gets encoded messages. A Protobuf schema may have many types, so the form proposes the one in use.
async function compose(topic) {
  const subjects = await ask('registry/subjects', null, AbortSignal.timeout(3000)).catch(() => []);
  const latest = subjects.includes(topic + '-value') && await ask(`registry/subjects/${topic}-value/versions/latest`);
  const recent = latest && await recentValue(topic), names = recent ? [...fieldsOf(recent, t => t.text).keys()] : [];
  messageForm('Send a message', topic, { key: null, headers: [] }, { format: latest ? 'schema' : 'text', hint: names.length > 0 && `Fields of a recent message: ${names.join(', ')}` },
    latest && { id: latest.id, message: latest.schemaType === 'PROTOBUF' ? recent?.message ?? '' : undefined });
}
async function sendAgain(place) {
  const s = await fetchMessage(place, BODY_BYTES_MAX, view.signal), v = s && valueOf(s, 'value');
  if (!s || s.value_size || v.size) throw new Refusal(s ? 'The page sends up to 1 MB' : 'The message is not there any more');
  const schema = v.id !== undefined && v.all && { id: v.id, message: v.message }, binary = v.bytes || v.format || v.schema !== undefined;
  messageForm('Edit and send again', s.topic, s, v.none ? { format: 'none' } : schema || !binary ? { format: schema ? 'schema' : 'text', value: v.text }
    : { format: 'base64', value: s.value_base64 ?? base64Of(new TextEncoder().encode(s.value)) }, schema);
}

function batchesOf(hits) {
  const batches = [];
  let room = 0;
  for (const { _source: s } of hits) {
    const record = recordOf(s), bytes = jsonBytes(record);
    if (bytes > BODY_BYTES_MAX) throw new Refusal(`${placeOf(s)} is too large: the page sends up to 1 MB. Export the hits, and use chronik-ctl produce --json`);
    if (bytes > room) { batches.push([]); room = BATCH_BYTES; }
    batches.at(-1).push(record);
    room -= bytes;
  }
  return batches;
}
// After a failure the button goes on with the batch that failed.
function replay() {
  const take = collector(), origin = /^(?:dlq[._-](.+)|(.+)[._-](?:dl[qt]|dead(?:[._-]letters?)?))$/i.exec(now.topic);
  act('Send these to a topic', 'Send', { topic: { label: 'Topic', value: origin ? origin[1] || origin[2] : '', suggest: topicNames() }, limit: LIMIT_FIELD }, async ({ topic, limit }, signal) => {
    const got = await take(+limit, signal), batches = batchesOf(got.hits);
    let sent = 0;
    if (!topic) return { says: [hitCount(got), '. Name the topic that gets them.'] };
    return { says: [hitCount(got), ' will go to ', el('b', topic), ', the oldest first. They keep their keys, values and headers, and get the current time. The originals stay.'],
      warning: cutWarning(got) || (got.hits.some(h => h._index === topic) && `${topic} has some of them already, and will have them twice.`),
      command: `${searchCommand(limit)} | jq -c '._source | {key, key_base64, value, value_base64, headers}' | ${ctl('produce', topic, '--json')}`,
      done: `Sent ${many(got.hits.length, 'message')} to ${topic}`, next: '#?in=' + enc(topic),
      async run(call, tell) {
        for (; batches.length; sent += batches.shift().length) {
          if (sent) tell(`${count(sent)} of ${count(got.hits.length)} are sent.`);
          await call('POST', recordsPath(topic), { records: batches[0] }).catch(e => {
            throw [403, 404, 429].includes(e.status) ? e : new Refusal(`${sentence(e.message)} Some of the next ${count(batches[0].length)} may have arrived; Send repeats these and goes on`);
          });
        }
      } };
  });
}
