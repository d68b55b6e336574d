"""Today's build opens the directories that each release has written, and goes on with them. README.md describes them."""

import pytest
import stored_steps
from stored_site import CLUSTERS, RELEASES

from lib import NODES, PATIENCE_S, run


def goes_on(site, expected):
    stored_steps.compare(site, expected['state'])
    stored_steps.write_on(site)
    stored_steps.compare_new_rows(site, expected)

    state = stored_steps.observe(site)
    for partition, records in expected['state']['records'].items():
        assert state['records'][partition][: len(records)] == records, partition
    assert state.get('replicas', {}).get('placed') == expected['state'].get('replicas', {}).get('placed')

    site.restart()
    stored_steps.compare(site, state)


@pytest.mark.parametrize('release', RELEASES)
def test_a_single_node(d, release):
    with stored_steps.unpacked(d, release, 'single') as (site, expected):
        site.start()
        goes_on(site, expected)


@pytest.mark.parametrize('release', CLUSTERS)
def test_a_cluster(d, release):
    with stored_steps.unpacked(d, release, 'cluster') as (site, expected):
        site.start_cluster()
        goes_on(site, expected)


@pytest.mark.parametrize('release', CLUSTERS)
def test_a_cluster_that_has_lost_a_node(d, release):
    with stored_steps.unpacked(d, release, 'cluster') as (site, expected):
        site.start_cluster([node for node in NODES if node != site.notes['absent']])
        goes_on(site, expected)


@pytest.mark.parametrize('release', CLUSTERS)
def test_a_restore_from_the_store_alone(d, release):
    """A restore leaves a gap, aborts the open transactions, and puts all replicas on one node."""
    with stored_steps.unpacked(d, release, 'cluster') as (site, expected):
        done = run(
            'backup', 'restore', site.store, '--data-dir', f'{d}/data', '--yes', env=site.env, timeout=PATIENCE_S
        )
        assert done.returncode == 0, done

        site.start('--object-store-url', site.store)
        stored_steps.compare(site, expected['state'], without=('offsets', 'transactions', 'replicas'))
