// The dialogs that create, configure, empty and delete topics, and resume or drop materialized views.

import { currentView } from './address.js';
import { nodeInfo, requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { locateTopic, previewDeletion } from './deletion.js';
import { CONFIRM_FIELD, openChangeDialog, withoutUnit } from './dialog.js';
import { element } from './dom.js';
import { MINUTE, formatBytes, formatCount, formatTime, plural, sumOf } from './format.js';
import { exactDuration, optionInWords } from './parts.js';
import {
  growthLimiter,
  identifyTopic,
  identityPath,
  optionsPreview,
  previewDeliveries,
  previewOf,
  topicPath,
  topicWithId,
} from './previews.js';
import { fetchPartitions, refuseIfMissing } from './requests.js';
import { unread } from './sidebar.js';
import { displayText } from './values.js';

const messagesIn = parts => sumOf(parts, partition => partition.end - partition.start);

// A small number has probably lost its unit.
function unitWarning(name, typed) {
  if (!/^(retention|undo)\.(ms|bytes)$/.test(name) || !/^[1-9]\d{0,2}$/.test(typed)) return false;
  return name.endsWith('ms')
    ? `${typed} means ${typed} milliseconds. Days are written ${typed}d.`
    : `${typed} means ${typed} bytes. Gigabytes are written ${typed} GB.`;
}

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
    async ({ topic, partitions, replicas, policy, retention }, signal) => {
      if (!/^[\w.-]{1,249}$/.test(topic)) return { says: 'A name has letters, digits, dots, hyphens and underscores.' };
      const ms = withoutUnit('ms', retention);
      const config = {
        ...(ms && { 'retention.ms': ms }),
        ...(policy && { 'cleanup.policy': ms ? 'compact,delete' : policy }),
      };
      const { warning, previews } = await previewDeliveries(topic, null, signal);
      return {
        says: [
          'Creates ',
          element('b', topic),
          partitions && ` with ${plural(+partitions, 'partition')}`,
          '.',
          /^\d+$/.test(ms) && ` Messages are deleted ${+ms ? `after ${exactDuration(+ms)}` : 'at once'}.`,
        ],
        warning: [unitWarning('retention.ms', retention), warning].filter(Boolean).join(' '),
        previews,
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

const isLimit = name => /^(retention|cleanup)\./.test(name);

// Returns the messages that these options would delete, as a sentence, and the previews of that.
async function describeLoss(topic, id, value, limit, signal) {
  if (!value('cleanup.policy').includes('delete')) {
    return ['Compaction keeps only the newest message of each key. Retention does not apply.', []];
  }
  const query = new URLSearchParams(
    ['retention.ms', 'retention.bytes', 'cleanup.policy'].map(name => [name, value(name)]),
  );
  const path = `${topicPath(topic)}/expiry?partial=true&${query}`;
  const lost = await requestJson(path, null, signal);
  refuseIfMissing(topic, lost);

  const limited = limit(id + path, { start_offset_sum: lost.start_offset_sum });
  const { grows, at_most: most } = lost.messages > 0 ? limited : { at_most: { messages: 0 } };
  const sentences = [
    lost.messages > 0 &&
      `This deletes about ${formatCount(lost.messages)} of ${plural(lost.messages_total, 'message')} ` +
        `(${formatBytes(lost.bytes)}), for good.`,
    grows && 'That number grows, and the change deletes all that are beyond the limit by then.',
    value('cleanup.policy').includes('compact') && 'Compaction keeps only the newest message of each key.',
  ];
  return [sentences.filter(Boolean).join(' '), [{ path, at_most: most }]];
}

const fetchOptions = async (topic, signal) => (await requestJson(topicPath(topic) + '/options', null, signal)).options;

// The id is read first, so the options are never those of an older topic.
async function planOption(topic, name, typed, limit, signal) {
  const { id } = await requestJson(identityPath(topic), null, signal);
  const options = await fetchOptions(topic, signal);
  const option = wanted => options.find(entry => entry.name === wanted);
  const current = option(name);
  const valueText = value => element('b', optionInWords(name, value) || value || 'empty');
  const more = element('p.soft', current.description);
  const previews = [
    topicWithId(topic, id),
    optionsPreview(topic, options, other => other === name || (isLimit(name) && isLimit(other))),
  ];
  if (!typed) {
    const usual = current.own ? ['; the default is ', valueText(current.default), '.'] : ', the default.';
    return { says: ['It is ', valueText(current.value), usual], more, previews };
  }

  const value = typed === 'default' ? null : withoutUnit(name, typed);
  const valueAfter = other => (other === name ? (value ?? current.default) : option(other).value);
  const [loss, lossPreviews = []] = isLimit(name) ? await describeLoss(topic, id, valueAfter, limit, signal) : [];
  return {
    says: [
      `${name} changes from `,
      valueText(current.value),
      ' to ',
      valueText(value ?? current.default),
      '.',
      loss === '' && ' No message is deleted at once.',
    ],
    more,
    warning: [unitWarning(name, typed), loss].filter(Boolean).join(' '),
    command:
      value === null
        ? ctlCommand('config unset', [topic, name])
        : ctlCommand('config set', [topic, `${name}=${value}`]),
    previews: [...previews, ...lossPreviews],
    run: call => call('PATCH', `${topicPath(topic)}?id=${id}`, { config: { [name]: value } }),
    done: `Changed ${name}`,
  };
}

export async function configureTopic(topic, first = 'retention.ms') {
  const options = await fetchOptions(topic, currentView.signal);
  const limit = growthLimiter();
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
    ({ option, value }, signal) => planOption(topic, option, value, limit, signal),
  );
}

export async function growTopic(topic) {
  const fetchIdentity = signal => requestJson(identityPath(topic), null, signal);
  const { partitions: atFirst } = await fetchIdentity(currentView.signal);
  openChangeDialog(
    `Add partitions to ${topic}`,
    'Add',
    { partitions: { label: 'Partitions in all', type: 'number', min: 1, value: atFirst + 1 } },
    async ({ partitions }, signal) => {
      const identity = await fetchIdentity(signal);
      const { id, partitions: has } = identity;
      const previews = [previewOf(identityPath(topic), identity, 'id', 'partitions')];
      if (!(partitions > has)) return { says: `It has ${has}, and cannot have fewer.`, previews };

      return {
        says: `It grows from ${has} to ${partitions} partitions, and cannot shrink again.`,
        warning:
          'Keys will go to other partitions, so a key’s new messages may be read before its old ones. ' +
          'Compaction and tombstones will not remove the old ones.',
        command: ctlCommand('topic alter', [topic], '-p', partitions),
        previews,
        run: call => call('PATCH', `${topicPath(topic)}?id=${id}`, { partitions: +partitions }),
        done: `${topic} has ${partitions} partitions`,
      };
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
async function planEmptying(topic, confirm, signal) {
  const identity = await requestJson(identityPath(topic), null, signal);
  if (identity.schedules) return { says: 'A scheduling topic cannot be emptied. Cancel its messages, or delete it.' };
  if (identity.only_compacted) return { says: 'The topic is only compacted. First add delete to its cleanup.policy.' };

  const [answer, warning] = await Promise.all([fetchPartitions(topic), unreadWarning(topic)]);
  refuseIfMissing(topic, answer);

  const parts = answer.partitions;
  const offsets = parts.map(partition => ({ partition: partition.partition, offset: partition.end }));
  return {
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
    previews: [topicWithId(topic, answer.id)],
    run: confirm === topic && (call => call('POST', `${topicPath(topic)}/trim?id=${answer.id}`, { offsets })),
    done: `Emptied ${topic}`,
  };
}

export const emptyTopic = topic =>
  openChangeDialog(
    `Empty ${topic}`,
    'Empty',
    CONFIRM_FIELD,
    ({ confirm }, signal) => planEmptying(topic, confirm, signal),
    true,
  );

async function planDeletion(topic, { confirm, purge: choice }, limit, signal) {
  const [{ deletion, messages, sentences, previews }, unreadText] = await Promise.all([
    previewDeletion(topic, limit, signal),
    unreadWarning(topic),
  ]);
  const purge = !deletion.final && !!choice;
  return {
    says: [
      'Deletes the topic with ',
      element('b', messages),
      deletion.final || purge
        ? ', for good.'
        : `. It can be restored until ${formatTime(Date.now() + deletion.restorable_for_ms, MINUTE)}, ` +
          'unless a node runs short of room.',
      deletion.final && ` This cannot be undone: ${deletion.final}`,
    ],
    warning: (sentences || unreadText) && [sentences, sentences && ' ', unreadText],
    offers: { purge: !deletion.final },
    command: ctlCommand('topic delete', [topic], purge && '--purge'),
    previews,
    run: confirm === topic && (call => sendDeletion(call, topic, deletion.id, purge)),
    findOutcome: async lookSignal => {
      const { isLive, until } = await locateTopic(topic, deletion.id, lookSignal);
      return !isLive && deletionOutcome(topic, until);
    },
  };
}

export function deleteTopic(topic) {
  const choices = { '': 'keep it for a restore', purge: 'purge it at once' };
  const limit = growthLimiter();
  openChangeDialog(
    `Delete ${topic}`,
    'Delete',
    { ...CONFIRM_FIELD, purge: { label: 'After the deletion', choices, optional: true } },
    (values, signal) => planDeletion(topic, values, limit, signal),
    true,
  );
}

// The node's answer says whether the topic can be restored, since a disk may be short of room.
async function sendDeletion(call, topic, id, purge) {
  const { restorable_until_ms: until } = await (
    await call('DELETE', `${topicPath(topic)}?id=${id}&purge=${!!purge}`)
  ).json();
  return deletionOutcome(topic, until);
}

const deletionOutcome = (topic, until) =>
  until
    ? { done: `Deleted ${topic}. It can be restored until ${formatTime(until, MINUTE)}`, next: '#deleted' }
    : { done: `Deleted ${topic} for good`, next: '#' };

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
    async ({ confirm = topic }, signal) => {
      const previews = [await identifyTopic(topic, signal)];
      const options = drops ? [] : await fetchOptions(topic, signal);
      const reason = options.find(option => option.name === 'view.paused')?.value;
      if (!drops && !reason) return { says: 'The view is not paused any more.', previews };

      return {
        says,
        more: reason && element('p.soft', displayText(`It is paused: ${reason}`)),
        command: ctlCommand('sql', [query]),
        previews: drops ? previews : [...previews, optionsPreview(topic, options, one => one === 'view.paused')],
        run: confirm === topic && (call => call('POST', '_sql', { query })),
        done: 'Done',
        next: drops ? '#' : '',
      };
    },
    drops,
  );
}
