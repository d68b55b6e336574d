"""`cluster recover` with 10,000 partitions: clients go on within 30 seconds."""

import time

from lib import Cluster, until
from lib.leaders import at_leader, create, topics
from lib.losses import LEAP, produced
from lib.members import KEY, command


def test_ten_thousand_partitions(folder):
    def partitions():
        return [p for topic in topics(cluster, 1).values() for p in topic.values()]

    cluster = Cluster(folder, relayed=False, options=[*KEY, '--wal-rotation-size', '32MB'])
    try:
        cluster.start_all()
        cluster.kill(3)  # node 1 is in every majority
        for n in range(10):
            create(cluster, f't{n}', 1000, 3)
        until(lambda: len(partitions()) == 10000, 'the partitions are not made')
        cluster.kill(2)
        began = time.monotonic()
        until(lambda: command(cluster, 1, 'recover', '--lost', '2,3', '--yes').returncode == 0, 'the recovery fails')
        assert all(leader == 1 for leader, _, _ in partitions())
        assert at_leader(cluster, 't9', 999, lambda c: produced(c, 't9', 999, b'x', (7, 0, 0))) == LEAP
        seconds = time.monotonic() - began
        print(f'from the loss to the first record: {seconds:.1f} s')
        assert seconds < 30
    finally:
        cluster.close()
