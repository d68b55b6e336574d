"""Under a steady load, a node's memory, descriptors and files level off."""

import kernel
from verdicts import require

SAMPLES_MIN = 63  # memory swings over about two weeks, and each third needs a whole swing


def rises(samples):
    """Whether the lowest value grows from each third to the next, and beyond the swings of the first."""
    size = len(samples) // 3
    first, second, third = samples[:size], samples[size:-size], samples[-size:]
    return min(first) < min(second) < min(third) and max(first) < min(third)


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
    assert len(samples) >= SAMPLES_MIN
    for resource, owner in samples[0]:
        amounts = [sample[resource, owner] for sample in samples]
        require(not rises(amounts), 16, f'the use of {resource} keeps growing', f'{owner}: {amounts}')
