"""The bugs of repairs in chronik-known-issues(7). Each test asserts the right behaviour."""

import contextlib

from lib import NODES, Cluster, messages, raw, run
from lib.ctl import ctl
from lib.known import known, soon
from lib.leaders import create
from lib.marked import holders


@known("fsck cannot know whether another node has the metadata's lost entries, so it leaves them empty")
def test_a_repaired_node_gets_its_metadata_back(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        ctl(cluster.address_of(1), 'config', 'set', 't', 'retention.ms=987654321')
        create(cluster, 'later', 1, 3)
        cluster.kill(*NODES)

        (path,) = holders(cluster.path(1, 'data'), 'wal/*.wal', b'987654321')
        path.write_bytes(path.read_bytes().replace(b'987654321', b'?????????'))
        done = run('fsck', 'cut', 'anyway', '-d', cluster.path(1, 'data'))
        assert done.returncode == 0 and 'metadata may differ' in done.stdout

        cluster.start_all()
        asked = [{'ResourceType': 2, 'ResourceName': 't', 'ConfigurationKeys': ['retention.ms']}]
        c = raw.Connection(cluster.address_of(1))
        assert soon(lambda: '987654321' in str(messages.call(c, 'DescribeConfigs', 1, Resources=asked)))
