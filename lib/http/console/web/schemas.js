// The views #schemas, #schemas/ID and #schema/SUBJECT/VERSION. They use the registry’s API.

import { currentView } from './address.js';
import { Refusal, nodeInfo, requestJson } from './api.js';
import { ctlCommand, shellQuote } from './command.js';
import { openChangeDialog, topicNames } from './dialog.js';
import { card, element, headline, softText, updateChildren } from './dom.js';
import { formatJson } from './editor.js';
import { asSentence, plural } from './format.js';
import { actionButton, needing } from './loader.js';
import { SCHEMA_FORMATS, filterInput, limitNote, rightsNote, table, topicLink, warningText } from './parts.js';
import { fetchPreview } from './previews.js';
import { checkPath, nullOnStatus, readOnce } from './requests.js';
import { showFailure, showPage } from './router.js';
import { displayText } from './values.js';

const SUBJECTS_SHOWN = 50;
const REFERRERS_SHOWN = 50;

const SUBJECTS_NOTE = 'Only the subjects of topics on which you have the permission DESCRIBE are shown.';

const COMPATIBILITY_LEVELS = {
  BACKWARD: 'A new version must read the records of the one before',
  FORWARD: 'The version before must read the records of a new one',
  FULL: 'A new version and the one before must read each other’s records',
  NONE: 'Any new version is accepted',
};

const levelText = level =>
  COMPATIBILITY_LEVELS[level.split('_')[0]] +
  (level.includes('_') ? '; the same holds for all earlier versions.' : '.');

async function fetchRegistry(path) {
  const { signal } = currentView;
  await checkPath(path, signal);
  return requestJson('registry/' + path, null, signal);
}

const schemaLink = (subject, version = '') => `#schema/${encodeURIComponent(subject)}${version && '/' + version}`;

const schemaTypeOf = schema => schema.schemaType || 'AVRO';

const schemaText = schema => formatJson(schema.schema);

const referenceText = ({ name, subject, version }) => `${name}=${subject}:${version}`;

// Reads NAME=SUBJECT:VERSION. Without a version it takes the latest.
async function readReference(line) {
  const [, name, subject, version = 'latest'] = /^([^=]+?)\s*=\s*(.+?)(?::(\d+|latest))?$/.exec(line) || [];
  if (!name) throw new Refusal(`Write a reference as NAME=SUBJECT:VERSION, not as “${line}”`);
  const found = await fetchRegistry(`subjects/${encodeURIComponent(subject)}/versions/${version}`).catch(
    nullOnStatus(404),
  );
  if (!found) throw new Refusal(`The reference “${line}” names no version that exists`);
  return { name, subject, version: found.version };
}

// The versions that refer to this one, as far as the user may see them.
async function fetchReferrers(path) {
  const ids = await fetchRegistry(path + '/referencedby');
  const uses = await Promise.all(
    ids.slice(0, REFERRERS_SHOWN).map(id => fetchRegistry(`schemas/ids/${id}/versions`).catch(nullOnStatus(404))),
  );
  return { uses: uses.flat().filter(Boolean), more: ids.length - uses.length };
}

function referenceCard({ references = [] }, { uses, more }) {
  const link = ({ subject, version }) =>
    element('a', { href: schemaLink(subject, version) }, displayText(subject), `, version ${version}`);
  const list = (items, show) =>
    element(
      'ul.read',
      items.map(item => element('li', show(item))),
    );
  return element(
    'div.card.references',
    references.length > 0 && [
      element('h3', 'It refers to'),
      list(references, reference => [link(reference), softText('as ', displayText(reference.name))]),
    ],
    element('h3', 'Referred to by'),
    uses.length ? list(uses, link) : !nodeInfo.limits.topics && softText('No schema refers to this version.'),
    more > 0 && softText(`And ${plural(more, 'other schema')}.`),
    limitNote('topics', SUBJECTS_NOTE),
  );
}

function schemaChanges(schema, before) {
  const bare = text => text.trim().replace(/,$/, '');
  const [mine, old] = [schema, before || schema].map(version => schemaText(version).split('\n'));
  const [has, had] = [mine, old].map(lines => new Set(lines.map(bare)));
  const lost = old.filter(text => !has.has(bare(text)));
  return [
    element(
      'pre',
      mine.map(text => [had.has(bare(text)) ? displayText(text) : element('mark', displayText(text)), '\n']),
    ),
    before && softText(`Marked lines are new since version ${before.version}.`),
    lost.length > 0 && [
      element('p.soft.verdict', `Only in version ${before.version}:`),
      element('pre', displayText(lost.join('\n'))),
    ],
  ];
}

