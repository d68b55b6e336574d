"""Builds the Dockerfile with buildah, which needs no engine. Its base image is made from Debian's packages, so no registry is asked."""

import ctypes
import glob
import os

from lib.bare import ROOT, need, run, system
from lib.image import copy_objects
from lib.runner import skip

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def unshare_mounts(network=False):
    """Gives this process a mount namespace of its own; with `network` also a network without interfaces."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | (CLONE_NEWNET if network else 0)):
        skip('no namespaces can be made here')
    run('mount', '--make-rprivate', '/')


class Builder:
    """Keeps its images in `folder`. The caller has a mount namespace of its own."""

    def __init__(self, folder):
        need(buildah='buildah', mmdebstrap='mmdebstrap')
        self.folder = folder
        if os.path.exists(f'{folder}/build'):
            return
        base = self('from', 'scratch')
        self('add', base, system('apt'), '/')
        # Make keeps the objects only if the flags are the same.
        self('config', '--env', f'WERROR={"1" if "-Werror" in run("cat", f"{ROOT}/build/release/flags") else ""}', base)
        self('commit', '--rm', base, 'docker.io/library/debian:bookworm-slim')
        copy_objects(f'{folder}/build')
        for cross in glob.glob(f'{ROOT}/build/linux-*'):
            run('cp', '-a', cross, f'{folder}/build')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self('rm', '--all')
        run('sh', '-c', '! mountpoint "$0" || umount -R "$0"', f'{self.folder}/images/overlay')

    def __call__(self, *argv):
        return run(
            'buildah',
            '--root',
            f'{self.folder}/images',
            '--runroot',
            f'{self.folder}/run',
            '--storage-driver',
            'overlay',
            *argv,
        ).strip()

    def build(self, name, *options):
        """Returns the image's root folder."""
        self(
            'bud',
            '--pull-never',
            '--layers',
            '--format',
            'docker',
            '--isolation',
            'chroot',
            '--network',
            'host',
            '-v',
            f'{self.folder}/build:/src/build',
            '--ignorefile',
            f'{ROOT}/tools/package/Dockerfile.dockerignore',
            '-t',
            name,
            '-f',
            f'{ROOT}/tools/package/Dockerfile',
            *options,
            ROOT,
        )
        return self('mount', self('from', '--pull-never', name).split()[-1])

    def save(self, name):
        """A file for `docker load`."""
        path = f'{self.folder}/{name.replace(":", "-")}.tar'
        if os.path.exists(path):
            os.remove(path)
        self('push', name, f'docker-archive:{path}:{name}')
        return path
