"""Runs log shippers. rsyslog is unpacked into the tests' cache, and not installed, so no service starts."""

import contextlib
import glob
import os
import subprocess

from lib import bare

DEBS = 'rsyslog rsyslog-elasticsearch libestr0 libfastjson4 liblognorm5'
UNPACK = f'mkdir "$0" && cd "$0" && {{ apt-get download {DEBS} || {{ apt-get update && apt-get download {DEBS}; }}; }} && for deb in *.deb; do dpkg -x "$deb" . || exit; done'


@contextlib.contextmanager
def running(argv, **more):
    with subprocess.Popen(argv, text=True, **more) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def rsyslog(folder):
    """It reads FOLDER/conf, and writes its messages to FOLDER/log."""
    root = bare.installed('rsyslog', lambda to: ('sh', '-c', UNPACK, to))
    [modules] = glob.glob(f'{root}/usr/lib/*/rsyslog')
    argv = [f'{root}/usr/sbin/rsyslogd', '-n', '-f', folder / 'conf', '-i', folder / 'pid', '-M', modules]
    with (
        open(folder / 'log', 'w') as log,
        running(
            argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={'LD_LIBRARY_PATH': os.path.dirname(modules)}
        ),
    ):
        yield
