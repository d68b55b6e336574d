"""Looks into a node's files, and damages them."""

import glob

from lib import until
from lib.leaders import create, partitions

MARK = 'in-the-metadata'  # a topic whose name stands nowhere else


def files(cluster, node, folder):
    for path in glob.glob(f'{cluster.path(node, "data")}/{folder}/*'):
        with open(path, 'rb') as f:
            yield path, f.read()


def damage(cluster, node, these):
    """Changes a byte of them in each file of the log and each pack, on a node that is down."""
    places = [
        (path, bytes_.index(these))
        for path, bytes_ in files(cluster, node, '*')
        if these in bytes_ and path.endswith(('.wal', '.pack'))
    ]
    assert places
    for path, at in places:
        with open(path, 'r+b') as f:
            f.seek(at)
            f.write(b'?')


def mark_metadata(cluster):
    """Then damage() finds MARK on each node, in a block that is not the last."""
    for topic in MARK, 'behind-it':
        create(cluster, topic, 1, 3)
        for n in cluster.processes:
            until(lambda n=n, topic=topic: partitions(cluster, n, topic), f'node {n} does not know {topic}')
            # A node knows a committed topic before its own disk has it.
            until(
                lambda n=n, topic=topic: any(topic.encode() in bytes_ for _, bytes_ in files(cluster, n, '*')),
                f'node {n} has not written {topic}',
            )
