// The view #users: users, their ACLs and their quotas.

import { currentView } from './address.js';
import { requestJson } from './api.js';
import { ctlCommand } from './command.js';
import { formFields, formValues, openChangeDialog, topicNames, withoutUnit } from './dialog.js';
import { card, element, headline, softText, updateChildren } from './dom.js';
import { asSentence, formatBytes, plural } from './format.js';
import { actionButton, needing } from './loader.js';
import { filterInput, rightsNote, section, table, warningText } from './parts.js';
import { fetchPreview } from './previews.js';
import { nullOnStatus } from './requests.js';
import { showPage } from './router.js';
import { displayText } from './values.js';

const RIGHTS = ['read', 'write', 'describe', 'create', 'delete', 'alter', 'describe-configs', 'alter-configs', 'all'];

const RESOURCES = ['topic', 'group', 'transactional id', 'cluster'];

const ROLES = {
  consume: { topic: ['read', 'describe'], group: ['read'] },
  produce: {
    topic: ['write', 'describe', 'create'],
    'transactional id': ['write', 'describe'],
    cluster: ['idempotent-write'],
  },
};

const QUOTA_VERBS = { producer_byte_rate: 'Produces', consumer_byte_rate: 'Consumes' };
const CLUSTER_NAME = 'kafka-cluster';
const USERS_SHOWN = 50;

const principalOf = user => (user.includes(':') ? user : 'User:' + user);

const userOf = acl => acl.principal.replace(/^User:(?!.*:)/, '');

const operationOf = right => right.toUpperCase().replaceAll('-', '_');

const rightOf = acl => acl.operation.toLowerCase().replaceAll('_', '-');

const patternOf = acl => acl.name + (acl.prefixed ? '*' : '');

const resourceFlag = acl => ['--' + acl.resource.replace(' ', '-'), acl.resource !== 'cluster' && patternOf(acl)];

// ACLs that differ only in their operation share a row.
function aclTable(acls, last = () => '') {
  const rows = new Map();
  for (const acl of acls) {
    const id = JSON.stringify({ ...acl, operation: 0 });
    rows.set(id, [...(rows.get(id) || []), acl]);
  }
  return table(
    ['Resource', 'Operations', 'From', ''],
    [...rows.values()].map((same, _, __, [acl] = same) => [
      [softText(acl.resource, ' '), acl.resource !== 'cluster' && displayText(patternOf(acl))],
      [acl.deny && warningText('denied: '), same.map(rightOf).join(', ')],
      acl.host === '*' ? 'anywhere' : acl.host,
      last(same),
    ]),
  );
}

const grantRight = (user, users) =>
  openChangeDialog(
    'Add a right',
    'Add',
    {
      user: { label: 'User', value: user, suggest: users, hint: 'a name, or * for all' },
      deny: { label: 'Permission', choices: { '': 'may', deny: 'may never' } },
      right: { label: 'Operation', choices: [...Object.keys(ROLES), ...RIGHTS] },
      resource: { label: 'Resource', choices: RESOURCES },
      pattern: { label: 'Its name', hint: 'orders, orders-* or *', suggest: topicNames() },
      group: { label: 'And the group', hint: 'a consumer needs one' },
    },
    values => {
      const targets = [
        [values.resource, values.resource === 'cluster' ? CLUSTER_NAME : values.pattern],
        ['group', values.group],
      ]
        .filter(target => target[1])
        .map(([resource, name]) => ({ resource, name: name.replace(/(?<=.)\*$/, ''), prefixed: /.\*$/.test(name) }));
      const add = targets.flatMap(target =>
        (ROLES[values.right] ? ROLES[values.right][target.resource] || [] : [values.right]).map(right => ({
          ...target,
          principal: principalOf(values.user),
          operation: operationOf(right),
          host: '*',
          deny: !!values.deny,
        })),
      );
      return !values.user || !add.length
        ? { says: 'Name a user, and a resource to which the operation applies.' }
        : {
            says: [element('b', values.user), ` gets ${plural(add.length, 'ACL')}:`],
            more: aclTable(add),
            command: ctlCommand(
              'acl add',
              [values.user, values.right],
              targets.map(resourceFlag),
              !!values.deny && '--deny',
            ),
            run: call => call('PATCH', 'admin/acls', { add }),
            done: 'The right is added',
          };
    },
  );

