"""One node of a cluster is down for some steps, loses its key, or gets the new release: chronik-cluster(7), chronik-upgrade(7)."""

import os

from brokers import KEY
from steps import operation
from verdicts import given

from lib import until, web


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


@operation('keys', weight=2, blames=8, which=(2, 3), how=('kill', 'stop'))
def lose_key(s, which, how):
    """The node comes back with a new key, and with all its records."""
    given(len(s.brokers.processes) == 3 and all(map(s.brokers.serves, s.brokers.founders)))
    s.brokers.stop(how, which)
    os.unlink(s.brokers.path(which, 'data/identity.pem'))
    s.brokers.start(which)

    def replace():
        return 'it keeps its data' in str(
            web.ask(s.brokers.http(1), f'POST /admin/nodes?replace={which}', {'X-API-Key': KEY})
        )

    until(lambda: replace() or s.brokers.serves(which), 'the new key is not recorded')
    s.start_nodes()


@operation('upgrade', weight=1, blames=8)
def upgrade(s):
    given(s.brokers.program == 'release' and len(s.brokers.processes) == 3)
    s.brokers.stop('stop', 1)
    s.brokers.program = 'chronikd'
    s.start_nodes()

    s.compare()
    s.attempt(lambda: s.admin('ctl').run('cluster', 'upgrade'))
