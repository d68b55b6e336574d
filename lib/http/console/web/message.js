// Shows one message: its value, its readers and its neighbors.

import { address, linkWith, parsePlace, placeOf } from './address.js';
import { brokerAddress, indexOf, nodeInfo, refreshNodeInfo, request, requestJson, search } from './api.js';
import { curlLogin } from './command.js';
import { guessProtobuf, hexDump } from './binary.js';
import { button, byId, element, messagePane, showToast, softText, updateChildren } from './dom.js';
import { asSentence, formatBytes, formatDay, formatDuration, formatTime, plural } from './format.js';
import { ROW_VALUE_BYTES } from './list.js';
import { actionButton, needing, withModule } from './loader.js';
import { copyToClipboard, saveFile } from './output.js';
import { SCHEMA_FORMATS, groupLink, limitNote } from './parts.js';
import { poll } from './requests.js';
import { navigate, neighborLinks, openMessage, openedMessage, showFailure } from './router.js';
import { hitRow, sharedFields } from './rows.js';
import { layOutJson, maskSecrets, maskedText } from './tree.js';
import {
  MASK,
  decodeBase64,
  displayText,
  highlightPattern,
  isSecretName,
  keyText,
  numberIn,
  parseValue,
  sourceOf,
  tokenizeJson,
} from './values.js';

export const MESSAGE_VALUE_BYTES = 262144;
let placeToCompare = '';

const absoluteUrl = hash => location.href.split('#')[0] + hash;

export const copyLink = place => copyToClipboard(absoluteUrl('#/' + place), 'link');

export async function fetchMessage(place, bytes, signal) {
  const { topic, partition, offset } = parsePlace(place);
  const answer = await search(
    topic,
    {
      size: 1,
      _chronik: { only: [{ topic, partition, from: offset, to: offset + 1 }], value_bytes: bytes, header_list: true },
    },
    signal,
  );
  return answer.hits.hits.length ? sourceOf(answer.hits.hits[0]) : null;
}

export const valueLength = source =>
  source.value_size ||
  (source.value === undefined ? decodeBase64(source.value_base64) : new TextEncoder().encode(source.value)).length;

async function downloadValue(source) {
  const path = `${indexOf(source.topic)}/_doc/${source.partition}-${source.offset}/value`;
  const parts = [];
  for (let from = 0; from < valueLength(source); from += 8e6) {
    const response = await request(`${path}?from=${from}&size=8000000`, null, openedMessage.signal);
    parts.push(await response.blob());
  }
  saveFile(parts, `${source.topic}-${source.partition}-${source.offset}`);
}

function valueParts(source, words, showMore) {
  const value = parseValue(source, 'value');
  const number = value.bytes && numberIn(value.bytes);
  if (value.none) return [element('h3', 'Value'), softText('None: with this message the key is deleted.')];
  const pick = token => withModule('field', module => module.openFieldMenu(token, source.topic))();
  const guess = value.bytes && !number && guessProtobuf(value.bytes, value.schema !== undefined);
  const body = value.bytes
    ? element('pre.hex', hexDump(value.bytes))
    : element('pre', value.all ? layOutJson(value.all, words, pick) : maskSecrets(value.text, words));
  const kind = value.format
    ? [SCHEMA_FORMATS[value.format], value.message].filter(Boolean).join(' ')
    : value.all
      ? 'JSON'
      : value.bytes
        ? 'binary'
        : 'text';
  return [
    element(
      'h3',
      element(
        'span',
        `Value, ${formatBytes(valueLength(source))}, ${kind}`,
        value.schema !== undefined && [
          ', ',
          element('a', { href: '#schemas/' + value.schema }, `schema ${value.schema}`),
        ],
      ),
      button('Download', () => downloadValue(source).catch(showFailure), '.plain'),
    ),
    value.error && element('p.warn.hint', displayText(asSentence(value.error))),
    number && element('p', `As a number: ${number}`),
    guess && element('p.soft.hint', 'Read as Protobuf, by field numbers:'),
    guess
      ? element('pre', layOutJson(tokenizeJson(guess), words))
      : value.bytes && !number && value.text && element('pre', displayText(value.text, words)),
    body,
    value.all && softText('Press a field’s name to filter by it, or to make it a column. '),
    body.textContent.includes(MASK) &&
      softText('Masked for screenshots. Any user with access to the topic can read it.'),
    (source.value_size || value.size) &&
      element(
        'div.more',
        button('Show more', showMore),
        element('span', `The first ${formatBytes(source.shown)} are here.`),
      ),
  ];
}

