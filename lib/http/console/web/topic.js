// The view #topic/NAME: a topic’s partitions, options and readers.

import { currentView, linkWith } from './address.js';
import { nodeInfo, requestJson } from './api.js';
import { pollHistoryCharts } from './chart.js';
import { card, element, softText, updateChildren } from './dom.js';
import { formatBytes, formatCount, formatTime, plural, sumOf } from './format.js';
import { actionButton, loadModule, needing } from './loader.js';
import {
  countOrUnknown,
  gapCards,
  groupLink,
  groupTable,
  limitNote,
  meter,
  nodeList,
  optionInWords,
  rightsNote,
  section,
  table,
  tiles,
  warningText,
} from './parts.js';
import { identityPath } from './previews.js';
import { fetchPartitions, fetchSchedulingTopics, nullOnStatus, poll } from './requests.js';
import { showFailure, showPage, topicHeader } from './router.js';
import { isBehind, unread } from './sidebar.js';
import { displayText } from './values.js';

const PARTITIONS_SHOWN = 200;
const SKEW_MESSAGES_MIN = 50;

const messageCount = partition => partition.end - partition.start;

// The verdict on the topic's groups; null if all are known to keep up.
function readerVerdict({ groups, now, total, gaps }) {
  const behind = groups.find(group => isBehind(group, now));
  const unclear = groups.find(group => group.uncommitted > 0);
  const named = (group, state) => ['The group ', groupLink(group.group), state];
  const uncommitted = group =>
    `It has no commit in ${plural(group.uncommitted, 'partition')} ` +
    `with ${plural(group.uncommitted_messages, 'message')}.`;
  if (behind) {
    return [
      named(behind, ' is behind.'),
      [
        `It has ${plural(unread(behind), 'message')} to read here`,
        behind.uncommitted ? ` behind its commits. ${uncommitted(behind)}` : '.',
      ],
    ];
  }
  if (unclear) return [named(unclear, ' may be behind.'), uncommitted(unclear)];
  const unknown = nodeInfo.limits.groups
    ? 'ACLs may hide groups that are behind.'
    : (gaps || total > groups.length || groups.some(group => group.lag === null)) &&
      'The lag of some groups is not known.';
  return unknown ? ['Its partitions are well.', unknown] : null;
}

// The most important fact, and its explanation.
function topicVerdict(parts, readers) {
  const which = some =>
    some.length === 1 ? `Partition ${some[0].partition} has` : `${formatCount(some.length)} partitions have`;
  const silent = parts.filter(partition => partition.end === null);
  const thin = parts.filter(partition => partition.isr.length < partition.replicas.length);
  const open = parts.filter(partition => partition.stable < partition.end);
  const all = sumOf(parts, messageCount);
  const fullest = parts.reduce((a, b) => (messageCount(b) > messageCount(a) ? b : a));
  const share = messageCount(fullest) / all;
  const newest = Math.max(...parts.map(partition => partition.newest_ms));
  if (silent.length) return [`${which(silent)} no leader that answers.`, 'Producers and consumers wait there.'];
  const outOfSync = new Set(thin.flatMap(partition => partition.replicas.filter(id => !partition.isr.includes(id))));
  if (thin.length) return [`${which(thin)} a replica missing.`, `Out of sync: ${nodeList([...outOfSync])}.`];
  if (open.length) {
    return [
      `${which(open)} an open transaction.`,
      `Until it ends, readers of committed data do not get the last ${plural(
        sumOf(open, partition => partition.end - partition.stable),
        'message',
      )}.`,
    ];
  }
  if (all >= SKEW_MESSAGES_MIN && share > Math.max(0.2, Math.min(3 / parts.length, 1 / parts.length + 0.25))) {
    return [
      `Partition ${fullest.partition} gets ${Math.round(100 * share)} % of the messages.`,
      'Only one member of a group can read it. The messages’ keys decide their partitions.',
    ];
  }
  if (!all) return ['The topic is empty.', ''];
  return (
    readerVerdict(readers) || [
      'All is well.',
      newest > 0 ? `The newest message is from ${formatTime(newest, 1000)}.` : '',
    ]
  );
}

function topicFigures(parts, options) {
  const known = parts.every(partition => partition.end !== null);
  const value = name => options?.find(option => option.name === name).value;
  const here = parts.filter(partition => typeof partition.unindexed === 'number');
  const percent = (some, amountOf) =>
    `${Math.floor((100 * sumOf(some, amountOf)) / (sumOf(some, messageCount) || 1))} %`;
  return tiles({
    Messages: known ? formatCount(sumOf(parts, messageCount)) : 'unknown',
    'Size on disk': known ? formatBytes(sumOf(parts, partition => partition.bytes)) : 'unknown',
    Partitions: formatCount(parts.length),
    Replicas: parts[0].replicas.length,
    Retention:
      !!options && (value('cleanup.policy') === 'compact' ? 'compacted' : optionInWords('.ms', value('retention.ms'))),
    'Indexed on this node':
      here.length > 0 && percent(here, partition => messageCount(partition) - partition.unindexed),
    'In the object store':
      parts.some(partition => partition.stored_end > 0) &&
      percent(parts, partition => Math.max(0, partition.stored_end - partition.start)),
  });
}

