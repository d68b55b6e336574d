"""Every order of four changes: a node is added, removed or replaced, or a removed id returns. No record is lost, and the cluster starts again."""

import itertools
import random

from lib.changing import changing
from lib.runner import SEED

CHANGES = ('add', 'remove', 'replace', 'return')


def run(folder, order):
    """The cluster first gets the spare nodes and the removed ids that the order needs. Half of the changes hit the node of the change before."""
    draw = random.Random(f'{SEED} {order}')
    with changing(folder) as cluster:
        spare, gone = order.count('remove'), draw.sample(cluster.members, order.count('return'))
        if spare or gone:
            cluster.add(*range(4, 4 + spare + len(gone)))
            cluster.remove(*gone)
            cluster.kill(*gone)
        node = None
        for change in order:
            if change == 'add':
                cluster.add(node := max(cluster.ports) + 1)
            elif change == 'return':
                cluster.add(node := gone.pop(), ports=draw.choice([None, cluster.ports[node]]))
            else:
                node = node if node in cluster.members and draw.random() < 0.5 else draw.choice(cluster.members)
                getattr(cluster, change)(node)
            if change == 'remove':
                cluster.kill(node)
                gone.append(node)
        cluster.restart(*cluster.members)


for each in (*itertools.permutations(CHANGES), *zip(CHANGES, CHANGES)):
    globals()['test_' + '_'.join(each)] = lambda folder, order=each: run(folder, order)
