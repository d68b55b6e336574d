'use strict';
// #node: the cluster, or a single node.

const UNWELL_SHOWN = 100;

// The facts behind the first sentence.
function replicaFacts(status) {
  if (status.nodes.length < 2) return '';
  if (!status.unwell_count) return ` All replicas of ${many(status.partition_count, 'partition')} are in sync.`;
  const have = (n, what) => n > 0 && ` ${many(n, 'partition')} ${n === 1 ? 'has' : 'have'} ${what}.`;
  return [have(status.leaderless_count, 'no leader'), have(status.unwell_count - status.leaderless_count, 'a replica missing')];
}
const nodeTable = status => table(['Node', 'Address', 'State', 'Partitions led', 'Free disk', 'Version', ''], status.nodes.map(n => [n.node_id, n.address,
  n.state === 'up' ? n.leaving ? 'leaving' : 'up' : warn(n.state), count(n.leads), n.free_bytes === null ? '' : size(n.free_bytes), n.version,
  soft([n.role !== 'all' && `role ${n.role}`, n.is_leader && 'leads the metadata', n.node_id === status.node_id && 'serves this page'].filter(Boolean).join(', '))]));
const clusterParts = status => [
  status.waiting.map(n => card(`Node ${n.node_id} at ${n.address} waits to be let in.`, n.reason || 'chronik-ctl cluster status prints the command for that.')),
  section('Nodes', nodeTable(status), status.upgrade_due && el('p.soft', 'Once all nodes run this release, chronik-ctl cluster upgrade enables its features.')),
  status.unwell_count > 0 && section('Partitions that need attention', table(['Partition', 'Leader', 'In sync', 'Missing'], status.partitions.slice(0, UNWELL_SHOWN).map(p =>
    [[topicLink(p.topic), `/${p.partition}`], p.leader < 0 ? warn('none') : nodeList([p.leader]), nodeList(p.isr), warn(nodeList(p.replicas.filter(n => !p.isr.includes(n))))])),
  status.unwell_count > UNWELL_SHOWN && soft(`And ${count(status.unwell_count - UNWELL_SHOWN)} more.`))];

views.node = () => every(5000, async signal => {
  const [n, ...lists] = await Promise.all([askNode(signal), ...['topics', 'groups'].map(path => ask(`_page/${path}?partial=true&size=1`, null, signal))]), missing = gaps(...lists);
  const wrong = trouble(n, missing.length);
  tellHealth(!wrong);
  page(sum(n.nodes.length ? `A cluster of ${many(n.nodes.length, 'node')}` : `Node ${n.node}`, soft(`Chronik ${n.version}`)),
    card([wrong ? warn(wrong) : el('b', 'All is well.'), n.cluster && replicaFacts(n.cluster), n.damaged ? ` ${many(n.damaged, 'place')} on the disk cannot be read: the log names them.` : ''],
      `Kafka clients connect to ${broker()}.`), n.paused.map(pauseNotice), missing,
    tiles({ Topics: count(lists[0].total), Partitions: !!n.cluster && count(n.cluster.partition_count), Groups: count(lists[1].total),
      'This node’s files and reserve': !!n.disk && size(n.disk.used), 'Free on its disk': !!n.disk && `${size(n.disk.usable)} of ${size(n.disk.total)}` }),
    n.cluster ? clusterParts(n.cluster) : n.nodes.length > 0 && section('Nodes', table(['Node', 'Address', ''], n.nodes.map(x => [x.node, `${x.address}:${x.port}`, x.up ? 'up' : warn('down')]))));
});
