#!/usr/bin/env python3
"""Archived logs of format 17 (lib/FORMATS.md) are opened, read and written on.

    tests/storage/check_log_format.py make DIR   makes new ones; tests/unit/dump_directory DIR writes them as text

In archived-logs-17.txt, log 1 has its segment in a checkpoint, and log 2 in a command. Log 3 has none."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [f'{HERE}/..', f'{HERE}/../../bindings/python/src']
from lib import BUILD, main
from lib.unpacked import unpack

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
from chronik import END
from chronik_log import Log
from chronik_store import Store
from chronik_wal import Wal

SMALL = {'file_bytes': 200_000, 'budget_bytes': 1_600_000}


def extend(wal, d, stream):
    with Log(wal, stream, Store(f'{d}/store'), 'logs') as log:
        log.append(b'archived')
        local = log.append(b'local')
        wal.sync()
        log.archive(local)
        return [r.value for r in log.records()]


def make(d):
    os.makedirs(f'{d}/store')
    with Wal(f'{d}/wal', **SMALL) as wal, Log(wal, 3) as plain:
        extend(wal, d, 1)
        for _ in range(20):
            plain.append(bytes(40_000))
            wal.sync()
            plain.trim(END)
    with Wal(f'{d}/wal', **SMALL) as wal:
        extend(wal, d, 2)


def test_format_17(d):
    unpack('archived-logs-17.txt', d)
    with Wal(f'{d}/wal', **SMALL) as wal:
        assert extend(wal, d, 1) == extend(wal, d, 2) == [b'archived', b'local'] * 2


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
