"""Loads the library, gives its functions their types, and checks the arguments that ctypes would cut without a word."""

from __future__ import annotations

import contextlib
import ctypes
import operator
import os
import re
import subprocess
import warnings
from collections.abc import Iterator, Mapping, Sequence
from ctypes import byref, c_char_p, c_int, c_int64, c_size_t, c_uint, c_uint64, c_void_p
from typing import Any

# Parameters and result: s text, p pointer, i int and int32_t, u unsigned, q int64_t, Q uint64_t, n size_t, d double, - nothing.
FUNCTIONS = [
    'strerror(i)s',
    'error_name(i)s',
    'version()s',
    'version_number()i',
    'assert_handler_set(p)-',
    'logger_set(pp)-',
    'config_new(p)i',
    'config_free(p)-',
    'config_set(pssp)i',
    'config_get(ps)s',
    'config_load_file(psp)i',
    'config_load_env(ppp)i',
    'config_load_kafka_env(ppp)i',
    'config_load_args(pippp)i',
    'config_check(pp)i',
    'config_format(pspn)i',
    'config_origin(ps)s',
    'config_next_note(ppp)s',
    'config_next_idle(pp)s',
    'option_next(p)p',
    'option_name(p)s',
    'option_section(p)s',
    'option_type(p)s',
    'option_unit(p)s',
    'option_default(p)s',
    'option_others(p)s',
    'option_doc(p)s',
    'option_limits(p)s',
    'queue_new(pp)i',
    'queue_free(p)-',
    'queue_fd(p)i',
    'queue_poll(pip)i',
    'queue_interrupt(p)-',
    'queue_no_wait(p)-',
    'node_room(pipp)i',
    'event_free(p)-',
    'event_type(p)i',
    'event_name(p)s',
    'event_error(p)i',
    'event_text(p)s',
    'event_level(p)i',
    'event_time_ms(p)q',
    'event_opaque(p)p',
    'event_a(p)q',
    'event_b(p)q',
    'event_next_partition(p)i',
    'event_missing(p)n',
    'event_topic(p)s',
    'event_topic_id(p)s',
    'event_partition(p)i',
    'event_offset(p)q',
    'event_start_offset(p)q',
    'event_end_offset(p)q',
    'event_next_value(ppp)i',
    'node_open(spppp)i',
    'node_new(pppp)i',
    'node_start(pp)i',
    'node_wait_ready(pip)i',
    'node_stop(pi)-',
    'node_wait_stopped(pi)i',
    'node_close(pp)i',
    'node_free(p)-',
    'node_address(ps)s',
    'fsck(suppp)i',
    'topic_create(psppp)i',
    'topic_create_sync(pspp)i',
    'topic_alter(psppp)i',
    'topic_alter_sync(pspp)i',
    'topic_delete(pspp)i',
    'topic_delete_sync(psp)i',
    'topic_describe(pspp)i',
    'topic_describe_sync(pspp)i',
    'group_describe(pspp)i',
    'group_describe_sync(pspp)i',
    'stats(ppp)i',
    'stats_sync(ppp)i',
    'offset_find(psiqpp)i',
    'offset_find_sync(psiqpp)i',
    'produce(psipnpp)i',
    'produce_sync(psipnpp)i',
    'may_be_stored(ipn)i',
    'produce_batch(psipnpp)i',
    'fetch(psiqppp)i',
    'fetch_sync(psiqppp)i',
    'event_data(pnp)p',
    'event_record(pp)i',
    'event_next_offset(p)q',
    'event_peek(pqnp)i',
    'peek_column(pip)p',
    'peek_free(p)-',
    'consumer_new(psppp)i',
    'consumer_free(p)-',
    'consumer_subscribe(psiqp)i',
    'consumer_poll(pipp)i',
    'consumer_poll_sync(pipp)i',
    'consumer_commit(ppp)i',
    'consumer_commit_sync(pp)i',
    'consumer_seek(psiqp)i',
    'consumer_pause(psip)i',
    'consumer_resume(psip)i',
    'consumer_interrupt(p)-',
    'link_flush(psipp)i',
    'link_flush_sync(psip)i',
]
_TYPES: dict[str, Any] = {
    's': c_char_p,
    'p': c_void_p,
    'i': c_int,
    'u': c_uint,
    'q': c_int64,
    'Q': c_uint64,
    'n': c_size_t,
    'd': ctypes.c_double,
    '-': None,
}
_RANGES: dict[Any, range] = {
    kind: range(low := -(kind(-1).value < 0) << 8 * ctypes.sizeof(kind) - 1, low + 256 ** ctypes.sizeof(kind))
    for kind in (ctypes.c_int16, c_int, c_uint, c_int64, c_uint64, c_size_t)
}
SONAME = 'libchronik.so.0.1'
EINVAL, EIO, ECORRUPT, EBUSY, EAGAIN, ETIMEDOUT, ECANCELED, ESHUTDOWN, EFORKED, EFULL = (
    -2,
    -3,
    -5,
    -9,
    -10,
    -11,
    -12,
    -14,
    -19,
    -21,
)
EUNSUPPORTED, ESTORAGE, ETXNSTATE, ECONFLICT, ERECORDSTATE = -15, -67, -103, -111, -116


