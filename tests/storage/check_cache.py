"""A reader that is behind costs producers no fresh memory."""

import contextlib
import ctypes
import os
import re

from lib import Daemon, raw

MB = 1000000
PR_SET_THP_DISABLE = 41


def small_pages():
    """Without huge pages, each page fault is one page."""
    ctypes.CDLL(None).prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)


def touched(pid):
    with open(f'/proc/{pid}/stat') as f:
        return int(f.read().rsplit(')', 1)[1].split()[7]) * os.sysconf('SC_PAGESIZE')


def resident(pid):
    with open(f'/proc/{pid}/status') as f:
        return int(re.search(r'VmHWM:\s+(\d+)', f.read())[1]) * 1024


def test_a_gigabyte_after_a_miss(d):
    batch = raw.batch([bytes(MB)])
    with Daemon(d, before=small_pages) as broker, contextlib.closing(raw.Connection(broker.kafka, 120)) as c:

        def produce(megabytes):
            for _ in range(megabytes):
                assert c.produce('t', batch)[0] == 0
            return c.end_offset('t')[1]

        assert c.create_topic('t') == 0
        end = produce(100)  # more than the cache holds
        before = touched(broker.process.pid)
        for _ in range(10):
            error, _, records = c.fetch('t', end - 90, max_bytes=1)
            assert error == 0 and bytes(MB) in records
            end = produce(100)
        fresh, peak = touched(broker.process.pid) - before, resident(broker.process.pid)
        assert end == 1100 and fresh < 100 * MB, (
            f'1 GB of records touched {fresh // MB} MB of fresh memory; the node had {peak // MB} MB at most'
        )
