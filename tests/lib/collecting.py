"""The OpenTelemetry Collector's receiver (collector/, built with Go)."""

import contextlib
import glob
import json
import os
import shutil
import subprocess
import zlib

from . import CACHE, ROOT
from .secured import until

SOURCE = f'{ROOT}/tests/lib/collector'
COLLECTOR = f'{CACHE}/collector-%08x' % zlib.crc32(
    b''.join(open(path, 'rb').read() for path in sorted(glob.glob(f'{SOURCE}/*')))
)


def build_collector():
    """Why it cannot be had, or None."""
    go = shutil.which('go') or shutil.which('/usr/local/go/bin/go')
    if os.path.exists(COLLECTOR):
        return None
    if not go:
        return 'go is missing'
    new = f'{COLLECTOR}.{os.getpid()}'
    r = subprocess.run(
        [go, 'build', '-buildvcs=false', '-o', new, '.'], cwd=SOURCE, capture_output=True, text=True, check=False
    )
    return f'the collector cannot be built: {r.stderr[-300:]!r}' if r.returncode else os.rename(new, COLLECTOR)


def flat(owner):
    return {a['key']: next(iter(a['value'].values())) for a in owner['attributes']}


def collected(d):
    with open(f'{d}/collected', 'rb') as f:
        return [json.loads(line) for line in f if line.endswith(b'\n')]


@contextlib.contextmanager
def collector(d):
    """Its URL, and a function that gives the spans so far, each with its attributes and those of its resource."""

    def spans():
        return [
            {**span, **flat(span), **flat(r['resource'])}
            for line in collected(d)
            for r in line.get('resourceSpans', ())
            for scope in r['scopeSpans']
            for span in scope['spans']
        ]

    with open(f'{d}/collected', 'w') as out, subprocess.Popen([COLLECTOR], stdin=subprocess.PIPE, stdout=out):
        yield 'http://' + until(lambda: [line['endpoint'] for line in collected(d) if 'endpoint' in line])[0], spans
