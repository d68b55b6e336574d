"""A shared directory whose server has other mounts or pids than a program, or whose disk is full."""

import os
import shutil
import subprocess

import pytest
from shared_directory import program, refusal, shared, values

from lib import BUILD
from lib.bare import need, run
from lib.embedded import chronik

pytestmark = pytest.mark.isolated()
OWN_PIDS = '--pid', '--kill-child', '--mount-proc'


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)
    os.mkdir('out')


def first_opener(*flags):
    prefix = 'unshare', '--mount', *flags, 'sh', '-c', 'mount -t tmpfs none out && exec "$@"', '-'
    return program("node.produce('t', b'a'); print('open')", prefix=prefix)


def test_a_backup_is_where_its_caller_sees_the_path():
    os.symlink(os.path.abspath('out'), 'link')
    with first_opener() as first:
        assert first.stdout.readline() == 'open\n'
        with shared() as node:
            node.backup('link/backup/')
            assert refusal(node.backup, 'out/backup').name == 'EEXIST'
            first.communicate()

    with chronik.Node('out/backup') as copy:
        assert values(copy, 't') == [b'a']


def test_a_server_in_a_container():
    os.mkdir('out/older')
    with first_opener(*OWN_PIDS) as first:
        assert first.stdout.readline() == 'open\n'
        assert 'of another pid namespace' in str(refusal(chronik.Node, 'data'))

        with shared() as node:
            assert 'other mounts' in str(refusal(node.backup, 'out/backup'))
            assert refusal(node.backup, 'out/older').name == 'EEXIST'
            node.backup('common')
        first.communicate()
    assert os.path.exists('common/identity')


def test_a_full_xfs_opens():
    def shell(line):
        return subprocess.run(line, shell=True, capture_output=True, check=False).returncode

    need(**{'mkfs.xfs': 'xfsprogs'})
    if shell('truncate -s 310M image && mkfs.xfs -q image && mount -o loop image out'):
        pytest.skip('needs a loop device, and a kernel with XFS')

    try:
        with shared('out/data') as node:
            node.produce('t', b'a')
        shell(f'fallocate -l {shutil.disk_usage("out").free - 1000000} out/other')

        for _ in range(3):
            assert shell('cat /dev/zero >>out/log; sync -f out; cat /dev/zero >>out/log')
            with shared('out/data') as node:
                assert values(node, 't') == [b'a']
            run(f'{BUILD}/bin/chronik-ctl', '-d', 'out/data', 'topic', 'list')
    finally:
        shell('umount -l out')