const revokeRight = (remove, [acl] = remove) =>
  openChangeDialog(
    'Remove a right',
    'Remove',
    {},
    () => ({
      says: [element('b', displayText(userOf(acl))), ` loses ${plural(remove.length, 'ACL')}:`],
      more: aclTable(remove),
      command:
        RESOURCES.includes(acl.resource) &&
        // The command takes a final asterisk for a prefix.
        (acl.prefixed || !/.\*$/s.test(acl.name)) &&
        ctlCommand(
          'acl remove',
          [userOf(acl), ...remove.map(rightOf)],
          resourceFlag(acl),
          '--host',
          acl.host,
          acl.deny && '--deny',
        ),
      run: call => call('PATCH', 'admin/acls', { remove }),
      done: 'The right is removed',
    }),
    true,
  );

// The digest tells a user from an earlier one of the name, and a password from an earlier one.
async function fetchUser(user, signal) {
  const [{ users }, preview] = await fetchPreview(
    `admin/users?user=${encodeURIComponent(user)}`,
    ['users', 'digest'],
    signal,
  );
  return { exists: users.length > 0, previews: [preview] };
}

// HTTP's login ends the name at its first colon, and drops blanks behind the password.
function loginText(user, password) {
  const obstacle = user.includes(':')
    ? 'a name with a colon'
    : /\s$/.test(password) && 'a password that ends in a blank';
  return obstacle
    ? ` can then log in with SCRAM and with PLAIN, but not on this page: it does not take ${obstacle}.`
    : ' can then log in with SCRAM, with PLAIN, and on this page.';
}

const setUser = (name, users) =>
  openChangeDialog(
    name ? `Change the password of ${name}` : 'Add a user',
    'Save',
    { user: !name && { label: 'Name' }, password: { label: 'Password', type: 'password' } },
    async ({ user = name, password }, signal) => {
      if (!user) return { says: 'Give a name and a password.' };

      const { exists, previews } = await fetchUser(user, signal);
      if (name && !exists) return { says: 'The user does not exist any more.' };
      return {
        says: [
          element('b', user),
          exists && ' gets a new password; the old one stops working. The user',
          loginText(user, password),
        ],
        warning: exists
          ? !name && 'A user of this name exists already.'
          : !users.length && 'Once there is a user, this page and /metrics need a login or the key.',
        command: ctlCommand('user add', [user]),
        previews,
        run: password && (call => call('POST', 'admin/users', { user, password })),
        done: `Saved ${user}`,
      };
    },
  );

const deleteUser = user =>
  openChangeDialog(
    `Delete the user ${user}`,
    'Delete',
    {},
    async (_, signal) => {
      const { exists, previews } = await fetchUser(user, signal);
      if (!exists) return { says: 'The user does not exist any more.' };
      return {
        says: 'The user cannot log in afterwards. Its ACLs and quotas stay.',
        command: ctlCommand('user delete', [user]),
        previews,
        run: call => call('DELETE', `admin/users/${encodeURIComponent(user)}`),
        done: `Deleted ${user}`,
      };
    },
    true,
  );

const quotaText = quota =>
  Object.entries(QUOTA_VERBS)
    .filter(([name]) => quota[name])
    .map(([name, verb]) => `${verb} up to ${formatBytes(quota[name])} a second on each node.`)
    .join(' ');

const setQuota = (user, listed) =>
  openChangeDialog(
    `Limit ${user}`,
    'Save',
    Object.fromEntries(
      Object.entries(QUOTA_VERBS).map(([name, verb]) => [
        name,
        { label: `${verb} in a second`, value: listed[name], hint: 'no limit, or 5 MB' },
      ]),
    ),
    async (values, signal) => {
      const path = `admin/quotas?user=${encodeURIComponent(user)}`;
      const { quotas } = await requestJson(path, null, signal);
      const old = quotas.find(entry => entry.client_id === undefined) || {};
      const names = Object.keys(QUOTA_VERBS);
      const rates = entry => Object.fromEntries(names.map(name => [name, entry[name] ?? null]));
      const quota = Object.fromEntries(
        names.map(name => [name, values[name] ? +withoutUnit(name, values[name]) : null]),
      );
      const set = names.filter(name => values[name]);
      const unset = names.filter(name => old[name] && !values[name]);
      return {
        says: quotaText(quota) || 'The user has no limits of its own.',
        more: quotaText(old) && element('p.soft', `Until now: ${quotaText(old)}`),
        previews: [{ path, same: { quotas: quotas.map(entry => (entry === old ? rates(old) : {})) } }],
        run: call => call('PATCH', 'admin/quotas', { user, ...quota }),
        done: 'The limits are saved',
        command: [
          set.length &&
            ctlCommand(
              'quota set',
              [],
              '--user',
              user,
              set.map(name => `${name}=${quota[name]}`),
            ),
          unset.length && ctlCommand('quota unset', [], '--user', user, unset),
        ]
          .filter(Boolean)
          .join('\n'),
      };
    },
  );

