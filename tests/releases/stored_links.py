"""A link that follows a topic of another broker, and one that forwards a topic to that broker."""

import contextlib

from stored_client import COMMITTED, Client, http
from stored_groups import commits
from stored_records import FOREVER, records, send

from lib import until

SINCE = '0.1.3'
LINKS = {'old': {'follow': 'mirror', 'sync': 'groups'}, 'hq': {'forward': 'readings', 'edge': 'shop7'}}


def other_side(site):
    return contextlib.closing(Client(lambda: site.other.kafka))


def create(site):
    site.client.create('readings', options=FOREVER)
    with other_side(site) as other:
        other.create('mirror', options=FOREVER)
    for name, options in LINKS.items():
        http(site, f'PATCH /admin/links/{name}', {'options': options})


def add(site, turn):
    """Each record arrives once."""

    def sent(topic):
        return [r.value for past in range(turn + 1) for r in records(topic, past)]

    send(site, 'readings', records('readings', turn))
    with other_side(site) as other:
        other.append('mirror', records('mirror', turn))
        if turn == 0:
            topics = [{'Name': 'mirror', 'Partitions': [{'CommittedOffset': 2, 'CommittedMetadata': 'copied'}]}]
            other.at_coordinator('moving', 'OffsetCommit', 5, GroupId='moving', Topics=topics)

        until(lambda: other.values('readings', 0, COMMITTED) == sent('readings'), 'the target has other records')
    until(lambda: site.client.values('mirror') == sent('mirror'), 'the mirror has other records')


def check_packed(site):
    until(lambda: commits(site, 'moving') == {'mirror/0': [2, 'copied']}, 'the commit is not copied')


def observe(site):
    found = {link['link']: link['options'] for link in http(site, 'GET /admin/links')['links']}
    return {
        'links': {name: {option: found[name][option] for option in options} for name, options in LINKS.items()},
        'copied commits': commits(site, 'moving'),
    }
