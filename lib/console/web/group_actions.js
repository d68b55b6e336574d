'use strict';
// Moves and deletes groups. Both need a group without members, so the dialog waits for that.

const MOVES_SHOWN = 12;
const groupPath = name => `admin/groups/${enc(name)}`;
const askGroup = (name, signal = view.signal) => ask(groupPath(name) + '?partial=true', null, signal);
const stillRuns = g => g.state !== 'Empty' && 'Stop the group’s consumers first: they would overwrite the change. This dialog notices when they have left.';

// Each move is {topic, partition, from, offset}.
function movePlan(g, moves, command) {
  const skipped = total(moves, m => Math.max(0, m.offset - m.from)), again = total(moves, m => Math.max(0, m.from - m.offset));
  const effects = [skipped && `skips ${many(skipped, 'message')}`, again && `reads ${many(again, 'message')} again`].filter(Boolean).join(', and ');
  return { says: ['The group ', el('b', effects || 'stays where it is'), '.'], command, waits: stillRuns(g), done: 'The group has moved',
    warning: g.type === 'share' && 'A share group also forgets which later messages it has finished, and delivers them again.',
    more: [table(['Partition', 'From offset', 'To offset'], moves.slice(0, MOVES_SHOWN).map(m => [`${m.topic}/${m.partition}`, count(m.from), count(m.offset)])), moves.length > MOVES_SHOWN && soft(`And ${count(moves.length - MOVES_SHOWN)} more.`)],
    async run(call) {
      const offsets = x => x.partitions.map(p => p.offset).join();
      if (offsets(await askGroup(g.group)) !== offsets(g)) throw new Refusal('The group has moved since this preview. Close the dialog, and look again');
      await call('POST', groupPath(g.group) + '/offsets', { offsets: moves.map(({ from: _, ...m }) => m) });
    } };
}
const nextOf = (g, topic, p) => Math.max(p.start, g.partitions.find(x => x.topic === topic && x.partition === p.partition)?.offset ?? 0);

function moveTo(title, verb, name, place, step) {
  const { topic, partition, offset } = split(place);
  act(title, verb, {}, async (_, signal) => {
    const g = await askGroup(name, signal), from = nextOf(g, topic, (await partitionsOf(topic)).partitions[partition]);
    if (step && from !== offset) return { says: `The group is at offset ${from}, so this is not its next message.` };
    const only = [{ topic, partition, from, to: from + 1000 }]; // markers of transactions and compaction leave offsets without a message
    const hit = step && (await search(topic, { size: 1, sort: [{ offset: 'asc' }], _chronik: { only, value_bytes: LIST_BYTES } }, signal)).hits.hits[0], to = (hit ? hit._source.offset : offset) + step;
    const plan = movePlan(g, [{ topic, partition, from, offset: to }], ctl('group', 'reset', name, '-t', topic, '-p', partition, '--to', to));
    return hit ? { ...plan, says: ['The group ', el('b', 'skips this message'), '. It stays in the topic.'], more: [el('ul.rows', row(hit, /$^/g)), plan.more] } : plan;
  });
}
const skipMessage = (name, place) => moveTo(`Skip a message in ${name}`, 'Skip', name, place, 1);
const readAgain = (name, place) => moveTo(`Let ${name} read again from ${place}`, 'Read again', name, place, 0);

// A position that is a time, in ms. undefined: it is start, end or an offset.
function timeOf(position) {
  if (/^(start|end|\d+)$/.test(position)) return undefined;
  const ms = /^\d+ ?[a-z]+$/i.test(position) ? Date.now() - withoutUnit('ms', position) : /^\d{4}-\d\d-\d\d/.test(position) ? Date.parse(position.replace(/^[\d-]+$/, '$& 00:00').replace(' ', 'T')) : NaN;
  if (isNaN(ms)) throw new Refusal('Give start, end, an offset, an age such as 2h, or a local time such as 2026-12-24 18:30');
  return ms;
}
async function resetGroup(name) {
  const known = [...new Set((await askGroup(name)).partitions.map(p => p.topic))];
  act(`Reset the offsets of ${name}`, 'Reset', { to: { label: 'To', hint: 'start, end, 2h, a time or an offset', suggest: ['start', 'end', '1h', '1d'] },
    topic: { label: 'Topic', hint: 'all that it reads', suggest: known }, partition: { label: 'Partition', type: 'number', min: 0, hint: 'all' } }, async ({ to, topic: one, partition }, signal) => {
    if (!to) return { says: 'With start the group reads everything again; with end it skips everything. 2h goes back two hours.' };
    const at = timeOf(to), topics = one ? [one] : known, g = await askGroup(name, signal), target = p => p.offset_at ?? p[to] ?? Math.min(p.end, Math.max(p.start, +to));
    const moves = (await Promise.all(topics.map(async topic => (await allPartitions(topic, at)).filter(p => partition === '' || p.partition === +partition)
      .map(p => ({ topic, partition: p.partition, from: nextOf(g, topic, p), offset: target(p) }))))).flat();
    return !moves.length ? { says: 'Name a topic and a partition that exist.' }
      : movePlan(g, moves, ctl('group', 'reset', name, topics.map(t => ['-t', t]), partition !== '' && ['-p', partition], '--to', at === undefined ? to : new Date(at).toISOString()));
  });
}
const deleteGroup = name => act(`Delete the group ${name}`, 'Delete', {}, async (_, signal) => {
  const g = await askGroup(name, signal);
  return { says: `Deletes its offsets in ${many(g.partitions.length, 'partition')}. The messages stay. A consumer that joins later starts by its auto.offset.reset.`, waits: stillRuns(g),
    command: ctl('group', 'delete', name), run: call => call('DELETE', groupPath(name)), done: 'The group is deleted', next: '#groups' };
}, true);
