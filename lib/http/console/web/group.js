// The views #groups and #group/NAME.

import { currentView, parsePlace } from './address.js';
import { nodeInfo, requestJson, search } from './api.js';
import { pollHistoryCharts } from './chart.js';
import { card, element, headline, softText, updateChildren } from './dom.js';
import { formatCount, formatDuration, plural } from './format.js';
import { actionButton, loadModule, needing } from './loader.js';
import {
  countOrUnknown,
  filterInput,
  gapCards,
  lagNotes,
  groupTable,
  limitNote,
  meter,
  rightsNote,
  table,
  topicLink,
} from './parts.js';
import { fetchNamedGroup, fetchSchedulingTopics, nullOnStatus, poll } from './requests.js';
import { showFailure, showPage } from './router.js';
import { unread } from './sidebar.js';
import { displayText } from './values.js';

async function showGroups() {
  let answer;
  const title = element('span');
  const rows = element('div');
  const filter = filterInput('Filter groups', () => show());
  const show = () =>
    updateChildren(
      rows,
      limitNote('groups'),
      answer.total > 0 && limitNote('topics', 'The sums count only the topics that you may describe.'),
      gapCards(answer),
      answer.total
        ? element(
            'div.card',
            groupTable(
              answer.groups.filter(group => group.group.toLowerCase().includes(filter.value.toLowerCase())),
              answer.now,
            ),
          )
        : card(
            nodeInfo.limits.groups
              ? 'There is no group that you may see.'
              : 'A group appears here when its first consumer joins.',
          ),
    );
  await poll(5000, async signal => {
    answer = await requestJson(
      '_page/groups?partial=true&members=true&size=1000' +
        `&filter=${answer?.total > 1000 ? encodeURIComponent(filter.value) : ''}`,
      null,
      signal,
    );
    updateChildren(
      title,
      nodeInfo.limits.groups ? 'Groups that you may see' : plural(answer.total, 'group'),
      answer.missing > 0 && softText(' (the list is incomplete)'),
    );
    show();
    if (!rows.isConnected) showPage(headline(title, answer.total > 10 && filter), rows);
  });
}

const QUEUE_COLUMNS = [
  ['Waiting', 'waiting'],
  ['Locked', 'locked'],
  ['Delayed', 'delayed'],
  ['Dead letters due', 'archiving'],
  ['Oldest offset', 'next'],
];

const ORDER_COLUMNS = [
  ['Stopped keys', 'stopped'],
  ['Behind their keys', 'behind'],
  ['Without a key', 'keyless'],
];

// A stopped job counts as archiving, but no dead letter is due for it.
const queueFigure = (row, name) => (name === 'archiving' && row.stopped ? row.archiving - row.stopped : row[name]);

function partitionRows(group, waits) {
  const member = row =>
    row.member === undefined
      ? 'nobody'
      : [
          displayText(row.member),
          ' at ',
          displayText(row.host.replace('/', '')),
          row.revoking && element('b', ' has to give it up'),
        ];
  const committed = row =>
    row.committed < 0
      ? 'nothing'
      : unread(row)
        ? element(
            'a',
            { href: `#/${row.topic}/${row.partition}/${row.next}?in=${row.topic}`, title: 'Open the next message' },
            formatCount(row.committed),
          )
        : formatCount(row.committed);
  const queue = group.type === 'share';
  const columns = group.ordered ? [...QUEUE_COLUMNS, ...ORDER_COLUMNS] : QUEUE_COLUMNS;
  const most = Math.max(...group.rows.map(unread));
  return table(
    [
      'Partition',
      'Behind',
      '',
      'In time',
      ...(queue ? columns.map(column => column[0]) : ['Committed', 'End', 'Member']),
    ],
    group.rows.map(row => [
      [topicLink(row.topic), `/${row.partition}`],
      [
        !queue && row.committed < 0 && row.lag > 0
          ? softText(`up to ${formatCount(row.lag)}`)
          : countOrUnknown(row.lag),
        ...lagNotes(row),
      ],
      meter(unread(row) / most, row.waits),
      unread(row) ? waits[`${row.topic}${row.partition}-${row.next}`] || '?' : '',
      ...(queue
        ? columns.map(column => countOrUnknown(queueFigure(row, column[1])))
        : [committed(row), countOrUnknown(row.end), member(row)]),
    ]),
  );
}

