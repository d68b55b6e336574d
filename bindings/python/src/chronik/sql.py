"""SQL for a node, without any port. chronik-sql(7) describes the language.

for level, count in node.sql('SELECT level, count(*) FROM logs WHERE status >= ? GROUP BY level', 500).rows:
    print(level, count)
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from ctypes import CFUNCTYPE, Structure, byref, c_char_p, c_double, c_int, c_int64, c_size_t, c_void_p, string_at
from itertools import count, takewhile
from math import ceil
from typing import Any, NamedTuple

from ._calls import ROOM_ANSWERS, Event
from ._guard import Guard
from ._lib import declare, lib
from ._loops import Loop
from ._records import Bytes
from .node import Node

FUNCTIONS = [
    'sql(pspnipp)i',
    'sql_sync(pspnipp)i',
    'sql_cursor_new(pspnipp)i',
    'sql_cursor_next(ppp)i',
    'sql_cursor_next_sync(ppp)i',
    'sql_cursor_free(p)-',
    'event_column_count(p)n',
    'event_column_name(pn)s',
    'event_warning(pn)s',
    'event_next_row(p)i',
    'event_column_type(pn)i',
    'event_column_integer(pn)q',
    'event_column_real(pn)d',
    'event_column_text(pnp)s',
]
declare(FUNCTIONS)
_text_address = CFUNCTYPE(c_void_p, c_void_p, c_size_t, c_void_p)(
    ('chronik_event_column_text', lib)
)  # a value may contain NUL
_NULL, _INTEGER, _REAL, _TEXT, _BLOB = range(5)


class Rows(NamedTuple):
    """The answer of a statement, or a part of it. It is a tuple of four fields, which `len` and `for` see: the rows are in `rows`."""

    columns: list[str]
    rows: list[tuple[Any, ...]]  # of None, int, float, str and bytes
    truncated: bool  # another part of `sql_parts` follows
    warnings: list[str]


class _Param(Structure):
    _fields_ = [('type', c_int), ('integer', c_int64), ('real', c_double), ('data', c_char_p), ('len', c_size_t)]


def sql(node: Node, statement: str, *params: float | str | Bytes | None, timeout: float | None = 30) -> Rows:
    """Runs one statement over the committed records. Each parameter is the value of a ?. `timeout` is in seconds, up to 600, which None stands for.

    Rows beyond 15 MiB are an error; `sql_parts` has no such limit.

    After Ctrl-C, the statement goes on until its timeout or the node's close. That of `sql_parts` ends at once."""
    return _rows(node._ask_long('sql', *_arguments(statement, params, timeout)))


async def sql_async(
    node: Node, statement: str, *params: float | str | Bytes | None, timeout: float | None = 30
) -> Rows:
    """As `sql`."""
    return _rows(await node._run(lib.chronik_sql, *_arguments(statement, params, timeout), room=ROOM_ANSWERS))


def sql_parts(
    node: Node, statement: str, *params: float | str | Bytes | None, timeout: float | None = 600
) -> Loop[Rows]:
    """Gives the rows of a SELECT in parts, without a limit. The last part has the warnings, and only it is not `truncated`.
    `timeout` is the longest time in which no rows move. Closing or dropping the iterator ends the statement."""
    return Loop(_parts(node, _arguments(statement, params, timeout)))


def _parts(node: Node, arguments: tuple[object, ...]) -> Generator[list[Rows], None, None]:
    cursor, more = Guard(lib.chronik_sql_cursor_free), True
    node._node.checked(lib.chronik_sql_cursor_new, *arguments, outputs=[cursor.pointer])
    try:
        while more:
            part = _rows(node._node.use(lambda _: node._ask_long('sql_cursor_next', on=cursor)))
            more = part.truncated
            yield [part]
    finally:
        cursor.close()


def _param(value: object) -> _Param:
    if value is None:
        return _Param(_NULL)
    if isinstance(value, int):
        if not -(2**63) <= value < 2**63:
            raise OverflowError('an integer parameter must fit into 64 bits')
        return _Param(_INTEGER, integer=value)
    if isinstance(value, float):
        return _Param(_REAL, real=value)
    if not isinstance(value, (str, bytes, bytearray, memoryview)):
        raise TypeError(
            f'a parameter must be None, int, float, str or bytes, not {type(value).__name__}: use *params for a list'
        )
    data = value.encode() if isinstance(value, str) else bytes(memoryview(value))
    return _Param(_TEXT if isinstance(value, str) else _BLOB, data=data, len=len(data))


def _arguments(statement: str, params: Sequence[object], timeout: float | None) -> tuple[object, ...]:
    timeout = 600 if timeout is None else timeout
    return statement, (_Param * len(params))(*map(_param, params)), len(params), ceil(min(timeout * 1000, 2**31 - 1))


def _value(event: Event, column: int) -> object:
    kind, size = lib.chronik_event_column_type(event.pointer, column), c_size_t()
    if kind == _NULL:
        return None
    if kind in (_INTEGER, _REAL):
        return (lib.chronik_event_column_integer if kind == _INTEGER else lib.chronik_event_column_real)(
            event.pointer, column
        )
    data = string_at(_text_address(event.pointer, column, byref(size)), size.value)
    return data.decode(errors='replace') if kind == _TEXT else data


def _rows(event: Event) -> Rows:
    with event:
        columns, rows = range(lib.chronik_event_column_count(event.pointer)), []
        while lib.chronik_event_next_row(event.pointer):
            rows.append(tuple(_value(event, i) for i in columns))
        warnings = takewhile(bool, (lib.chronik_event_warning(event.pointer, n) for n in count()))
        return Rows(
            [lib.chronik_event_column_name(event.pointer, i).decode(errors='replace') for i in columns],
            rows,
            lib.chronik_event_b(event.pointer) == 1,
            [w.decode(errors='replace') for w in warnings],
        )