// A search compares a key as it is decoded, as a binary number, or else as it is stored. Other bytes get no link.
function sameKeyLink(source, key) {
  const text = key.format ? !key.size && key.text : (key.bytes && numberIn(key.bytes)) || source.key;
  const href = typeof text === 'string' && linkWith({ q: '', topic: source.topic, filters: [['is', '_key', text]] });
  return href && element('a', { href }, 'same key');
}

function describeDate(date) {
  const age = date > Date.now() ? 'in the future' : formatDuration(Date.now() - date) + ' ago';
  const utc = date.getTimezoneOffset() ? '; UTC ' + date.toISOString().slice(11, 23) : '';
  return `, ${formatDay(date)}, ${age}${utc}`;
}

const valueText = source => source.decoded?.value?.text ?? source.value_base64 ?? source.value;

const messageJson = source => JSON.stringify({ ...source, shown: undefined, decoded: undefined }, null, 2);

const isCut = source => source.value_size || source.value_left_out || source.decoded?.value?.size;

// The pane may have only the start of the value.
async function copyWhole(shown, textOf, what, signal) {
  const source = isCut(shown) ? await fetchMessage(placeOf(shown), undefined, signal) : shown;
  if (source && !isCut(source)) await copyToClipboard(textOf(source), what);
  else showToast('Nothing was copied: the message is gone, or too large');
}

export async function showMessage(place, signal, bytes = MESSAGE_VALUE_BYTES) {
  const words = highlightPattern(address.q);
  const { topic, partition, offset } = parsePlace(place);
  const source = await fetchMessage(place, bytes, signal);
  const neighbors = element('div');
  const readers = element('div');
  const close = element('button', { type: 'button', 'aria-label': 'Close', click: () => navigate(linkWith({})) }, '✕');
  const title = element('h2', `${topic} / ${partition} / ${offset}`);
  if (!source) {
    messagePane.replaceChildren(
      element('div.tools', title, close),
      element(
        'p',
        'There is no message here. The offset may hold a transaction’s marker, or a message whose transaction is ' +
          'aborted or still open. Else the message has expired, was compacted away, is still to come, or its node ' +
          'does not answer.',
      ),
      neighbors,
    );
    return showNeighbors(place, neighbors, signal);
  }
  source.shown = bytes;
  const parsedKey = parseValue(source, 'key');
  const date = new Date(source.timestamp);
  const menu = element(
    'details.menu',
    element('summary.button', 'Copy'),
    element(
      'div',
      Object.entries({
        Link: absoluteUrl('#/' + place),
        Value: source.value === null ? null : valueText,
        'Message as JSON': messageJson,
        'kcat command': `kcat -b ${brokerAddress()} -C -t ${topic} -p ${partition} -o ${offset} -c 1`,
        'curl command': `curl -s ${curlLogin()}'${absoluteUrl(`${topic}/_doc/${partition}-${offset}`)}'`,
      }).map(
        ([name, text]) =>
          text !== null &&
          button([name, name === 'Link' && element('kbd.wide', 'y')], () => {
            menu.open = false;
            if (typeof text === 'string') copyToClipboard(text, name.toLowerCase());
            else copyWhole(source, text, name.toLowerCase(), signal).catch(error => showToast(error.message));
          }),
      ),
    ),
  );
  messagePane.replaceChildren(
    ...[
      element(
        'div.tools',
        title,
        menu,
        button(
          'Compare',
          () => {
            if (placeToCompare && placeToCompare !== place) navigate(`#compare/${placeToCompare}/${place}`);
            else showToast('Now press Compare on another message');
            placeToCompare = place;
          },
          '.compare',
        ),
        close,
      ),
      element(
        'dl',
        element('dt', 'Time'),
        element(
          'dd.num',
          formatTime(source.timestamp),
          !isNaN(date) && softText(describeDate(date), element('span', { id: 'whose' })),
        ),
        element('dt', 'Key'),
        element(
          'dd',
          parsedKey.none ? softText('none') : displayText(keyText(parsedKey), words),
          ' ',
          sameKeyLink(source, parsedKey),
        ),
      ),
      element(
        'div.more.act',
        needing(
          'WRITE',
          { topic },
          actionButton('Edit and send again', 'produce', module => module.sendAgain(place)),
        ),
      ),
      source.headers.length && element('h3', 'Headers'),
      element(
        'dl.mono',
        source.headers.map(([name, value]) => [
          element('dt', displayText(name, words)),
          element(
            'dd',
            value === null
              ? softText('none')
              : value.base64 !== undefined
                ? hexDump(decodeBase64(value.base64))
                : isSecretName(name)
                  ? maskedText(value, words)
                  : displayText(value, words),
          ),
        ]),
      ),
      valueParts(source, words, () => openMessage(place, bytes * 8).catch(showFailure)),
      readers,
      neighbors,
    ]
      .flat()
      .filter(Boolean),
  );
  messagePane.scrollTop = 0;
  await Promise.all([showNeighbors(place, neighbors, signal), pollReaders(place, readers, signal)]);
}

