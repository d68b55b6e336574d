// The key or the value in the form that sends a message: its fields, and the bytes that they stand for.
//
// A part is {name, format, text, stored, schemas, kind, message, lossy}. `format` is 'text', 'base64', 'none' or a name
// in `schemas`, which maps formats to ids. `kind` is AVRO, PROTOBUF or JSON. `stored` undoes the editor's layout. With
// `lossy`, encoding the unedited JSON does not give the stored bytes.

import { Refusal } from './api.js';
import { editableText } from './editor.js';
import { nullOnStatus, sendOnce } from './requests.js';
import { parseValue } from './values.js';

const base64Of = text => btoa(Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join(''));

const storedBase64 = (source, name) => source[name + '_base64'] ?? base64Of(source[name]);

async function encode(topic, body, signal) {
  const response = await sendOnce('POST', `admin/topics/${encodeURIComponent(topic)}/encode`, body, {
    signal,
    reads: true,
  });
  return (await response.json()).base64;
}

// The id of the schema, if the bytes begin with it. The encoder always puts it there.
export function framedId(source, name) {
  const { id, format } = source.decoded?.[name] || {};
  const head = format && Uint8Array.from(atob(storedBase64(source, name).slice(0, 8)), byte => byte.charCodeAt(0));
  return head?.length >= 5 && !head[0] && new DataView(head.buffer).getUint32(1) === id ? id : undefined;
}

// The page shows a string without its quotes, so a text that is no object or list may be either.
const readingsOf = text => (/^\s*[{[]/.test(text) ? [text] : [text, JSON.stringify(text)]);

async function decodedPart(source, name, id, signal) {
  const { text, message, format: kind } = source.decoded[name];
  const readings = [text, JSON.stringify(text)];
  const encoded = await Promise.all(
    readings.map(json => encode(source.topic, { part: name, id, message, json }, signal).catch(nullOnStatus(400))),
  );
  const exact = readings[encoded.indexOf(storedBase64(source, name))];
  const editable = editableText(exact ?? text);
  const schemas = { schema: id, ...(exact === undefined && { anew: id }) };
  return (
    editable && {
      format: 'schema',
      text: editable.shown,
      stored: editable.stored,
      schemas,
      kind,
      message,
      lossy: !exact,
    }
  );
}

// A part of a stored message that is not null. Bytes that no other format would keep are edited in base64.
export async function storedPart(source, name, signal) {
  const parsed = parseValue(source, name);
  const id = framedId(source, name);
  const decoded = id !== undefined && (await decodedPart(source, name, id, signal).catch(nullOnStatus(404)));
  if (decoded) return { name, ...decoded };
  const editable = !parsed.bytes && !parsed.format && parsed.schema === undefined && editableText(parsed.text);
  return editable
    ? { name, format: 'text', text: editable.shown, stored: editable.stored }
    : { name, format: 'base64', text: storedBase64(source, name) };
}

export function partFields({ name, format, text, hint, schemas = {}, message }) {
  const isKey = name === 'key';
  const schemaChoice = ([choice, id]) => [
    choice,
    `JSON, encoded ${choice === 'anew' ? 'anew ' : ''}by schema ${id}${choice === 'latest' ? ', the latest' : ''}`,
  ];
  const choices = {
    text: 'Text or JSON',
    ...Object.fromEntries(Object.entries(schemas).map(schemaChoice)),
    base64: 'Bytes in base64',
    ...(!isKey && { none: 'No value (a tombstone)' }),
  };
  const editor = { label: isKey ? 'Key' : 'Value', rows: isKey ? 1 : 7, json: true, value: text, hint };
  // The key stands beside its format, and the value below.
  return {
    [name + '_format']: { label: `The ${name} is`, choices, value: format },
    ...(isKey && { key: editor }),
    [name + '_type']: message !== undefined && {
      label: isKey ? 'The key’s Protobuf message' : 'Protobuf message',
      value: message,
      hint: 'the schema’s first',
    },
    [name]: editor,
  };
}

async function encodeAnyReading(topic, body, [json, other], signal) {
  try {
    return await encode(topic, { ...body, json }, signal);
  } catch (error) {
    const asString = error.status === 400 && other && encode(topic, { ...body, json: other }, signal);
    const base64 = asString && (await asString.catch(nullOnStatus(400)));
    if (!base64) throw error;
    return base64;
  }
}

// Returns the part as the form has it, as members of a record. An empty key is no key.
export async function partMembers({ name, stored = text => text, schemas = {}, lossy }, values, signal) {
  const format = values[name + '_format'];
  const members = (text, base64) => ({ [name]: text, [name + '_base64']: base64 });
  if (format === 'none' || (name === 'key' && !values.key)) return members(null);
  if (format === 'text') return members(stored(values[name]));
  if (format === 'base64') {
    try {
      return members(undefined, btoa(atob(values[name])));
    } catch {
      throw new Refusal(`The ${name} is not base64`);
    }
  }
  if (lossy && format === 'schema') {
    throw new Refusal(
      `Encoding would change more of the ${name} than your edit, such as the order of its fields. ` +
        `To accept that, choose “JSON, encoded anew”`,
    );
  }
  const body = { part: name, id: schemas[format], message: values[name + '_type'] };
  const base64 = await encodeAnyReading(values.topic, body, readingsOf(stored(values[name])), signal).catch(error => {
    throw error.status === 400 ? new Refusal(`The ${name} does not fit: ${error.message}`) : error;
  });
  return members(undefined, base64);
}
