"""A real Elasticsearch 7.17, from Maven's jars, and requests to it or to a broker."""

import contextlib
import glob
import http.client
import json
import os
import shutil
import subprocess
import zipfile

from lib import bare, until

HERE = os.path.dirname(os.path.abspath(__file__))
SETTINGS = """network.host: 127.0.0.1
http.port: 0
transport.port: 0
node.portsfile: true
discovery.type: single-node
cluster.routing.allocation.disk.threshold_enabled: false
"""
JAVA = ['java', '-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData', '-Dfile.encoding=UTF-8']


def class_path():
    return bare.jars(f'{HERE}/elasticsearch/pom.xml')


class Port:
    """A kept connection to a server's address, with a prefix for all paths."""

    def __init__(self, address, prefix='', headers=None):
        self.url, self.prefix = f'http://{address}{prefix}', prefix
        self.headers = {'Content-Type': 'application/json', **(headers or {})}
        self.connection = http.client.HTTPConnection(address, timeout=120)

    def text(self, request, body=None):
        """request: 'GET /path'. A body is sent as JSON unless it is bytes. Returns the status and the answer's bytes."""
        method, path = request.split(' ', 1)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        for last in False, True:
            try:
                self.connection.request(method, self.prefix + path, data, self.headers)
                answer = self.connection.getresponse()
                return answer.status, answer.read()
            except ConnectionError:  # the server has closed a silent connection
                self.connection.close()
                if last:
                    raise

    def ask(self, request, body=None):
        status, text = self.text(request, body)
        return status, json.loads(text)


def unpack(home):
    """The server and its HTTP module. The others would only slow its start."""
    (archive,) = glob.glob(class_path() + '.zip')
    with zipfile.ZipFile(archive) as z:
        for member in z.infolist():
            member.filename = member.filename.partition('/')[2]
            if member.filename.startswith(('lib/', 'modules/transport-netty4/')) and not member.filename.startswith(
                'lib/tools'
            ):
                z.extract(member, home)
    for name in 'bin', 'config', 'plugins', 'logs', 'data', 'tmp':
        os.makedirs(f'{home}/{name}')
        if os.geteuid() == 0:
            shutil.chown(f'{home}/{name}', 'nobody')
    with open(f'{home}/config/elasticsearch.yml', 'w') as f:
        f.write(SETTINGS)
    with open(f'{home}/config/log4j2.properties', 'w') as f:
        f.write(
            'appender.out.type=Console\nappender.out.name=out\nrootLogger.level=error\nrootLogger.appenderRef.out.ref=out\n'
        )


@contextlib.contextmanager
def server(directory):
    """Gives a function that waits for the start, and returns a Port. Elasticsearch refuses to run as root."""
    home = f'{directory}/elasticsearch'
    unpack(home)
    os.chmod(directory, 0o755)
    argv = [
        *JAVA,
        f'-Des.path.home={home}',
        f'-Des.path.conf={home}/config',
        f'-Djava.io.tmpdir={home}/tmp',
        '-Dlog4j2.disable.jmx=true',
        '-Djava.locale.providers=SPI,COMPAT',
        '-Djava.security.manager=allow',
        '-cp',
        f'{home}/lib/*',
        'org.elasticsearch.bootstrap.Elasticsearch',
    ]

    def started():
        until(
            lambda: process.poll() is not None or os.path.exists(f'{home}/logs/http.ports'),
            'Elasticsearch does not start',
            300,
        )
        with open(f'{home}/log') as log:
            assert process.poll() is None, log.read()[-3000:]
        with open(f'{home}/logs/http.ports') as f:
            return Port(f.readline().strip())

    with (
        open(f'{home}/log', 'w') as log,
        subprocess.Popen(
            argv,
            cwd=home,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            env={**os.environ, 'LIBFFI_TMPDIR': f'{home}/tmp'},
            user='nobody' if os.geteuid() == 0 else None,
        ) as process,
    ):
        try:
            yield started
        finally:
            process.kill()
