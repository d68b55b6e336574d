// Keeps the frame around the views up to date: the topics, the health badges and the notices.

import { address, linkWith } from './address.js';
import { Refusal, nodeInfo, refreshNodeInfo, requestJson, sleep, untilVisible } from './api.js';
import { byId, element, updateChildren } from './dom.js';
import { formatBytes, formatCompact, formatCount, plural } from './format.js';
import { loadModule } from './loader.js';

// A group's or a partition's lag, without the offsets that are deleted, or that a recovery has skipped.
export const unread = ({ lag, deleted = 0, skipped = 0 }) => lag - deleted - skipped;

export const isBehind = (group, time) =>
  unread(group) > 0 &&
  (group.state === 'Empty' || unread(group) >= 10000 || (group.since >= 0 && time - group.since > 20000));

const DISK_TROUBLE = {
  full: 'The disk is full: producers wait.',
  hung: 'The disk hangs: this node writes nothing until it answers.',
};

// Returns the most serious problem as a sentence, or an empty string.
export function describeTrouble(status, incomplete) {
  const down = status.nodes.filter(node => !node.up).map(node => node.node);
  if (status.status !== 'ok') return DISK_TROUBLE[status.status] || `It is ${status.status}.`;
  if (down.length) return down.length > 1 ? `Nodes ${down.join(', ')} are down.` : `Node ${down} is down.`;
  if (incomplete) return 'Some partitions do not answer.';
  const unwell = status.cluster?.nodes?.find(node => node.state !== 'up');
  if (unwell) return `Node ${unwell.node_id} is ${unwell.state}.`;
  if (status.paused.length) {
    return status.paused.length > 1 ? `${status.paused.length} views are paused.` : 'A view is paused.';
  }
  if (status.links?.some(link => link.state === 'stopped')) return 'A link is stopped.';
  if (status.cluster?.unwell_count) return 'Some replicas are out of sync.';
  const count = status.cluster?.problems?.length;
  return count ? `This node has ${plural(count, 'problem')}.` : '';
}

// After a failure the next refresh tries again.
export const showNotices = () =>
  (nodeInfo.paused.length || byId('notices').firstChild) &&
  loadModule('notices').then(
    module => module.drawNotices(),
    () => {},
  );

export async function fetchNodeStatus(signal) {
  const node = await refreshNodeInfo(signal);
  document.body.classList.toggle('writable', !node.read_only);
  document.body.classList.toggle('limited', node.limits.messages);
  byId('new').hidden = node.limits.create;
  byId('to-connections').hidden = byId('to-links').hidden = byId('to-users').hidden = node.limits.cluster;
  byId('health').previousSibling.textContent = node.nodes.length ? 'Cluster' : 'Node';
  byId('read-only').hidden = !node.read_only;
  byId('who').hidden = !node.user && !node.login;
  byId('user').textContent = node.user || 'Admin key';
  byId('logout').hidden = !node.login;
  showNotices();
  return {
    ...node,
    ...(node.linked && (await requestJson('admin/links', null, signal))),
    cluster: node.admin && (await requestJson('admin/status?partitions=unwell', null, signal)),
  };
}

export const isInternal = entry => entry.topic[0] === '_';

// Returns the messages a second between two entries of a topic. null: it does not answer. NaN: it is too early.
export const rateBetween = (before, entry, ms) =>
  entry.missing ? null : before && !before.missing ? (Math.max(0, entry.end - before.end) * 1000) / ms : NaN;

// The latest response of /_page/topics.
export let topicList = { topics: [] };

