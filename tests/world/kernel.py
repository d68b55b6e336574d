"""libworld.so, as the driver calls it. The headers beside this file describe its functions."""

import ctypes
import os
from ctypes import c_bool, c_char_p, c_int, c_int64, c_short, c_size_t, c_ssize_t, c_uint64, c_void_p

from environment import LIBRARY

ROOT = '/proc/self/cwd'
SECOND, NEVER, STILL_RUNS = 10**9, 2**64 - 1, 256

# pytest's own process imports the files with scenes, and cannot load a build with ASan.
library = ctypes.PyDLL(LIBRARY, use_errno=True) if 'CNK_IN_WORLD' in os.environ else None


class Pollfd(ctypes.Structure):
    _fields_ = ('fd', c_int), ('events', c_short), ('revents', c_short)


def function(name, result, *parameters):
    if not library:
        return None

    found = library[f'world_{name}']
    found.restype, found.argtypes = result, parameters
    return found


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


begin = function('begin', None, c_uint64)
schedule = function('schedule', None, c_uint64)
plant = function('plant', None, c_char_p)
traffic_hash = function('hash', c_uint64, c_int)
crc32c = function('crc32c', ctypes.c_uint32, c_char_p, c_size_t)
now = function('now', c_uint64)
wall = function('wall', c_uint64)

host = function('host', c_void_p)
set_clock = function('set_clock', None, c_void_p, c_int64)
spawn = function('spawn', c_void_p, c_void_p, c_void_p, c_int, c_int)
terminate = function('terminate', None, c_void_p)
kill = function('kill', None, c_void_p)
pause = function('pause', None, c_void_p, c_bool)
exit_code = function('exit_code', c_int, c_void_p)
memory_bytes = function('memory_bytes', c_size_t, c_void_p)
wakes = function('wakes', c_uint64, c_void_p)
descriptor_count = function('descriptor_count', c_int, c_void_p)

application_use = function('application_use', None, c_char_p, c_char_p, c_char_p, c_int)
application_steer = function('application_steer', c_bool, c_void_p, c_int)
application_commit_position = function('application_commit_position', None, c_void_p, c_int64)

socket = function('socket', c_int)
bind = function('bind', c_int, c_int, c_int)
listen = function('listen', c_int, c_int)
accept = function('accept', c_int, c_int)
connect = function('connect', c_int, c_int, c_int)
send = function('send', c_ssize_t, c_int, c_char_p, c_size_t)
receive = function('receive', c_ssize_t, c_int, c_void_p, c_size_t)
shutdown = function('shutdown', None, c_int)
delay = function('delay', None, c_void_p, c_void_p, c_uint64)
reset = function('reset', None, c_void_p, c_void_p)
close = function('close', None, c_int)
poll = function('poll', c_int, c_void_p, c_size_t, c_uint64)
