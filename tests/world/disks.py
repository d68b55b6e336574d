"""A disk of the world, with its capacity and faults. disk.h has the rules."""

import errno
from ctypes import c_int, c_uint64, c_void_p

import files
from kernel import NEVER, SECOND, function

READ, WRITE, SYNC, NAME = 1, 2, 4, 8
CHANGES = WRITE | SYNC | NAME
LOSSES = 'none', 'some', 'all'
ROOMY = 64 << 30

_mount = function('mount', c_void_p, files.Path)
_resize = function('disk_resize', None, c_void_p, c_uint64)
_used = function('disk_used', c_uint64, c_void_p)
_fault = function('disk_fault', None, c_void_p, c_void_p)
_strikes = function('disk_strikes', c_uint64, c_void_p)
_settle = function('disk_settle', None, c_void_p, c_int)


class Disk:
    """It has one fault at a time. That lets `after` such calls pass, and strikes the next `count`."""

    def __init__(self, path):
        files.remove(path)
        self.handle, self.capacity = _mount(path), ROOMY

    @property
    def used(self):
        """As df counts: with deleted files that are open, and each file once."""
        return _used(self.handle)

    @property
    def strikes(self):
        return _strikes(self.handle)

    def resize(self, capacity=ROOMY):
        self.capacity = capacity
        _resize(self.handle, capacity)

    def crash(self, loss):
        """Its processes must be dead. 'none' is kill -9, after which unsynced changes stay unsynced."""
        if loss != 'none':
            _settle(self.handle, LOSSES.index(loss))

    def sync(self):
        _settle(self.handle, LOSSES.index('none'))

    def set_fault(self, calls, after=0, count=NEVER, delay_ns=0, error=0):
        _fault(self.handle, (c_uint64 * 5)(calls, after, count, delay_ns, error))

    def fail(self, calls=CHANGES | READ, after=0, count=NEVER, error=errno.EIO):
        self.set_fault(calls, after, count, error=error)

    def hang(self, calls=CHANGES | READ, after=0):
        self.set_fault(calls, after, delay_ns=NEVER)

    def slow(self, seconds, calls=SYNC):
        self.set_fault(calls, delay_ns=int(seconds * SECOND))

    def heal(self):
        self.set_fault(0)
