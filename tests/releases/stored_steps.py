"""Runs each step over all subjects that a release has, and compares the nodes with the stored expectation."""

import contextlib

import stored_deleted
import stored_groups
import stored_keys
import stored_links
import stored_machine
import stored_order
import stored_placement
import stored_records
import stored_schedule
import stored_schemas
import stored_search
import stored_security
import stored_views
from stored_site import Site, expectation, unpack

from lib import until

SUBJECTS = (
    stored_records,
    stored_placement,
    stored_groups,
    stored_security,
    stored_schemas,
    stored_search,
    stored_views,
    stored_deleted,
    stored_keys,
    stored_links,
    stored_schedule,
    stored_machine,
    stored_order,
)
LAST_TURN = 2


def each(site, step, *arguments):
    """Returns the results of the subjects that have this step."""
    return [getattr(s, step)(site, *arguments) for s in SUBJECTS if site.has(s.SINCE) and hasattr(s, step)]


def observe(site):
    return {part: found for seen in each(site, 'observe') for part, found in seen.items()}


@contextlib.contextmanager
def unpacked(folder, release, kind, **more):
    """Gives a Site that is not started yet, and the expectation. kind: 'single' or 'cluster'. more: for the Site."""
    unpack(release, kind, folder)
    expected = expectation(release, kind)
    with Site(folder, release, expected['notes'], **more) as site:
        yield site, expected


def differences(found, wanted, path=''):
    if isinstance(found, dict) and isinstance(wanted, dict):
        keys = {**wanted, **found}
        return [d for k in keys for d in differences(found.get(k, 'absent'), wanted.get(k, 'absent'), f'{path} {k}:')]
    return [] if found == wanted else [f'{path}\n    found  {found}\n    wanted {wanted}']


def compare(site, wanted, without=()):
    """wanted: a result of observe(). without: its parts that may differ."""
    found = observe(site)
    different = differences(*({k: v for k, v in seen.items() if k not in without} for seen in (found, wanted)))
    assert not different, '\n'.join(different)


def write_on(site):
    """Finishes what the kill has interrupted, and adds the last turn."""
    each(site, 'resume')
    each(site, 'add', LAST_TURN)


def compare_new_rows(site, expected):
    """After write_on(), the views have written the rows that the release itself wrote."""

    def different():
        return differences(stored_views.rows_after(site, expected['state']['offsets']), expected['new rows'])

    if site.has(stored_views.SINCE):
        until(lambda: not different(), lambda: '\n'.join(different()))
