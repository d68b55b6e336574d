"""Debian's Caddy. Its package is unpacked into the tests' cache and not installed, so no service starts."""

import contextlib
import os
import shutil
import socket
import subprocess
from pathlib import Path

from . import bare, nginx
from .programs import clean_env
from .relay import reserve
from .waiting import until

UNPACK = nginx.UNPACK.replace('nginx', 'caddy')
CONFIG = '{\nadmin off\nauto_https off\n}\n:%d {\nbind 127.0.0.1\n%s\n}\n'


def program():
    return shutil.which('caddy') or bare.installed('caddy', lambda to: ('sh', '-c', UNPACK, to)) + '/usr/bin/caddy'


@contextlib.contextmanager
def serving(folder, site):
    """Runs one site with these directives. Gives its address and the process."""
    os.makedirs(folder)
    with reserve() as held:
        at = held.getsockname()
        Path(folder, 'Caddyfile').write_text(CONFIG % (at[1], site))
        env = clean_env(XDG_CONFIG_HOME=folder, XDG_DATA_HOME=folder)
        with subprocess.Popen([program(), 'run'], cwd=folder, env=env, stdin=subprocess.DEVNULL) as process:
            try:
                until(lambda: socket.create_connection(at).close() is None, 'Caddy does not listen')
                yield f'127.0.0.1:{at[1]}', process
            finally:
                process.kill()
