// The view #node: the cluster, or a single node.

import { brokerAddress, requestJson } from './api.js';
import { card, element, headline, softText } from './dom.js';
import { formatBytes, formatCount, formatDuration, plural } from './format.js';
import { pauseNotice } from './notices.js';
import { gapCards, nodeList, section, table, tiles, topicLink, warningText } from './parts.js';
import { poll } from './requests.js';
import { showPage } from './router.js';
import { describeTrouble, fetchNodeStatus, hidesHealth, showHealth } from './sidebar.js';
import { displayText } from './values.js';

const UNWELL_SHOWN = 100;

// The facts behind the first sentence.
function replicaFacts(status) {
  if (status.nodes.length < 2) return '';
  if (!status.unwell_count) return ` All replicas of ${plural(status.partition_count, 'partition')} are in sync.`;
  const have = (amount, what) =>
    amount > 0 && ` ${plural(amount, 'partition')} ${amount === 1 ? 'has' : 'have'} ${what}.`;
  return [
    have(status.leaderless_count, 'no leader'),
    have(status.unwell_count - status.leaderless_count, 'a replica missing'),
  ];
}

const nodeTable = status =>
  table(
    ['Node', 'Address', 'State', 'Partitions led', 'Free disk', 'Version', ''],
    status.nodes.map(node => [
      node.node_id,
      node.address,
      node.state === 'up' ? (node.leaving ? 'leaving' : 'up') : warningText(node.state),
      formatCount(node.leads),
      node.free_bytes === null ? '' : formatBytes(node.free_bytes),
      node.version,
      softText(
        [
          node.role !== 'all' && `role ${node.role}`,
          node.is_leader && 'leads the metadata',
          node.node_id === status.node_id && 'serves this page',
        ]
          .filter(Boolean)
          .join(', '),
      ),
    ]),
  );

const problemSection = (title, problems, now) =>
  problems.length > 0 &&
  section(
    title,
    problems.map(problem =>
      element(
        'p',
        element('b', problem.severity === 'note' ? problem.code : warningText(problem.code)),
        softText(` ${problem.severity}, for ${formatDuration(Math.max(0, now - problem.since_ms))}`),
        element('br'),
        displayText(problem.cause),
        element('br'),
        softText(problem.remedy),
      ),
    ),
  );

const clusterParts = status => [
  status.waiting.map(node =>
    card(
      `Node ${node.node_id} at ${node.address} waits to be let in.`,
      node.reason || 'chronik-ctl cluster status prints the command for that.',
    ),
  ),
  section(
    'Nodes',
    nodeTable(status),
    status.upgrade_due &&
      element('p.soft', 'Once all nodes run this release, chronik-ctl cluster upgrade enables its features.'),
  ),
  status.unwell_count > 0 &&
    section(
      'Partitions that need attention',
      table(
        ['Partition', 'Leader', 'In sync', 'Missing'],
        status.partitions
          .slice(0, UNWELL_SHOWN)
          .map(partition => [
            [topicLink(partition.topic), `/${partition.partition}`],
            partition.leader < 0 ? warningText('none') : nodeList([partition.leader]),
            nodeList(partition.isr),
            warningText(nodeList(partition.replicas.filter(id => !partition.isr.includes(id)))),
          ]),
      ),
      status.unwell_count > UNWELL_SHOWN && softText(`And ${formatCount(status.unwell_count - UNWELL_SHOWN)} more.`),
    ),
];

const showNode = () =>
  poll(5000, async signal => {
    const [status, ...lists] = await Promise.all([
      fetchNodeStatus(signal),
      ...['topics', 'groups'].map(path => requestJson(`_page/${path}?partial=true&size=1`, null, signal)),
    ]);
    const missing = gapCards(...lists);
    const wrong = describeTrouble(status, missing.length);
    showHealth(!wrong);
    showPage(
      headline(
        status.nodes.length ? `A cluster of ${plural(status.nodes.length, 'node')}` : `Node ${status.node}`,
        softText(`Chronik ${status.version}`),
      ),
      card(
        [
          wrong ? warningText(wrong) : element('b.present', hidesHealth() ? 'This node answers.' : 'All is well.'),
          hidesHealth() &&
            ' To see the state of nodes, disks and replicas, you need the permission DESCRIBE on the cluster.',
          status.cluster && replicaFacts(status.cluster),
          status.damaged ? ` ${plural(status.damaged, 'place')} on the disk cannot be read: the log names them.` : '',
        ],
        `Kafka clients connect to ${brokerAddress()}.`,
      ),
      status.cluster && problemSection('Problems', status.cluster.problems, status.now),
      status.cluster && problemSection('Notes', status.cluster.notes ?? [], status.now),
      status.paused.map(pauseNotice),
      missing,
      tiles({
        [status.limits.topics ? 'Topics that you may see' : 'Topics']: formatCount(lists[0].total),
        Partitions: !!status.cluster && formatCount(status.cluster.partition_count),
        [status.limits.groups ? 'Groups that you may see' : 'Groups']: formatCount(lists[1].total),
        'This node’s files and reserve': !!status.disk && formatBytes(status.disk.used),
        'Free on its disk': !!status.disk && `${formatBytes(status.disk.usable)} of ${formatBytes(status.disk.total)}`,
      }),
      status.cluster
        ? clusterParts(status.cluster)
        : status.nodes.length > 0 &&
            section(
              'Nodes',
              table(
                ['Node', 'Address', ''],
                status.nodes.map(node => [
                  node.node,
                  `${node.address}:${node.port}`,
                  node.up ? 'up' : warningText('down'),
                ]),
              ),
            ),
    );
  });

export const views = { node: showNode };
