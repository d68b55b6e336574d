"""One node of a cluster is down for some steps, or gets the new release: chronik-cluster(7), chronik-upgrade(7)."""

from steps import operation
from verdicts import given


def may_lack_a_partition(s):
    """Once a topic has grown after a replacement, a node that was away must copy a new partition before it votes there."""
    names = [name for name, _ in s.steps]
    return 'replace_node' in names and 'grow' in names[names.index('replace_node') :]


@operation('nodes', weight=1, blames=8, which=(1, 2, 3), how=('kill', 'stop'))
def stop_node(s, which, how):
    given(len(s.brokers.processes) == len(s.brokers.founders) >= 3)
    if may_lack_a_partition(s) and s.tolerates('second_node_waits'):
        for node in s.brokers.founders:
            s.wait(lambda: s.client('http', node).ask('GET /ready/caught-up'), 'a node does not catch up')

    s.brokers.stop(how, s.brokers.founders[which - 1])
    s.model.doubt_locks()  # an HTTP worker's session lives on the node that it has asked


@operation('nodes', blames=8)
def start_node(s):
    given(len(s.brokers.processes) < len(s.brokers.founders))
    s.start_nodes()


@operation('upgrade', weight=1, blames=8)
def upgrade(s):
    given(s.brokers.program == 'release' and len(s.brokers.processes) == 3)
    s.brokers.stop('stop', 1)
    s.brokers.program = 'chronikd'
    s.start_nodes()

    s.compare()
    s.attempt(lambda: s.admin('ctl').run('cluster', 'upgrade'))
