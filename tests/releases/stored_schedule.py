"""Scheduled records: a copied one, a cancelled one, one that comes due while the nodes are down, and one that still waits."""

from stored_client import http
from stored_records import FOREVER
from stored_site import MINUTE_MS, OPENED_MS, WRITTEN_MS

from lib import until
from lib.scheduled import Job

SINCE = '0.1.6'
DOWN_MS, NEXT_YEAR_MS = OPENED_MS - 5 * MINUTE_MS, WRITTEN_MS + 365 * 1440 * MINUTE_MS


def expect(site, copies, waiting):
    until(lambda: site.client.values('alarms') == copies, f'the copies are not {copies}')
    until(
        lambda: http(site, 'GET /admin/topics/alarms.scheduled/schedule')['waiting'] == waiting, f'not {waiting} wait'
    )


def create(site):
    site.client.create('alarms', options=FOREVER)
    site.client.create('alarms.scheduled', -1, {'schedule.target': 'alarms'})


def add(site, turn):
    jobs = [
        [Job(WRITTEN_MS, b'at once'), Job(DOWN_MS, b'while down', b'a'), Job(DOWN_MS, b'cancelled', b'b')],
        [Job(WRITTEN_MS, None, b'b'), Job(NEXT_YEAR_MS, b'next year', b'c')],
        [Job(WRITTEN_MS, b'replaced', b'c')],
    ]
    site.client.append('alarms.scheduled', jobs[turn])
    if turn < 2:
        expect(site, [b'at once'], 2)
    else:
        expect(site, [b'at once', b'while down', b'replaced'], 0)


def resume(site):
    expect(site, [b'at once', b'while down'], 1)