async function showNeighbors(place, target, signal) {
  const { topic, partition, offset } = parsePlace(place);
  const only = [{ topic, partition, from: Math.max(0, offset - 50), to: offset + 50 }];
  const hits = (
    await search(topic, { size: 100, _chronik: { only, value_bytes: ROW_VALUE_BYTES } }, signal)
  ).hits.hits.sort((a, b) => a._source.offset - b._source.offset);
  const shared = sharedFields(hits);
  const before = hits.filter(hit => hit._source.offset < offset);
  const after = hits.filter(hit => hit._source.offset > offset);
  const step = (sign, hit, text, none) =>
    hit
      ? element('a.button', { href: (neighborLinks[sign] = linkWith({ place: placeOf(hit._source) })) }, text)
      : softText(none);
  target.replaceChildren(
    element('h3', `Around it, in partition ${partition}`),
    element(
      'ul.rows',
      [...before.slice(-2), ...after.slice(0, 2)].map(hit => hitRow(hit, /$^/g, shared)),
    ),
    element(
      'div.more',
      step('[', before[before.length - 1], '← Before it', 'It is the first here.'),
      step(']', after[0], 'After it →', 'It is the last here.'),
    ),
  );
}

function readerItem(group, place) {
  const { offset } = parsePlace(place);
  const move = (text, run) =>
    needing('READ', { group: group.group }, actionButton(text, 'group_actions', run, '.plain'));
  const state = () => {
    if (group.beyond_end) return 'may not have read it: its commit lies beyond the partition’s end';
    if (group.offset > offset) return 'has read it';
    if (group.type === 'share') return 'may not have finished it';
    if (group.offset < 0) return 'has no commit in this partition';
    return group.offset === offset
      ? 'not yet: it is the next'
      : `not yet: ${plural(offset - group.offset, 'message')} before it`;
  };
  return element(
    'li',
    element(group.offset > offset && !group.beyond_end ? 'span.dot' : 'span.dot.not'),
    groupLink(group.group),
    softText(state()),
    group.offset > offset && move('Read again from here', module => module.readAgain(group.group, place)),
    group.offset === offset &&
      group.type !== 'share' &&
      move('Skip this message', module => module.skipMessage(group.group, place)),
  );
}

const pollReaders = (place, target, signal) =>
  poll(
    5000,
    async () => {
      const { topic, partition } = parsePlace(place);
      if (!nodeInfo.limits) await refreshNodeInfo(signal);
      const answer = await requestJson(
        `_page/groups?partial=true&topic=${encodeURIComponent(topic)}&partition=${partition}`,
        null,
        signal,
      );
      if (byId('whose')) byId('whose').textContent = `; the ${answer.clock}’s clock`;
      updateChildren(
        target,
        element('h3', 'Read by'),
        answer.groups.length
          ? element(
              'ul.read',
              answer.groups.map(group => readerItem(group, place)),
            )
          : !answer.missing && !nodeInfo.limits.groups && softText('No group has committed anything in this topic.'),
        limitNote('groups'),
        answer.missing > 0 && softText('The list is incomplete.'),
      );
    },
    signal,
  );
