"""Any request and its response as dictionaries, by the schemas in lib/broker/protocol/schema. Tagged fields are left out."""

import functools
import glob
import itertools
import os
import re
import struct
import typing

from .raw import uvarint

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
INT16, INT32 = struct.Struct('>h'), struct.Struct('>i')


class Field(typing.NamedTuple):
    name: str
    type: str
    array: bool
    versions: range
    default: object
    members: list

    def fields(self, version):
        return [f for f in self.members if version in f.versions]

    def item(self):
        """Of an array."""
        return self._replace(array=False, default=b'')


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


# The model sends dozens of requests for each step. So each message gets its functions once, and they decide nothing about its form.


def encoder(field, version, flexible):
    """Returns a function: value → bytes."""
    pack = (INT16 if field.type == 'string' and not field.array else INT32).pack
    length = (lambda n: uvarint(n + 1)) if flexible else pack

    if field.array:
        item = encoder(field.item(), version, flexible)
        return lambda value: length(-1) if value is None else length(len(value)) + b''.join(map(item, value))

    if field.members:
        members = [(f.name, f.default, encoder(f, version, flexible)) for f in field.fields(version)]
        head, tail = b'\1' * (field.default is None), b'\0' * flexible

        def structure(value):
            if value is None:
                return b'\xff'
            return head + b''.join([member(value.get(name, default)) for name, default, member in members]) + tail

        return structure

    if field.type in FORMATS:
        return struct.Struct('>' + FORMATS[field.type]).pack

    def text(value):
        value = value.encode() if isinstance(value, str) else value
        return length(-1) if value is None else length(len(value)) + value

    return text


def read_uvarint(data, at):
    if data[at] < 128:
        return data[at], at + 1
    rest, end = read_uvarint(data, at + 1)
    return data[at] - 128 | rest << 7, end


def read_compact_length(data, at):
    n, at = (data[at], at + 1) if data[at] < 128 else read_uvarint(data, at)
    return n - 1, at


def number_decoder(form):
    return lambda data, at: (form.unpack_from(data, at)[0], at + form.size)


def skip_tags(data, at):
    count, at = read_uvarint(data, at)
    for _ in range(count):
        size, at = read_uvarint(data, read_uvarint(data, at)[1])
        at += size
    return at


def structure_decoder(field, version, flexible):
    """One call unpacks each run of numbers."""
    fields, steps, is_nullable = field.fields(version), [], field.default is None
    names = [f.name for f in fields]

    for are_numbers, run in itertools.groupby(fields, lambda f: f.type in FORMATS and not f.array):
        if are_numbers:
            form = struct.Struct('>' + ''.join(FORMATS[f.type] for f in run))
            steps.append((form.unpack_from, form.size))
        else:
            steps += [(decoder(f, version, flexible), 0) for f in run]

    def structure(data, at):
        if is_nullable:
            at += 1
            if data[at - 1] >= 128:
                return None, at

        values = []
        for step, size in steps:
            if size:
                values += step(data, at)
                at += size
            else:
                value, at = step(data, at)
                values.append(value)

        if flexible:
            at = skip_tags(data, at) if data[at] else at + 1
        return dict(zip(names, values)), at

    return structure


def decoder(field, version, flexible):
    """Returns a function: (bytes, a position) → (the value there, the position behind it)."""
    form = INT16 if field.type == 'string' and not field.array else INT32
    length = read_compact_length if flexible else number_decoder(form)

    if field.array:
        item = decoder(field.item(), version, flexible)

        def array(data, at):
            values, (count, at) = [], length(data, at)
            for _ in range(count):
                value, at = item(data, at)
                values.append(value)
            return values, at

        return array

    if field.members:
        return structure_decoder(field, version, flexible)
    if field.type in FORMATS:
        return number_decoder(struct.Struct('>' + FORMATS[field.type]))

    def text(data, at):
        n, at = length(data, at)
        return (None, at) if n < 0 else (data[at : at + n], at + n)

    return text


def encode(field, value, version, flexible):
    return encoder(field, version, flexible)(value)


def decode(field, r, version, flexible):
    """r: a Reader."""
    value, r.at = decoder(field, version, flexible)(bytes(r.data), r.at)
    return value


@functools.cache
def codec(api, version):
    """(the API's key, whether the version is flexible, the request's encoder, the response's decoder)"""
    key, flexibles, request = schemas()[api + 'Request']
    form = version, version in flexibles
    return key, form[1], encoder(request, *form), decoder(schemas()[api + 'Response'][2], *form)


def call(connection, api, version, **request):
    """Fields that are not given have their defaults. The response's strings are bytes."""
    key, flexible, write, read = codec(api, version)
    data = bytes(connection.request(key, version, b'\0' * flexible + write(request)))

    response, end = read(data, int(flexible and api != 'ApiVersions'))
    assert end <= len(data), f'the response to {api} is cut short'
    return response
