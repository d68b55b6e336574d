"""What an engine does with the image's root folder: namespaces, mounts, its user, variables and command. It starts no engine."""

import json
import os
import pathlib
import re
import secrets
import shlex
import subprocess

from lib import PATIENCE_S, image, until
from lib.bare import child, need, run
from lib.runner import skip

STEPS = dict(image.stages()['chronik'])
ENV = {
    'PATH': '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    **dict(word.split('=') for word in STEPS['ENV'].split()),
}
HOSTS = '127.0.0.1 localhost\n127.0.0.2 kafka kafka0 kafka1 broker\n'


def image_root():
    """Ends the script as skipped where no container can be made."""
    need(unshare='util-linux')
    if subprocess.run(['unshare', '--mount', '--pid', '--fork', 'true'], capture_output=True, check=False).returncode:
        skip('no namespaces can be made here')
    return image.root(store=False)


class Container:
    """A new container, in the caller's network. volumes: a folder for each path. files: a text for each path.

    As with an engine, /data is an anonymous volume by default, and the image fills an empty one. A script sets `image` once."""

    image, defaults = None, {}

    def __init__(
        self, d, volumes, *command, entrypoint=None, files=(), user=STEPS['USER'], read_only=False, **variables
    ):
        own = pathlib.Path(d, secrets.token_hex(32))
        self.root, self.output, self.env = f'{own}/root', own / 'log', {**ENV, **self.defaults, **variables}
        self.volumes = {'/data': f'{own}/_data', **volumes}
        own.mkdir()
        run('cp', '-a', self.image, self.root)
        script = f'mount --bind {self.root} {self.root}; cd {self.root}; mkdir -p proc dev; mount -t proc proc proc; touch dev/null; mount --bind /dev/null dev/null'
        for path, folder in self.volumes.items():
            os.makedirs(folder, exist_ok=True)
            if os.path.isdir(self.image + path) and not os.listdir(folder):
                run('cp', '-a', f'{self.image}{path}/.', folder)
            os.makedirs(self.root + path, exist_ok=True)
            script += (
                f'; mount --bind {"-o ro" * (read_only and path != "/data")} {shlex.join([folder, self.root + path])}'
            )
        for path, text in {'/etc/hosts': HOSTS, **dict(files)}.items():
            top = next((top for top in self.volumes if path.startswith(f'{top}/')), None)
            file = pathlib.Path(self.volumes[top] + path[len(top) :] if top else self.root + path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755)
        self.inside = image.chroot(self.root, user)
        argv = (
            (*entrypoint, *command)
            if entrypoint
            else (*json.loads(STEPS['ENTRYPOINT']), *(command or json.loads(STEPS['CMD'])))
        )
        self.argv = [
            'unshare',
            '--mount',
            '--pid',
            '--fork',
            '--kill-child',
            'sh',
            '-ec',
            f'{script}; exec "$@"',
            'sh',
            *self.inside,
            *argv,
        ]
        self.start()

    def start(self):
        with open(self.output, 'w') as log:
            self.process = subprocess.Popen(self.argv, env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __enter__(self):
        try:
            until(lambda: self.process.poll() is not None or 'ready kafka=' in self.log(), self.log)
            assert self.process.poll() is None, self.log()
        except BaseException:
            self.__exit__()
            raise
        self.address = re.search(r'ready kafka=(\S+)', self.log())[1]
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            run('kill', '-KILL', child(self.process))
        self.process.wait()

    def log(self):
        return self.output.read_text()

    def ended(self, code):
        try:
            assert self.process.wait(PATIENCE_S) == code, self.log()
        finally:
            self.__exit__()
        return self.log()

    def stop(self):
        """As `docker stop`. The signal must reach chronikd."""
        run('kill', child(self.process))
        self.ended(0)

    def execute(self, command, given=''):
        """As `docker exec`. A text is for the shell."""
        words = ('/bin/sh', '-c', command) if isinstance(command, str) else command
        return subprocess.run(
            ('nsenter', '--target', child(self.process), '--mount', '--pid', *self.inside, *words),
            env=self.env,
            input=given,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )

    def output_of(self, command, given=''):
        done = self.execute(command, given)
        assert done.returncode == 0, f'{command}: {done.returncode} {done.stdout} {done.stderr}'
        return done.stdout

    def data_dir(self):
        """As a command in the container finds it."""
        return re.search(r'(?m)^data\.dir\t(.*)\t', self.output_of('chronikd config'))[1]