// "May bob read orders?"
function rightsCheck(users) {
  const verdict = element('p.verdict', { role: 'status' });
  const form = formFields({
    asker: { label: 'May the user', suggest: users, hint: 'bob' },
    does: { label: 'do this', choices: RIGHTS },
    kind: { label: 'to the', choices: RESOURCES },
    target: { label: 'named', suggest: topicNames(), hint: 'orders' },
    host: { label: 'from', hint: 'any address' },
  });
  let turn = 0;
  form.addEventListener('input', async () => {
    const values = formValues(form);
    const ownTurn = ++turn;
    const name = values.kind === 'cluster' ? CLUSTER_NAME : values.target;
    const question = new URLSearchParams({
      principal: principalOf(values.asker),
      operation: operationOf(values.does),
      resource: values.kind,
      name,
      host: values.host,
    });
    const says =
      values.asker &&
      name &&
      (await requestJson(`admin/acls/check?${question}`).then(
        answer => [answer.allowed ? element('b', 'Yes:') : warningText('No:'), ` ${answer.reason}.`],
        error => asSentence(error.message),
      ));
    if (ownTurn === turn) updateChildren(verdict, says);
  });
  return section('Check a right', form, verdict);
}

async function showUsers() {
  const get = path => requestJson('admin/' + path, null, currentView.signal);
  const [{ users }, { acls, enforced }, limits, rights] = await Promise.all([
    get('users'),
    get('acls'),
    get('quotas').catch(nullOnStatus(403)),
    rightsNote({}, ['ALTER', 'ALTER_CONFIGS']),
  ]);
  const quotas = (limits?.quotas || []).filter(entry => entry.user && entry.client_id === undefined);
  const all = [...new Set([...users, ...acls.map(userOf), ...quotas.map(entry => entry.user)])].sort();
  const action = (text, run, kind, right = 'ALTER') => needing(right, {}, actionButton(text, 'users', run, kind));
  const plain = (text, run, right) => action(text, run, '.plain', right);
  const cards = element('div');
  const filter = filterInput('Filter users', () => show());
  const userCard = user => {
    const own = acls.filter(acl => userOf(acl) === user);
    const quota = quotas.find(entry => entry.user === user) || {};
    return element(
      'div.card.user',
      element(
        'div.sum',
        element('h2', user === '*' ? 'Every user' : displayText(user)),
        softText(quotaText(quota)),
        element(
          'span.end',
          enforced && plain('Add a right', () => grantRight(user, all)),
          limits && user !== '*' && plain('Limits', () => setQuota(user, quota), 'ALTER_CONFIGS'),
          users.includes(user) && [
            plain('Password', () => setUser(user, users)),
            plain('Delete user', () => deleteUser(user)),
          ],
        ),
      ),
      own.length
        ? aclTable(own, same => plain('Remove', () => revokeRight(same)))
        : softText('No ACL names this user.'),
    );
  };
  const show = (some = all.filter(user => user.includes(filter.value))) =>
    updateChildren(
      cards,
      some.slice(0, USERS_SHOWN).map(userCard),
      some.length > USERS_SHOWN && softText('There are more: type a part of the name.'),
    );
  show();
  showPage(
    headline(
      'Users and ACLs',
      all.length > 10 && filter,
      element(
        'span.end',
        enforced && action('Add a right', () => grantRight('', all)),
        action('Add a user', () => setUser('', users)),
      ),
    ),
    card(
      enforced
        ? [
            element('b', 'ACLs are checked.'),
            ` ${plural(users.length, 'user')} with a stored password, ${plural(acls.length, 'ACL')}.`,
          ]
        : [element('b', 'ACLs are not checked.'), ' Every client that gets in may do everything.'],
      !enforced && 'To use ACLs, set authorizer.class.name: see chronik-security(7).',
    ),
    rights,
    !limits && element('p.rights', 'To see quotas, you need the permission DESCRIBE_CONFIGS on the cluster.'),
    enforced && rightsCheck(all),
    cards,
  );
}

export const views = { users: showUsers };