function partitionTable(topic, parts) {
  const most = Math.max(...parts.map(messageCount));
  const some =
    parts.length > PARTITIONS_SHOWN
      ? [...parts]
          .sort((a, b) => a.isr.length - b.isr.length || messageCount(b) - messageCount(a))
          .slice(0, PARTITIONS_SHOWN)
      : parts;
  return section(
    'Partitions',
    table(
      ['Partition', 'Messages', '', 'Size', 'First offset', 'End', 'Leader', 'On nodes'],
      some.map(partition => [
        element(
          'a',
          {
            href: linkWith({ topic, q: `partition:${partition.partition}` }),
            'aria-label': `Messages of partition ${partition.partition}`,
          },
          partition.partition,
        ),
        partition.end === null ? 'unknown' : formatCount(messageCount(partition)),
        meter(messageCount(partition) / most),
        partition.bytes !== null && formatBytes(partition.bytes),
        countOrUnknown(partition.start),
        [
          countOrUnknown(partition.end),
          partition.stable < partition.end && warningText(` open from ${formatCount(partition.stable)}`),
        ],
        partition.leader < 0 ? warningText('none') : partition.leader,
        partition.replicas.map((id, i) => [
          i > 0 && ', ',
          partition.isr.includes(id) ? id : warningText(`${id} (out of sync)`),
        ]),
      ]),
    ),
    some !== parts && softText(`The ${some.length} weakest or fullest, of ${formatCount(parts.length)}.`),
  );
}

function optionTable(topic, options) {
  const own = options?.filter(
    option => option.own && (!option.name.startsWith('view.') || option.name === 'view.query'),
  );
  const told = (option, value) => [displayText(value ?? ''), ' ', softText(optionInWords(option.name, value))];
  return section(
    'Options that the topic sets',
    !own
      ? softText('You need the permission DESCRIBE_CONFIGS to see them.')
      : !own.length
        ? softText('None: it uses the broker’s defaults.')
        : table(
            ['Option', 'Value', 'Default', ''],
            own.map(option => [
              element('span', { title: option.description }, option.name),
              told(option, option.value),
              told(option, option.default),
              option.name !== 'view.query' &&
                needing(
                  'ALTER_CONFIGS',
                  { topic },
                  actionButton(
                    'Change',
                    'topic_actions',
                    module => module.configureTopic(topic, option.name),
                    '.plain',
                  ),
                ),
            ]),
          ),
  );
}

async function showSchedules(target, topic, schedules, signal) {
  const sources = schedules ? [topic] : await fetchSchedulingTopics(topic, signal);
  if (sources.length) await (await loadModule('schedule')).pollSchedules(target, sources, signal);
}

async function showTopic(topic) {
  const { signal: viewSignal } = currentView;
  const [rights, { schedules }] = await Promise.all([
    rightsNote({ topic }, ['READ', 'WRITE', 'ALTER', 'ALTER_CONFIGS', 'DELETE']),
    requestJson(identityPath(topic), null, viewSignal),
  ]);
  viewSignal.throwIfAborted();
  const [top, schedule, charts, partitions, readers, settings] = Array.from({ length: 6 }, () => element('div'));
  const change = (right, text, run, kind) => needing(right, { topic }, actionButton(text, 'topic_actions', run, kind));
  const tools = element(
    'div.toolbar.act',
    change('ALTER_CONFIGS', 'Change an option', module => module.configureTopic(topic)),
    !schedules && change('ALTER', 'Add partitions', module => module.growTopic(topic)),
    element(
      'span.end',
      !schedules && change('DELETE', 'Empty topic', module => module.emptyTopic(topic), '.danger'),
      change('DELETE', 'Delete topic', module => module.deleteTopic(topic), '.danger'),
    ),
  );
  let listed; // It is null once the options were refused.
  return Promise.all([
    pollHistoryCharts(charts, 'topic', topic),
    poll(5000, async signal => {
      const [details, groups, configured] = await Promise.all([
        fetchPartitions(topic),
        requestJson(
          `_page/groups?partial=true&members=true&size=1000&topic=${encodeURIComponent(topic)}`,
          null,
          signal,
        ),
        listed === null
          ? null
          : requestJson(`admin/topics/${encodeURIComponent(topic)}/options`, null, signal).catch(nullOnStatus(403)),
      ]);
      const paused = configured
        ? configured.options.some(option => option.name === 'view.paused')
        : nodeInfo.paused.some(view => view.topic === topic);
      const [title, because] = paused
        ? ['This view is paused.', 'It gets no new rows.']
        : topicVerdict(details.partitions, groups);
      listed = configured;
      updateChildren(
        top,
        card(element('span.present', element('b', title), ' ', because)),
        gapCards({ gaps: details.missing }, groups),
        topicFigures(details.partitions, configured?.options),
      );
      updateChildren(partitions, partitionTable(topic, details.partitions));
      updateChildren(
        readers,
        section(
          'Read by',
          groups.total
            ? groupTable(groups.groups, groups.now)
            : !nodeInfo.limits.groups && !groups.gaps && softText('No group has committed an offset here.'),
          limitNote('groups'),
          groups.gaps && softText('The list is incomplete.'),
        ),
      );
      updateChildren(settings, optionTable(topic, configured?.options));
      if (top.isConnected) return;

      showPage(topicHeader(topic), top, tools, rights, schedule, charts, readers, settings, partitions);
      showSchedules(schedule, topic, schedules, signal).catch(showFailure);
    }),
  ]);
}

export const views = { topic: showTopic };
