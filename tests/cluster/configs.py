"""Options as DescribeConfigs shows them."""

import contextlib
import struct

from lib import raw
from lib.waiting import check_code

TOPIC, BROKER = 2, 4


def described(cluster, node, kind, name, option):
    body = struct.pack('>ib', 1, kind) + raw.string(name) + struct.pack('>i', 1) + raw.string(option) + b'\0'
    with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
        r = raw.Reader(c.request(raw.DESCRIBE_CONFIGS, 1, body))
    _, _, error = r.numbers('iih')
    check_code(error)
    r.string(), r.numbers('b'), r.string(), r.numbers('i')
    assert r.string() == option
    return r.string()
