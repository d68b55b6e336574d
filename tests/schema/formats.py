"""lib/schemas/schema for scripts, through prog_schema; and the libraries that it is compared with, which this module installs."""

import atexit
import base64
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.dirname(HERE))
from lib import BUILD
from lib.bare import installed

PACKAGES = ('fastavro==1.14.0', 'protobuf==7.37.1', 'grpcio-tools==1.86.0', 'googleapis-common-protos==1.76.0')
MODULES = installed(
    '-'.join((*PACKAGES, sys.implementation.cache_tag)),
    lambda to: ('pip3', 'install', '--no-deps', '--target', to, *PACKAGES),
)
sys.path.insert(0, MODULES)
CANONICAL, NORMALIZED, SERIALIZED = range(3)
ANNOTATED, ALL_TYPES, PLAIN = range(3)
program = subprocess.Popen([f'{BUILD}/schema/prog_schema'], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
atexit.register(program.communicate)


class Refused(Exception):
    pass


def ask(*words: object) -> tuple[int, bytes]:
    program.stdin.write(
        b''.join(base64.b64encode(w if isinstance(w, bytes) else str(w).encode()) + b',' for w in words) + b'\n'
    )
    program.stdin.flush()
    code, output = program.stdout.readline().split(b',')
    if int(code) < 0:
        raise Refused(base64.b64decode(output), *words)
    return int(code), base64.b64decode(output)


class Schema:
    def __init__(self, kind: str, text: str | bytes, references: dict[str, 'Schema'] | None = None) -> None:
        self.number = ask(
            'parse', kind, text, *(word for name, s in (references or {}).items() for word in (name, s.number))
        )[0]

    def text(self, form: int = CANONICAL) -> str:
        return ask('print', self.number, form)[1].decode()

    def reasons(self, writer: 'Schema') -> list[str]:
        return ask('check', self.number, writer.number)[1].decode().splitlines()

    def decode(self, data: bytes, message: str = '', style: int = ANNOTATED) -> str:
        return ask('decode', self.number, data, message, style)[1].decode()

    def fault(self, data: bytes | str, message: str = '') -> str:
        """Returns the validator's sentence, or '' if the record is valid."""
        try:
            return ask('validate', self.number, data, message)[1].decode()
        except Refused as e:
            return e.args[0].decode(errors='replace')

    def encode(self, text: str, message: str = '') -> bytes:
        return ask('encode', self.number, text, message)[1]
