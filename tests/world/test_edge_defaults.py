"""An edge sends no record that its target would delete, and notices each one that the target lacks."""

import re
import time

from operations.linking import connect, restart_with
from sequence import scene
from test_link_status import linked

from lib import until

FORWARD = {'forward': 't1', 'topic.compression.type': 'uncompressed'}
PLAIN = {'compression.type': 'uncompressed'}
WEEK_MS, SETTLED_S = 7 * 86400_000, 130


def edge_of(s, centre, config=(), **options):
    s.admin('kafka').create('t1', 1, dict(config))
    return linked(s, s, centre, FORWARD | options)


def produce(side, *values, key='k1', **more):
    for value in values:
        until(lambda value=value: side.admin('kafka').produce('t1', key, [value], **more) >= 0)


def values(side):
    return sorted(value for *_, value in side.admin('kafka').read('t1'))


def settled(link):
    time.sleep(SETTLED_S)
    (row,) = link.status()['partitions']
    return row


def old_backlog(s):
    centre = s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN | {'retention.ms': str(WEEK_MS)})
    link = edge_of(s, centre)
    produce(s, 'a')
    produce(s, 'b', 'c', timestamp=int(time.time() * 1000) - 2 * WEEK_MS)
    produce(s, 'd')

    row = settled(link)
    assert (row['state'], row['lag'], values(centre)) == ('refused', 3, ['a'])
    assert 'retention.ms' in row['reason'] and 'link skip' in row['reason']
    return centre, link


@scene()
def test_an_old_backlog_waits_for_a_longer_retention(s):
    centre, link = old_backlog(s)
    centre.admin('kafka').configure('t1', {'retention.ms': '-1'})
    assert settled(link)['lost'] == 0 and values(centre) == list('abcd')


@scene()
def test_one_skip_leaves_an_old_backlog_out(s):
    centre, link = old_backlog(s)
    link.ask('POST', '/skip', body={'topics': 't1'})
    assert settled(link)['lost'] == 2 and values(centre) == list('ad')


@scene()
def test_edges_share_no_compacted_topic_unasked(s):
    centre = s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN | {'cleanup.policy': 'compact'})
    link = edge_of(s, centre, {'cleanup.policy': 'compact'})
    produce(s, 'a')
    assert 'is compacted' in settled(link)['reason'] and values(centre) == []

    link.set({'topic.cleanup.policy': 'compact'})
    assert settled(link)['lag'] == 0 and values(centre) == ['a']


@scene()
def test_a_skip_sends_another_cluster_what_it_lacks(s):
    main, standby = s.open_other(), s.open_other()
    main.admin('kafka').create('t1', 3, PLAIN)
    following = linked(s, standby, main, {'follow': 't1'})
    link = edge_of(s, main)

    for key in 'k1', 'k2', 'k3':
        produce(s, f'{key}a', f'{key}b', key=key)
    settled(link)
    following.proxy.down()
    for key in 'k3', 'k2':
        produce(s, f'{key}c', key=key)
    settled(link)

    until(lambda: following.ask('POST', '/promote', body={'topics': 't1', 'force': True})['done'])
    restart_with(s, connect(s, standby)[1] | {f'link.l.{name}': value for name, value in FORWARD.items()})
    assert settled(link)['state'] == 'gone'

    link.ask('POST', '/skip', body={'topics': 't1'})
    s.brokers.stop('kill')
    s.start_nodes()
    assert settled(link)['lost'] == 0 and values(standby) == values(s)


@scene()
def test_a_skip_sends_no_records_that_the_target_has_consumed_and_deleted(s):
    main, standby = s.open_other(), s.open_other()
    main.admin('kafka').create('t1', 1, PLAIN)
    following = linked(s, standby, main, {'follow': 't1', 'sync': 'retention'})
    link = edge_of(s, main)
    produce(s, 'a', 'b')
    settled(link)
    main.admin('kafka').trim('t1', 0, -1)
    settled(link)

    until(lambda: following.ask('POST', '/promote', body={'topics': 't1', 'force': True})['done'])
    restart_with(s, connect(s, standby)[1] | {f'link.l.{name}': value for name, value in FORWARD.items()})
    settled(link)
    link.ask('POST', '/skip', body={'topics': 't1'})
    row = settled(link)
    assert row['state'] == 'diverged' and values(standby) == [], row

    link.ask('POST', '/skip', body={'topics': 't1'})
    produce(s, 'c')
    assert settled(link)['state'] == 'forwarding' and values(standby) == ['c']


