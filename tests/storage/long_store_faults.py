"""An hour of faults between a broker and its object store, with kill -9 every 15 seconds and 20 times the disk's budget, all read back
(store_faults.py). The variable STORE is s3, gcs or azure, and SOAK_SECONDS is the duration."""

import os

from lib.store_faults import Trial


def test_nothing_is_lost(directory):
    backend = os.environ.get('STORE', 's3')
    seconds = int(os.environ.get('SOAK_SECONDS', '3600'))
    Trial(budget=max(1 << 20, seconds * 9000), lives=max(4, seconds // 15), seconds=seconds).run(directory, backend)
