"""Records on their way to and from C. Batches cross in columns, so that no Python code runs for a single record."""

from __future__ import annotations

import ctypes
from array import array
from collections.abc import Iterator, Mapping, Sequence
from ctypes import byref, c_char_p, c_int64, c_size_t, c_void_p, sizeof, string_at
from io import BufferedReader, RawIOBase
from itertools import accumulate, chain, islice, repeat
from typing import Any, NamedTuple

from ._guard import Guard
from ._lib import check, decode, lib

Bytes = bytes | bytearray | memoryview
_NONE = type(None)
_WORD = 'L'  # as wide as a pointer and a size_t
_NULL_LENGTH = b'\xff' * 8
_PEEK_BYTES_MAX = 32 << 20


class Record(NamedTuple):
    """A record. To produce one, a value is enough; `topic`, `partition` and `offset` are then ignored, and a time of -1 means now.

    The types are those of a record that was read. A write also takes bytearray and memoryview, and a dict of headers."""

    value: bytes | None
    key: bytes | None = None
    headers: Sequence[tuple[str, bytes | None]] = ()
    time_ms: int = -1
    topic: str = ''
    partition: int = -1
    offset: int = -1


class Batch(NamedTuple):
    """Records of one partition in columns, with an entry for each record. It is never empty."""

    topic: str
    partition: int
    offsets: Sequence[int]
    values: Sequence[bytes | None]
    keys: Sequence[bytes | None]
    headers: Sequence[Sequence[tuple[str, bytes | None]]]
    times_ms: Sequence[int]


def batch_of(records: Sequence[Record]) -> Batch:
    """The same records in columns."""
    values, keys, headers, times, topics, partitions, offsets = map(list, zip(*records))
    return Batch(topics[0], partitions[0], offsets, values, keys, headers, times)


class CRecord(ctypes.Structure):
    """chronik_record."""

    _fields_ = [
        ('size', c_size_t),
        ('offset', c_int64),
        ('time_ms', c_int64),
        ('key', c_void_p),
        ('key_len', c_size_t),
        ('value', c_void_p),
        ('value_len', c_size_t),
        ('headers', c_void_p),
        ('header_count', c_size_t),
    ]


class _CHeader(ctypes.Structure):
    _fields_ = [('name', c_void_p), ('name_len', c_size_t), ('value', c_void_p), ('value_len', c_size_t)]


class _Table:
    """An array of C structures, which is filled column by column. It keeps the bytes that it points to."""

    def __init__(self, row: ctypes.Structure, count: int) -> None:
        self._kind, self._words = type(row), array(_WORD, bytes(row)) * count
        self._kept: list[object] = []
        self.address, self.length = self._words.buffer_info()[0], 0  # the length counts those bytes

    def _fill(self, field: str, numbers: array[int]) -> None:
        word = self._words.itemsize
        first, stride, width = (
            getattr(self._kind, field).offset // word,
            sizeof(self._kind) // word,
            numbers.itemsize // word,
        )
        words = numbers if numbers.typecode == _WORD else array(_WORD, numbers.tobytes())
        for n in range(width):
            self._words[first + n :: stride] = words[n::width]

    def _point(self, field: str, parts: Sequence[Any], kinds: set[type] | None = None) -> None:
        """Fills a pointer and its length. ctypes would take a number for an address, so the types are checked."""
        kinds = kinds or set(map(type, parts))
        for kind in kinds:
            if not issubclass(kind, (bytes, bytearray, memoryview, _NONE)):
                raise TypeError(
                    f'values, keys and the values of headers are bytes or None, not {kind.__name__}: use text.encode()'
                )
        if kinds <= {_NONE}:
            return
        plain = parts if kinds == {bytes} else [b'' if part is None else bytes(memoryview(part)) for part in parts]
        joined, lengths = b''.join(plain), list(map(len, plain))
        self._kept.append(joined)
        self.length += len(joined)
        addresses = list(accumulate(lengths, initial=c_void_p.from_buffer_copy(c_char_p(joined)).value or 0))[:-1]
        if _NONE in kinds:
            addresses = [0 if part is None else address for part, address in zip(parts, addresses)]
        self._fill(field, array(_WORD, addresses))
        self._fill(f'{field}_len', array(_WORD, lengths))


class Given(_Table):
    """Records to produce. ctypes takes the object for a pointer to them."""

    def __init__(self, records: Sequence[Record | Bytes]) -> None:
        super().__init__(CRecord(sizeof(CRecord), -1, -1), len(records))
        self._as_parameter_ = c_void_p(self.address)
        kinds: set[type] = set(map(type, records))
        for kind in kinds:
            if not issubclass(kind, (bytes, bytearray, memoryview, Record)):
                raise TypeError(
                    f'a record is bytes or a Record, not {kind.__name__}: use text.encode(), bytes(buffer), or *records for a list'
                )
        if kinds <= {bytes}:
            self._point('value', records, kinds)
            return
        rows: Sequence[Any] = (
            records if kinds == {Record} else [r if isinstance(r, Record) else (r, None, (), -1) for r in records]
        )
        values, keys, headers, times = islice(zip(*rows), 4)
        if min(times) < -1:
            raise ValueError(f'the time {min(times)} is before 1970: time_ms is Unix time in ms, or -1 for now')
        self._point('value', values)
        self._point('key', keys)
        self._fill('time_ms', array('q', times))
        if any(headers):
            self._add_headers([list(each.items() if isinstance(each, Mapping) else each or ()) for each in headers])

    def _add_headers(self, headers: list[list[tuple[str, bytes | None]]]) -> None:
        flat, counts = list(chain.from_iterable(headers)), list(map(len, headers))
        table = _Table(_CHeader(), len(flat))
        table._point('name', [str.encode(name) for name, _ in flat])
        table._point('value', [value for _, value in flat])
        self._kept.append(table)
        self.length += table.length
        self._fill(
            'headers', array(_WORD, [table.address + sizeof(_CHeader) * n for n in accumulate(counts[:-1], initial=0)])
        )
        self._fill('header_count', array(_WORD, counts))


