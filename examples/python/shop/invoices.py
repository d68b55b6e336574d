"""The worker. Run any number of them. SIGTERM ends one after its running jobs."""

import json
import logging
import os

from shop import orders

import chronik


def write_invoice(job: chronik.Job) -> None:
    """A job may run twice after a crash, so the order's number names the file."""
    number, order = job.record.offset, json.loads(job.record.value or b'')
    with open(f'invoices/{number}.txt', 'w', encoding='utf-8') as invoice:
        invoice.write(f'{order["item"]}: {order["cents"]} cents\n')
    logging.getLogger('shop').info('wrote invoice %d', number)


logging.basicConfig(level=logging.INFO)
os.makedirs('invoices', exist_ok=True)
orders.work(write_invoice, threads=4)
