"""The connections between nodes, which delay, break, or hold back all that comes.

Each node opens connections to each other one and sends on these alone. So there is a link for each ordered pair, and one that is
shut makes a failure in one direction. What a link holds back comes when it opens again, as after a lost packet."""

import asyncio
import contextlib
import random
import socket
import threading


def reserve():
    """A port that nobody else gets while the socket is open, though it may listen there: it is bound, and does not listen."""
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(('127.0.0.1', 0))
    return s


class Line:
    """One direction of a node's bandwidth, which its links share."""

    def __init__(self, bytes_per_s):
        self.bytes_per_s, self.free_at, self.carried = bytes_per_s, 0.0, 0

    async def carry(self, size):
        now = asyncio.get_running_loop().time()
        self.free_at = (
            max(self.free_at, now - 0.1) + size / self.bytes_per_s
        )  # it makes up for a sleep that was too long
        self.carried += size
        await asyncio.sleep(self.free_at - now)


class Link:
    def __init__(self, targets):
        self.targets = targets  # ports of the other node
        self.held = [reserve() for _ in targets]
        self.ports = [s.getsockname()[1] for s in self.held]
        self.servers, self.writers = [], set()
        self.delay_s, self.open = 0.0, asyncio.Event()
        self.open.set()
        self.latency_s = 0.0  # unlike delay_s, it does not limit the throughput
        self.line = None  # a Line for the bytes to the other node
        self.unanswered = False  # the other node's bytes are dropped; only a cut mends such a connection

    async def listen(self, on):
        """A node without a process refuses connections, and so does the link."""
        for s in self.servers:
            s.close()
        self.servers = []
        for port, target in zip(self.ports, self.targets) if on else ():
            self.servers.append(
                await asyncio.start_server(lambda r, w, target=target: self.serve(r, w, target), '127.0.0.1', port)
            )

    async def serve(self, reader, writer, target):
        both = {writer}
        with contextlib.suppress(OSError, asyncio.CancelledError):  # cancelled at the end; asyncio would print it
            up_reader, up_writer = await asyncio.open_connection('127.0.0.1', target)
            both.add(up_writer)
            self.writers |= both
            await asyncio.gather(self.pump(reader, up_writer), self.pump(up_reader, writer, answers=True))
        self.writers -= both
        for w in both:
            w.transport.abort()

    async def pump(self, reader, writer, answers=False):
        with contextlib.suppress(OSError):
            while data := await reader.read(1 << 13 if self.line else 1 << 16):
                if self.line and not answers:
                    await self.line.carry(len(data))
                if self.delay_s:
                    await asyncio.sleep(random.random() * self.delay_s)
                await self.open.wait()
                if answers and self.unanswered:
                    continue
                if self.latency_s:
                    asyncio.get_running_loop().call_later(
                        self.latency_s, lambda data=data: writer.is_closing() or writer.write(data)
                    )
                else:
                    writer.write(data)
                await writer.drain()
        writer.close()

    def cut(self):
        for w in self.writers:
            w.transport.abort()


class Relay:
    """links: (from, to) → Link. Its loop has a thread of its own; all methods are for other threads."""

    def __init__(self, targets):  # node → its ports
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.links = {}

        async def make():
            for a in targets:
                for b in targets:
                    if a != b:
                        self.links[a, b] = Link(targets[b])

        self.run(make())

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def ports(self, a, b):
        return self.links[a, b].ports

    def alive(self, node, on):
        async def change():
            for (_, b), link in self.links.items():
                if b == node:
                    await link.listen(on)

        self.run(change())

    def set(self, pairs, delay_s=0.0, shut=False, cut=False, unanswered=False):
        async def change():
            for pair in pairs:
                link = self.links[pair]
                link.delay_s, link.unanswered = delay_s, unanswered
                (link.open.clear if shut else link.open.set)()
                if cut:
                    link.cut()

        self.run(change())

    def limit(self, node, bytes_per_s):
        """Returns the Line that carries all bytes to the node from now on."""
        line = Line(bytes_per_s)
        for (_, b), link in self.links.items():
            if b == node:
                link.line = line
        return line

    def lengthen(self, nodes, latency_s):
        """Each way, for all links of these nodes."""
        for pair, link in self.links.items():
            if set(pair) & set(nodes):
                link.latency_s = latency_s

    def heal(self):
        self.set(self.links)

    def close(self):
        async def end():
            for link in self.links.values():
                await link.listen(False)
                link.open.set()
                link.cut()
                for s in link.held:
                    s.close()
            await asyncio.sleep(0)  # connections that have just come get as far as they can be cancelled
            rest = asyncio.all_tasks() - {asyncio.current_task()}
            for task in rest:
                task.cancel()
            await asyncio.gather(*rest, return_exceptions=True)

        self.run(end())
        self.loop.call_soon_threadsafe(self.loop.stop)
