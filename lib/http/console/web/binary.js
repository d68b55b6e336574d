// Shows bytes that have no schema: as a hex dump, or as Protobuf by field numbers.

import { hexOf } from './values.js';

// Protobuf without a schema, as JSON text; the types are guesses. null: the bytes are no Protobuf.
export function guessProtobuf(bytes, framed, depth = 0) {
  let at = framed ? 5 : 0;
  const take = length => {
    if (at + length > bytes.length) throw new RangeError();
    return bytes.slice(at, (at += length));
  };
  const varint = (shift = 0n, [byte] = take(shift < 70n ? 1 : Infinity)) =>
    (BigInt(byte & 127) << shift) | (byte > 127 ? varint(shift + 7n) : 0n);
  const nested = (part, text = new TextDecoder().decode(part)) =>
    /[\p{Cc}\ufffd]/u.test(text)
      ? (depth < 20 && guessProtobuf(part, false, depth + 1)) || `"${hexOf(part)}"`
      : JSON.stringify(text);
  const fixed = (length, get) => JSON.stringify(new DataView(take(length).buffer)[get](0, true));
  const wire = {
    0: () => BigInt.asIntN(64, varint()),
    1: () => fixed(8, 'getFloat64'),
    2: () => nested(take(Number(varint()))),
    5: () => fixed(4, 'getFloat32'),
  };
  const fields = [];
  try {
    for (let indexes = framed ? varint() / 2n : 0n; indexes > 0n; indexes--) varint();
    while (at < bytes.length) {
      const tag = varint();
      if (tag < 8n || !wire[tag & 7n]) return null;
      fields.push(`"${tag >> 3n}":${wire[tag & 7n]()}`);
    }
  } catch {
    return null;
  }
  return fields.length ? `{${fields}}` : null;
}

export function hexDump(bytes) {
  const printable = byte => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : '·');
  return Array.from({ length: Math.min(256, Math.ceil(bytes.length / 16)) }, (_, i) => {
    const row = bytes.subarray(16 * i, 16 * i + 16);
    return `${(16 * i).toString(16).padStart(4, '0')}  ${hexOf(row).padEnd(48)} ${[...row].map(printable).join('')}`;
  }).join('\n');
}
