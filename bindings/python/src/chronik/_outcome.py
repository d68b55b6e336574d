"""What an exception says about a write, and how a close reports that it could not sync."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import traceback
import weakref
from collections.abc import Iterator, Sequence

from ._guard import Closing, running_task
from ._lib import EINVAL, Error, lib
from ._records import Bytes, Given, Record


def may_have_happened(error: BaseException) -> bool:
    """Whether the write that raised this exception may take effect all the same, so that a repeat could double it.

    It takes any exception, and is False only where it is known that nothing was written: the library or this package has refused the
    write, or the task that asks was cancelled before its own write began. It speaks of one write. If an Error ends `asyncio.gather`,
    the other writes go on."""
    if '_chronik_open' in vars(error):
        return True
    if isinstance(error, Error):
        return bool(lib.chronik_may_be_stored(error.code, None, 0))
    if isinstance(error, (asyncio.TimeoutError, TimeoutError)) and isinstance(error.__cause__, asyncio.CancelledError):
        error = error.__cause__
    if spared := vars(error).get('_chronik_spared'):  # in another task, the exception may stand for several writes
        return not (task := running_task()) or spared() is not task
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return not (
        isinstance(error, (TypeError, ValueError, OverflowError))
        and frames
        and frames[-1].f_globals.get('__package__') == __package__
    )


def _add_note(error: BaseException, note: str) -> None:
    """Python 3.10 lacks BaseException.add_note."""
    if note not in (notes := vars(error).setdefault('__notes__', [])):
        notes.append(note)


def mark_open(error: BaseException) -> None:
    """Whatever its kind, the exception does not prove that nothing was written."""
    vars(error)['_chronik_open'] = True


def mark_not_begun(cancelled: asyncio.CancelledError) -> None:
    """The running task's call has not reached the library."""
    if task := running_task():
        vars(cancelled)['_chronik_spared'] = weakref.ref(task)


@contextlib.contextmanager
def writing(records: Sequence[Record | Bytes], partition: int = -1, may_be_empty: bool = False) -> Iterator[None]:
    """Surrounds a write. Its records may go to several partitions, of which only some fail."""
    try:
        yield
    except Error as error:
        if error.code == EINVAL and not records and not may_be_empty:
            raise Error(EINVAL, 'a write needs at least one record: leave the call out if the list is empty') from None
        if partition == -1 and lib.chronik_may_be_stored(EINVAL, Given(records), len(records)):  # by their keys alone
            mark_open(error)
            _add_note(error, 'chronik: the records of other partitions may be stored')
        raise


class Syncing(Closing):
    """An object whose close syncs. Whoever finds that the sync has failed logs that, and puts the Error into `_unsynced`."""

    _unsynced: list[Error]

    def __exit__(self, *exception: object) -> None:
        self._close_and_report(exception[1] if isinstance(exception[1], BaseException) else None)

    def _release(self) -> None:
        raise NotImplementedError

    def _close_and_report(self, under_way: BaseException | None) -> None:
        """Threads that close at once all learn of a failure, and later calls do nothing. sys.exit(0) would claim a success."""
        unsynced = self._unsynced
        self._release()
        if not unsynced or sys.is_finalizing():
            return
        self._unsynced = []
        if under_way is None or (isinstance(under_way, SystemExit) and not under_way.code):
            mark_open(unsynced[0])
            raise unsynced[0]
        _add_note(under_way, f'chronik: {unsynced[0]}')
