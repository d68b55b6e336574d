'use strict';
// #schemas, #schemas/ID and #schema/SUBJECT/VERSION, through the registry’s API.

const SUBJECTS_SHOWN = 50, LEVELS = { BACKWARD: 'A new version must read the records of the one before', FORWARD: 'The version before must read the records of a new one',
  FULL: 'A new version and the one before must read each other’s records', NONE: 'Any new version is accepted' };
const levelText = level => LEVELS[level.split('_')[0]] + (level.includes('_') ? '; the same holds for all earlier versions.' : '.');
const registry = path => ask('registry/' + path, null, view.signal);
const schemaLink = (subject, version = '') => `#schema/${enc(subject)}${version && '/' + version}`;
const typeOf = s => s.schemaType || 'AVRO';

// JSON gets a line for each member. A short object within it stays on one line.
function schemaText(s) {
  const all = tokens(s.schema), next = t => '\n' + '  '.repeat(t.depth);
  return !all ? s.schema : all.map(t => /^[{[,]$/.test(t.text) ? t.text + next(t) : /^[}\]]$/.test(t.text) ? next(t) + t.text : t.text === ':' ? ': ' : t.text).join('')
    .replace(/\[\n[^[\]{}]{0,200}\n *\]/g, oneLine).replace(/(?<= )\{\n[^{}]{0,200}\n *\}/g, oneLine);
}
const oneLine = text => text.replace(/,\n */g, ', ').replace(/\n */g, '');
function schemaChanges(s, before) {
  const bare = text => text.trim().replace(/,$/, ''), [mine, old] = [s, before || s].map(x => schemaText(x).split('\n')), [has, had] = [mine, old].map(lines => new Set(lines.map(bare))), lost = old.filter(text => !has.has(bare(text)));
  return [el('pre', mine.map(text => [had.has(bare(text)) ? shown(text) : el('mark', shown(text)), '\n'])), before && soft(`Marked lines are new since version ${before.version}.`),
    lost.length > 0 && [el('p.soft.verdict', `Only in version ${before.version}:`), el('pre', shown(lost.join('\n')))]];
}

async function registerSchema(latest) {
  const subjects = await registry('subjects');
  act(latest ? `A new version of ${latest.subject}` : 'Add a schema', 'Register', { subject: !latest && { label: 'Subject', hint: 'TOPIC-value', suggest: topicNames().map(t => t + '-value') },
    type: !latest && { label: 'Format', choices: FORMATS }, schema: { label: 'Schema', rows: 12, value: latest && schemaText(latest) } }, async ({ subject = latest.subject, type = typeOf(latest), schema }, signal) => {
    if (!subject || !schema || (latest && schema === schemaText(latest))) return { says: latest ? 'Edit the schema. Its compatibility is checked as you type.' : 'Name a subject, and paste its schema.' };
    const body = { schema, schemaType: type, references: latest?.references }, path = `subjects/${enc(subject)}/versions`;
    const check = subjects.includes(subject) && await (await send('POST', `registry/compatibility/${path}?verbose=true`, body, { signal })).json();
    if (check && !check.is_compatible) return { says: warn('It is not compatible.'), more: check.messages.map(m => el('p', shown(sentence(m.replace(/^[A-Z_]+ (?=at )/, ''))))) };
    return { says: check ? [el('b', 'It is compatible,'), ' and becomes the next version.'] : ['It becomes the first version of ', el('b', subject), '.'],
      command: `printf '%s\\n' ${schema.split('\n').map(quoted).join(' \\\n  ')} |\n${ctl('schema', 'add', subject, '-', '--type', type.toLowerCase(), (body.references || []).map(r => ['--reference', `${r.name}=${r.subject}:${r.version}`]))}`,
      run: call => call('POST', 'registry/' + path, body), done: 'Registered', next: schemaLink(subject) };
  });
}
const setLevel = (subject, value) => act(`Compatibility of ${subject}`, 'Save', { level: { label: 'Level', value, choices: Object.keys(LEVELS).flatMap(l => l === 'NONE' ? l : [l, l + '_TRANSITIVE']) } },
  ({ level }) => ({ says: levelText(level), command: ctl('schema', 'compatibility', subject, level), run: call => call('PUT', `registry/config/${enc(subject)}`, { compatibility: level }), done: 'Saved' }));
