"""HTTP by hand, for tests that choose each byte and each connection."""

import collections
import json
import resource
import select
import socket

from lib.waiting import PATIENCE_S

Answer = collections.namedtuple('Answer', 'status headers text')


def request(line, body=None, **headers):
    """line: 'GET /path'. A body that is no bytes is sent as JSON. In a header's name, _ stands for -."""
    if body is not None and not isinstance(body, bytes):
        body = json.dumps(body).encode()
    if body is not None and 'Transfer_Encoding' not in headers:
        headers['Content_Length'] = len(body)
    lines = ''.join(
        f'{name.replace("_", "-")}: {value}\r\n' for name, value in {'Host': '127.0.0.1', **headers}.items()
    )
    return f'{line} HTTP/1.1\r\n{lines}\r\n'.encode() + (body or b'')


def allow_descriptors(count):
    """Returns False if this process cannot have so many."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return hard >= count


class Client:
    """One connection. buffer: the size of its socket's buffer for receiving."""

    def __init__(self, address, buffer=None, tls=None):
        host, port = address.rsplit(':', 1)
        self.socket = socket.socket()
        if buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, buffer)
        self.socket.settimeout(2 * PATIENCE_S)
        self.socket.connect((host, int(port)))
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.file = self.socket.makefile('rb')

    def send(self, data):
        self.socket.sendall(data)
        return self

    def answer(self, has_body=True):
        """The next answer, which has a length; None if the connection has ended."""
        if not (first := self.file.readline()):
            return None
        headers = {}
        while line := self.file.readline().strip():
            name, _, value = line.decode().partition(': ')
            headers[name.lower()] = value
        if not has_body:
            return Answer(int(first.split()[1]), headers, b'')
        text = self.file.read(int(headers.get('content-length', 0)))
        assert len(text) == int(headers.get('content-length', 0)), 'the answer is cut off'
        return Answer(int(first.split()[1]), headers, text)

    def whole_answer(self, method):
        """Like answer(), also for HEAD and for a body in chunks."""
        answer = self.answer(method != 'HEAD')
        if not answer or method == 'HEAD' or 'transfer-encoding' not in answer.headers:
            return answer
        text = b''
        while size := int(self.file.readline(), 16):
            text += self.file.read(size + 2)[:size]
        while self.file.readline().strip():  # trailers
            pass
        return answer._replace(text=text)

    def has_ended(self):
        """Whether the server has closed the idle connection."""
        return bool(select.select([self.socket], [], [], 0)[0]) and not self.socket.recv(1, socket.MSG_PEEK)

    def ask(self, *args, **headers):
        return self.send(request(*args, **headers)).answer()

    def close(self):
        self.file.close()
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
