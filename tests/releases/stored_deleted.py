"""Deleted topics that can be restored, and the note of a reader that began while its topic was deleted."""

from stored_client import error_of, http
from stored_records import FOREVER, records, send
from stored_site import CENTURY_MS

from lib import until
from lib.consumer_groups import Reader

SINCE = '0.1.3'
COMMITTED_OFFSET = 3


def commit(client, topic, offset, allowed=0):
    topics = [{'Name': topic, 'Partitions': [{'CommittedOffset': offset}]}]
    return error_of(client.at_coordinator('undo', 'OffsetCommit', 5, allowed=allowed, GroupId='undo', Topics=topics))


def committed(client, topic):
    topics = [{'Name': topic, 'PartitionIndexes': [0]}]
    response = client.at_coordinator('undo', 'OffsetFetch', 5, GroupId='undo', Topics=topics)
    return response['Topics'][0]['Partitions'][0]['CommittedOffset']


def restore(site, topic):
    http(site, f'POST /admin/deleted-topics/{topic}/restore', {})
    until(lambda: committed(site.client, topic) == COMMITTED_OFFSET, f'the offset in {topic} does not return')


def create(site):
    for topic in 'deleted', 'restored':
        site.client.create(topic, options={**FOREVER, 'undo.ms': CENTURY_MS})
        send(site, topic, records(topic, 0))
        commit(site.client, topic, COMMITTED_OFFSET)
        assert 'restorable_until_ms' in http(site, f'DELETE /admin/topics/{topic}')

    late = site.connect('late')
    until(lambda: committed(late, 'restored') == -1, 'the deleted topic keeps its offset')
    restore(site, 'restored')


def resume(site):
    if site.has('0.1.5'):
        assert commit(site.connect('late'), 'restored', 99, Reader.ILLEGAL_GENERATION) == Reader.ILLEGAL_GENERATION

    restore(site, 'deleted')
    assert site.client.values('deleted') == [r.value for r in records('deleted', 0)]


def observe(site):
    topics = http(site, 'GET /admin/deleted-topics')['topics']
    return {'deleted topics': {t['topic']: t['until_ms'] for t in topics}}
