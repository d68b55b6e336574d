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
def attached(image, top, kind=None):
    """Mounts the image at `top`. With a kind, it makes the file system first."""
    bare.need(**{'mkfs.ext4': 'e2fsprogs', 'losetup': 'mount'})
    with contextlib.ExitStack() as stack:
        device = bare.run('losetup', '--find', '--show', '--direct-io=on', '--sector-size=4096', image).strip()
        stack.callback(bare.run, 'losetup', '--detach', device)

        if kind:
            bare.run(*MAKERS[kind], device)
        os.makedirs(top, exist_ok=True)
        bare.run('mount', device, top)
        stack.callback(bare.run, 'umount', '--lazy', top)
        yield top


@contextlib.contextmanager
def mounted(kind, parent, size_mb):
    """The image is written once, so that the file system below it records nothing later."""
    bare.need(**{'mkfs.xfs': 'xfsprogs'})
    with tempfile.TemporaryDirectory(prefix='chronik-disk-', dir=parent) as folder:
        image = f'{folder}/image'
        bare.run('dd', 'if=/dev/zero', f'of={image}', 'bs=1M', f'count={size_mb}', 'conv=fsync', 'oflag=direct')
        with attached(image, f'{folder}/top', kind) as top:
            yield top
