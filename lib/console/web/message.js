'use strict';
// One message: its value, its readers and its neighbours.

let compared = '';
const here = hash => location.href.split('#')[0] + hash;

async function fetchMessage(place, bytes, signal) {
  const { topic, partition, offset } = split(place);
  const a = await search(topic, { size: 1, _chronik: { only: [{ topic, partition, from: offset, to: offset + 1 }], value_bytes: bytes, header_list: true } }, signal);
  return a.hits.hits.length ? sourceOf(a.hits.hits[0]) : null;
}
const lengthOf = s => s.value_size || (s.value === undefined ? bytesOf(s.value_base64) : new TextEncoder().encode(s.value)).length;
async function download(s) {
  const parts = [];
  for (let from = 0; from < lengthOf(s); from += 8e6)
    parts.push(await (await request(`${encodeURIComponent(s.topic)}/_doc/${s.partition}-${s.offset}/value?from=${from}&size=8000000`, null, opened.signal)).blob());
  save(parts, `${s.topic}-${s.partition}-${s.offset}`);
}
function valueParts(s, words, more) {
  const v = valueOf(s, 'value'), number = v.bytes && numberIn(v.bytes);
  if (v.none) return [el('h3', 'Value'), soft('None: with this message the key is deleted.')];
  const pick = t => later('field', () => fieldMenu(t, s.topic))(), guess = v.bytes && !number && byNumbers(v.bytes, v.schema !== undefined);
  const body = v.bytes ? el('pre.hex', hex(v.bytes)) : el('pre', v.all ? laidOut(v.all, words, pick) : covered(v.text, words));
  const kind = v.format ? [FORMATS[v.format], v.message].filter(Boolean).join(' ') : v.all ? 'JSON' : v.bytes ? 'binary' : 'text';
  return [
    el('h3', el('span', `Value, ${size(lengthOf(s))}, ${kind}`, v.schema !== undefined && [', ', el('a', { href: '#schemas/' + v.schema }, `schema ${v.schema}`)]), button('Download', () => download(s).catch(failed), '.plain')),
    v.error && el('p.warn.hint', shown(sentence(v.error))), number && el('p', `As a number: ${number}`), guess && el('p.soft.hint', 'Read as Protobuf, by field numbers:'),
    guess ? el('pre', laidOut(tokens(guess), words)) : v.bytes && !number && v.text && el('pre', shown(v.text, words)), body,
    v.all && soft('Press a field’s name to filter by it, or to make it a column. '),
    body.textContent.includes(DOTS) && soft('Masked for screenshots. Any user with access to the topic can read it.'),
    (s.value_size || v.size) && el('div.more', button('Show more', more), el('span', `The first ${size(s.shown)} are here.`))];
}

