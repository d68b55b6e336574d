"""The files of data directories and stores. Operations use it as `brokers.files`, since the world has its own."""

import os
import pathlib
import shutil

copy, exists, make_directory, rename = shutil.copytree, os.path.exists, os.mkdir, os.rename


def walk(top):
    return [f'{folder}/{name}' for folder, _, names in os.walk(top) for name in names]


def read(path):
    return pathlib.Path(path).read_bytes()


def touch(path):
    pathlib.Path(path).touch()


def remove(path):
    if os.path.isdir(path):
        shutil.rmtree(path)
    elif exists(path):
        os.unlink(path)