def _load() -> ctypes.CDLL:
    if os.environ.get('LIBCHRONIK'):
        return ctypes.CDLL(os.environ['LIBCHRONIK'])
    of_wheel = os.path.join(os.path.dirname(__file__), '_native', 'libchronik.so')
    if os.path.exists(of_wheel):
        return ctypes.CDLL(of_wheel)
    try:
        return ctypes.CDLL(SONAME)
    except OSError as missing:
        try:
            found = subprocess.run(
                ['pkg-config', '--variable=libdir', 'chronik'], capture_output=True, text=True, check=True
            )
        except (OSError, subprocess.CalledProcessError):
            raise OSError(
                f"{missing}. Set LIBCHRONIK to the library's path, or PKG_CONFIG_PATH to the directory of chronik.pc"
            ) from None
    return ctypes.CDLL(os.path.join(found.stdout.strip(), SONAME))


def declare(functions: Sequence[str]) -> None:
    """Gives functions of `lib` their types."""
    for name, parameters, result in (re.split('[()]', f) for f in functions):
        if not (function := getattr(lib, f'chronik_{name}', None)):
            raise ImportError(
                f'{lib._name} lacks chronik_{name}: it is older than this package. Use the library of the same release'
            )
        function.restype, function.argtypes = _TYPES[result], [_TYPES[t] for t in parameters]


def keeping_gil(function: Any) -> Any:
    """A declared function that does not let other threads run meanwhile. That is cheaper, but it must neither wait nor log."""
    return ctypes.cast(function, ctypes.PYFUNCTYPE(function.restype, *function.argtypes))


lib = _load()
declare(FUNCTIONS)


class Error(Exception):
    """A failure that the library reports. `name` is that of chronik/error.h, such as 'ETOPICEXISTS', and `code` is its number.

    A closed object raises ESHUTDOWN. In a forked child, an object of the parent raises EFORKED, unless it is a shared Node.
    An Error can be pickled."""

    __module__ = 'chronik'

    def __init__(self, code: int, text: str = '') -> None:
        self.code: int = code
        self.name: str = (lib.chronik_error_name(code) or b'?').decode()
        super().__init__(text or (lib.chronik_strerror(code) or b'').decode())

    def __reduce__(self) -> tuple[Any, ...]:
        return _unpickle, (type(self), self.args), self.__dict__


def _unpickle(kind: type[Error], arguments: tuple[object, ...]) -> Error:
    return kind.__new__(kind, *arguments)


