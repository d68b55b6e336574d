// The dialogs that move and delete groups. Both need a group without members, so a dialog waits for that.

import { currentView, parsePlace } from './address.js';
import { Refusal, nodeInfo, search } from './api.js';
import { ctlCommand } from './command.js';
import { openChangeDialog, withoutUnit } from './dialog.js';
import { element, softText } from './dom.js';
import { formatCount, plural, sumOf } from './format.js';
import { ROW_VALUE_BYTES } from './list.js';
import { table } from './parts.js';
import { identifyTopic, previewOf, topicWithId } from './previews.js';
import { allPartitions, fetchNamedGroup, fetchPartitions } from './requests.js';
import { hitRow } from './rows.js';

const MOVES_SHOWN = 12;

const groupPath = name => `admin/groups/${encodeURIComponent(name)}`;

const fetchGroup = (name, signal = currentView.signal) => fetchNamedGroup('admin', name, '&digest=true', signal);

// A group has no id. The digest covers its offsets, and the ids of their topics.
const groupPreview = group => previewOf(`${groupPath(group.group)}?partial=true&digest=true`, group, 'type', 'digest');

const runningWarning = group =>
  group.state !== 'Empty' &&
  'Stop the group’s consumers first: they would overwrite the change. This dialog notices when they have left.';

// Each move is {topic, partition, from, offset}.
function movePlan(group, moves, command, topicPreviews) {
  const skipped = sumOf(moves, move => Math.max(0, move.offset - move.from));
  const again = sumOf(moves, move => Math.max(0, move.from - move.offset));
  const effects = [skipped && `skips ${plural(skipped, 'message')}`, again && `reads ${plural(again, 'message')} again`]
    .filter(Boolean)
    .join(', and ');
  return {
    says: ['The group ', element('b', effects || 'stays where it is'), '.'],
    command,
    waits: runningWarning(group),
    done: 'The group has moved',
    warning:
      group.type === 'share' &&
      'A share group also forgets which later messages it has finished, and delivers them again.',
    more: [
      table(
        ['Partition', 'From offset', 'To offset'],
        moves
          .slice(0, MOVES_SHOWN)
          .map(move => [`${move.topic}/${move.partition}`, formatCount(move.from), formatCount(move.offset)]),
      ),
      moves.length > MOVES_SHOWN && softText(`And ${formatCount(moves.length - MOVES_SHOWN)} more.`),
    ],
    previews: [groupPreview(group), ...topicPreviews],
    run: call =>
      call('POST', groupPath(group.group) + '/offsets', { offsets: moves.map(({ from: _, ...move }) => move) }),
  };
}

const nextOffsetOf = (group, topic, partition) =>
  Math.max(
    partition.start,
    group.partitions.find(committed => committed.topic === topic && committed.partition === partition.partition)
      ?.offset ?? 0,
  );

function openMoveDialog(title, verb, name, place, step) {
  const { topic, partition, offset } = parsePlace(place);
  openChangeDialog(title, verb, {}, async (_, signal) => {
    const group = await fetchGroup(name, signal);
    const { id, partitions } = await fetchPartitions(topic);
    if (!partitions[partition]) return { says: `${topic} has no partition ${partition}.` };

    const from = nextOffsetOf(group, topic, partitions[partition]);
    if (step && from !== offset) return { says: `The group is at offset ${from}, so this is not its next message.` };
    // Transaction markers and compaction leave offsets without a message.
    const only = [{ topic, partition, from, to: from + 1000 }];
    const hit =
      step &&
      (
        await search(
          topic,
          { size: 1, sort: [{ offset: 'asc' }], _chronik: { only, value_bytes: ROW_VALUE_BYTES } },
          signal,
        )
      ).hits.hits[0];
    const newOffset = (hit ? hit._source.offset : offset) + step;
    const plan = movePlan(
      group,
      [{ topic, partition, from, offset: newOffset }],
      ctlCommand('group reset', [name], '-t', topic, '-p', partition, '--to', newOffset),
      [topicWithId(topic, id)],
    );
    return hit
      ? {
          ...plan,
          says: ['The group ', element('b', 'skips this message'), '. It stays in the topic.'],
          more: [element('ul.rows', hitRow(hit, /$^/g)), plan.more],
        }
      : plan;
  });
}

