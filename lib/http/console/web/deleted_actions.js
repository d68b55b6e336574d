// The dialogs that restore and purge a deleted topic. Both name its id, so they never hit another topic of the name.

import { ctlCommand } from './command.js';
import { locateTopic, previewDeletion } from './deletion.js';
import { CONFIRM_FIELD, openChangeDialog, withoutUnit } from './dialog.js';
import { element } from './dom.js';
import { MINUTE, formatCount, formatTime, plural } from './format.js';
import { exactDuration } from './parts.js';
import { growthLimiter, identityPath, previewDeliveries, previewOf } from './previews.js';
import { CHANGE_MS, nullOnStatus, sendOnce } from './requests.js';
import { displayText } from './values.js';

const GROUPS_SHOWN = 5;
const SKIP_CHOICES = { '': 'prevent the restore', accept: 'may skip messages' };

const deletedPath = topic => `admin/deleted-topics/${encodeURIComponent(topic)}`;

const messagesText = count => (count === null ? 'an unknown number of messages' : plural(count, 'message'));

// The node names the groups that the user may see, and counts the others. Returns '' if there are none.
function groupsText(groups = [], hidden = 0) {
  const more = groups.length - GROUPS_SHOWN;
  return [
    ...groups.slice(0, GROUPS_SHOWN),
    ...(more > 0 ? [`and ${formatCount(more)} more`] : []),
    ...(hidden ? [`${plural(hidden, 'group')} that you may not see`] : []),
  ].join(', ');
}

const readersText = trial => groupsText(trial.groups_reading, trial.hidden_groups_reading);

// What a restore would lose, from the answer of its dry run.
function restoreWarning(trial, may) {
  const { messages, expiring_messages: expiring, missing } = trial;
  const late = groupsText(trial.groups_to_restart, trial.hidden_groups_to_restart);
  const readers = readersText(trial);
  return [
    missing && 'Some partitions do not answer, so this preview may miss expiring messages and readers.',
    expiring > 0 &&
      `Retention deletes about ${formatCount(expiring)} of ${plural(messages, 'restored message')} at once. ` +
        (may.configure ? 'To keep them, give a longer retention.' : 'A longer one needs the permission ALTER_CONFIGS.'),
    readers &&
      'Running consumers may hold positions of another topic of this name, and would skip or repeat messages. ' +
        `Stop these consumers first: ${readers}.`,
    late && `Restart the readers of these groups after the restore: ${late}.`,
    trial.groups_reading && 'Also restart older readers that assign their own partitions or have no group.',
  ]
    .filter(Boolean)
    .join(' ');
}

// Returns the sentence about the topic that has the name now, and whether the user can replace that topic.
function describeTaken({ deletion: taken, messages, sentences }, may) {
  const has = `The name is taken by a newer topic with ${messages}. ${sentences}`.trim();
  if (!may.purge) return [`${has} To replace it, you need the permission DELETE.`, false];
  if (taken.final) return [`${has} Delete that topic first. Its deletion will be final: ${taken.final}`, false];
  return [
    `${has} Restoring deletes that one, which can be undone for ${exactDuration(taken.restorable_for_ms)}.`,
    true,
  ];
}

// A consumer may have joined since the dry run. So the dry run's response counts only if that of the restore is lost.
function restoreOutcome(topic, response) {
  const readers = readersText(response);
  return readers ? { done: displayText(`Restored ${topic}. Restart these consumers now: ${readers}.`) } : {};
}

async function planRestore({ topic, id }, may, limit, { confirm, retention = '', size = '', skips }, signal) {
  const taken = await previewDeletion(topic, limit, signal).catch(nullOnStatus(404));
  const previews = taken?.previews ?? [previewOf(identityPath(topic), null)];
  const [conflict, replace] = taken ? describeTaken(taken, may) : ['', false];
  if (taken && !replace) return { says: conflict, previews };

  const settings = Object.entries({
    'retention.ms': withoutUnit('ms', retention),
    'retention.bytes': withoutUnit('bytes', size),
  }).filter(([, value]) => value);
  const path = deletedPath(topic) + '/restore';
  const body = { id, replace, accept_skips: Boolean(skips), config: Object.fromEntries(settings) };
  const trial = await (
    await sendOnce('POST', path, { ...body, dry_run: true }, { signal, reads: true, ms: CHANGE_MS })
  ).json();
  const deliveries = await previewDeliveries(topic, id, signal);
  const warning = [conflict, restoreWarning(trial, may), deliveries.warning].filter(Boolean).join(' ');
  return {
    says: [
      'Restores the topic with ',
      element('b', messagesText(trial.messages)),
      ` in ${plural(trial.partitions, 'partition')}, its options, and the offsets of its groups.`,
      ' Then restart the readers that began since the deletion, or they skip or repeat messages.',
    ],
    warning: warning && displayText(warning),
    offers: { confirm: replace },
    verb: replace && 'Replace',
    previews: [...previews, ...deliveries.previews],
    command: ctlCommand(
      'topic restore',
      [topic],
      `--id=${id}`,
      replace && '--replace',
      Boolean(skips) && '--accept-skips',
      settings.map(setting => ['-c', setting.join('=')]),
    ),
    run:
      (!replace || confirm === topic) &&
      Boolean(skips || !readersText(trial)) &&
      (async call => restoreOutcome(topic, await (await call('POST', path, body)).json())),
    findOutcome: async lookSignal => (await locateTopic(topic, id, lookSignal)).isLive && restoreOutcome(topic, trial),
    done: `Restored ${topic}`,
    next: '#topic/' + topic,
  };
}

export function restoreTopic(entry, may) {
  const limit = growthLimiter();
  openChangeDialog(
    `Restore ${entry.topic}`,
    'Restore',
    {
      retention: may.configure && { label: 'Retention: 30d, or -1', hint: 'unchanged' },
      size: may.configure && { label: 'Size limit of a partition', hint: 'unchanged' },
      skips: { label: 'Consumers that would skip', choices: SKIP_CHOICES },
      confirm: { ...CONFIRM_FIELD.confirm, optional: true },
    },
    (values, signal) => planRestore(entry, may, limit, values, signal),
  );
}

export function purgeTopic({ topic, id, messages, deleted_ms: deleted }) {
  openChangeDialog(
    `Purge ${topic}`,
    'Purge',
    CONFIRM_FIELD,
    ({ confirm }) => ({
      says: [
        `Removes the topic that was deleted at ${formatTime(deleted, MINUTE)}, with `,
        element('b', messagesText(messages)),
        ', for good. Other topics of this name stay.',
      ],
      command: ctlCommand('topic purge', [topic], `--id=${id}`),
      run: confirm === topic && (call => call('DELETE', `${deletedPath(topic)}?id=${encodeURIComponent(id)}`)),
      findOutcome: async signal => {
        const { isLive, until } = await locateTopic(topic, id, signal);
        return !isLive && !until && {};
      },
      done: `Purged ${topic}`,
    }),
    true,
  );
}
