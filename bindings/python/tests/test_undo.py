"""A deleted topic is listed, restored and purged."""

import pytest

import chronik
from chronik import Admin, Record


def test_undo(node: chronik.Node) -> None:
    admin = Admin(node)
    node.create_topic('t', undo_ms=3600000, retention_ms=-1)
    node.produce('t', Record(b'old', None, [], 1700000000000))
    assert admin.preview_deletion('t')['restorable_for_ms'] == 3600000
    assert [admin.preview_expiry('t', retention_ms=ms)['messages'] for ms in (-1, 3600000)] == [0, 1]
    node.delete_topic('t')
    (deleted,) = admin.deleted_topics()
    assert admin.restore_topic('t', dry_run=True, retention_ms=3600000)['expiring_messages'] == 1
    node.create_topic('t')
    with pytest.raises(chronik.Error, match='another topic'):
        admin.restore_topic('t')
    node.produce('t', b'new')
    consumer = node.consumer(group='g')
    consumer.subscribe('t')
    assert next(iter(consumer.records())).value == b'new'
    with pytest.raises(chronik.Error, match='stop these consumers'):
        admin.restore_topic('t', replace=True)
    report = admin.restore_topic('t', deleted['id'], replace=True, accept_skips=True)
    assert report['messages'] == 1 and [t['id'] for t in admin.deleted_topics()] == [report['replaced_id']]
    admin.purge_topic('t')
    assert admin.deleted_topics() == [] and node.partitions('t')[0].end == 1