class Failure(ctypes.Structure):
    """chronik_error."""

    _fields_ = [('code', c_int), ('errno', c_int), ('text', ctypes.c_char * 248)]


def check(code: int, failure: Failure | None = None) -> int:
    """Raises the Error of a negative result."""
    if code < 0:
        raise Error(code, decode(failure.text) if failure else '')
    return code


def decode(data: bytes | None) -> str:
    """A text of the library."""
    return (data or b'').decode(errors='replace')


def text(value: str | bytes | None) -> bytes | None:
    """A text for C, which would cut it at a NUL."""
    if not isinstance(value, (str, bytes, type(None))):
        raise TypeError(f'a text is a str, not {type(value).__name__}')
    data = value.encode() if isinstance(value, str) else value
    if data and b'\0' in data:
        raise ValueError('a text must not contain NUL')
    return data


def number(kind: Any, value: int) -> int:
    """An integer for a C type, which would keep only its low bits."""
    value, allowed = operator.index(value), _RANGES[kind]
    if value not in allowed:
        raise OverflowError(f'{value} is not within {allowed[0]} to {allowed[-1]}')
    return value


def call(function: Any, *arguments: Any) -> int:
    """Calls a function of `lib` with checked texts and numbers, and returns its result."""
    result: int = function(
        *[
            text(value) if kind is c_char_p else number(kind, value) if kind in _RANGES else value
            for kind, value in zip(function.argtypes, arguments)
        ]
    )
    return result


def checked(function: Any, *arguments: object, outputs: Sequence[Any] = ()) -> None:
    """Calls a function that takes an error between its arguments and its outputs."""
    failure = Failure()
    check(call(function, *arguments, byref(failure), *map(byref, outputs)), failure)


def texts(values: Sequence[str | bytes]) -> ctypes.Array[c_char_p]:
    """A list of texts that ends with NULL."""
    return (c_char_p * (len(values) + 1))(*map(text, values))


def directory_name(path: str | os.PathLike[str]) -> str:
    """The directory of a node or a WAL."""
    if (name := os.fsdecode(path)) == ':memory:':
        raise ValueError(
            "Chronik keeps its data in a directory: use tempfile.TemporaryDirectory(), or './:memory:' for one of that name"
        )
    return name


def _setting(name: str, value: object) -> str:
    """An empty list is refused, since an empty value turns guards such as sasl.users off."""
    if isinstance(value, Mapping):
        raise TypeError(f'{name} takes no dict: give its text, as chronik.toml(5) shows it')
    if isinstance(value, (list, tuple, set, frozenset)):
        if not value:
            raise ValueError(f"the list for {name} is empty: leave the option out, or give ''")
        return (';' if name == 'super.users' else ',').join(_setting(name, item) for item in value)
    if value is None or isinstance(value, (bytes, bytearray)):
        mistake = f'{name} takes no {"None" if value is None else "bytes"}: leave the option out, or give a str'
        if name.startswith('link.'):
            raise TypeError(mistake)
        warnings.warn(
            f'{mistake}. It is set to the text of repr(value)', RuntimeWarning, stacklevel=2
        )  # released programs may rely on that
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def pairs(settings: Mapping[str, object]) -> ctypes.Array[c_char_p]:
    """Keywords as the library's list of names and values."""
    named = ((name.replace('_', '.'), value) for name, value in settings.items())
    return texts([os.fsencode(part) for name, value in named for part in (name, _setting(name, value))])


@contextlib.contextmanager
def config(*sources: Mapping[str, object]) -> Iterator[c_void_p]:
    """A chronik_config. Later sources are stronger."""
    made = c_void_p()
    check(lib.chronik_config_new(byref(made)))
    try:
        for source in sources:
            given = pairs(source)[:-1]
            for name, value in zip(given[::2], given[1::2]):
                checked(lib.chronik_config_set, made, name, value)
        yield made
    finally:
        lib.chronik_config_free(made)
