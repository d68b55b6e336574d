"""Any request and its response as dictionaries, by the schemas in lib/broker/protocol/schema. Tagged fields are left out."""

import functools
import glob
import os
import re
import struct
import typing

from .raw import Reader, uvarint

SCHEMAS = os.path.join(os.path.dirname(os.path.abspath(__file__)), '../../lib/broker/protocol/schema')
FORMATS = {
    'bool': '?',
    'int8': 'b',
    'int16': 'h',
    'uint16': 'H',
    'int32': 'i',
    'uint32': 'I',
    'int64': 'q',
    'float64': 'd',
    'uuid': '16s',
}


class Field(typing.NamedTuple):
    name: str
    type: str
    array: bool
    versions: range
    default: object
    members: list

    def fields(self, version):
        return [f for f in self.members if version in f.versions]


def versions_of(text):
    bounds = [int(n) for n in re.findall(r'\d+', text)] or [1, 0]
    return range(bounds[0], 1 << 15 if text.endswith('+') else bounds[-1] + 1)


def field_of(name, kind, versions, *more):
    array, kind = kind.startswith('[]'), kind.lstrip('[]')
    given = more[more.index('default') + 1] if 'default' in more else 'false'
    number = {'false': 0, 'true': 1, 'null': None}[given] if given.isalpha() else int(given, 0)
    default = None if number is None else [] if array else number if kind in FORMATS and kind != 'uuid' else b''
    return Field(name, kind, array, range(0) if 'tag' in more else versions_of(versions), default, [])


@functools.cache
def schemas():
    """A message's name → (its API's key, its flexible versions, its structure)"""
    found = {}
    for path in sorted(glob.glob(f'{SCHEMAS}/*.schema')):
        key, parents = -1, []
        with open(path) as f:
            for line in f:
                words, depth = line.split('#')[0].split(), (len(line) - len(line.lstrip())) // 2
                if words and words[0] == 'api':
                    key = int(words[1])
                elif words and depth == 0:
                    parents = [field_of(words[0], words[0], words[1])]
                    found[words[0]] = key, versions_of(words[-1] if 'flexible' in words else ''), parents[0]
                elif words:
                    parents[depth:] = [field_of(*words)]
                    parents[depth - 1].members.append(parents[depth])
    return found


def encode(field, value, version, flexible):
    def length(kind):
        n = -1 if value is None else len(value)
        return uvarint(n + 1) if flexible else struct.pack(kind, n)

    if field.array:
        return length('>i') + b''.join(
            encode(field._replace(array=False, default=b''), item, version, flexible) for item in value or ()
        )
    if field.members and value is None:
        return b'\xff'
    if field.members:
        body = b''.join(encode(f, value.get(f.name, f.default), version, flexible) for f in field.fields(version))
        return b'\1' * (field.default is None) + body + b'\0' * flexible
    if field.type in FORMATS:
        return struct.pack('>' + FORMATS[field.type], value)
    value = value.encode() if isinstance(value, str) else value
    return length('>h' if field.type == 'string' else '>i') + (value or b'')


def read_uvarint(r):
    (byte,) = r.numbers('B')
    return byte if byte < 128 else byte - 128 | read_uvarint(r) << 7


def decode(field, r, version, flexible):
    def length(kind):
        return read_uvarint(r) - 1 if flexible else r.numbers(kind)[0]

    if field.array:
        return [decode(field._replace(array=False, default=b''), r, version, flexible) for _ in range(length('i'))]
    if field.members:
        if field.default is None and r.numbers('b')[0] < 0:
            return None
        value = {f.name: decode(f, r, version, flexible) for f in field.fields(version)}
        for _ in range(read_uvarint(r) if flexible else 0):
            read_uvarint(r)
            r.numbers(f'{read_uvarint(r)}x')
        return value
    if field.type in FORMATS:
        return r.numbers(FORMATS[field.type])[0]
    n = length('h' if field.type == 'string' else 'i')
    return None if n < 0 else r.numbers(f'{n}s')[0]


def call(connection, api, version, **request):
    """Fields that are not given have their defaults. The response's strings are bytes."""
    key, flexibles, root = schemas()[api + 'Request']
    flexible = version in flexibles
    answer = connection.request(key, version, b'\0' * flexible + encode(root, request, version, flexible))
    return decode(
        schemas()[api + 'Response'][2], Reader(answer[flexible and api != 'ApiVersions' :]), version, flexible
    )