// Returns a version, which is null if there is none, and its preview. A subject has no id, so a version stands for it.
async function fetchVersion(subject, version, signal) {
  const path = `registry/subjects/${encodeURIComponent(subject)}/versions/${version}`;
  await checkPath(path, signal);
  const [found, preview] = await fetchPreview(path, ['id', 'version'], signal);
  return [found, [preview]];
}

const GONE = { says: 'This does not exist any more.' };

function registerSchema(latest) {
  const oldReferences = (latest?.references || []).map(referenceText).join('\n');
  openChangeDialog(
    latest ? `A new version of ${latest.subject}` : 'Add a schema',
    'Register',
    {
      subject: !latest && {
        label: 'Subject',
        hint: 'TOPIC-value',
        suggest: topicNames().map(topic => topic + '-value'),
      },
      type: !latest && { label: 'Format', choices: SCHEMA_FORMATS },
      schema: { label: 'Schema', rows: 12, json: true, value: latest && schemaText(latest) },
      references: {
        label: 'References: NAME=SUBJECT:VERSION, one on each line',
        rows: 2,
        value: oldReferences,
        hint: 'com.shop.Address=address:1',
      },
    },
    async ({ subject = latest.subject, type = schemaTypeOf(latest), schema, references }, signal) => {
      if (!subject || !schema || (latest && schema === schemaText(latest) && references === oldReferences)) {
        return {
          says: latest
            ? 'Edit the schema. Its compatibility is checked as you type.'
            : 'Name a subject, and paste its schema.',
        };
      }
      const lines = references
        .split('\n')
        .map(line => line.trim())
        .filter(Boolean);
      const body = { schema, schemaType: type, references: await Promise.all(lines.map(readReference)) };
      const path = `subjects/${encodeURIComponent(subject)}/versions`;
      const [newest, previews] = await fetchVersion(subject, 'latest', signal);
      const check = newest && (await readOnce('POST', `registry/compatibility/${path}?verbose=true`, body, signal));
      if (check && !check.is_compatible) {
        return {
          says: warningText('It is not compatible.'),
          more: check.messages.map(problem =>
            element('p', displayText(asSentence(problem.replace(/^[A-Z_]+ (?=at )/, '')))),
          ),
        };
      }
      return {
        says: check
          ? [element('b', 'It is compatible,'), ' and becomes the next version.']
          : ['It becomes the first version of ', element('b', subject), '.'],
        command: `printf '%s\\n' ${schema.split('\n').map(shellQuote).join(' \\\n  ')} |\n${ctlCommand(
          'schema add',
          [subject, '-'],
          '--type',
          type.toLowerCase(),
          body.references.map(reference => ['--reference', referenceText(reference)]),
        )}`,
        warning:
          latest &&
          newest &&
          newest.id !== latest.id &&
          `Version ${newest.version} is newer than the text that you edit.`,
        previews,
        run: call => call('POST', 'registry/' + path, body),
        done: 'Registered',
        next: schemaLink(subject),
      };
    },
  );
}

const setCompatibility = (subject, value) =>
  openChangeDialog(
    `Compatibility of ${subject}`,
    'Save',
    {
      level: {
        label: 'Level',
        value,
        choices: Object.keys(COMPATIBILITY_LEVELS).flatMap(level =>
          level === 'NONE' ? level : [level, level + '_TRANSITIVE'],
        ),
      },
    },
    async ({ level }, signal) => {
      const path = `registry/config/${encodeURIComponent(subject)}`;
      const [newest, previews] = await fetchVersion(subject, 'latest', signal);
      if (!newest) return GONE;

      const [old, preview] = await fetchPreview(`${path}?defaultToGlobal=true`, ['compatibilityLevel'], signal);
      return {
        says: levelText(level),
        more: element('p.soft', `Until now: ${old.compatibilityLevel}.`),
        command: ctlCommand('schema compatibility', [subject, level]),
        previews: [...previews, preview],
        run: call => call('PUT', path, { compatibility: level }),
        done: 'Saved',
      };
    },
  );

const deleteSchema = ({ subject, version }) =>
  openChangeDialog(
    `Delete from ${subject}`,
    'Delete',
    { which: { label: 'Delete', choices: { one: `version ${version}`, all: 'all versions' } } },
    async ({ which }, signal) => {
      const isOne = which === 'one';
      const path = `subjects/${encodeURIComponent(subject)}`;
      const [found, previews] = await fetchVersion(subject, isOne ? version : 'latest', signal);
      if (!found) return GONE;

      const versions = await fetchRegistry(`${path}/versions`);
      return {
        says:
          `${plural(isOne ? 1 : versions.length, 'version')} will leave the subject. ` +
          'The ids keep working, so stored messages can still be read.',
        more: element('p.soft', `Version ${found.version} has the id ${found.id}.`),
        command: ctlCommand('schema delete', [subject], isOne && ['--version', version]),
        previews,
        run: call => call('DELETE', `registry/${path}${isOne ? '/versions/' + version : ''}`),
        done: 'Deleted',
        next: isOne && versions.length > 1 ? schemaLink(subject) : '#schemas',
      };
    },
    true,
  );

