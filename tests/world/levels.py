"""Under a steady load, a node's memory, descriptors and files level off."""

import itertools

import kernel
from verdicts import require

SAMPLES_MIN = 6


def rises(samples):
    """Whether both the lowest and the highest value grow from each third to the next. A pool that fills once does not."""
    size = len(samples) // 3
    thirds = samples[:size], samples[size:-size], samples[-size:]
    return all(min(a) < min(b) and max(a) < max(b) for a, b in itertools.pairwise(thirds))


def in_use(s):
    """(resource, node) → its amount"""
    b = s.brokers
    found = {('objects', 'store'): len(b.files.walk(b.store))} if b.store else {}
    for node, process in sorted(b.processes.items()):
        found['memory', node] = kernel.memory_bytes(process.handle)
        found['descriptors', node] = kernel.descriptor_count(process.handle)
        found['files', node] = len(b.files.walk(b.path(node, 'data')))
    return found


def check_levels(samples):
    """samples: results of in_use at like moments, without a restart, since things expire as fast as they come."""
    for resource, owner in samples[0] if len(samples) >= SAMPLES_MIN else ():
        amounts = [sample[resource, owner] for sample in samples]
        require(not rises(amounts), 16, f'the use of {resource} keeps growing', f'{owner}: {amounts}')
