"""Reads whole records back over Kafka's protocol."""

import collections
import struct

from lib import until
from lib.waiting import check_code

Record = collections.namedtuple('Record', 'offset timestamp key value headers')


class Cursor:
    def __init__(self, data, at):
        self.data, self.at = data, at

    def number(self):
        n = shift = 0
        while True:
            byte = self.data[self.at]
            n, shift, self.at = n | (byte & 0x7F) << shift, shift + 7, self.at + 1
            if byte < 0x80:
                return n >> 1 ^ -(n & 1)

    def slice(self):
        size = self.number()
        self.at += max(size, 0)
        return None if size < 0 else self.data[self.at - size : self.at]


def records_of(data):
    """Of the uncompressed batches in a fetch's answer."""
    at = 0
    while at + 61 <= len(data) and (end := at + 12 + struct.unpack_from('>i', data, at + 8)[0]) <= len(data):
        (base,), (first_ms,), (count,) = (
            struct.unpack_from(kind, data, at + place) for kind, place in (('>q', 0), ('>q', 27), ('>i', 57))
        )
        c = Cursor(data, at + 61)
        for _ in range(count):
            c.number()
            c.at += 1
            ms, offset, key, value = first_ms + c.number(), base + c.number(), c.slice(), c.slice()
            yield Record(offset, ms, key, value, [(c.slice().decode(), c.slice()) for _ in range(c.number())])
        at = end


def stored(c, topic, partition=0):
    """All records of a partition. c: a raw.Connection."""
    (end,) = until(lambda: (answer := c.end_offset(topic, partition))[0] == 0 and answer[1:], f'{topic} has no end')
    found = []
    while (offset := found[-1].offset + 1 if found else 0) < end:
        error, _, data = c.fetch(topic, offset, partition)
        check_code(error)
        found += records_of(data)
    return found


def values(c, topic, partition=0):
    return [record.value for record in stored(c, topic, partition)]
