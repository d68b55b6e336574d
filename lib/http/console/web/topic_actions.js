// The dialogs that create, configure, empty and delete topics, and resume or drop materialized views.

import { currentView } from './address.js';
import { nodeInfo, requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { CONFIRM_FIELD, openChangeDialog, withoutUnit } from './dialog.js';
import { element } from './dom.js';
import { MINUTE, formatBytes, formatCount, formatDuration, formatTime, plural, sumOf } from './format.js';
import { optionInWords } from './parts.js';
import { fetchDeletion, fetchPartitions, refuseIfMissing } from './requests.js';
import { unread } from './sidebar.js';
import { displayText } from './values.js';

const topicPath = topic => `admin/topics/${encodeURIComponent(topic)}`;

const messagesIn = parts => sumOf(parts, partition => partition.end - partition.start);

export function createTopic() {
  const number = label => ({ label, type: 'number', min: 1, hint: 'default' });
  openChangeDialog(
    'Create a topic',
    'Create',
    {
      topic: { label: 'Name' },
      partitions: number('Partitions'),
      policy: { label: 'Old messages', choices: { '': 'expire', compact: 'are compacted by key' } },
      retention: { label: 'Retention (-1: for ever)', hint: 'default, or 30d' },
      replicas: nodeInfo.nodes?.length > 1 && number('Replicas'),
    },
    ({ topic, partitions, replicas, policy, retention }) => {
      if (!/^[\w.-]{1,249}$/.test(topic)) return { says: 'A name has letters, digits, dots, hyphens and underscores.' };
      const ms = withoutUnit('ms', retention);
      const config = {
        ...(ms && { 'retention.ms': ms }),
        ...(policy && { 'cleanup.policy': ms ? 'compact,delete' : policy }),
      };
      return {
        says: [
          'Creates ',
          element('b', topic),
          partitions && ` with ${plural(+partitions, 'partition')}`,
          '.',
          ms > 0 && ` Messages are deleted after ${formatDuration(+ms)}.`,
        ],
        command: ctlCommand(
          'topic create',
          [topic],
          !!partitions && ['-p', partitions],
          !!replicas && ['-r', replicas],
          Object.entries(config).map(setting => ['-c', setting.join('=')]),
        ),
        run: call =>
          call('POST', 'admin/topics', {
            topic,
            partitions: +partitions || undefined,
            replication_factor: +replicas || undefined,
            config,
          }),
        done: `Created ${topic}`,
        next: '#topic/' + topic,
      };
    },
  );
}

// The messages that these options would delete, as a sentence.
async function describeLoss(topic, value, signal) {
  if (!value('cleanup.policy').includes('delete')) {
    return 'Compaction keeps only the newest message of each key. Retention does not apply.';
  }
  const query = new URLSearchParams(
    ['retention.ms', 'retention.bytes', 'cleanup.policy'].map(name => [name, value(name)]),
  );
  const lost = await requestJson(`${topicPath(topic)}/expiry?partial=true&${query}`, null, signal);
  refuseIfMissing(topic, lost);
  return [
    lost.messages > 0 &&
      `This deletes about ${formatCount(lost.messages)} of ${plural(lost.messages_total, 'message')} ` +
        `(${formatBytes(lost.bytes)}), for good.`,
    value('cleanup.policy').includes('compact') && 'Compaction keeps only the newest message of each key.',
  ]
    .filter(Boolean)
    .join(' ');
}

export async function configureTopic(topic, first = 'retention.ms') {
  const { options } = await requestJson(topicPath(topic) + '/options', null, currentView.signal);
  const option = name => options.find(entry => entry.name === name);
  openChangeDialog(
    `Change an option of ${topic}`,
    'Change',
    {
      option: {
        label: 'Option',
        choices: options.map(entry => entry.name).filter(optionName => !optionName.startsWith('view.')),
        value: first,
      },
      value: { label: 'New value', hint: '7d, 10 MB, default' },
    },
    async ({ option: name, value: typed }, signal) => {
      const current = option(name);
      const valueText = value => element('b', optionInWords(name, value) || value || 'empty');
      const more = element('p.soft', current.description);
      if (!typed) {
        return {
          says: [
            'It is ',
            valueText(current.value),
            current.own ? ['; the default is ', valueText(current.default), '.'] : ', the default.',
          ],
          more,
        };
      }
      const value = typed === 'default' ? null : withoutUnit(name, typed);
      const warning =
        /^(retention|cleanup)\./.test(name) &&
        (await describeLoss(
          topic,
          optionName => (optionName === name ? (value ?? current.default) : option(optionName).value),
          signal,
        ));
      return {
        says: [
          `${name} changes from `,
          valueText(current.value),
          ' to ',
          valueText(value ?? current.default),
          '.',
          warning === '' && ' No message is deleted at once.',
        ],
        more,
        warning,
        command:
          value === null
            ? ctlCommand('config unset', [topic, name])
            : ctlCommand('config set', [topic, `${name}=${value}`]),
        run: call => call('PATCH', topicPath(topic), { config: { [name]: value } }),
        done: `Changed ${name}`,
      };
    },
  );
}

export async function growTopic(topic) {
  const has = (await fetchPartitions(topic)).partitions.length;
  openChangeDialog(
    `Add partitions to ${topic}`,
    'Add',
    { partitions: { label: 'Partitions in all', type: 'number', min: has + 1, value: has + 1 } },
    ({ partitions }) =>
      !(partitions > has)
        ? { says: `It has ${has}, and cannot have fewer.` }
        : {
            says: `It grows from ${has} to ${partitions} partitions, and cannot shrink again.`,
            warning:
              'Keys will go to other partitions, so a key’s new messages may be read before its old ones. ' +
              'Compaction and tombstones will not remove the old ones.',
            command: ctlCommand('topic alter', [topic], '-p', partitions),
            run: call => call('PATCH', topicPath(topic), { partitions: +partitions }),
            done: `${topic} has ${partitions} partitions`,
          },
  );
}

async function unreadWarning(topic) {
  if (topic === '_schemas') {
    return 'This topic holds all schemas. Without them, Avro and Protobuf messages cannot be read.';
  }
  const groups = (
    await requestJson(`_page/groups?partial=true&topic=${encodeURIComponent(topic)}`, null, currentView.signal)
  ).groups.filter(group => group.lag === null || unread(group) > 0 || group.uncommitted);
  const amount = group =>
    group.lag === null
      ? 'an unknown number'
      : `${group.uncommitted ? 'up to ' : ''}${formatCount(unread(group) + group.uncommitted_messages)}`;
  const hidden = nodeInfo.limits.groups && ' Groups that you may not see can have unread messages here.';
  if (!groups.length) return hidden;
  return displayText(
    `Not read yet: ${groups
      .slice(0, 5)
      .map(group => `${amount(group)} by ${group.group}`)
      .join(', ')}${groups.length > 5 ? ', and more' : ''}.${hidden || ''}`,
  );
}

// Messages that come after the preview stay.
export async function emptyTopic(topic) {
  const [answer, warning] = await Promise.all([fetchPartitions(topic), unreadWarning(topic)]);
  refuseIfMissing(topic, answer);
  const parts = answer.partitions;
  const offsets = parts.map(partition => ({ partition: partition.partition, offset: partition.end }));
  openChangeDialog(
    `Empty ${topic}`,
    'Empty',
    CONFIRM_FIELD,
    ({ confirm }) => ({
      says: [
        'Deletes ',
        element('b', plural(messagesIn(parts), 'message')),
        ' for good. The topic and its options stay.',
      ],
      warning,
      command: parts
        .filter(({ start, end }) => end > start)
        .map(({ partition, end }) => ctlCommand('topic trim', [topic], '-p', partition, '--to', end))
        .join(' &&\n'),
      run: confirm === topic && (call => call('POST', `${topicPath(topic)}/trim?id=${answer.id}`, { offsets })),
      done: `Emptied ${topic}`,
    }),
    true,
  );
}

export async function deleteTopic(topic) {
  const [answer, deletion, warning] = await Promise.all([
    fetchPartitions(topic),
    fetchDeletion(topic),
    unreadWarning(topic),
  ]);
  const choices = { '': 'keep it for a restore', purge: 'purge it at once' };
  openChangeDialog(
    `Delete ${topic}`,
    'Delete',
    { ...CONFIRM_FIELD, purge: !deletion.final && { label: 'After the deletion', choices } },
    ({ confirm, purge }) => ({
      says: [
        'Deletes the topic with ',
        element('b', answer.missing && 'at least ', plural(messagesIn(answer.partitions), 'message')),
        deletion.final || purge
          ? ', for good.'
          : `. It can be restored until ${formatTime(Date.now() + deletion.restorable_for_ms, MINUTE)}, ` +
            'unless a node runs short of room.',
        deletion.final && ` This cannot be undone: ${deletion.final}`,
      ],
      warning,
      command: ctlCommand('topic delete', [topic], !!purge && '--purge'),
      run: confirm === topic && (call => sendDeletion(call, topic, answer.id, purge)),
    }),
    true,
  );
}

// The node's answer says whether the topic can be restored, since its options may have changed after the preview.
async function sendDeletion(call, topic, id, purge) {
  const { restorable_until_ms: until } = await (
    await call('DELETE', `${topicPath(topic)}?id=${id}&purge=${!!purge}`)
  ).json();
  return until ? { done: `Deleted ${topic}`, next: '#deleted' } : { done: `Deleted ${topic} for good`, next: '#' };
}

export function changeView(topic, verb) {
  const name = `MATERIALIZED VIEW "${topic}"`;
  const drops = verb === 'Drop';
  const [query, says] = {
    Resume: [`ALTER ${name} RESUME`, 'The view tries again at the same place. If the cause remains, it pauses again.'],
    Skip: [
      `ALTER ${name} SKIP WINDOW`,
      'The view leaves out the window or record that failed, and goes on. Its rows will be missing.',
    ],
    Drop: [`DROP ${name}`, 'Deletes the view with its rows, for good. Copy its query from the topic’s details first.'],
  }[verb];
  openChangeDialog(
    `View ${topic}`,
    verb,
    drops ? CONFIRM_FIELD : {},
    ({ confirm = topic }) => ({
      says,
      command: ctlCommand('sql', [query]),
      run: confirm === topic && (call => call('POST', '_sql', { query })),
      done: 'Done',
      next: drops ? '#' : '',
    }),
    drops,
  );
}
