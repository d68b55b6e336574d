"""A topic is asked for on a node that stays down. After a minute its name is free again."""

from lib import Cluster, until
from lib.leaders import TOPIC_EXISTS, create_on, partitions


def test_the_name_is_free_again(folder):
    cluster = Cluster(folder, relayed=False)
    try:
        cluster.start_all()
        cluster.kill(3)
        until(lambda: create_on(cluster, 't', [3], 200) == TOPIC_EXISTS, 'the name is not taken')
        until(lambda: create_on(cluster, 't', [2], 30000) != TOPIC_EXISTS, 'the name stays taken', patience_s=300)
        cluster.start_all()
        until(
            lambda: create_on(cluster, 't', [2], 30000) and partitions(cluster, 3, 't')[0][:2] == (2, [2]),
            'node 2 does not get the topic',
        )
    finally:
        cluster.close()
