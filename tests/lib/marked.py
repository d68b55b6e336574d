"""Writes recognizable values to a cluster's topic `t`, and finds the files that hold them."""

import pathlib

from . import raw
from .leaders import at_leader
from .waiting import check_code


def append(cluster, values, first=0):
    """`first`: the number of values that the topic has."""
    for n, value in enumerate(values, first):
        batch = raw.batch([value], producer=(7, 0, n), key=b'%d' % n)
        at_leader(cluster, 't', 0, lambda c, batch=batch: check_code(c.produce('t', batch)[0]))


def holders(folder, pattern, value):
    return [path for path in pathlib.Path(folder).glob(pattern) if path.is_file() and value in path.read_bytes()]
