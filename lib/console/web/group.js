'use strict';
// #groups and #group/NAME.

views.groups = async () => {
  let a;
  const title = el('span'), rows = el('div'), filter = finder('Filter groups', () => show());
  const show = () => swap(rows, gaps(a), a.total ? el('div.card', groupTable(a.groups.filter(g => g.group.toLowerCase().includes(filter.value.toLowerCase())), a.now)) : card('A group appears here when its first consumer joins.'));
  await every(5000, async signal => {
    a = await ask(`_page/groups?partial=true&size=1000&filter=${a?.total > 1000 ? enc(filter.value) : ''}`, null, signal);
    swap(title, many(a.total, 'group'), a.missing > 0 && soft(' (the list is incomplete)'));
    show();
    if (!rows.isConnected) page(sum(title, a.total > 10 && filter), rows);
  });
};

const QUEUE_COLUMNS = [['Waiting', 'waiting'], ['Locked', 'locked'], ['Delayed', 'delayed'], ['Dead letters due', 'archiving'], ['Oldest offset', 'next']];

function partitionRows(g, waits) {
  const member = r => r.member === undefined ? 'nobody' : [shown(r.member), ' at ', shown(r.host.replace('/', '')), r.revoking && el('b', ' has to give it up')];
  const committed = r => r.committed < 0 ? 'nothing' : r.lag ? el('a', { href: `#/${r.topic}/${r.partition}/${r.next}?in=${r.topic}`, title: 'Open the next message' }, count(r.committed)) : count(r.committed);
  const queue = g.type === 'share', most = g.rows[0]?.lag;
  return table(['Partition', 'Behind', '', 'In time', ...queue ? QUEUE_COLUMNS.map(p => p[0]) : ['Committed', 'End', 'Member']], g.rows.map(r => [
    [topicLink(r.topic), `/${r.partition}`], figure(r.lag), meter(r.lag / most, r.waits), r.lag ? waits[`${r.topic}${r.partition}-${r.next}`] || '?' : '',
    ...queue ? QUEUE_COLUMNS.map(p => figure(r[p[1]])) : [committed(r), figure(r.end), member(r)]]));
}
// How long the next message of each partition has waited.
async function waitingTimes(g, signal) {
  const only = g.rows.filter(r => r.lag).map(r => ({ topic: r.topic, partition: r.partition, from: r.next, to: r.next + 1 }));
  const a = only.length && await search('', { size: 20, _source: ['timestamp'], _chronik: { only } }, signal).catch(unless(403));
  return Object.fromEntries(a ? a.hits.hits.map(h => [h._index + h._id, span(g.now - h._source.timestamp)]) : []);
}

views.group = (...parts) => {
  const name = parts.join('/'), filter = finder('Filter partitions'), members = soft(), top = el('div'), charts = el('div'), rows = el('div.card');
  const tools = el('span.end', action('Reset offsets', 'group_actions', () => resetGroup(name)), action('Delete group', 'group_actions', () => deleteGroup(name), '.danger'));
  return Promise.all([historyCharts(charts, 'group', name), every(2000, async signal => {
    const g = await ask(`_page/groups/${enc(name)}?partial=true&size=20&filter=${enc(filter.value)}`, null, signal), waits = await waitingTimes(g, signal);
    swap(top, card([el('b', g.says), ' ', g.because], g.look && el('a.button.main', { href: `#/${g.look}?in=${split(g.look).topic}` }, 'Open the message'),
      g.look && g.type !== 'share' && [action('Skip this message', 'group_actions', () => skipMessage(name, g.look)), `${g.look} is the next to be read.`]), gaps(g));
    swap(rows, partitionRows(g, waits), g.partitions > g.rows.length && soft(`The ${g.rows.length} that lag most, of ${count(g.partitions)}.`));
    swap(members, `a ${g.type === 'classic' ? 'consumer' : g.type} group of ${many(g.members, 'member')}`);
    if (!top.isConnected) page(sum(shown(name), members, g.partitions > 20 && filter, tools), top, charts, rows);
  })]);
};