async function showMessage(place, signal, bytes = SHOWN_BYTES) {
  const words = wanted(now.q);
  const { topic, partition, offset } = split(place), s = await fetchMessage(place, bytes, signal), near = el('div'), readers = el('div');
  const close = el('button', { type: 'button', 'aria-label': 'Close', click: () => go(link({})) }, '✕'), title = el('h2', `${topic} / ${partition} / ${offset}`);
  if (!s) {
    message.replaceChildren(el('div.tools', title, close), el('p', 'There is no message here. It has expired, was compacted away, is still to come, or its node does not answer.'), near);
    return neighbours(place, near, signal);
  }
  s.shown = bytes;
  const k = valueOf(s, 'key'), date = new Date(s.timestamp), { shown: _, decoded, ...plain } = s;
  const menu = el('details.menu', el('summary.button', 'Copy'), el('div', Object.entries({
    Link: here('#/' + place), Value: decoded?.value?.text ?? s.value_base64 ?? s.value, 'Message as JSON': JSON.stringify(plain, null, 2),
    'kcat command': `kcat -b ${broker()} -C -t ${topic} -p ${partition} -o ${offset} -c 1`,
    'curl command': `curl -s ${key ? '-H "X-API-Key: $CHRONIK_ADMIN_API_KEY" ' : ''}'${here(`${topic}/_doc/${partition}-${offset}`)}'`,
  }).map(([name, text]) => text !== null && button([name, name === 'Link' && el('kbd.wide', 'y')], () => { menu.open = false; copy(text, name.toLowerCase()); }))));
  message.replaceChildren(...[
    el('div.tools', title, menu, button('Compare', () => {
      if (compared && compared !== place) go(`#compare/${compared}/${place}`);
      else say('Now press Compare on another message');
      compared = place;
    }, '.compare'), close),
    el('dl', el('dt', 'Time'), el('dd.num', clock(s.timestamp), !isNaN(date) && soft(`, ${day(date)}, ${date > Date.now() ? 'in the future' : span(Date.now() - date) + ' ago'}${date.getTimezoneOffset() ? '; UTC ' + date.toISOString().slice(11, 23) : ''}`, el('span', { id: 'whose' }))),
      el('dt', 'Key'), el('dd', k.none ? soft('none') : shown(keyText(k), words), ' ', (k.bytes ? numberIn(k.bytes) : k.text) && el('a', { href: link({ q: `key:"${keyText(k).replace(/"/g, ' ')}"`, topic }) }, 'same key'))),
    el('div.more.act', action('Edit and send again', 'produce', () => sendAgain(place))), readers, s.headers.length && el('h3', 'Headers'),
    el('dl.mono', s.headers.map(([name, v]) => [el('dt', shown(name, words)), el('dd', v === null ? soft('none') : v.base64 !== undefined ? hex(bytesOf(v.base64)) : isSecret(name) ? cover(v, words) : shown(v, words))])),
    valueParts(s, words, () => open(place, bytes * 8).catch(failed)), near].flat().filter(Boolean));
  message.scrollTop = 0;
  await Promise.all([neighbours(place, near, signal), readBy(place, readers, signal)]);
}
async function neighbours(place, to, signal) {
  const { topic, partition, offset } = split(place), only = [{ topic, partition, from: Math.max(0, offset - 50), to: offset + 50 }];
  const hits = (await search(topic, { size: 100, _chronik: { only, value_bytes: LIST_BYTES } }, signal)).hits.hits.sort((a, b) => a._source.offset - b._source.offset);
  const shared = sharedBy(hits), before = hits.filter(h => h._source.offset < offset), after = hits.filter(h => h._source.offset > offset);
  const step = (sign, hit, text, none) => hit ? el('a.button', { href: around[sign] = link({ place: placeOf(hit._source) }) }, text) : soft(none);
  to.replaceChildren(el('h3', `Around it, in partition ${partition}`), el('ul.rows', [...before.slice(-2), ...after.slice(0, 2)].map(h => row(h, /$^/g, shared))),
    el('div.more', step('[', before[before.length - 1], '← Before it', 'It is the first here.'), step(']', after[0], 'After it →', 'It is the last here.')));
}
const readBy = (place, to, signal) => every(5000, async () => {
  const { topic, partition, offset } = split(place), a = await ask(`_page/groups?partial=true&topic=${encodeURIComponent(topic)}&partition=${partition}`, null, signal);
  if ($('whose')) $('whose').textContent = `; the ${a.clock}’s clock`;
  swap(to, el('h3', 'Read by'), a.groups.length ? el('ul.read', a.groups.map(g => el('li', el(g.offset > offset ? 'span.dot' : 'span.dot.not'), groupLink(g.group),
    soft(g.offset > offset ? 'has read it' : g.type === 'share' ? 'may not have finished it' : g.offset === offset ? 'not yet: it is the next' : `not yet: ${many(offset - g.offset, 'message')} before it`),
    g.offset > offset ? action('Read again from here', 'group_actions', () => readAgain(g.group, place), '.plain')
      : g.offset === offset && g.type !== 'share' && action('Skip this message', 'group_actions', () => skipMessage(g.group, place), '.plain')))) : !a.missing && soft('No group has committed anything in this partition.'), a.missing > 0 && soft('The list is incomplete.'));
}, signal);
