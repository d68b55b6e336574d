"""Clocks that a test sets or speeds up, for the programs that get their environment."""

import datetime
import glob
import os
import shutil
import time

import pytest

from .programs import clean_env


def faketime(**variables):
    """The gate hides each program that `make check` does not install. So this looks for the program too."""
    library = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if not library or not shutil.which('faketime'):
        pytest.skip('faketime is missing')

    # ASan's allocator would read the clock under its lock, and libfaketime allocates.
    asan = os.environ.get('ASAN_OPTIONS', '') + ':allocator_release_to_os_interval_ms=-1'
    return clean_env(LD_PRELOAD=library[0], ASAN_OPTIONS=asan, **variables)


class Clock:
    def __init__(self, folder):
        self.path = f'{folder}/faketime'
        self.env = faketime(FAKETIME_TIMESTAMP_FILE=self.path, FAKETIME_NO_CACHE='1', FAKETIME_DONT_FAKE_MONOTONIC='1')
        self.set()

    def set(self, **ahead):
        """Takes the arguments of timedelta."""
        with open(f'{self.path}.new', 'w') as f:
            f.write(f'{datetime.timedelta(**ahead).total_seconds():+.0f}')
        os.rename(f'{self.path}.new', self.path)


class FastClock:
    """The wall clock and all timers run so many times as fast. Programs that start at different times agree on it."""

    def __init__(self, speed):
        self.speed, self.began = speed, time.monotonic()

    @property
    def env(self):
        ahead = (time.monotonic() - self.began) * (self.speed - 1)
        return faketime(FAKETIME=f'+{ahead:.0f} x{self.speed}', FAKETIME_DONT_FAKE_MONOTONIC='0')