async function showSchema(subject, wanted) {
  const path = `subjects/${encodeURIComponent(subject)}/versions`;
  const [versions, { compatibilityLevel: level }] = await Promise.all([
    fetchRegistry(path),
    fetchRegistry(`config/${encodeURIComponent(subject)}?defaultToGlobal=true`),
  ]);
  const version = +wanted || versions.at(-1);
  const topic = subject.replace(/^:\.[^:]*:|-(key|value)$/g, '');
  const [referrers, rights, schema, before] = await Promise.all([
    fetchReferrers(`${path}/${version}`),
    rightsNote({ topic }, ['WRITE', 'ALTER']),
    ...[version, versions[versions.indexOf(version) - 1]].map(number => number && fetchRegistry(`${path}/${number}`)),
  ]);
  const action = (right, text, run, kind) => needing(right, { topic }, actionButton(text, 'schemas', run, kind));
  showPage(
    headline(
      displayText(subject),
      topicNames().includes(topic) && softText('for the topic ', topicLink(topic)),
      element(
        'span.end',
        action('WRITE', 'New version', async () => registerSchema(await fetchRegistry(path + '/latest'))),
        action('ALTER', 'Compatibility', () => setCompatibility(subject, level)),
        action('ALTER', 'Delete', () => deleteSchema(schema), '.danger'),
      ),
    ),
    card(
      [
        element(
          'b',
          `${SCHEMA_FORMATS[schemaTypeOf(schema)] || schemaTypeOf(schema)}, ${plural(versions.length, 'version')}.`,
        ),
        ' ',
        levelText(level),
      ],
      `Compatibility: ${level}`,
    ),
    rights,
    element(
      'div.card',
      element(
        'div.head',
        versions.map(versionNumber =>
          element(
            'a',
            { href: schemaLink(subject, versionNumber), 'aria-current': versionNumber === version },
            `Version ${versionNumber}`,
          ),
        ),
        element('span.end.soft', `id ${schema.id}`),
      ),
      schemaChanges(schema, before),
    ),
    referenceCard(schema, referrers),
  );
}

async function showSchemaById(id) {
  const [use] = await fetchRegistry(`schemas/ids/${id}/versions`);
  if (use) location.replace(schemaLink(use.subject, use.version));
  else showPage(headline(`Schema ${id}`), element('div.card', schemaChanges(await fetchRegistry(`schemas/ids/${id}`))));
}

async function showSchemas(id) {
  if (id) return showSchemaById(+id);
  const subjects = await fetchRegistry('subjects');
  const latest = new Map();
  const rows = element('div.card');
  const filter = filterInput('Filter subjects', () => show().catch(showFailure));
  const show = async () => {
    const text = filter.value;
    const some = subjects.filter(subject => subject.toLowerCase().includes(text.toLowerCase()));
    const found = await Promise.all(
      some
        .slice(0, SUBJECTS_SHOWN)
        .map(
          subject =>
            latest.get(subject) ||
            latest
              .set(
                subject,
                fetchRegistry(`subjects/${encodeURIComponent(subject)}/versions/latest`).catch(nullOnStatus(404)),
              )
              .get(subject),
        ),
    );
    if (text === filter.value) {
      updateChildren(
        rows,
        table(
          ['Subject', 'Format', 'Latest version', 'Id'],
          found
            .filter(Boolean)
            .map(schema => [
              element('a', { href: schemaLink(schema.subject) }, displayText(schema.subject)),
              SCHEMA_FORMATS[schemaTypeOf(schema)],
              schema.version,
              schema.id,
            ]),
        ),
        some.length > SUBJECTS_SHOWN && softText('There are more: type a part of the name.'),
      );
    }
  };
  await show();
  showPage(
    headline(
      'Schemas',
      softText(plural(subjects.length, 'subject'), nodeInfo.limits.topics && ' that you may see'),
      subjects.length > 10 && filter,
      element(
        'span.end',
        needing(
          'WRITE',
          { topic: '' },
          actionButton('Add a schema', 'schemas', () => registerSchema()),
        ),
      ),
    ),
    limitNote('topics', SUBJECTS_NOTE),
    subjects.length
      ? rows
      : !nodeInfo.limits.topics &&
          card(
            [
              element('b', 'No schemas yet.'),
              ' The registry has Confluent’s API at this address:',
              element('pre', new URL('registry', location).href),
            ],
            'Changes there need the key or a login. For serializers without one, set schema.registry.port.',
          ),
  );
}

export const views = { schemas: showSchemas, schema: showSchema };
