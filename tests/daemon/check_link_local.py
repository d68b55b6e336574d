"""A link-local address means nothing without its link: the address that chronikd binds, prints and gives to clients keeps its
scope. In a network namespace of its own, for which it must be root; otherwise skipped.

Ends with `N passed, M failed`."""

import os
import struct
import subprocess

import pytest

from lib import Daemon, raw

ADDRESS = 'fe80::1%lo'

pytestmark = pytest.mark.isolated(flags=['--net'])


def ip(*words):
    return subprocess.run(['ip', *words], capture_output=True, check=False).returncode == 0


def test_a_scope_is_kept(directory):
    if not ip('link', 'set', 'lo', 'up') or not ip('address', 'add', 'fe80::1/64', 'dev', 'lo', 'nodad'):
        pytest.skip('the kernel has no IPv6')
    for bound in (ADDRESS, '*'):
        with Daemon(os.path.join(directory, 'data'), bind=bound) as broker:
            port = int(broker.kafka.rsplit(':', 1)[1])
            if bound == ADDRESS:
                assert broker.kafka == f'[{ADDRESS}]:{port}', broker.kafka
            answer = raw.Connection(f'{ADDRESS}:{port}').request(raw.METADATA, 1, struct.pack('>i', 0))
            (length,) = struct.unpack_from('>h', answer, 8)
            host = answer[10 : 10 + length].decode()
            assert (host, struct.unpack_from('>i', answer, 10 + length)[0]) == (ADDRESS, port), host
            assert broker.stop() == 0, broker.logged()[-500:]
