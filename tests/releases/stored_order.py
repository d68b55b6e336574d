"""A queue with share.order=key, in which a rejected job has stopped its key."""

import stored_groups
from stored_client import http
from stored_records import FOREVER, alter, set_options
from stored_site import WRITTEN_MS

from lib import options, until
from lib.ordered import exchange
from lib.queues import REJECT
from lib.scheduled import Job

SINCE = '0.2.0'
NAME = 'ordered'


def create(site):
    given = {'share.order': 'key', 'share.auto.offset.reset': 'earliest', 'share.redelivery.delay.ms': 0}
    alter(site, options.GROUP, NAME, given)
    site.client.create(NAME, options=FOREVER)
    stored_groups.join_share(site, NAME)


def stopped(site):
    keys = http(site, f'GET /admin/groups/{NAME}/keys')['keys']
    return [[key['key'], key['offset']] for key in keys if key['state'] == 'stopped']


def add(site, turn):
    """Key a has the even offsets, and b the odd ones."""
    site.client.append(NAME, [Job(WRITTEN_MS, b'turn %d' % turn, key) for key in (b'a', b'b')])
    member = stored_groups.worker(site, NAME)

    assert sorted(member.take(1 if turn == 1 else 2)) == [[0, 1], [3], [4, 5]][turn]
    if turn == 0:
        assert member.ack((0, 0, REJECT)) == 0
    assert exchange(member, [[1], [3], [4, 5]][turn]) == []
    until(lambda: stopped(site) == ([['a', 0]] if turn < 2 else []), 'the stopped keys are wrong')


def resume(site):
    """The stopped key goes on in order, and no finished job comes again."""
    http(site, f'POST /admin/groups/{NAME}/keys/retry', {'key': 'a'})
    member = stored_groups.worker(site, NAME)
    assert list(member.take(1)) == [0]
    assert exchange(member, [0]) == [2] and exchange(member, [2]) == []


def observe(site):
    return {'ordered queue': {'stopped': stopped(site), 'options': set_options(site, options.GROUP, NAME)}}
