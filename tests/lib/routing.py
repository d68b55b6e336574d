"""Takes a wire client's requests to the leader or the coordinator, as a real client does.

Only connections to a Routed address do that. Tests of the cluster use plain addresses, because they ask one node on purpose."""

import contextlib
import struct

from . import raw
from .waiting import until

GROUP, TRANSACTION = 0, 1
COORDINATED = {
    8: GROUP,
    9: GROUP,
    11: GROUP,
    12: GROUP,
    13: GROUP,
    14: GROUP,
    22: TRANSACTION,
    24: TRANSACTION,
    25: TRANSACTION,
    26: TRANSACTION,
}
NOT_YET = (3, 5, 6, 14, 15, 16, 78)  # errors of a node that does not know the topic yet, has no leader, or is loading


def first_partition(key, version, body):
    """The topic and partition that the request names first. None for other APIs, and for versions with compact strings."""
    r = raw.Reader(body)
    if key == raw.PRODUCE and version <= 8:
        if version >= 3:
            r.string()
        r.numbers('hi')
    elif key == raw.FETCH and 4 <= version <= 6:
        r.numbers('iiiib')
    elif key == raw.LIST_OFFSETS and version <= 5:
        r.numbers('ib' if version >= 2 else 'i')
    else:
        return None
    r.numbers('i')
    return r.string(), r.numbers('ii')[1]


class Routed(str):
    """The address of one node of a cluster."""

    def route(self, c, key, version, body):
        """The address that the request goes to. c: the connection, whose login the questions use."""
        if key == raw.API_VERSIONS:
            return c.address  # it is about the connection
        with contextlib.suppress(struct.error, UnicodeError):  # a test may send nonsense
            if partition := first_partition(key, version, body):
                return self.leader(c, *partition)
            if key in COORDINATED and (name := raw.Reader(body).string()) is not None:
                return self.coordinator(c, COORDINATED[key], name)
        return self

    def leader(self, c, topic, partition):
        def serving():
            nodes, topics = c.aside(self).metadata(topic, create=False)
            if partition not in topics[topic]:
                return self  # any node refuses that
            leader = nodes.get(topics[topic][partition][0])
            return leader and c.aside(leader).end_offset(topic, partition)[0] not in NOT_YET and leader

        return until(serving, f'partition {partition} of {topic} has no leader', transient=())

    def coordinator(self, c, kind, name):
        def serving():
            r = raw.Reader(c.aside(self).request(raw.FIND_COORDINATOR, 1, raw.string(name) + bytes([kind])))
            (_, error), _, _ = r.numbers('ih'), r.string(), r.numbers('i')
            if error:
                return error not in NOT_YET and self
            address = f'{r.string()}:{r.numbers("i")[0]}'
            if kind == TRANSACTION:
                return address  # its clients expect to wait for a coordinator that loads
            offsets = c.aside(address).request(raw.OFFSET_FETCH, 2, raw.string(name) + struct.pack('>i', 0))
            return struct.unpack('>h', offsets[-2:])[0] not in NOT_YET and address

        return until(serving, f'{name} has no coordinator', transient=())

    def wait_for_leaders(self, nodes):
        """Until so many nodes are up, and each partition has a leader."""

        def whole():
            with contextlib.closing(raw.Connection(str(self))) as c:
                up, topics = c.metadata(create=False)
            return len(up) == nodes and all(
                leader in up for topic in topics.values() for leader, _, _ in topic.values()
            )

        until(whole, 'the cluster is not whole', transient=())