def keep(link, centre, name):
    settled(link)
    centre.brokers.stop('stop')
    centre.brokers.files.copy(centre.brokers.path(1, 'data'), centre.brokers.path(1, name))
    centre.start_nodes()


def go_back(link, centre, name):
    files, path = centre.brokers.files, centre.brokers.path
    centre.brokers.stop('stop')
    files.remove(path(1, 'data'))
    files.rename(path(1, name), path(1, 'data'))
    centre.start_nodes()
    return settled(link)


@scene()
def test_a_further_loss_is_noticed_after_a_skip(s):
    centre = s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN)
    link = edge_of(s, centre)
    for value in 'abc':
        produce(s, value)
        keep(link, centre, value)

    assert go_back(link, centre, 'b')['state'] == 'diverged'
    link.ask('POST', '/skip', body={'topics': 't1'})
    assert settled(link)['state'] == 'forwarding'

    row = go_back(link, centre, 'a')
    assert row['state'] == 'diverged' and '--to 1' in row['reason']


@scene()
def test_a_partial_loss_is_not_located_by_an_offset_alone(s):
    centre = s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN)
    link = edge_of(s, centre, {'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0'})
    produce(s, 'a', key='k1')
    produce(s, 'b', key='k2')
    keep(link, centre, 'b')

    produce(s, 'c', key='k2')
    settled(link)
    produce(s, 'd', key='k3')
    settled(link)
    assert values(s) == list('acd')

    row = go_back(link, centre, 'b')
    assert row['state'] == 'diverged' and 'compacted here' in row['reason'] and "--to 0' sends all" in row['reason']


@scene()
def test_the_advised_reset_sends_only_what_is_missing(s):
    centre = s.open_other()
    centre.admin('kafka').create('t1', 3, PLAIN)
    link = edge_of(s, centre)
    for key in 'k1', 'k2', 'k3':
        produce(s, f'{key}a', f'{key}b', key=key)
    keep(link, centre, 'older')

    for key in 'k1', 'k2', 'k3':
        produce(s, f'{key}c', key=key)
    settled(link)

    offset = int(re.search(r'--to (\d+)', go_back(link, centre, 'older')['reason'])[1])
    link.ask('POST', '/reset', body={'topics': 't1', 'partition': 0, 'offset': offset})
    assert offset < 6 and settled(link)['lag'] == 0 and values(centre) == values(s)


@scene()
def test_the_advised_reset_gives_a_replaced_target_all_records(s):
    centre, empty = s.open_other(), s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN)
    link = edge_of(s, centre)
    produce(s, 'a', 'b')
    keep(link, centre, 'older')
    produce(s, 'c')
    settled(link)
    assert "--to 2' sends them" in go_back(link, centre, 'older')['reason']

    restart_with(s, connect(s, empty)[1] | {f'link.l.{name}': value for name, value in FORWARD.items()})
    assert settled(link)['state'] == 'diverged'

    link.ask('POST', '/reset', body={'topics': 't1', 'partition': 0, 'offset': 2})
    assert settled(link)['lag'] == 0 and values(empty) == list('abc')


@scene()
def test_a_new_record_in_a_replaced_topic_hides_no_loss(s):
    """Another producer has refilled the offsets, so only the topic's id shows the loss, and that is checked later."""
    centre = s.open_other()
    centre.admin('kafka').create('t1', 1, PLAIN)
    link = edge_of(s, centre)
    produce(s, 'a')
    until(lambda: values(centre) == ['a'])

    centre.admin('kafka').delete('t1')
    centre.admin('kafka').create('t1', 1, PLAIN)
    produce(centre, 'x', 'y', 'z')
    produce(s, 'b')
    until(lambda: 'b' in values(centre))

    for _ in range(2):
        row = settled(link)
        assert row['state'] == 'diverged' and "--to 0' sends all" in row['reason']
        s.brokers.stop('kill')
        s.start_nodes()

    link.ask('POST', '/reset', body={'topics': 't1', 'partition': 0, 'offset': 0})
    assert settled(link)['state'] == 'forwarding' and 'a' in values(centre)