// How long the next message of each partition has waited.
async function waitingTimes(group, signal) {
  const only = group.rows
    .filter(unread)
    .map(row => ({ topic: row.topic, partition: row.partition, from: row.next, to: row.next + 1 }));
  const answer =
    only.length &&
    (await search('', { size: 20, _source: ['timestamp'], _chronik: { only } }, signal).catch(nullOnStatus(403)));
  return Object.fromEntries(
    answer
      ? answer.hits.hits.map(hit => [hit._index + hit._id, formatDuration(group.now - hit._source.timestamp)])
      : [],
  );
}

// A job queue has its topic's name, and has no rows before its first worker.
async function showSchedules(target, { group, rows }, signal) {
  const topics = [...new Set([...rows.map(row => row.topic), ...(/^\w[\w.-]{0,248}$/.test(group) ? [group] : [])])];
  const sources = (await Promise.all(topics.map(topic => fetchSchedulingTopics(topic, signal)))).flat();
  if (sources.length) await (await loadModule('schedule')).pollSchedules(target, sources, signal);
}

async function showGroup(...parts) {
  const name = parts.join('/');
  const { signal: viewSignal } = currentView;
  const rights = await rightsNote({ group: name }, ['READ', 'DELETE']);
  viewSignal.throwIfAborted();
  const filter = filterInput('Filter partitions');
  const members = softText();
  const top = element('div');
  const charts = element('div');
  const keys = element('div');
  const deadJobs = element('div');
  const schedule = element('div');
  let pollsKeys = false;
  let queue; // The latest response, if it is of a share group.
  const rows = element('div.card');
  const tools = element(
    'span.end',
    needing(
      'READ',
      { group: name },
      actionButton('Reset offsets', 'group_actions', module => module.resetGroup(name)),
    ),
    needing(
      'DELETE',
      { group: name },
      actionButton('Delete group', 'group_actions', module => module.deleteGroup(name), '.danger'),
    ),
  );
  return Promise.all([
    pollHistoryCharts(charts, 'group', name),
    poll(2000, async signal => {
      const group = await fetchNamedGroup('_page', name, `&size=20&filter=${encodeURIComponent(filter.value)}`, signal);
      if (group.type === 'share' && !queue) {
        loadModule('dead_jobs')
          .then(module => module.pollDeadJobs(deadJobs, () => queue, signal))
          .catch(showFailure);
        showSchedules(schedule, group, signal).catch(showFailure);
      }
      if (group.type === 'share') queue = group;
      if (group.ordered && !pollsKeys) {
        pollsKeys = true;
        loadModule('queue_keys')
          .then(module => module.pollKeys(keys, () => queue, signal))
          .catch(showFailure);
      }
      const waits = await waitingTimes(group, signal);
      updateChildren(
        top,
        card(
          [element('b', group.says), ' ', group.because],
          group.look &&
            element(
              'a.button.main',
              { href: `#/${group.look}?in=${parsePlace(group.look).topic}` },
              'Open the message',
            ),
          group.look &&
            group.type !== 'share' && [
              needing(
                'READ',
                { group: name },
                actionButton('Skip this message', 'group_actions', module => module.skipMessage(name, group.look)),
              ),
              `${group.look} is the next to be read.`,
            ],
        ),
        gapCards(group),
      );
      updateChildren(
        rows,
        partitionRows(group, waits),
        group.partitions > group.rows.length &&
          softText(`The ${group.rows.length} that lag most, of ${formatCount(group.partitions)}.`),
      );
      updateChildren(
        members,
        `a ${group.type === 'classic' ? 'consumer' : group.type} group of ${plural(group.members, 'member')}`,
      );
      if (!top.isConnected) {
        showPage(
          headline(displayText(name), members, group.partitions > 20 && filter, tools),
          top,
          rights,
          keys,
          deadJobs,
          schedule,
          charts,
          rows,
        );
      }
    }),
  ]);
}

export const views = { groups: showGroups, group: showGroup };
