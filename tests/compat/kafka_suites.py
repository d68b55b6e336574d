"""Fetches the jars of Apache Kafka's tests, compiles the adapter, and runs a suite against chronikd."""

import dataclasses
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib.bare import installed
from lib.programs import CHRONIKD

HERE = Path(__file__).resolve().parent
PROGRAMS = 'java', 'javac', 'mvn', 'unshare', 'ip'
KAFKAS_JAR = re.compile(r'kafka|connect-|scala')  # each worker loads its own copy of these
COPY = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies'
LINTERS = '-Xlint:all,-classfile,-path', '-Werror'  # the two exceptions are about Kafka's jars
JVM = '-Xmx900m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:ReservedCodeCacheSize=200m', '-XX:-UsePerfData'


@dataclasses.dataclass(frozen=True)
class Suite:
    name: str
    version: str
    artifact: str


SUITES = {
    suite.name: suite
    for suite in (
        Suite('clients', '4.3.1', 'kafka-clients-integration-tests'),
        Suite('core', '4.4.0', 'kafka_2.13'),
        Suite('tools', '4.4.0', 'kafka-tools'),
    )
}


def jars(version: str) -> Path:
    pom = HERE / 'pom.xml'
    name = f'kafka-tests-{version}-{hashlib.sha256(pom.read_bytes()).hexdigest()[:12]}'
    return Path(
        installed(name, lambda to: ('mvn', '-B', '-q', '-f', str(pom), f'-P{version}', COPY, f'-DoutputDirectory={to}'))
    )


def compile_adapter(version: str, classes: Path) -> None:
    shutil.copytree(HERE / 'src', classes)
    javac = ['javac', '-J-XX:TieredStopAtLevel=1', '-proc:none', *LINTERS, '-cp', f'{jars(version)}/*', '-d', classes]
    subprocess.run([*javac, *classes.rglob('*.java')], check=True)


def isolated(command: list[str]) -> list[str]:
    """Some tests dial made-up addresses, so their network has only loopback. Process ids of their own end all nodes
    with the JVM."""
    user = [] if os.getuid() == 0 else ['--map-root-user']
    spaces = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc']
    return ['unshare', *user, *spaces, 'sh', '-c', 'ip link set lo up && "$@"', 'sh', *command]


def run(suite: Suite, pattern: str, out: Path, jobs: int, limit_s: int, again: bool) -> Path:
    """Returns the table of results."""
    folder = jars(suite.version)
    own = [str(jar) for jar in sorted(folder.glob('*.jar')) if KAFKAS_JAR.match(jar.name)]
    shared = [str(jar) for jar in sorted(folder.glob('*.jar')) if not KAFKAS_JAR.match(jar.name)]

    with tempfile.TemporaryDirectory(prefix='chronik-compat.') as scratch:
        classes, temporary = Path(scratch, 'classes'), Path(scratch, 'tmp')
        compile_adapter(suite.version, classes)
        temporary.mkdir()

        properties = {
            'java.io.tmpdir': temporary,
            'java.util.concurrent.ForkJoinPool.common.parallelism': 1,
            'log4j2.configurationFile': classes / 'log4j2.properties',
            'jobs': jobs,
            'limit': limit_s,
            'again': again,
        }
        java = ['java', *JVM, f'-javaagent:{next(folder.glob("byte-buddy-agent-*.jar"))}']
        java += [f'-D{name}={value}' for name, value in properties.items()]
        java += ['-cp', ':'.join([str(classes), *shared]), 'kafkatests.Runner', suite.name]
        java += [f'{folder}/{suite.artifact}-{suite.version}-test.jar', ':'.join([str(classes), *own])]
        subprocess.run(isolated([*java, str(out), pattern]), env={**os.environ, 'CHRONIKD': CHRONIKD}, check=True)

    return out / f'{suite.name}.tsv'
