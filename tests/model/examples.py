"""Hypothesis draws an example: a set-up, some features, and steps of these features.

No draw depends on the broker, so a seed gives the same steps although processes do not repeat exactly."""

import functools
import sys

import operations  # noqa: F401 (fills the tables)
from steps import OPERATIONS

from lib import CACHE
from lib.bare import pypi

sys.path.insert(0, pypi('hypothesis==6.179.0'))
import hypothesis
from hypothesis import strategies as st

hypothesis.configuration.set_hypothesis_home_dir(f'{CACHE}/hypothesis-home')

STEPS = 250
CORE = 'undo', 'layout', 'groups', 'transactions', 'queues', 'reads', 'restarts', 'clock', 'schedule'
DERIVED = 'schemas', 'views', 'erasure', 'access'
SHARED = tuple(feature for feature in CORE + DERIVED if feature not in ('clock', 'erasure'))
LINKED = *SHARED, 'backups'
BESIDE_ORDER = 'queues', 'layout', 'schedule'
# name → its set-up, the features of each example, and those of about every second one
SLICES = {
    'node': ({}, (), CORE),
    'derived': ({}, (), (*CORE, *DERIVED, 'late', 'overtaking')),
    'added': ({'users': 'added'}, ('undo', 'groups', 'layout'), (*CORE, 'views')),
    'store': ({'store': True}, ('backups',), CORE + DERIVED),
    'copies': ({'program': 'library'}, ('copies',), CORE + DERIVED),
    'shared': ({'shared': True}, ('sharing', 'restarts'), SHARED),
    'disk': ({'disk': True}, ('disk',), CORE + DERIVED),
    'floods': ({'large_files': True}, ('floods',), CORE + DERIVED),
    'order': ({}, ('order', 'restarts'), BESIDE_ORDER),
    'order-cluster': ({'nodes': 3}, ('order', 'restarts', 'nodes'), BESIDE_ORDER),
    'follow': ({'fast': True}, ('links', 'following'), LINKED),
    'forward': ({'fast': True}, ('links', 'forwarding'), LINKED),
    'cluster': ({'nodes': 3}, ('nodes',), CORE + DERIVED),
    'keys': ({'nodes': 3, 'keys': True}, ('nodes', 'keys'), CORE + DERIVED),
    'upgrade': ({'nodes': 3, 'program': 'release'}, ('nodes', 'upgrade'), CORE + DERIVED),
}


@functools.cache
def step(name, unused):
    """Gives (name, the arguments that differ from their defaults)."""
    operation = OPERATIONS[name]
    defaults = operation.defaults()
    names = [argument for argument in operation.choices if argument not in unused]
    values = st.tuples(*(st.sampled_from(operation.choices[argument]) for argument in names))
    return values.map(lambda drawn: (name, {k: v for k, v in zip(names, drawn) if v != defaults[k]}))


@st.composite
def examples(draw, setup, always, optional):
    """An example with fewer features combines them more often (swarm testing)."""
    features = {None, *always, *(feature for feature in optional if draw(st.booleans()))}
    hypothesis.assume(len(features) > 2)

    drawn = {'users': 'access' in features, 'clock': 'clock' in features, 'program': draw(st.booleans()) and 'library'}
    drawn['store'] = 'backups' in features
    setup = {name: value for name, value in drawn.items() if value} | setup

    used = {'user': 'users' in setup, 'node': 'nodes' in setup, 'kill_ms': 'restarts' in features}
    steps = {name: step(name, tuple(argument for argument in used if not used[argument])) for name in OPERATIONS}
    names = st.sampled_from([n for n, o in OPERATIONS.items() if o.feature in features for _ in range(o.weight)])
    order = [draw(names) for _ in range(STEPS)]
    hypothesis.assume(len(set(order[-20:])) > 3)  # Hypothesis begins with examples that repeat one step
    last = [('drain', {})] + [('finish_keys', {})] * ('order' in features)
    return setup, [draw(steps[name]) for name in order] + last


def example(slice_name, seed, features=(), slices=SLICES):
    """(set-up, steps). Further examples of one seed would often be variations of the first."""
    setup, always, optional = slices[slice_name]
    found = []

    @hypothesis.seed(f'{slice_name} {seed}')
    @hypothesis.settings(
        max_examples=1, database=None, deadline=None, suppress_health_check=list(hypothesis.HealthCheck)
    )
    @hypothesis.given(examples(setup, (*always, *features), optional))
    def keep(drawn):
        found.append(drawn)

    keep()
    return found[0]