export const skipMessage = (name, place) => openMoveDialog(`Skip a message in ${name}`, 'Skip', name, place, 1);

export const readAgain = (name, place) =>
  openMoveDialog(`Let ${name} read again from ${place}`, 'Read again', name, place, 0);

// A position that is a time, in ms. undefined: it is start, end or an offset.
function positionTime(position) {
  if (/^(start|end|\d+)$/.test(position)) return undefined;
  // Date.parse would take 31 February as a day in March.
  const [day] = /^\d{4}-\d\d-\d\d/.exec(position) || [];
  if (day && !new Date(day).toJSON()?.startsWith(day)) throw new Refusal(`There is no day ${day}`);

  const ms = /^\d+ ?[a-z]+$/i.test(position)
    ? Date.now() - withoutUnit('ms', position)
    : day
      ? Date.parse(position.replace(/^[\d-]+$/, '$& 00:00').replace(' ', 'T'))
      : NaN;
  if (isNaN(ms)) {
    throw new Refusal('Give start, end, an offset, an age such as 2h, or a local time such as 2026-12-24 18:30');
  }
  return ms;
}

const topicsOf = group => [...new Set(group.partitions.map(bounds => bounds.topic))];

export async function resetGroup(name) {
  const known = topicsOf(await fetchGroup(name));
  openChangeDialog(
    `Reset the offsets of ${name}`,
    'Reset',
    {
      to: { label: 'To', hint: 'start, end, 2h, a time or an offset', suggest: ['start', 'end', '1h', '1d'] },
      topic: { label: 'Topic', hint: 'all that it reads', suggest: known },
      partition: { label: 'Partition', type: 'number', min: 0, hint: 'all' },
    },
    async ({ to: position, topic: one, partition }, signal) => {
      if (!position) {
        return {
          says: 'With start the group reads everything again; with end it skips everything. 2h goes back two hours.',
        };
      }
      const at = positionTime(position);
      const topicPreviews = one ? [await identifyTopic(one, signal)] : [];
      const group = await fetchGroup(name, signal);
      const topics = one ? [one] : topicsOf(group);
      const target = bounds =>
        bounds.offset_at ?? bounds[position] ?? Math.min(bounds.end, Math.max(bounds.start, +position));
      const moves = (
        await Promise.all(
          topics.map(async topic =>
            (await allPartitions(topic, at))
              .filter(bounds => partition === '' || bounds.partition === +partition)
              .map(bounds => ({
                topic,
                partition: bounds.partition,
                from: nextOffsetOf(group, topic, bounds),
                offset: target(bounds),
              })),
          ),
        )
      ).flat();
      return !moves.length
        ? { says: 'Name a topic and a partition that exist.' }
        : movePlan(
            group,
            moves,
            ctlCommand(
              'group reset',
              [name],
              topics.map(topic => ['-t', topic]),
              partition !== '' && ['-p', partition],
              '--to',
              at === undefined ? position : new Date(at).toISOString(),
            ),
            topicPreviews,
          );
    },
  );
}

export const deleteGroup = name =>
  openChangeDialog(
    `Delete the group ${name}`,
    'Delete',
    {},
    async (_, signal) => {
      const group = await fetchGroup(name, signal);
      return {
        says:
          `Deletes its offsets in ${plural(group.partitions.length, 'partition')}. ` +
          (group.type === 'share'
            ? 'The jobs and options stay, and waiting dead letters are discarded. ' +
              'With share.auto.offset.reset=earliest, the next worker runs finished jobs again. ' +
              'With latest, it skips the unfinished ones.'
            : 'The messages stay. A consumer that joins later starts by its auto.offset.reset.'),
        warning: nodeInfo.limits.topics && 'Any offsets that it has in topics that you may not see are deleted too.',
        waits: runningWarning(group),
        command: ctlCommand('group delete', [name]),
        previews: [groupPreview(group)],
        run: call => call('DELETE', groupPath(name)),
        done: 'The group is deleted',
        next: '#groups',
      };
    },
    true,
  );
