"""Lets a node of a relayed cluster look like one of a release before 0.1.6: its beats tell a lower cluster level."""

import asyncio
import contextlib
import functools
import struct

from . import raw
from .relay import Link

BEAT, HEADER_BYTES, LEVEL_AT, LEVEL = 7, 16, 25, 8


async def pump(link, reader, writer, answers=False):
    if answers:
        return await Link.pump(link, reader, writer, answers)

    with contextlib.suppress(OSError, asyncio.IncompleteReadError):
        while length := await reader.readexactly(4):
            frame = bytearray(length + await reader.readexactly(*struct.unpack('<I', length)))
            if frame[4] == BEAT:
                struct.pack_into('<H', frame, LEVEL_AT, LEVEL)
                struct.pack_into('<I', frame, 12, raw.crc32c(frame[:12] + frame[HEADER_BYTES:]))
            writer.write(frame)
            await writer.drain()
    writer.close()


def outdate(cluster, nodes):
    """From their next connections on, these nodes are outdated, and the others are not."""
    for (sender, _), link in cluster.relay.links.items():
        link.pump = functools.partial(pump if sender in nodes else Link.pump, link)
    cluster.relay.set(cluster.relay.links, cut=True)
