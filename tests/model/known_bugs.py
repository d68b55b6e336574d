"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts that one wrong result, and goes on.

Each has a strict expected failure in test_model_known.py. Its fix deletes the line here, and that test must then pass.
A failure of a link has its name in brackets."""

KNOWN = {
    'latest-twice': 'after partitions are added, latest() has a row of a key from each partition, without a warning',
    'refused-time': 'a write through the C API that is refused for its timestamp creates its topic',
    'topic-guard': "a copy lacks its source's schema validation, in silence",
    'topic-option': 'a copy lacks options of its source, in silence',
    'compaction': 'an archive compacts records that its source keeps',
    'retention': 'a promotion does not say that retention will delete records that the source has',
    'early-records': "a link does not say that the source has records before the copy's start",
    'group-option': 'a queue loses its options in a move, in silence',
    'acl': "a copy lacks its source's denials, in silence",
    'authorizer': 'a link does not say that only the source enforces ACLs',
    'view': 'a view becomes a plain topic in a move, in silence',
    'shadowed-topic': 'a new topic with the name of a promoted one gets no copy, in silence',
    'archived-schema': 'an archive loses the schemas that its source deletes permanently',
    'deleted-commit': 'a standby keeps the commits that its source has deleted, in silence',
    'stale-key': 'a copy that has missed a tombstone goes on after a change of options and a restart',
    'skipped-records': 'a copy forgets its count of lost records at a restart',
    'held-commit': 'one stopped partition holds back the commits of all groups',
    'trimmed-past': 'a copy is trimmed past a commit that is held back',
    'joined-copy': 'a view loses rows when it joins a copy that lags',
    'target-went-back': 'an edge does not notice that its target has lost records',
    'target-topic-deleted': "an edge does not notice that the target's topic is deleted",
    'forwarded-schema': 'the target reads forwarded records by a schema of its own, in silence',
}
