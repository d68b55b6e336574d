"""The files on the world's disks. It has the functions of the model's real_files.py, and more. tree.h has the rules."""

import ctypes
import os
from ctypes import c_bool, c_char_p, c_int64, c_size_t, c_uint64, c_void_p

from kernel import function

MISSING, DIRECTORY = -1, -2
EachName = ctypes.CFUNCTYPE(None, c_char_p)


class Path:
    from_param = staticmethod(str.encode)


size = function('size', c_int64, Path)
truncate = function('truncate', None, Path, c_uint64)
link = function('link', None, Path, Path)
inode = function('inode', c_uint64, Path)
keep_open = function('keep_open', None, Path)
_create = function('create', None, Path, c_bool)
_list = function('list', None, Path, EachName)
_read = function('read', None, Path, c_void_p, c_size_t)
_write = function('write', None, Path, c_char_p, c_size_t, c_uint64)
_copy = function('copy', None, Path, Path)
_remove = function('remove', None, Path)


def exists(path):
    return size(path) != MISSING


def names(path):
    found = []
    if size(path) == DIRECTORY:
        _list(path, EachName(found.append))
    return sorted(name.decode() for name in found)


def walk(top):
    """The paths of all files, sorted."""
    return [top] if size(top) >= 0 else [path for name in names(top) for path in walk(f'{top}/{name}')]


def read(path):
    if not exists(path):
        raise FileNotFoundError(path)

    data = ctypes.create_string_buffer(size(path))
    _read(path, data, len(data))
    return data.raw


def touch(path):
    if not exists(path):
        _create(path, False)


def write(path, data, position=0):
    """The file's other bytes stay."""
    touch(path)
    _write(path, data, len(data), position)


def make_directory(path):
    if not exists(path):
        make_directory(os.path.dirname(path))
        _create(path, True)


def copy(source, target):
    """It is atomic, as a snapshot, and takes no memory."""
    if size(source) == DIRECTORY:
        make_directory(target)
        for name in names(source):
            copy(f'{source}/{name}', f'{target}/{name}')
    else:
        touch(target)
        truncate(target, 0)
        _copy(source, target)


def remove(path):
    for name in names(path):
        remove(f'{path}/{name}')
    if exists(path):
        _remove(path)


def rename(source, target):
    copy(source, target)
    remove(source)
