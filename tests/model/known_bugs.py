"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts that one wrong result, and goes on.

Each has a strict expected failure in test_model_known.py. Its fix deletes the line here, the excuse and the mark."""

KNOWN = {
    'latest-twice': 'after partitions are added, latest() has a row of a key from each partition, without a warning',
}
