'use strict';
// Creates, configures, empties and deletes topics; resumes and drops views.

const topicPath = topic => `admin/topics/${enc(topic)}`;
const messagesIn = parts => total(parts, p => p.end - p.start);
const CONFIRM_FIELD = { confirm: { label: 'Type the topic’s name to confirm' } };

function createTopic() {
  const number = label => ({ label, type: 'number', min: 1, hint: 'default' });
  act('Create a topic', 'Create', { topic: { label: 'Name' }, partitions: number('Partitions'), policy: { label: 'Old messages', choices: { '': 'expire', compact: 'are compacted by key' } },
    retention: { label: 'Retention (-1: for ever)', hint: 'default, or 30d' }, replicas: info.nodes?.length > 1 && number('Replicas') }, ({ topic, partitions, replicas, policy, retention }) => {
    if (!/^[\w.-]{1,249}$/.test(topic)) return { says: 'A name has letters, digits, dots, hyphens and underscores.' };
    const ms = withoutUnit('ms', retention), config = { ...ms && { 'retention.ms': ms }, ...policy && { 'cleanup.policy': ms ? 'compact,delete' : policy } };
    return { says: ['Creates ', el('b', topic), partitions && ` with ${many(+partitions, 'partition')}`, '.', ms > 0 && ` Messages are deleted after ${span(+ms)}.`],
      command: ctl('topic', 'create', topic, !!partitions && ['-p', partitions], !!replicas && ['-r', replicas], Object.entries(config).map(c => ['-c', c.join('=')])),
      run: call => call('POST', 'admin/topics', { topic, partitions: +partitions || undefined, replication_factor: +replicas || undefined, config }), done: `Created ${topic}`, next: '#topic/' + topic };
  });
}

// The messages that these options would delete, as a sentence.
async function lossBy(topic, value) {
  const ms = +value('retention.ms'), bytes = +value('retention.bytes');
  if (!value('cleanup.policy').includes('delete')) return 'Compaction keeps only the newest message of each key. Retention does not apply.';
  const parts = await allPartitions(topic, ms < 0 ? undefined : Date.now() - ms), bySize = p => bytes >= 0 && p.bytes > bytes ? Math.ceil((p.end - p.start) * (1 - bytes / p.bytes)) : 0;
  const lost = total(parts, p => Math.max(ms < 0 ? 0 : p.offset_at - p.start, bySize(p)));
  return [lost > 0 && `This deletes ${parts.some(bySize) ? 'about ' : ''}${count(lost)} of ${many(messagesIn(parts), 'message')}, for good.`,
    bytes >= 0 && parts.some(p => p.stored_end > 0) && 'Messages in the object store count towards the size too, and may be deleted.',
    value('cleanup.policy').includes('compact') && 'Compaction keeps only the newest message of each key.'].filter(Boolean).join(' ');
}
async function configureTopic(topic, first = 'retention.ms') {
  const { options } = await ask(topicPath(topic) + '/options', null, view.signal), option = name => options.find(o => o.name === name);
  act(`Change an option of ${topic}`, 'Change', { option: { label: 'Option', choices: options.map(o => o.name).filter(n => !n.startsWith('view.')), value: first },
    value: { label: 'New value', hint: '7d, 10 MB, default' } }, async ({ option: name, value: typed }) => {
    const o = option(name), told = v => el('b', inWords(name, v) || v || 'empty'), more = el('p.soft', o.description);
    if (!typed) return { says: ['It is ', told(o.value), o.own ? ['; the default is ', told(o.default), '.'] : ', the default.'], more };
    const value = typed === 'default' ? null : withoutUnit(name, typed), warning = /^(retention|cleanup)\./.test(name) && await lossBy(topic, n => n === name ? value ?? o.default : option(n).value);
    return { says: [`${name} changes from `, told(o.value), ' to ', told(value ?? o.default), '.', warning === '' && ' No message is deleted at once.'], more, warning,
      command: value === null ? ctl('config', 'unset', topic, name) : ctl('config', 'set', topic, `${name}=${value}`), run: call => call('PATCH', topicPath(topic), { config: { [name]: value } }), done: `Changed ${name}` };
  });
}
async function growTopic(topic) {
  const has = (await partitionsOf(topic)).partitions.length;
  act(`Add partitions to ${topic}`, 'Add', { partitions: { label: 'Partitions in all', type: 'number', min: has + 1, value: has + 1 } }, ({ partitions }) => !(partitions > has) ? { says: `It has ${has}, and cannot have fewer.` } : {
    says: `It grows from ${has} to ${partitions} partitions, and cannot shrink again.`, warning: 'Keys will go to other partitions, so a key’s new messages may be read before its old ones.',
    command: ctl('topic', 'alter', topic, '-p', partitions), run: call => call('PATCH', topicPath(topic), { partitions: +partitions }), done: `${topic} has ${partitions} partitions` });
}

async function unreadBy(topic) {
  if (topic === '_schemas') return 'This topic holds all schemas. Without them, Avro and Protobuf messages cannot be read.';
  const groups = (await ask(`_page/groups?partial=true&topic=${enc(topic)}`, null, view.signal)).groups.filter(g => g.lag > 0);
  return groups.length > 0 && shown(`Not read yet: ${groups.slice(0, 5).map(g => `${count(g.lag)} by ${g.group}`).join(', ')}${groups.length > 5 ? ', and more' : ''}.`);
}
// Messages that come after the preview stay.
async function emptyTopic(topic) {
  const [parts, warning] = await Promise.all([allPartitions(topic), unreadBy(topic)]), offsets = parts.map(p => ({ partition: p.partition, offset: p.end }));
  act(`Empty ${topic}`, 'Empty', CONFIRM_FIELD, ({ confirm }) => ({ says: ['Deletes ', el('b', many(messagesIn(parts), 'message')), ' for good. The topic and its options stay.'], warning,
    command: ctl('topic', 'trim', topic, '--to', 'end'), run: confirm === topic && (call => call('POST', topicPath(topic) + '/trim', { offsets })), done: `Emptied ${topic}` }), true);
}
async function deleteTopic(topic) {
  const [a, warning] = await Promise.all([partitionsOf(topic), unreadBy(topic)]);
  act(`Delete ${topic}`, 'Delete', CONFIRM_FIELD, ({ confirm }) => ({ says: ['Deletes the topic with ', el('b', a.missing && 'at least ', many(messagesIn(a.partitions), 'message')), ', for good.'], warning,
    command: ctl('topic', 'delete', topic), run: confirm === topic && (call => call('DELETE', topicPath(topic))), done: `Deleted ${topic}`, next: '#' }), true);
}

function changeView(topic, verb) {
  const name = `MATERIALIZED VIEW "${topic}"`, drops = verb === 'Drop', [query, says] = {
    Resume: [`ALTER ${name} RESUME`, 'The view tries again at the same place. If the cause remains, it pauses again.'],
    Skip: [`ALTER ${name} SKIP WINDOW`, 'The view leaves out the window or record that failed, and goes on. Its rows will be missing.'],
    Drop: [`DROP ${name}`, 'Deletes the view with its rows, for good. Copy its query from the topic’s details first.'] }[verb];
  act(`View ${topic}`, verb, drops ? CONFIRM_FIELD : {}, ({ confirm = topic }) => ({ says, command: ctl('sql', query), run: confirm === topic && (call => call('POST', '_sql', { query })), done: 'Done', next: drops ? '#' : '' }), drops);
}
