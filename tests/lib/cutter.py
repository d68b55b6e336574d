"""A proxy before Kafka's brokers, which cuts a connection at a chosen request. It puts its own ports into their responses."""

import collections
import contextlib
import socket
import struct
import threading

from .waiting import until

APIS = {
    0: 'Produce',
    1: 'Fetch',
    3: 'Metadata',
    10: 'FindCoordinator',
    19: 'CreateTopics',
    22: 'InitProducerId',
    24: 'AddPartitionsToTxn',
    26: 'EndTxn',
}
WAYS = (
    'request',
    'response',
    'late',
)  # the request is lost; its response is lost; it reaches the broker during a later transaction
HOST = '127.0.0.1'


def frames(s):
    with contextlib.suppress(OSError), s.makefile('rb') as f:
        while len(head := f.read(4)) == 4 and len(body := f.read(size := int.from_bytes(head, 'big'))) == size:
            yield head + body


def shut(*sockets):
    for s in sockets:
        with contextlib.suppress(OSError):
            s.shutdown(socket.SHUT_RDWR)


class Cutter:
    """address: for the link. seen: the requests by API. largest: the bytes of the largest one."""

    def __init__(self, brokers):
        self.listeners = {
            int(address.split(':')[1]): socket.create_server((HOST, 0), backlog=512) for address in brokers.split(',')
        }
        self.ports = {port: s.getsockname()[1] for port, s in self.listeners.items()}
        self.address = ','.join(f'{HOST}:{port}' for port in self.ports.values())
        self.lock, self.clients, self.planned, self.held = threading.Lock(), set(), [], []
        self.seen, self.largest, self.up, self.cuts_due = collections.Counter(), 0, True, 0
        for port in self.listeners:
            threading.Thread(target=self._accept, args=(port,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.down()
        for s in [*self.listeners.values(), *(server for server, _ in self.held)]:
            shut(s)
            s.close()

    def down(self):
        """Ends all connections, and each new one until `up` is set."""
        self.up = False
        shut(*list(self.clients))

    def plan(self, api, way, then_down=False):
        """Cuts at the next such request that follows the cuts planned before. The way `silence` leaves the connection open, without responses."""
        with self.lock:
            self.planned.append((api, way, then_down))
            self.cuts_due += 1

    def wait_for_cuts(self):
        until(lambda: not self.cuts_due, lambda: f'these requests do not come: {self.planned}')

    def translate(self, frame):
        """Returns the request for the broker, and a function that gives the response for the client."""
        return frame, lambda response: response

    def _accept(self, port):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self.listeners[port].accept()[0], port), daemon=True).start()

    def _serve(self, client, port):
        self.clients.add(client)
        with client, contextlib.suppress(OSError):
            if self.up:
                server, asked = socket.create_connection((HOST, port)), collections.deque()
                for s in (client, server):
                    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                responses = threading.Thread(target=self._responses, args=(server, client, asked), daemon=True)
                responses.start()
                self._requests(client, server, asked, responses)
        self.clients.discard(client)

    def _requests(self, client, server, asked, responses):
        for frame in frames(client):
            api = APIS.get(frame[5])
            with self.lock:
                self.seen[api] += 1
                self.largest = max(self.largest, len(frame))
                _, way, then_down = (
                    self.planned.pop(0) if self.planned and self.planned[0][0] == api else (None, None, False)
                )
            if api == 'Produce' and not way:
                self._release()
            frame, respond = self.translate(frame)
            asked.append((api, way, respond))
            if way in (None, 'response', 'silence'):
                with contextlib.suppress(OSError):
                    server.sendall(frame)
            if way:
                self.up = self.up and not then_down
                if way in ('response', 'silence'):
                    responses.join()
                if way != 'silence':
                    shut(client, *list(self.clients) * then_down)
                with self.lock:
                    self.cuts_due -= 1
                    if way == 'late':
                        self.held.append((server, frame))
                        return
                if way == 'silence':
                    with contextlib.suppress(OSError):
                        while client.recv(65536):
                            pass
                break
        shut(server)

    def _responses(self, server, client, asked):
        with server:
            for frame in frames(server):
                api, way, respond = asked.popleft()
                if way:
                    return
                for old, new in self.ports.items() if api in ('Metadata', 'FindCoordinator') else ():
                    frame = frame.replace(
                        HOST.encode() + struct.pack('>i', old), HOST.encode() + struct.pack('>i', new)
                    )
                with contextlib.suppress(OSError):
                    client.sendall(respond(frame))
        shut(client)

    def _release(self):
        """The broker has answered the late requests before the link's own goes on."""
        with self.lock:
            held, self.held = self.held, []
        for server, frame in held:
            with contextlib.suppress(OSError):
                server.sendall(frame)
                until(lambda server=server: server.fileno() < 0, 'a late request gets no response')