def _bytes(address: int | None, length: int) -> bytes | None:
    if address is not None and length >= 2**31:  # string_at takes an int
        return (ctypes.c_char * length).from_address(address).raw
    return None if address is None else string_at(address, length)


def take(event: c_void_p) -> Record | None:
    """Takes the event's next record. None: there are no more."""
    found = CRecord(sizeof(CRecord))
    if not check(lib.chronik_event_record(event, byref(found))):
        return None
    return record_of(found, decode(lib.chronik_event_topic(event)), lib.chronik_event_partition(event))


def record_of(found: CRecord, topic: str, partition: int) -> Record:
    """Copies a record of the library."""
    headers = (_CHeader * found.header_count).from_address(found.headers) if found.header_count else ()
    return Record(
        _bytes(found.value, found.value_len),
        _bytes(found.key, found.key_len),
        [(decode(_bytes(h.name, h.name_len)), _bytes(h.value, h.value_len)) for h in headers],
        found.time_ms,
        topic,
        partition,
        found.offset,
    )


class _Column(RawIOBase):
    """A column of a chronik_peek, as a file. A buffered reader cuts it into bytes objects, and needs no second copy of the whole."""

    def __init__(self, copy: Guard, column: int) -> None:
        length = c_size_t()
        self._copy, self._at = copy, lib.chronik_peek_column(copy.pointer, column, byref(length)) or 0
        self._end = self._at + length.value

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        length = min(len(buffer), self._end - self._at)
        if length:
            ctypes.memmove(byref(ctypes.c_char.from_buffer(buffer)), self._at, length)
        self._at += length
        return length

    def numbers(self) -> array[int]:
        """The whole column, if it has numbers."""
        numbers = array('q', [0]) * ((self._end - self._at) // 8)
        self.readinto(memoryview(numbers).cast('B'))
        return numbers


class Peeked:
    """A copy of an event's records, which the library does not count as taken. `records` and `batch` go on where either has stopped."""

    def __init__(self, event: c_void_p, copy: Guard) -> None:
        offsets, times, key_lengths, value_lengths, header_counts, header_lengths, keys, values, headers = (
            _Column(copy, n) for n in range(9)
        )
        self._topic, self._partition = decode(lib.chronik_event_topic(event)), lib.chronik_event_partition(event)
        self._offsets, self._times, self._at = offsets.numbers(), times.numbers(), 0
        self._values, self._keys = _split(values, value_lengths.numbers()), _split(keys, key_lengths.numbers())
        self._headers = _headers(headers, header_lengths.numbers(), header_counts)
        self.count = len(self._offsets)

    def records(self, count: int) -> list[Record]:
        """The next records."""
        part = self._advance(count)
        headers = islice(self._headers, count) if self._headers else map(list.copy, repeat([]))
        rows = zip(
            islice(self._values, count),
            self._keys,
            headers,
            self._times[part],
            repeat(self._topic),
            repeat(self._partition),
            self._offsets[part],
        )
        return list(map(tuple.__new__, repeat(Record), rows))

    def batch(self, count: int) -> Batch | None:
        """The next records, or None at the end."""
        part = self._advance(count)
        if not (values := list(islice(self._values, count))):
            return None
        headers = list(islice(self._headers, count)) if self._headers else [()] * len(values)
        return Batch(
            self._topic,
            self._partition,
            self._offsets[part],
            values,
            list(islice(self._keys, len(values))),
            headers,
            self._times[part],
        )

    def place_after(self, count: int) -> tuple[str, int, int]:
        """The topic, the partition, and the offset behind so many records."""
        return self._topic, self._partition, self._offsets[count - 1] + 1

    def _advance(self, count: int) -> slice:
        self._at += count
        return slice(self._at - count, self._at)


def peek(event: c_void_p, offset: int) -> Peeked | None:
    """Copies the event's records from the offset on. None: they must be taken one by one."""
    copy = Guard(lib.chronik_peek_free)  # lives as long as its columns
    return None if lib.chronik_event_peek(event, offset, _PEEK_BYTES_MAX, byref(copy.pointer)) else Peeked(event, copy)


def _split(column: _Column, lengths: array[int]) -> Iterator[bytes | None]:
    raw = lengths.tobytes()  # is searched much faster
    if raw == _NULL_LENGTH * len(lengths):
        return repeat(None, len(lengths))
    read = BufferedReader(column, 32768).read
    return (
        iter([None if length < 0 else read(length) for length in lengths])
        if _NULL_LENGTH in raw
        else map(read, lengths)
    )


def _headers(column: _Column, lengths: array[int], counts: _Column) -> Iterator[list[Any]] | None:
    if not lengths:
        return None
    parts = _split(column, lengths)
    flat = zip(map(decode, parts), parts)
    return (list(islice(flat, count)) for count in counts.numbers())
