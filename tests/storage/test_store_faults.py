"""A broker with each kind of bucket behind a proxy that spoils requests: kill -9 in a loop, 20 times the disk's budget, all read back, and again
after a recovery from the bucket (store_faults.py). Ends with `N passed, M failed`."""

import concurrent.futures
import os

from lib.store_faults import Trial
from lib.stores import BACKENDS


def trial(directory, backend):
    os.mkdir(directory)
    Trial(budget=500000, lives=4, seconds=3).run(directory, backend)


def test_nothing_is_lost(directory):
    with concurrent.futures.ThreadPoolExecutor() as pool:  # they mostly wait
        for future in [pool.submit(trial, f'{directory}/{backend}', backend) for backend in BACKENDS]:
            future.result()
