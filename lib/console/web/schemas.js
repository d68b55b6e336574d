// The views #schemas, #schemas/ID and #schema/SUBJECT/VERSION. They use the registry’s API.

import { currentView } from './address.js';
import { requestJson } from './api.js';
import { ctlCommand, shellQuote } from './command.js';
import { openChangeDialog, topicNames } from './dialog.js';
import { card, element, headline, softText, updateChildren } from './dom.js';
import { asSentence, plural } from './format.js';
import { actionButton } from './loader.js';
import { SCHEMA_FORMATS, filterInput, table, topicLink, warningText } from './parts.js';
import { nullOnStatus, sendOnce } from './requests.js';
import { showFailure, showPage } from './router.js';
import { displayText, tokenizeJson } from './values.js';

const SUBJECTS_SHOWN = 50;

const COMPATIBILITY_LEVELS = {
  BACKWARD: 'A new version must read the records of the one before',
  FORWARD: 'The version before must read the records of a new one',
  FULL: 'A new version and the one before must read each other’s records',
  NONE: 'Any new version is accepted',
};

const levelText = level =>
  COMPATIBILITY_LEVELS[level.split('_')[0]] +
  (level.includes('_') ? '; the same holds for all earlier versions.' : '.');

const fetchRegistry = path => requestJson('registry/' + path, null, currentView.signal);

const schemaLink = (subject, version = '') => `#schema/${encodeURIComponent(subject)}${version && '/' + version}`;

const schemaTypeOf = schema => schema.schemaType || 'AVRO';

// JSON gets a line for each member. A short object within it stays on one line.
function schemaText(schema) {
  const all = tokenizeJson(schema.schema);
  const next = token => '\n' + '  '.repeat(token.depth);
  return !all
    ? schema.schema
    : all
        .map(token =>
          /^[{[,]$/.test(token.text)
            ? token.text + next(token)
            : /^[}\]]$/.test(token.text)
              ? next(token) + token.text
              : token.text === ':'
                ? ': '
                : token.text,
        )
        .join('')
        .replace(/\[\n[^[\]{}]{0,200}\n *\]/g, oneLine)
        .replace(/(?<= )\{\n[^{}]{0,200}\n *\}/g, oneLine);
}

const oneLine = text => text.replace(/,\n */g, ', ').replace(/\n */g, '');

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

async function registerSchema(latest) {
  const subjects = await fetchRegistry('subjects');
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
      schema: { label: 'Schema', rows: 12, value: latest && schemaText(latest) },
    },
    async ({ subject = latest.subject, type = schemaTypeOf(latest), schema }, signal) => {
      if (!subject || !schema || (latest && schema === schemaText(latest))) {
        return {
          says: latest
            ? 'Edit the schema. Its compatibility is checked as you type.'
            : 'Name a subject, and paste its schema.',
        };
      }
      const body = { schema, schemaType: type, references: latest?.references };
      const path = `subjects/${encodeURIComponent(subject)}/versions`;
      const check =
        subjects.includes(subject) &&
        (await (await sendOnce('POST', `registry/compatibility/${path}?verbose=true`, body, { signal })).json());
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
          'schema',
          'add',
          subject,
          '-',
          '--type',
          type.toLowerCase(),
          (body.references || []).map(reference => [
            '--reference',
            `${reference.name}=${reference.subject}:${reference.version}`,
          ]),
        )}`,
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
    ({ level }) => ({
      says: levelText(level),
      command: ctlCommand('schema', 'compatibility', subject, level),
      run: call => call('PUT', `registry/config/${encodeURIComponent(subject)}`, { compatibility: level }),
      done: 'Saved',
    }),
  );

const deleteSchema = ({ subject, version }, versions) =>
  openChangeDialog(
    `Delete from ${subject}`,
    'Delete',
    { which: { label: 'Delete', choices: { one: `version ${version}`, all: 'all versions' } } },
    ({ which }) => ({
      says:
        `${plural(which === 'one' ? 1 : versions.length, 'version')} will leave the subject. ` +
        'The ids keep working, so stored messages can still be read.',
      command: ctlCommand('schema', 'delete', subject, which === 'one' && ['--version', version]),
      run: call =>
        call(
          'DELETE',
          `registry/subjects/${encodeURIComponent(subject)}${which === 'one' ? '/versions/' + version : ''}`,
        ),
      done: 'Deleted',
      next: which === 'one' && versions.length > 1 ? schemaLink(subject) : '#schemas',
    }),
    true,
  );

async function showSchema(subject, wanted) {
  const path = `subjects/${encodeURIComponent(subject)}/versions`;
  const [versions, { compatibilityLevel: level }] = await Promise.all([
    fetchRegistry(path),
    fetchRegistry(`config/${encodeURIComponent(subject)}?defaultToGlobal=true`),
  ]);
  const version = +wanted || versions.at(-1);
  const [schema, before] = await Promise.all(
    [version, versions[versions.indexOf(version) - 1]].map(
      versionNumber => versionNumber && fetchRegistry(`${path}/${versionNumber}`),
    ),
  );
  const topic = subject.replace(/-(key|value)$/, '');
  showPage(
    headline(
      displayText(subject),
      topicNames().includes(topic) && softText('for the topic ', topicLink(topic)),
      element(
        'span.end',
        actionButton('New version', 'schemas', async () => registerSchema(await fetchRegistry(path + '/latest'))),
        actionButton('Compatibility', 'schemas', () => setCompatibility(subject, level)),
        actionButton('Delete', 'schemas', () => deleteSchema(schema, versions), '.danger'),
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
      schema.references?.map(reference =>
        element(
          'p.verdict',
          'It uses ',
          element('a', { href: schemaLink(reference.subject, reference.version) }, displayText(reference.name)),
        ),
      ),
    ),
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
      softText(plural(subjects.length, 'subject')),
      subjects.length > 10 && filter,
      element(
        'span.end',
        actionButton('Add a schema', 'schemas', () => registerSchema()),
      ),
    ),
    subjects.length
      ? rows
      : card(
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
