"""Runs a container as an engine does: process 1 of its namespaces, in the image's read-only root folder. No resource limit or seccomp profile applies."""

import contextlib
import os
import shlex
import shutil
import subprocess
import tempfile
import typing


class Image(typing.NamedTuple):
    """The defaults are those of tools/package/Dockerfile."""

    root: str
    entrypoint: tuple = ('/usr/bin/chronikd',)
    cmd: tuple = ('start',)
    env: dict = {'CHRONIK_DATA_DIR': '/data', 'CHRONIK_KAFKA_ENVIRONMENT': 'true', 'CHRONIK_BIND_DEFAULT': 'all'}  # noqa: RUF012


class Container:
    def __init__(self, folder, sandbox, image, argv, env, security, mounts):
        """folder: the pod's, with the files for /etc in etc/. mounts: (source, target, read-only)."""
        own = tempfile.mkdtemp(dir=folder)
        user = f'{security.get("runAsUser", 1000)}:{security.get("runAsGroup", 1000)}'
        self.inside = [
            'env',
            '-i',
            *(f'{name}={value}' for name, value in env.items()),
            shutil.which('chroot'),
            f'--userspec={user}',
            f'--groups={security.get("fsGroup", "")}',
            f'{own}/root',
        ]
        binds = '\n'.join(
            f'mkdir -p root{to}; mount --bind {"-o ro" * read_only} {source} root{to}'
            for source, to, read_only in mounts
        )
        script = f"""umask 022; mount -t tmpfs container {own}; cd {own}; mkdir root upper work
            mount -t overlay -o lowerdir={image.root},upperdir=upper,workdir=work image root
            mkdir -p root/proc root/dev root/etc; cp {folder}/etc/* root/etc; mount -t proc proc root/proc
            for device in null urandom; do touch root/dev/$device; mount --bind /dev/$device root/dev/$device; done
            {binds}
            mount -o remount,bind,ro root
            exec {shlex.join([*self.inside, *argv])}"""
        with open(f'{folder}/log', 'a') as log:
            self.process = subprocess.Popen(
                [*sandbox.enter, 'unshare', '--mount', '--pid', '--fork', '--kill-child', 'sh', '-ec', script],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def pid(self):
        with open(f'/proc/{self.process.pid}/task/{self.process.pid}/children') as f:
            return int(f.read())

    def signal(self, number):
        with contextlib.suppress(OSError, ValueError):  # it has ended, or has not begun
            os.kill(self.pid(), number)

    def exec(self, *argv):
        return subprocess.run(
            ['nsenter', '--target', str(self.pid()), '--mount', '--net', '--uts', '--pid', *self.inside, *argv],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
