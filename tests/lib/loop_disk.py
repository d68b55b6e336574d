"""A file system of its own on a loop device. It needs root."""

import contextlib
import os
import tempfile

from lib import bare

MAKERS = {
    'ext4': ('mkfs.ext4', '-q', '-b', '4096', '-E', 'nodiscard,lazy_itable_init=0,lazy_journal_init=0'),
    'ext4-no-journal': ('mkfs.ext4', '-q', '-b', '4096', '-E', 'nodiscard,lazy_itable_init=0', '-O', '^has_journal'),
    'xfs': ('mkfs.xfs', '-q', '-K'),
}


@contextlib.contextmanager
def mounted(kind, parent, size_mb):
    """The image is written once, so that the file system below it records nothing later."""
    bare.need(**{'mkfs.ext4': 'e2fsprogs', 'mkfs.xfs': 'xfsprogs', 'losetup': 'mount'})
    with tempfile.TemporaryDirectory(prefix='chronik-disk-', dir=parent) as folder, contextlib.ExitStack() as stack:
        image, top = f'{folder}/image', f'{folder}/top'
        bare.run('dd', 'if=/dev/zero', f'of={image}', 'bs=1M', f'count={size_mb}', 'conv=fsync', 'oflag=direct')
        device = bare.run('losetup', '--find', '--show', '--direct-io=on', '--sector-size=4096', image).strip()
        stack.callback(bare.run, 'losetup', '--detach', device)

        bare.run(*MAKERS[kind], device)
        os.mkdir(top)
        bare.run('mount', device, top)
        stack.callback(bare.run, 'umount', '--lazy', top)
        yield top
