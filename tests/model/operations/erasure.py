"""The bytes of deleted records leave all files: chronik-erase(7)."""

import contextlib
import json
import os
import pathlib

from steps import operation
from verdicts import given, require

from lib.waiting import check_settled

# These remains lie in topics that still exist, so they excuse no record of a purged one.
IN_OTHER_TOPICS = {'restorable-topic', 'batch', 'uncompacted', 'tombstone', 'moved-keys'}


def files(brokers):
    for top in filter(None, [brokers.store, *(brokers.path(node, 'data') for node in brokers.founders)]):
        for folder, _, names in os.walk(top):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    yield f'{folder}/{name}', pathlib.Path(folder, name).read_bytes()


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

    gone = []
    if {remain['kind'] for remain in report['remains']} <= IN_OTHER_TOPICS:
        gone += [r for t in s.model.purged for r in t.records]
    if report['complete']:
        gone += [r for t in s.model.topics.values() for r in t.records if t.is_trimmed(r)]

    words = [json.loads(r.value)['id'].encode() for r in gone if r.value]
    for path, data in files(s.brokers):
        left = [word for word in words if word in data]
        require(not left, 10, 'a file has erased records', (path, left, report))
