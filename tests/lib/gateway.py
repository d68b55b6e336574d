"""Lets clients that know neither TLS nor a password use a secured broker.

Each connection to the gateway becomes one TLS connection to the broker. On Kafka's port the gateway logs in first. On the HTTP port it
adds the login to each request that has no credentials of its own. All other bytes pass unchanged."""

import asyncio
import base64
import contextlib
import re
import socket
import struct
import threading

from . import raw, security


async def copy(reader, writer):
    while data := await reader.read(1 << 16):
        writer.write(data)
        await writer.drain()


async def copy_chunks(reader, writer):
    """Of a body without trailers."""
    size = None
    while size != 0:
        line = await reader.readuntil(b'\r\n')
        size = int(line.split(b';')[0], 16)
        writer.write(line + await reader.readexactly(size + 2))


class Gateway:
    """Its loop has a thread of its own; open() and close() are for other threads."""

    def __init__(self, kafka_port, tls, user, password):
        self.tls, self.user, self.password = tls, user, password
        self.listeners = {
            'kafka': socket.create_server(('127.0.0.1', kafka_port), backlog=4096),
            'http': socket.create_server(('127.0.0.1', 0)),
        }
        self.kafka = self.address('kafka')
        self.loop, self.servers = asyncio.new_event_loop(), []
        self.tasks = set()  # The loop holds only weak references to them.
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()

    def address(self, name):
        return '%s:%d' % self.listeners[name].getsockname()

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    def open(self, targets):
        """targets: the broker's addresses by name. Returns the gateway's."""
        names = self.listeners.keys() & targets.keys()
        for name in names:

            def accepted(reader, writer, name=name):
                return self.serve(name, targets[name], reader, writer)

            self.servers.append(self.run(asyncio.start_server(accepted, sock=self.listeners[name], backlog=4096)))
        return {name: self.address(name) for name in names}

    async def serve(self, name, target, reader, writer):
        writers, copies = [writer], []
        self.tasks.add(asyncio.current_task())
        asyncio.current_task().add_done_callback(self.tasks.discard)
        with contextlib.suppress(
            OSError, EOFError, asyncio.CancelledError
        ):  # cancelled at the end; asyncio would print it
            host, port = target.rsplit(':', 1)
            up_reader, up_writer = await asyncio.open_connection(host, int(port), ssl=self.tls)
            writers.append(up_writer)
            if name == 'kafka':
                await self.log_in(up_reader, up_writer)
            copies = [
                asyncio.create_task((copy if name == 'kafka' else self.copy_requests)(reader, up_writer)),
                asyncio.create_task(copy(up_reader, writer)),
            ]
            await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
        for task in copies:
            task.cancel()
        for w in writers:
            w.close()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.gather(*copies, return_exceptions=True)

    async def log_in(self, reader, writer):
        for request in security.login_requests(self.user, self.password):
            writer.write(raw.frame(*request))
            answer = await reader.readexactly(*struct.unpack('>i', await reader.readexactly(4)))
            if answer[4:6] != b'\0\0':
                raise ConnectionError('the login is refused')

    async def copy_requests(self, reader, writer):
        login = b'Authorization: Basic %s\r\n' % base64.b64encode(f'{self.user}:{self.password}'.encode())
        while True:
            head = await reader.readuntil(b'\r\n\r\n')
            writer.write(head if re.search(rb'(?im)^(authorization|x-api-key):', head) else head[:-2] + login + b'\r\n')
            if length := re.search(rb'(?im)^content-length: *(\d+)', head):
                writer.write(await reader.readexactly(int(length[1])))
            elif re.search(rb'(?im)^transfer-encoding:', head):
                await copy_chunks(reader, writer)
            await writer.drain()

    def close(self):
        async def end():
            for server in self.servers:
                server.close()
            await asyncio.sleep(0)  # connections that have just come get far enough to be cancelled
            rest = asyncio.all_tasks() - {asyncio.current_task()}
            for task in rest:
                task.cancel()
            await asyncio.gather(*rest, return_exceptions=True)

        self.run(end())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
        for listener in self.listeners.values():
            listener.close()
