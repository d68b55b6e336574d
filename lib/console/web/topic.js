'use strict';
// #topic/NAME: a topic’s partitions, options and readers.

const PARTITIONS_SHOWN = 200, SKEW_MESSAGES_MIN = 50;
const held = p => p.end - p.start;

// The most important fact, and its explanation.
function topicSays(parts, behind) {
  const which = some => some.length === 1 ? `Partition ${some[0].partition} has` : `${count(some.length)} partitions have`;
  const silent = parts.filter(p => p.end === null), thin = parts.filter(p => p.isr.length < p.replicas.length), open = parts.filter(p => p.stable < p.end);
  const all = total(parts, held), fullest = parts.reduce((a, b) => held(b) > held(a) ? b : a), share = held(fullest) / all, newest = Math.max(...parts.map(p => p.newest_ms));
  if (silent.length) return [`${which(silent)} no leader that answers.`, 'Producers and consumers wait there.'];
  if (thin.length) return [`${which(thin)} a replica missing.`, `Out of sync: ${nodeList([...new Set(thin.flatMap(p => p.replicas.filter(n => !p.isr.includes(n))))])}.`];
  if (open.length) return [`${which(open)} an open transaction.`, `Until it ends, readers of committed data do not get the last ${many(total(open, p => p.end - p.stable), 'message')}.`];
  if (all >= SKEW_MESSAGES_MIN && share > Math.max(0.2, Math.min(3 / parts.length, 1 / parts.length + 0.25)))
    return [`Partition ${fullest.partition} gets ${Math.round(100 * share)} % of the messages.`, 'Only one member of a group can read it. The messages’ keys decide their partitions.'];
  if (behind) return [['The group ', groupLink(behind.group), ' is behind.'], `It has ${many(behind.lag, 'message')} to read here.`];
  return all ? ['All is well.', newest > 0 ? `The newest message is from ${clock(newest, 1000)}.` : ''] : ['The topic is empty.', ''];
}
function topicFigures(parts, options) {
  const known = parts.every(p => p.end !== null), value = name => options?.find(o => o.name === name).value, here = parts.filter(p => typeof p.unindexed === 'number');
  const percent = (some, of) => `${Math.floor(100 * total(some, of) / (total(some, held) || 1))} %`;
  return tiles({ Messages: known ? count(total(parts, held)) : 'unknown', 'Size on disk': known ? size(total(parts, p => p.bytes)) : 'unknown', Partitions: count(parts.length), Replicas: parts[0].replicas.length,
    Retention: !!options && (value('cleanup.policy') === 'compact' ? 'compacted' : inWords('.ms', value('retention.ms')) || value('retention.ms') + ' ms'),
    'Indexed on this node': here.length > 0 && percent(here, p => held(p) - p.unindexed),
    'In the object store': parts.some(p => p.stored_end > 0) && percent(parts, p => Math.max(0, p.stored_end - p.start)) });
}
function partitionTable(topic, parts) {
  const most = Math.max(...parts.map(held)), some = parts.length > PARTITIONS_SHOWN ? [...parts].sort((a, b) => a.isr.length - b.isr.length || held(b) - held(a)).slice(0, PARTITIONS_SHOWN) : parts;
  return section('Partitions', table(['Partition', 'Messages', '', 'Size', 'First offset', 'End', 'Leader', 'On nodes'], some.map(p => [
    el('a', { href: link({ topic, q: `partition:${p.partition}` }), 'aria-label': `Messages of partition ${p.partition}` }, p.partition), p.end === null ? 'unknown' : count(held(p)), meter(held(p) / most),
    p.bytes !== null && size(p.bytes), figure(p.start), [figure(p.end), p.stable < p.end && warn(` open from ${count(p.stable)}`)], p.leader < 0 ? warn('none') : p.leader,
    p.replicas.map((n, i) => [i > 0 && ', ', p.isr.includes(n) ? n : warn(`${n} (out of sync)`)])])), some !== parts && soft(`The ${some.length} weakest or fullest, of ${count(parts.length)}.`));
}
function optionTable(topic, options) {
  const own = options?.filter(o => o.own && (!o.name.startsWith('view.') || o.name === 'view.query')), told = (o, value) => [shown(value ?? ''), ' ', soft(inWords(o.name, value))];
  return section('Options that the topic sets', !own ? soft('You need the permission DESCRIBE_CONFIGS to see them.') : !own.length ? soft('None: it uses the broker’s defaults.')
    : table(['Option', 'Value', 'Default', ''], own.map(o => [el('span', { title: o.description }, o.name), told(o, o.value), told(o, o.default),
      o.name !== 'view.query' && action('Change', 'topic_actions', () => configureTopic(topic, o.name), '.plain')])));
}

views.topic = topic => {
  const [top, charts, partitions, readers, settings] = Array.from({ length: 5 }, () => el('div')), change = (text, run, kind) => action(text, 'topic_actions', run, kind);
  const tools = el('div.toolbar.act', change('Change an option', () => configureTopic(topic)), change('Add partitions', () => growTopic(topic)),
    el('span.end', change('Empty topic', () => emptyTopic(topic), '.danger'), change('Delete topic', () => deleteTopic(topic), '.danger')));
  let listed; // null: refused
  return Promise.all([historyCharts(charts, 'topic', topic), every(5000, async signal => {
    const [a, g, o] = await Promise.all([partitionsOf(topic), ask(`_page/groups?partial=true&topic=${enc(topic)}`, null, signal),
      listed === null ? null : ask(`admin/topics/${enc(topic)}/options`, null, signal).catch(unless(403))]);
    const paused = o ? o.options.some(x => x.name === 'view.paused') : info.paused.some(v => v.topic === topic);
    const [title, because] = paused ? ['This view is paused.', 'It gets no new rows.'] : topicSays(a.partitions, g.groups.find(x => isBehind(x, g.now)));
    listed = o;
    swap(top, card([el('b', title), ' ', because]), gaps({ gaps: a.missing }, g), topicFigures(a.partitions, o?.options));
    swap(partitions, partitionTable(topic, a.partitions));
    swap(readers, section('Read by', g.total ? groupTable(g.groups, g.now) : soft('No group has committed an offset here.')));
    swap(settings, optionTable(topic, o?.options));
    if (!top.isConnected) page(topicHead(topic), top, tools, charts, readers, settings, partitions);
  })]);
};
