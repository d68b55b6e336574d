"""A short trial of a packaged chronikd."""

import re
import shutil
import subprocess

from lib import clean_env
from lib.bare import run
from lib.security import certificate

CODECS = ('gzip', 'lz4', 'snappy', 'zstd')


def serves(folder, *command):
    """Whether records in each codec go in over TLS 1.3, outlive a kill, and are found by a consumer and by SQL. The command runs in `folder`."""
    certificate(folder)
    options = '--data-dir=trial --bind=127.0.0.1 --kafka-port=0 --http-port=0 --tls-cert=cert.pem --tls-key=key.pem --ssl-enabled-protocols=TLSv1.3'
    for producing in True, False:
        with subprocess.Popen(
            (*command, 'start', *options.split()), cwd=folder, env=clean_env(), stdout=subprocess.PIPE, text=True
        ) as broker:
            try:
                kafka, http = re.findall(r':(\d+)', broker.stdout.readline())
                kcat = f'kcat -b 127.0.0.1:{kafka} -m 60 -t t -X security.protocol=ssl -X ssl.ca.location={folder}/cert.pem'
                for codec in CODECS if producing else ():
                    run('sh', '-c', f'echo {codec * 99} | {kcat} -P -z {codec}')
                read = run(*kcat.split(), '-C', '-e', '-q')
                counted = run(
                    *command,
                    'sql',
                    'SELECT sum(length(_value)) FROM t',
                    '--csv',
                    *options.split()[:2],
                    f'--http-port={http}',
                    cwd=folder,
                )
            finally:
                broker.kill()
    shutil.rmtree(f'{folder}/trial')
    return read.split() == [codec * 99 for codec in CODECS] and counted.split()[-1] == str(99 * len(''.join(CODECS)))
