"""A request that arrives as many small TLS records: the broker sleeps until its rest is there, and never waits for more."""

import contextlib
import pathlib
import re
import ssl
import struct
import subprocess

import pytest

from lib import Daemon, raw, security, until


class Client:
    """TLS by hand, so that a test can cut the ciphertext anywhere."""

    def __init__(self, address, context):
        self.socket, self.incoming, self.outgoing = raw.Connection(address).socket, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname='127.0.0.1')
        self.complete(self.tls.do_handshake)
        self.socket.sendall(self.outgoing.read())

    def complete(self, call):
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                return call()
            self.socket.sendall(self.outgoing.read())
            assert self.incoming.write(self.socket.recv(65536))

    def sealed(self, value, record_bytes):
        frame = raw.frame(raw.PRODUCE, 4, raw.produce_body('t', raw.batch([value])))
        for at in range(0, len(frame), record_bytes):
            self.tls.write(frame[at : at + record_bytes])
        return self.outgoing.read()

    def produce(self, ciphertext):
        """Returns the error and the offset."""
        self.socket.sendall(ciphertext)
        return struct.unpack_from('>hq', self.complete(self.tls.read), 23)


@contextlib.contextmanager
def low_water_marks(broker, path):
    argv = ['strace', '-f', '-e', 'trace=setsockopt', '-o', path, '-p', str(broker.process.pid)]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert 'attached' in tracer.stderr.readline()
            yield lambda: [int(n) for n in re.findall(r'SO_RCVLOWAT, \[(\d+)\]', path.read_text())]
        finally:
            tracer.terminate()


@pytest.mark.parametrize('provider', ['openssl', 'mbedtls'])
@pytest.mark.parametrize(('record_bytes', 'cut'), [(1400, 3000), (16384, 16500), (16384, 30000)])
def test_the_broker_waits_for_the_rest_of_a_request(d, provider, record_bytes, cut):
    options, context = security.certificate(d)
    with Daemon(f'{d}/data', *options, '--tls-provider', provider) as broker:
        c = security.connect(broker.kafka, tls=context)
        assert c.create_topic('t') == 0
        client, large = Client(broker.kafka, context), bytes(range(256)) * 160
        request = client.sealed(large, record_bytes)

        with low_water_marks(broker, pathlib.Path(d, 'calls')) as marks:
            client.socket.sendall(request[:cut])
            until(lambda: marks()[-1] == 1, 'the mark is not raised, or stays raised for a silent peer', 20)
            assert 0.95 * len(request[cut:]) < marks()[-2] <= len(request[cut:])

        assert client.produce(request[cut:]) == (0, 0)
        assert client.produce(client.sealed(b'short', record_bytes)) == (0, 1)

        client.socket.sendall(client.sealed(large, record_bytes)[:cut])
        client.socket.close()
        assert c.read_all('t') == [large, b'short']
        assert broker.stop() == 0
