"""The idempotency keys of records that came over HTTP."""

from stored_client import http
from stored_records import FOREVER

SINCE = '0.1.3'


def post(site, turn):
    headers = {'Content-Type': 'application/json', 'Idempotency-Key': f'delivery-{turn}'}
    return http(site, 'POST /_topics/webhooks/records', {'turn': turn}, headers)


def create(site):
    site.client.create('webhooks', options=FOREVER)


def add(site, turn):
    post(site, turn)
    assert site.client.offset('webhooks') == turn + 1


def resume(site):
    for turn in 0, 1:
        assert post(site, turn)['duplicate'] is True
    assert site.client.offset('webhooks') == 2