const deleteSchema = ({ subject, version }, versions) => act(`Delete from ${subject}`, 'Delete', { which: { label: 'Delete', choices: { one: `version ${version}`, all: 'all versions' } } }, ({ which }) => ({
  says: `${many(which === 'one' ? 1 : versions.length, 'version')} will leave the subject. The ids keep working, so stored messages can still be read.`, command: ctl('schema', 'delete', subject, which === 'one' && ['--version', version]),
  run: call => call('DELETE', `registry/subjects/${enc(subject)}${which === 'one' ? '/versions/' + version : ''}`), done: 'Deleted', next: which === 'one' && versions.length > 1 ? schemaLink(subject) : '#schemas' }), true);

views.schema = async (subject, wanted) => {
  const path = `subjects/${enc(subject)}/versions`, [versions, { compatibilityLevel: level }] = await Promise.all([registry(path), registry(`config/${enc(subject)}?defaultToGlobal=true`)]);
  const version = +wanted || versions.at(-1), [s, before] = await Promise.all([version, versions[versions.indexOf(version) - 1]].map(v => v && registry(`${path}/${v}`))), topic = subject.replace(/-(key|value)$/, '');
  page(sum(shown(subject), topicNames().includes(topic) && soft('for the topic ', topicLink(topic)), el('span.end', action('New version', 'schemas', async () => registerSchema(await registry(path + '/latest'))),
    action('Compatibility', 'schemas', () => setLevel(subject, level)), action('Delete', 'schemas', () => deleteSchema(s, versions), '.danger'))),
  card([el('b', `${FORMATS[typeOf(s)] || typeOf(s)}, ${many(versions.length, 'version')}.`), ' ', levelText(level)], `Compatibility: ${level}`),
  el('div.card', el('div.head', versions.map(v => el('a', { href: schemaLink(subject, v), 'aria-current': v === version }, `Version ${v}`)), el('span.end.soft', `id ${s.id}`)), schemaChanges(s, before),
    s.references?.map(r => el('p.verdict', 'It uses ', el('a', { href: schemaLink(r.subject, r.version) }, shown(r.name))))));
};
async function schemaById(id) {
  const [use] = await registry(`schemas/ids/${id}/versions`);
  if (use) location.replace(schemaLink(use.subject, use.version));
  else page(sum(`Schema ${id}`), el('div.card', schemaChanges(await registry(`schemas/ids/${id}`))));
}
views.schemas = async id => {
  if (id) return schemaById(+id);
  const subjects = await registry('subjects'), latest = new Map(), rows = el('div.card'), filter = finder('Filter subjects', () => show().catch(failed));
  const show = async () => {
    const text = filter.value, some = subjects.filter(s => s.toLowerCase().includes(text.toLowerCase()));
    const found = await Promise.all(some.slice(0, SUBJECTS_SHOWN).map(s => latest.get(s) || latest.set(s, registry(`subjects/${enc(s)}/versions/latest`).catch(unless(404))).get(s)));
    if (text === filter.value) swap(rows, table(['Subject', 'Format', 'Latest version', 'Id'], found.filter(Boolean).map(s => [el('a', { href: schemaLink(s.subject) }, shown(s.subject)), FORMATS[typeOf(s)], s.version, s.id])),
      some.length > SUBJECTS_SHOWN && soft('There are more: type a part of the name.'));
  };
  await show();
  page(sum('Schemas', soft(many(subjects.length, 'subject')), subjects.length > 10 && filter, el('span.end', action('Add a schema', 'schemas', () => registerSchema()))),
    subjects.length ? rows : card([el('b', 'No schemas yet.'), ' The registry has Confluent’s API at this address:', el('pre', new URL('registry', location).href)],
      'Changes there need the key or a login. For serializers without one, set schema.registry.port.'));
};
