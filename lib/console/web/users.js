'use strict';
// #users: users, their ACLs and their quotas.

const RIGHTS = ['read', 'write', 'describe', 'create', 'delete', 'alter', 'describe-configs', 'alter-configs', 'all'], RESOURCES = ['topic', 'group', 'transactional id', 'cluster'];
const ROLES = { consume: { topic: ['read', 'describe'], group: ['read'] }, produce: { topic: ['write', 'describe', 'create'], 'transactional id': ['write', 'describe'], cluster: ['idempotent-write'] } };
const RATES = { producer_byte_rate: 'Produces', consumer_byte_rate: 'Consumes' }, CLUSTER_NAME = 'kafka-cluster', USERS_SHOWN = 50;

const principalOf = user => user.includes(':') ? user : 'User:' + user, userOf = acl => acl.principal.replace(/^User:(?!.*:)/, '');
const operationOf = right => right.toUpperCase().replaceAll('-', '_'), rightOf = acl => acl.operation.toLowerCase().replaceAll('_', '-');
const patternOf = acl => acl.name + (acl.prefixed ? '*' : '');
const resourceFlag = acl => ['--' + acl.resource.replace(' ', '-'), acl.resource !== 'cluster' && patternOf(acl)];

// ACLs that differ only in their operation share a row.
function aclTable(acls, last = () => '') {
  const rows = new Map();
  for (const acl of acls) {
    const id = JSON.stringify({ ...acl, operation: 0 });
    rows.set(id, [...rows.get(id) || [], acl]);
  }
  return table(['Resource', 'Operations', 'From', ''], [...rows.values()].map((same, _, __, [acl] = same) => [[soft(acl.resource, ' '), acl.resource !== 'cluster' && shown(patternOf(acl))],
    [acl.deny && warn('denied: '), same.map(rightOf).join(', ')], acl.host === '*' ? 'anywhere' : acl.host, last(same)]));
}

const grant = (user, users) => act('Add a right', 'Add', { user: { label: 'User', value: user, suggest: users, hint: 'a name, or * for all' }, deny: { label: 'Permission', choices: { '': 'may', deny: 'may never' } },
  right: { label: 'Operation', choices: [...Object.keys(ROLES), ...RIGHTS] }, resource: { label: 'Resource', choices: RESOURCES }, pattern: { label: 'Its name', hint: 'orders, orders-* or *', suggest: topicNames() },
  group: { label: 'And the group', hint: 'a consumer needs one' } }, v => {
  const targets = [[v.resource, v.resource === 'cluster' ? CLUSTER_NAME : v.pattern], ['group', v.group]].filter(t => t[1]).map(([resource, name]) => ({ resource, name: name.replace(/(?<=.)\*$/, ''), prefixed: /.\*$/.test(name) }));
  const add = targets.flatMap(t => (ROLES[v.right] ? ROLES[v.right][t.resource] || [] : [v.right]).map(right => ({ ...t, principal: principalOf(v.user), operation: operationOf(right), host: '*', deny: !!v.deny })));
  return !v.user || !add.length ? { says: 'Name a user, and a resource to which the operation applies.' } : { says: [el('b', v.user), ` gets ${many(add.length, 'ACL')}:`], more: aclTable(add),
    command: ctl('acl', 'add', v.user, v.right, targets.map(resourceFlag), !!v.deny && '--deny'), run: call => call('PATCH', 'admin/acls', { add }), done: 'The right is added' };
});
const revoke = (remove, [acl] = remove) => act('Remove a right', 'Remove', {}, () => ({ says: [el('b', shown(userOf(acl))), ` loses ${many(remove.length, 'ACL')}:`], more: aclTable(remove),
  command: RESOURCES.includes(acl.resource) && ctl('acl', 'remove', userOf(acl), remove.map(rightOf), resourceFlag(acl), '--host', acl.host, acl.deny && '--deny'),
  run: call => call('PATCH', 'admin/acls', { remove }), done: 'The right is removed' }), true);

const setUser = (name, users) => act(name ? `Change the password of ${name}` : 'Add a user', 'Save', { user: !name && { label: 'Name' }, password: { label: 'Password', type: 'password' } }, ({ user = name, password }) => !user ? { says: 'Give a name and a password.' } : {
  says: [el('b', user), users.includes(user) ? ' gets a new password; the old one stops working.' : ' can then log in with SCRAM, with PLAIN, and on this page.'],
  warning: !users.length && 'Once there is a user, this page and /metrics need a login or the key.', command: ctl('user', 'add', user), run: password && (call => call('POST', 'admin/users', { user, password })), done: `Saved ${user}` });
