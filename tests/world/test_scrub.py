"""A scrub finds damage in sole replicas, and a restart does not forget it."""

import fnmatch
import time

import files
from backup_site import SMALL_FILES, Site
from sequence import scene
from workload import Client

from lib import raw, until, web
from lib.leaders import create

INTERVAL_S = 200
SCRUBS = SMALL_FILES | {'log.scrub.interval.ms': INTERVAL_S * 1000}


def damage(site, node=1):
    site.flip(*site.holders(site.b.path(node, 'data/packs'), 25), 25)


def reported(site, node=1):
    time.sleep(5)
    return site.problems(node).get('data-damaged', '')


@scene(options=SCRUBS | {'shards': 3})
def test_restarts_do_not_postpone_a_single_nodes_scrub(s):
    site = Site(s)
    time.sleep(INTERVAL_S)
    assert not reported(site) and web.metric(site.b.http(1), 'chronik_replicas_scrubbed_bytes_total') > 500_000

    damage(site)
    for _ in range(3):
        site.restart()
        time.sleep(INTERVAL_S / 3)
    assert 'topic t, partition 0, offset 25:' in reported(site)


@scene(options=SMALL_FILES | {'shards': 3})
def test_damage_is_reported_until_it_is_repaired(s):
    site = Site(s)
    damage(site)
    assert raw.Connection(site.b.address_of(1)).fetch('t', 25)[0] != 0 and reported(site)

    for shards in 3, 1:
        site.restart({'shards': shards})
        assert 'offset 25:' in reported(site)

    site.b.stop('stop')
    assert site.b.fsck(1, 'quarantine')[0] == 0
    site.b.start_all()
    assert not reported(site)

    site.restart()
    assert not reported(site) and web.metric(site.b.http(1), 'chronik_replicas_scrubbed_bytes_total') == 0


@scene(options=SMALL_FILES | {'log.scrub.interval.ms': 3000}, nodes=3)
def test_a_cluster_scrubs_sole_replicas(s):
    site = Site(s, replicas=1)
    (node,) = (n for n in (1, 2, 3) if site.holders(site.b.path(n, 'data/packs'), 25))
    damage(site, node)
    assert 'offset 25:' in reported(site, node)


@scene(options=SMALL_FILES | {'log.scrub.interval.ms': 3000}, nodes=3)
def test_a_scrub_repairs_a_pack_that_no_reader_opens(s):
    """The partition's first pack has only the entries that found it."""
    site = Site(s, count=0, replicas=3)
    create(site.b, 'other', 1, 3)
    for _ in range(3):
        s.wait(lambda: Client(s.brokers).produce('other', 'k1', ['x' * 300000]), 'no record is taken')
    first = until(lambda: fnmatch.filter(files.walk(site.b.path(1, 'data/packs')), '*.pack'))[0]
    site.write(50)

    site.b.stop('stop', 1)
    files.write(first, b'?' * 8, files.size(first) - 8)
    s.start_nodes()
    until(lambda: 'partition 0 of topic t is repaired' in site.b.log(1), 'the replica stays damaged')
