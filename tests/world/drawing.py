"""The model's examples, as the world can run them."""

import random

import backend  # noqa: F401 (fills the table)
import disk_slices
from hunting import without
from steps import OPERATIONS

import examples

SLICES = {name: examples.SLICES[name] for name in ('node', 'derived', 'store', 'disk', 'floods', 'forward', 'cluster')}
SLICES |= {name: examples.SLICES[name] for name in ('order', 'order-cluster')}
FEATURES = tuple(feature for feature in examples.CORE + examples.DERIVED if feature != 'clock')
SLICES |= {
    'follow': (*examples.SLICES['follow'][:2], (*examples.LINKED, 'standby clusters')),
    'storm': ({}, ('storms',), FEATURES),
    'storm-cluster': ({'nodes': 3}, ('storms',), FEATURES),
    'members': ({'nodes': 3}, ('members', 'nodes'), FEATURES),
    'growth': ({'nodes': 1}, ('members', 'nodes'), FEATURES),
    'aging': ({'aging': True}, ('time',), FEATURES),
    'aging-store': ({'aging': True, 'store': True}, ('time',), (*FEATURES, 'backups')),
    'aging-cluster': ({'aging': True, 'nodes': 3}, ('time', 'nodes'), FEATURES),
}
SLICES |= disk_slices.SLICES

# The hunt's CPU time. The slices with faults and aging make few operations, but most finds.
QUICK = 'node', 'derived', 'store', 'floods', 'order', 'follow', 'forward'
CLUSTERS = 'cluster', 'order-cluster', 'members', 'growth'
FAULTS = tuple(name for name in SLICES if name not in QUICK + CLUSTERS)
SHARES = {name: share / len(names) for names, share in ((QUICK, 35), (CLUSTERS, 25), (FAULTS, 40)) for name in names}

STORM_STEPS = 60
OTHER_PROCESSES = 'ctl', 'library'


def example(slice_name, seed, features=()):
    """Each step gets a seed for its schedule. A call of another process takes one of the step's other interfaces."""
    source = examples if SLICES[slice_name][2] else disk_slices
    setup, drawn = source.example(slice_name, seed, features, SLICES)
    chance, steps = random.Random(seed), []

    for name, arguments in drawn:
        interfaces = OPERATIONS[name].choices.get('via', ['http'])
        usable = [via for via in interfaces if via not in OTHER_PROCESSES]
        if not usable:
            continue

        if arguments.get('via', interfaces[0]) not in usable:
            arguments = arguments | {'via': chance.choice(usable)}
        if 'aging' in setup and 'options' in arguments:  # a new file every second makes a week too dear
            arguments = arguments | {'options': without(arguments['options'], 'wal.rotation.ms')}
        steps.append((name, arguments | {'seed': chance.randrange(1000)}))
    return setup | {'seed': seed}, steps[: STORM_STEPS if slice_name.startswith('storm') else None]