const deleteUser = user => act(`Delete the user ${user}`, 'Delete', {}, () => ({ says: 'The user cannot log in afterwards. Its ACLs and quotas stay.', command: ctl('user', 'delete', user),
  run: call => call('DELETE', `admin/users/${enc(user)}`), done: `Deleted ${user}` }), true);

const quotaText = quota => Object.entries(RATES).filter(([name]) => quota[name]).map(([name, verb]) => `${verb} up to ${size(quota[name])} a second on each node.`).join(' ');
const setQuota = (user, old) => act(`Limit ${user}`, 'Save', Object.fromEntries(Object.entries(RATES).map(([name, verb]) => [name, { label: `${verb} in a second`, value: old[name], hint: 'no limit, or 5 MB' }])), v => {
  const names = Object.keys(RATES), quota = Object.fromEntries(names.map(n => [n, v[n] ? +withoutUnit(n, v[n]) : null])), set = names.filter(n => v[n]), unset = names.filter(n => old[n] && !v[n]);
  return { says: quotaText(quota) || 'The user has no limits of its own.', run: call => call('PATCH', 'admin/quotas', { user, ...quota }), done: 'The limits are saved',
    command: [set.length && ctl('quota', 'set', '--user', user, set.map(n => `${n}=${quota[n]}`)), unset.length && ctl('quota', 'unset', '--user', user, unset)].filter(Boolean).join('\n') };
});

// "May bob read orders?"
function rightsCheck(users) {
  const verdict = el('p.verdict', { role: 'status' }), form = formFields({ asker: { label: 'May the user', suggest: users, hint: 'bob' }, does: { label: 'do this', choices: RIGHTS },
    kind: { label: 'to the', choices: RESOURCES }, target: { label: 'named', suggest: topicNames(), hint: 'orders' }, host: { label: 'from', hint: 'any address' } });
  let turn = 0;
  form.addEventListener('input', async () => {
    const v = formValues(form), mine = ++turn, name = v.kind === 'cluster' ? CLUSTER_NAME : v.target;
    const question = new URLSearchParams({ principal: principalOf(v.asker), operation: operationOf(v.does), resource: v.kind, name, host: v.host });
    const says = v.asker && name && await ask(`admin/acls/check?${question}`).then(a => [a.allowed ? el('b', 'Yes:') : warn('No:'), ` ${a.reason}.`], e => sentence(e.message));
    if (mine === turn) swap(verdict, says);
  });
  return section('Check a right', form, verdict);
}

views.users = async () => {
  const get = path => ask('admin/' + path, null, view.signal), [{ users }, { acls, enforced }, limits] = await Promise.all([get('users'), get('acls'), get('quotas').catch(unless(403))]);
  const quotas = (limits?.quotas || []).filter(q => q.user && q.client_id === undefined), all = [...new Set([...users, ...acls.map(userOf), ...quotas.map(q => q.user)])].sort();
  const plain = (text, run) => action(text, 'users', run, '.plain'), cards = el('div'), filter = finder('Filter users', () => show());
  const userCard = user => {
    const own = acls.filter(acl => userOf(acl) === user), quota = quotas.find(q => q.user === user) || {};
    return el('div.card.user', el('div.sum', el('h2', user === '*' ? 'Every user' : shown(user)), soft(quotaText(quota)), el('span.end', enforced && plain('Add a right', () => grant(user, all)),
      limits && user !== '*' && plain('Limits', () => setQuota(user, quota)), users.includes(user) && [plain('Password', () => setUser(user, users)), plain('Delete user', () => deleteUser(user))])),
    own.length ? aclTable(own, same => plain('Remove', () => revoke(same))) : soft('No ACL names this user.'));
  };
  const show = (some = all.filter(u => u.includes(filter.value))) => swap(cards, some.slice(0, USERS_SHOWN).map(userCard), some.length > USERS_SHOWN && soft('There are more: type a part of the name.'));
  show();
  page(sum('Users and rights', all.length > 10 && filter, el('span.end', enforced && action('Add a right', 'users', () => grant('', all)), action('Add a user', 'users', () => setUser('', users)))),
    card(enforced ? [el('b', 'Rights are checked.'), ` ${many(users.length, 'user')} with a stored password, ${many(acls.length, 'ACL')}.`]
      : [el('b', 'Rights are not checked.'), ' Every client that gets in may do everything.'], !enforced && 'To use ACLs, set authorizer.class.name: see chronik-security(7).'), enforced && rightsCheck(all), cards);
};
