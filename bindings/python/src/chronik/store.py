"""Object stores under a node or a log (chronik/store.h).

node = Node('data', store=Store('s3://bucket/prefix', s3_region='eu-west-1'))
node = Node('data', store=Store(MyBackend()), recover_from='host:')
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import itertools
import os
import threading
from collections.abc import Callable, Iterable
from ctypes import CFUNCTYPE, POINTER, byref, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any, Protocol

from ._callbacks import check_plain, finished
from ._guard import Closing, Guard, Members
from ._lib import ECORRUPT, EIO, Error, Failure, check, checked, config, declare, lib, number, text
from ._records import Bytes
from .node import Node, _with_backends

FUNCTIONS = [
    'store_open(pspp)i',
    'store_new(ppppp)i',
    'store_free(p)-',
    'store_ops_get(pp)p',
    'crc32c(upn)u',
    'node_store_set(ppp)i',
    'store_check(psppp)i',
    'store_backup(psippp)i',
    'store_restore(psppp)i',
    'store_restore_at(psqppp)i',
]
declare(FUNCTIONS)
_CODES = {
    FileNotFoundError: -7,
    FileExistsError: -8,
    PermissionError: -20,
    TimeoutError: -10,
    ConnectionError: -10,
}  # chronik/error.h


class Backend(Protocol):
    """A store of the program's own. Several threads call it at once. It must not call the node or log that uses it.
    Its methods are plain functions: an `async def` is a TypeError.

    TimeoutError and ConnectionError mean "try later", and PermissionError means "not allowed". Other exceptions become EIO."""

    def put(self, key: str, data: bytes, only_new: bool) -> None:
        """Durable, all or nothing. With `only_new`, an existing key raises FileExistsError."""

    def get(self, key: str, position: int, length: int) -> tuple[Bytes, int]:
        """Up to `length` bytes, and the length of the whole object. A missing key raises FileNotFoundError."""

    def list(self, prefix: str, after: str) -> Iterable[tuple[str, int, int]]:
        """Key, length and Unix time in ms of each object with this prefix and a key above `after`, by ascending key."""

    def remove(self, key: str) -> None:
        """A missing key is no error."""


class _Body(ctypes.Structure):
    _fields_ = [
        ('size', c_size_t),
        ('length', c_uint64),
        ('crc32c', c_uint32),
        ('read', CFUNCTYPE(c_int, c_void_p, c_uint64, c_void_p, c_size_t)),
        ('arg', c_void_p),
    ]


class _Object(ctypes.Structure):
    _fields_ = [('size', c_size_t), ('key', c_char_p), ('length', c_uint64), ('time_ms', c_int64)]


_backends: dict[int, Backend] = {}  # by the store's `self`, until the library releases it
_callers: dict[int, list[int]] = {}  # likewise: the threads that are within the backend


def _report(error: BaseException, failure: Failure) -> int:
    with contextlib.suppress(BaseException):  # its __repr__ is the program's code
        failure.text = ascii(error).encode()[:247]
    if isinstance(error, Error) and error.code in range(-1000, 0):
        return error.code
    return next((code for kind, code in _CODES.items() if isinstance(error, kind)), EIO)


def _callback(function: Callable[..., int], result: Any, *parameters: Any) -> Any:
    """ctypes would swallow an exception, and the library could take that for a success."""

    def call(self: int, key: bytes, *arguments: Any) -> int:
        rest = list(arguments)
        failure = rest.pop(parameters.index(_ERR))
        try:
            _callers[self].append(threading.get_ident())
            try:
                return function(_backends[self], key.decode(), *rest)
            finally:
                _callers[self].remove(threading.get_ident())
        except BaseException as error:  # noqa: BLE001
            return _report(error, failure.contents)

    return CFUNCTYPE(result, c_void_p, c_char_p, *parameters)(call)


def _put(backend: Backend, key: str, pointer: Any, only_new: int) -> int:
    body = pointer.contents
    data = ctypes.create_string_buffer(body.length)
    if body.length:
        check(body.read(body.arg, 0, data, body.length))
    if lib.chronik_crc32c(0, data, body.length) != body.crc32c:
        return ECORRUPT
    put: Callable[..., object] = backend.put
    finished('put', put(key, data.raw, bool(only_new)))
    return 0


def _get(backend: Backend, key: str, position: int, buffer: int, length: int, ret_length: Any) -> int:
    found, whole = finished('get', backend.get(key, position, length))
    data = bytes(memoryview(found))[:length]
    if data:
        ctypes.memmove(buffer, data, len(data))
    if ret_length:
        ret_length[0] = number(c_uint64, whole)
    return len(data)


def _list(backend: Backend, prefix: str, after: bytes | None, each: Callable[..., int], argument: int) -> int:
    for key, length, time_ms in finished('list', backend.list(prefix, (after or b'').decode())):
        if code := each(
            argument,
            byref(_Object(ctypes.sizeof(_Object), text(key or ''), number(c_uint64, length), number(c_int64, time_ms))),
        ):
            return code
    return 0


def _remove(backend: Backend, key: str) -> int:
    remove: Callable[..., object] = backend.remove
    finished('remove', remove(key))
    return 0


def _release(self: int) -> None:
    del _backends[self], _callers[self]


_ERR = POINTER(Failure)
_CALLBACKS = {
    'put': _callback(_put, c_int, POINTER(_Body), c_int, _ERR),
    'get': _callback(_get, c_int64, c_uint64, c_void_p, c_size_t, _ERR, POINTER(c_uint64)),
    'list': _callback(_list, c_int, c_char_p, CFUNCTYPE(c_int, c_void_p, c_void_p), c_void_p, _ERR),
    'remove': _callback(_remove, c_int, _ERR),
}
_RELEASE = CFUNCTYPE(None, c_void_p)(_release)
_numbers = itertools.count(1)
_users = Members[Closing]()  # the stores, logs and nodes that have a backend


@atexit.register
def _close_users() -> None:
    """The library must not call an interpreter that is shutting down."""
    for user in _users.now():
        with contextlib.suppress(Error):  # a node has logged its failed sync
            user.close()


class _Ops(ctypes.Structure):
    _fields_ = [('size', c_size_t), *((name, type(callback)) for name, callback in _CALLBACKS.items())]


class Store(Closing):
    """A URL or a directory, with options as those of a node; or a Backend. Nodes and logs keep their store after its `close`."""

    def __init__(self, place: str | os.PathLike[str] | Backend, **options: object) -> None:
        self._store, self._number = Guard(lib.chronik_store_free), 0
        self._callers: list[int] = []
        if isinstance(place, (str, os.PathLike)):
            with config(options) as made:
                checked(lib.chronik_store_open, made, os.fsencode(place), outputs=[self._store.pointer])
            return
        for name in _CALLBACKS:
            check_plain(f"a backend's {name}", getattr(place, name, None))
        self._number = next(_numbers)
        checked(
            lib.chronik_store_new,
            byref(_Ops(ctypes.sizeof(_Ops), **_CALLBACKS)),
            self._number,
            _RELEASE,
            outputs=[self._store.pointer],
        )
        _backends[self._number], _callers[self._number] = place, self._callers
        _users.add(self)

    def close(self) -> None:
        """Gives up this reference to the store."""
        self._store.close()

    def _set(self, user: Closing, guard: Guard, function: Any, *arguments: object) -> None:
        """Gives the store to a log or a node."""
        self._store.use(lambda store: guard.checked(function, store, *arguments))
        if self._number:
            guard.barred = self._callers
            _users.add(user)

    def _give_to(self, node: Node) -> None:
        self._set(node, node._node, lib.chronik_node_store_set)
        if self._number:
            _with_backends[id(node)] = node
