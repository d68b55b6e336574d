"""For tests of WAL files that stay despite their padding."""

import shutil

import pytest


def need_spare_space(folder):
    disk = shutil.disk_usage(folder)
    if disk.free < disk.total / 8 + 1e9:
        pytest.skip('on a disk that is so full, padded files are copied')
