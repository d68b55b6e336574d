"""Debian's PostgreSQL on a socket in the test's directory, and a client that sends simple queries."""

import contextlib
import glob
import os
import shutil
import signal
import socket
import struct
import subprocess

from lib import ROOT
from lib.waiting import until

SETTINGS = [
    'listen_addresses=',
    'fsync=off',
    'timezone=UTC',
    'jit=off',
    'autovacuum=off',
    'shared_buffers=16MB',
    'statement_timeout=30s',
]


class Refused(Exception):
    """args: the SQLSTATE and the message."""


class Client:
    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(path)
        self.answers = self.socket.makefile('rb')
        self.exchange(b'', b'\0\3\0\0user\0tester\0database\0postgres\0\0')

    def ask(self, text):
        """Returns the OID of each column's type, and the rows as texts."""
        return self.exchange(b'Q', text.encode() + b'\0')

    def exchange(self, kind, body):
        self.socket.sendall(kind + struct.pack('>i', len(body) + 4) + body)
        return self.read()

    def read(self):
        types, rows, error = [], [], None
        while head := self.answers.read(5):
            kind, body = head[:1], self.answers.read(int.from_bytes(head[1:], 'big') - 4)
            if kind == b'T':
                types = list(types_in(body))
            if kind == b'D':
                rows.append(list(values_in(body)))
            if kind == b'E':
                error = {field[:1]: field[1:].decode() for field in body.split(b'\0')}
            if kind == b'Z' and error:
                raise Refused(error[b'C'], error[b'M'])
            if kind == b'Z':
                return types, rows
        raise ConnectionError(error)


def types_in(body):
    at = 2
    while at < len(body):
        at = body.index(0, at) + 19
        yield int.from_bytes(body[at - 12 : at - 8], 'big')


def values_in(body):
    at = 2
    while at < len(body):
        (size,) = struct.unpack_from('>i', body, at)
        yield None if size < 0 else body[at + 4 : at + 4 + size].decode()
        at += 4 + max(size, 0)


def install():
    """Returns whether the server is there."""
    return subprocess.run([f'{ROOT}/tools/deps', 'install', 'postgresql'], check=False).returncode == 0


@contextlib.contextmanager
def postgres(folder, *initdb_options):
    """Gives a Client. Texts sort by their bytes, and the time zone is UTC."""
    programs, data = os.path.dirname(max(glob.glob('/usr/lib/postgresql/*/bin/initdb'))), f'{folder}/postgres'
    user = 'nobody' if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root.
    os.mkdir(data)
    if user:
        os.chmod(folder, 0o711)
        shutil.chown(data, user)
    how = {'user': user, 'cwd': data, 'stdout': subprocess.DEVNULL, 'env': {'LC_ALL': 'C'}}
    subprocess.run(
        [
            f'{programs}/initdb',
            '--no-sync',
            '-A',
            'trust',
            '-U',
            'tester',
            '-E',
            'UTF8',
            '--locale=C',
            '--lc-ctype=C.UTF-8',
            *initdb_options,
            data,
        ],
        check=True,
        **how,
    )
    with subprocess.Popen(
        [f'{programs}/postgres', '-D', data, '-k', data, *(f'--{s}' for s in SETTINGS)],
        stderr=subprocess.DEVNULL,
        **how,
    ) as server:
        try:
            until(
                lambda: (
                    subprocess.run(
                        [f'{programs}/pg_isready', '-h', data, '-U', 'tester', '-d', 'postgres'], check=False, **how
                    ).returncode
                    == 0
                ),
                'PostgreSQL does not start',
            )
            yield Client(f'{data}/.s.PGSQL.5432')
        finally:
            server.send_signal(signal.SIGQUIT)  # It ends its children, too.
