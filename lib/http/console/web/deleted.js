// The view #deleted: the deleted topics that can be restored.

import { nodeInfo, requestJson } from './api.js';
import { card, element, headline, softText, updateChildren } from './dom.js';
import { MINUTE, formatBytes, formatCount, formatTime, plural } from './format.js';
import { actionButton, rightsOn } from './loader.js';
import { countOrUnknown, filterInput, limitNote, table } from './parts.js';
import { poll } from './requests.js';
import { showPage } from './router.js';
import { displayText } from './values.js';

const DELETED_SHOWN = 100;

// Returns {restore, purge, configure}, which say whether the user may do that with the deleted topic.
async function rightsOnDeleted({ topic, user }) {
  if (!nodeInfo.limits.any) return { restore: true, purge: true, configure: true };
  const [onCluster = [], onTopic = []] = await Promise.all([rightsOn({}).ready, rightsOn({ topic }).ready]);
  const isDeleter = user === `User:${nodeInfo.user || 'ANONYMOUS'}`;
  return {
    restore: onCluster.includes('ALTER') || (isDeleter && [...onCluster, ...onTopic].includes('CREATE')),
    purge: onTopic.includes('DELETE'),
    configure: onTopic.includes('ALTER_CONFIGS'),
  };
}

const deleterName = principal => (principal === 'Key:admin' ? 'the admin key' : principal.replace(/^User:/, ''));

function deletedRow(entry, may) {
  const named = control => Object.assign(control, { ariaLabel: `${control.textContent} ${entry.topic} ${entry.id}` });
  return [
    [element('b', entry.topic), element('small.soft.mono', entry.id)],
    element(
      'div.buttons',
      may.restore && named(actionButton('Restore', 'deleted_actions', module => module.restoreTopic(entry, may))),
      may.purge && named(actionButton('Purge', 'deleted_actions', module => module.purgeTopic(entry), '.danger')),
    ),
    formatTime(entry.until_ms, MINUTE),
    [
      formatTime(entry.deleted_ms, MINUTE),
      entry.user && element('small.soft', 'by ', element('bdi', displayText(deleterName(entry.user)))),
    ],
    countOrUnknown(entry.messages),
    entry.bytes === null ? 'unknown' : formatBytes(entry.bytes),
  ];
}

function deletedTable(found, rights) {
  const lacks = right => rights.some(may => !may[right]);
  return [
    element(
      'div.card.deleted',
      table(
        ['Topic', '', 'Restorable until', 'Deleted', 'Messages', 'Size'],
        rights.map((may, i) => deletedRow(found[i], may)),
      ),
      found.length > DELETED_SHOWN && softText(`The newest ${DELETED_SHOWN} of ${formatCount(found.length)}.`),
    ),
    element('p.rights', 'A node that runs short of room purges deleted topics earlier.'),
    lacks('restore') &&
      element('p.rights', 'To restore a topic, you need ALTER on the cluster, or CREATE if you have deleted it.'),
    lacks('purge') && element('p.rights', 'To purge a topic, you need the permission DELETE on it.'),
  ];
}

export function showDeleted() {
  let topics;
  let turn = 0;
  const [title, list] = [element('span'), element('div')];
  const filter = filterInput('Filter the table', () => show());
  const show = async () => {
    const ownTurn = ++turn;
    const found = topics.filter(entry => entry.topic.toLowerCase().includes(filter.value.toLowerCase()));
    const rights = await Promise.all(found.slice(0, DELETED_SHOWN).map(rightsOnDeleted));
    if (ownTurn !== turn) return;
    updateChildren(title, plural(topics.length, 'deleted topic'), nodeInfo.limits.topics && ' that you may see');
    updateChildren(
      list,
      limitNote('topics'),
      found.length
        ? deletedTable(found, rights)
        : card(
            topics.length
              ? 'No deleted topic has that in its name.'
              : 'A deleted topic stays here for the time of its option undo.ms. With 0, its deletion is final.',
          ),
    );
  };
  return poll(5000, async signal => {
    ({ topics } = await requestJson('admin/deleted-topics?partial=true', null, signal));
    await show();
    if (!signal.aborted && !list.isConnected) showPage(headline(title, filter), list);
  });
}
