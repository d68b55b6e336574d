"""The bytes of deleted records leave all files: chronik-erase(7)."""

import contextlib
import json

from steps import operation
from verdicts import given, require

from lib.waiting import check_settled

# These remains lie in topics that still exist, so they excuse no record of a purged one.
IN_OTHER_TOPICS = {
    'restorable-topic',
    'batch',
    'uncompacted',
    'tombstone',
    'moved-keys',
    'scheduled',
    'aborted',
    'unverified-keys',
}


def files(brokers):
    for top in filter(None, [brokers.store, *(brokers.path(node, 'data') for node in brokers.founders)]):
        for path in brokers.files.walk(top):
            with contextlib.suppress(FileNotFoundError):
                yield path, brokers.files.read(path)


def causes(s):
    """The kinds of remains that a report may list."""
    topics = s.model.all_topics()
    trimmed = any(p.start for t in topics for p in t.partitions) or s.model.agenda
    compacted = [t for t in topics if t.compacted]
    has_gone_back = any(name in ('recover', 'roll_back') for name, _ in s.steps)
    holds = {
        'restorable-topic': s.model.deleted,
        'batch': trimmed,
        'segment': s.brokers.store and trimmed,
        'uncompacted': compacted or 'schemas' in s.features,
        'tombstone': any(r.value is None for t in compacted for r in t.records),
        'moved-keys': any(t.grown for t in compacted),
        'unverified-keys': any(t.grown for t in compacted) or has_gone_back,
        'aborted': any(name.endswith('in_transaction') for name, _ in s.steps) or 'schedule' in s.features,
        'view': s.model.view,
        'dead-letters': 'queues' in s.features or 'schedule' in s.features,
        'scheduled': s.model.agenda,
        'backup': has_gone_back,
        'orphan': has_gone_back,
    }
    return {kind for kind in holds if holds[kind]}


@operation('erasure', weight=1, via=('http',))
def erase(s):
    def ended():
        report = s.api.ask('GET /admin/erase')
        check_settled(report['state'] == 'done', report)
        return report

    given(len(s.brokers.processes) == len(s.brokers.founders))
    s.attempt(lambda: s.api.ask('POST /admin/erase'), repeatable=True)
    report = s.wait(ended, 'an erasure does not end')
    s.saved.pop('snapshot', None)  # the store may have lost its old records

    kinds = {remain['kind'] for remain in report['remains']}
    false = kinds - causes(s)
    require(not false and (kinds or report['complete']), 10, 'an erasure is incomplete without a cause', report)
    if kinds:
        s.tolerates('erasure_lists_remains')

    gone = []
    if kinds <= IN_OTHER_TOPICS:
        gone += [r for t in s.model.purged for r in t.records]
    if report['complete']:
        gone += [r for t in s.model.topics.values() for r in t.records if t.is_trimmed(r)]

    words = [json.loads(r.value)['id'].encode() for r in gone if r.value]
    for path, data in files(s.brokers):
        left = [word for word in words if word in data]
        require(not left, 10, 'a file has erased records', (path, left, report))
    return report
