"""chronikd on file systems that take O_DIRECT and then refuse it: what was acknowledged is there after a restart.

The mounts are made in a mount namespace of this test's own, for which it must be root; otherwise skipped.
Ends with `N passed, M failed`."""

import os
import shutil
import subprocess

import pytest

from lib import Daemon, raw

pytestmark = pytest.mark.isolated


def mounted(*options):
    return subprocess.run(['mount', *options], capture_output=True, check=False).returncode == 0


def unmount(*directories):
    for directory in directories:
        subprocess.run(['umount', '-l', directory], capture_output=True, check=False)


def works_on(directory):
    """Produce, restart, read, produce."""
    values = [b'%d/' % i + b'x' * 5000 for i in range(20)]
    data = os.path.join(directory, 'data')
    for life in range(3):
        with Daemon(data) as broker:
            c = raw.Connection(broker.kafka)
            if life == 0:
                c.create_topic('t')
            assert c.read_all('t') == values * life, f'life {life}: other records than were written'
            for value in values:
                assert c.produce('t', raw.batch([value]))[0] == 0, broker.logged()[-500:]
            assert c.read_all('t') == values * (life + 1), f'life {life}: other records than were written'
            if life == 1:
                broker.kill()
            else:
                assert broker.stop() == 0, broker.logged()[-500:]


def test_the_flag_is_taken_and_each_read_refused(directory):
    """Overlayfs takes O_DIRECT whatever is below it, and ramfs has none."""
    below, merged = os.path.join(directory, 'below'), os.path.join(directory, 'merged')
    os.mkdir(below)
    os.mkdir(merged)
    try:
        if not mounted('-t', 'ramfs', 'none', below):
            pytest.skip('mounting a ramfs is not allowed')
        for name in ('lower', 'upper', 'work'):
            os.mkdir(os.path.join(below, name))
        parts = f'lowerdir={below}/lower,upperdir={below}/upper,workdir={below}/work'
        if not mounted('-t', 'overlay', 'none', merged, '-o', parts):
            pytest.skip('mounting an overlayfs is not allowed')
        works_on(merged)
    finally:
        unmount(merged, below)


def test_direct_io_needs_more_than_4_kib(directory):
    """A device of 8 KiB sectors."""
    if not shutil.which('mkfs.xfs') or not shutil.which('losetup'):
        pytest.skip('needs mkfs.xfs and losetup')
    image, disk = os.path.join(directory, 'image'), os.path.join(directory, 'disk')
    os.mkdir(disk)
    with open(image, 'wb') as f:
        f.truncate(400 << 20)
    made = subprocess.run(
        ['losetup', '--sector-size', '8192', '--find', '--show', image], capture_output=True, text=True, check=False
    )
    if made.returncode:
        pytest.skip('no loop device has such sectors')
    device = made.stdout.strip()
    try:
        if subprocess.run(
            ['mkfs.xfs', '-q', '-b', 'size=8192', '-s', 'size=8192', device], capture_output=True, check=False
        ).returncode or not mounted(device, disk):
            pytest.skip('xfs cannot have such blocks here')
        works_on(disk)
    finally:
        unmount(disk)
        subprocess.run(['losetup', '--detach', device], check=False)
