"""Debian's nginx. Its package is unpacked into the tests' cache and not installed, so no service starts."""

import contextlib
import os
import shutil
import socket
import subprocess

from . import bare
from .relay import reserve
from .waiting import until

UNPACK = 'mkdir "$0" && cd "$0" && { apt-get download nginx || { apt-get update && apt-get download nginx; }; } && dpkg-deb -x nginx_*.deb .'
CONFIG = """daemon off; master_process off; pid nginx.pid; error_log stderr;
events {{ worker_connections {connections}; }}
http {{
    access_log off; keepalive_requests 1000000; keepalive_timeout 600s;
    client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    {http}
    server {{ listen {address} backlog=4096; {server} }}
}}"""


def program():
    return shutil.which('nginx') or bare.installed('nginx', lambda to: ('sh', '-c', UNPACK, to)) + '/usr/sbin/nginx'


@contextlib.contextmanager
def serving(folder, server, http='', connections=512):
    """Runs one process with these directives in its blocks `server` and `http`. Gives its address and the process."""
    os.makedirs(folder)
    with reserve() as held:
        at = held.getsockname()
        with open(f'{folder}/nginx.conf', 'w') as f:
            f.write(CONFIG.format(address=f'127.0.0.1:{at[1]}', server=server, http=http, connections=connections))
        with subprocess.Popen(
            [program(), '-p', folder, '-e', 'stderr', '-c', 'nginx.conf'], stdin=subprocess.DEVNULL
        ) as process:
            try:
                until(lambda: socket.create_connection(('127.0.0.1', at[1])).close() is None, 'nginx does not listen')
                yield f'127.0.0.1:{at[1]}', process
            finally:
                process.kill()