export async function refreshTopics() {
  const filter = byId('filter').value.trim();
  const answer = await requestJson(
    `_page/topics?partial=true&size=100&bytes=true&filter=${encodeURIComponent(filter)}`,
  );
  const previous = new Map(topicList.topics.map(entry => [entry.topic, entry]));
  const rate = entry => rateBetween(previous.get(entry.topic), entry, answer.now - topicList.now);
  const rateText = amount =>
    amount === null ? 'unknown' : !(amount > 0) ? '' : `${amount < 1 ? '< 1' : formatCount(amount)}/s`;
  const details = address.view === 'topic';
  const brief = amount => (amount < 1e4 ? plural(amount, 'message') : `${formatCompact(amount)} messages`);
  const item = (name, topic, amount, entry) =>
    element(
      'a',
      {
        href: details && entry ? '#topic/' + topic : linkWith({ topic, from: 0, to: 0, columns: [], filters: [] }),
        title: name,
        'aria-current': details ? address.args[0] === topic : !address.view && address.topic === topic,
      },
      element('span', name),
      entry?.paused ? element('span.warn', 'paused') : element('span.num', rateText(amount)),
      entry &&
        !entry.missing &&
        element(
          'small.num',
          entry.end > entry.start
            ? [brief(entry.end - entry.start), entry.bytes > 0 && `, ${formatBytes(entry.bytes)}`]
            : 'empty',
        ),
    );
  // The node picks the busiest topics. They are shown by name, so that nothing jumps under the pointer.
  answer.topics.sort((left, right) => (left.topic < right.topic ? -1 : 1));
  const items = internal =>
    answer.topics
      .filter(entry => isInternal(entry) === internal)
      .map(entry => item(entry.topic, entry.topic, rate(entry), entry));
  byId('filter').placeholder = plural(answer.total, 'topic');
  updateChildren(
    byId('topics'),
    !filter &&
      item('All topics', '', answer.gaps ? null : answer.topics.reduce((sum, entry) => sum + (rate(entry) || 0), 0)),
    items(false),
    answer.topics.some(isInternal) && [element('h3', 'Internal'), items(true)],
    answer.found > answer.topics.length
      ? element('p', `${formatCount(answer.found - answer.topics.length)} more: type a part of the name.`)
      : !answer.found && element('p', filter ? 'No topic here has that in its name.' : 'No topics to show.'),
  );
  topicList = answer;
  if (answer.topics.some(entry => !entry.paused === nodeInfo.paused.some(paused => paused.topic === entry.topic))) {
    await refreshHealth();
  }
}

const setBadge = (id, text, well) => {
  byId(id).textContent = text;
  byId(id).className = well ? '' : 'warn';
};

// The state of the disks or of the replicas needs a right that the user lacks.
export const hidesHealth = () => nodeInfo.limits.cluster || (!nodeInfo.admin && nodeInfo.nodes.length > 0);

export const showHealth = well =>
  setBadge(
    'health',
    well ? (hidesHealth() ? 'not shown' : 'all well') : nodeInfo.status === 'ok' ? 'needs a look' : nodeInfo.status,
    well,
  );

export async function refreshHealth() {
  const [status, answer] = await Promise.all([fetchNodeStatus(), requestJson('_page/groups?partial=true&size=1000')]);
  const behind = answer.groups.filter(group => isBehind(group, answer.now)).length;
  const unclear = answer.groups.filter(group => group.uncommitted).length;
  const { groups, topics } = status.limits;
  showHealth(!describeTrouble(status, answer.gaps || topicList.gaps));
  setBadge(
    'behind',
    behind
      ? `${behind} of ${answer.total} behind`
      : answer.gaps
        ? 'unknown'
        : unclear
          ? `${unclear} may be behind`
          : groups || (topics && answer.total)
            ? answer.total
              ? 'partly shown'
              : 'not shown'
            : answer.total
              ? 'none behind'
              : 'none yet',
    !behind && !answer.gaps,
  );
}

export async function watchSidebar() {
  for (let turn = 0; ; turn++) {
    try {
      await Promise.all([turn && refreshTopics(), turn % 3 || refreshHealth()]);
      // The node keeps a history only while somebody requests it.
      if (turn % 1000 === 1) await requestJson('_page/history');
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    }
    await Promise.race([
      sleep(turn ? 5000 : 1000),
      new Promise(resolve => {
        byId('filter').oninput = () => setTimeout(resolve, 150);
      }),
    ]);
    await untilVisible();
  }
}
