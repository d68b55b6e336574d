"""A wall clock that a test sets, for the programs that get its environment."""

import datetime
import glob
import os

import pytest

from .programs import clean_env


class Clock:
    def __init__(self, folder):
        library = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
        if not library:
            pytest.skip('faketime is missing')

        self.path = f'{folder}/faketime'
        self.env = clean_env(
            LD_PRELOAD=library[0],
            FAKETIME_TIMESTAMP_FILE=self.path,
            FAKETIME_NO_CACHE='1',
            FAKETIME_DONT_FAKE_MONOTONIC='1',
            # ASan's allocator would read the clock under its lock, and libfaketime allocates.
            ASAN_OPTIONS=os.environ.get('ASAN_OPTIONS', '') + ':allocator_release_to_os_interval_ms=-1',
        )
        self.set()

    def set(self, **ahead):
        """Takes the arguments of timedelta."""
        with open(f'{self.path}.new', 'w') as f:
            f.write(f'{datetime.timedelta(**ahead).total_seconds():+.0f}')
        os.rename(f'{self.path}.new', self.path)
