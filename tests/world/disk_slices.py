"""The slices with a ledger. Those without optional features have none of the model's topics."""

import random

from steps import OPERATIONS

import examples

STEPS = 60
MODELLED = tuple(feature for feature in examples.CORE + examples.DERIVED if feature not in ('clock', 'erasure'))
SLICES = {
    'outages': ({'ledger': 1}, ('outages',), MODELLED),
    'outages-store': ({'ledger': 1, 'store': True}, ('outages',), MODELLED),
    'outages-cluster': ({'ledger': 3, 'nodes': 3}, ('outages',), MODELLED),
    'space': ({'ledger': 1}, ('ledger', 'space'), ()),
    'space-store': ({'ledger': 1, 'store': True}, ('ledger', 'space'), ()),
    'space-cluster': ({'ledger': 3, 'nodes': 3}, ('ledger', 'space'), ()),
    'drills': ({'ledger': 1, 'store': True}, ('ledger', 'drills', 'outages', 'schedule'), ()),
    'drills-cluster': ({'ledger': 3, 'nodes': 3, 'store': True}, ('ledger', 'drills', 'outages', 'schedule'), ()),
    'mishaps': ({'ledger': 1}, ('ledger', 'mishaps'), ()),
    'mishaps-cluster': ({'ledger': 3, 'nodes': 3}, ('ledger', 'mishaps'), ()),
    'mishaps-unreplicated': ({'ledger': 1, 'nodes': 3}, ('ledger', 'mishaps'), ()),
}


def example(slice_name, seed, features, slices):
    """As the model's. Each example stresses other steps."""
    setup, always, _ = slices[slice_name]
    chance = random.Random(f'{slice_name} {seed}')
    names = sorted(name for name, operation in OPERATIONS.items() if operation.feature in (*always, *features))
    weights = [OPERATIONS[name].weight * chance.choice((1, 3)) for name in names]

    def step(name):
        drawn = {argument: chance.choice(values) for argument, values in OPERATIONS[name].choices.items()}
        return name, {k: v for k, v in drawn.items() if v != OPERATIONS[name].defaults()[k]}

    return setup, list(map(step, ['reboot', *chance.choices(names, weights, k=STEPS), 'audit']))
