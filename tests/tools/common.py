"""What the tests here share: the jars, a broker of either kind, processes that end with the test, checks that are counted."""
import contextlib, fcntl, os, re, shutil, signal, subprocess, sys, tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.dirname(HERE))
from lib.runner import skip
from lib.waiting import SLOWNESS
from lib import CACHE, RUN_KAFKA, Daemon, secured


def jars(what='tools'):
    """The class path of what pom.xml names, or WHAT.xml, fetched once. Ends the program with 77 where that cannot be had."""
    pom = os.path.join(HERE, 'pom.xml' if what == 'tools' else what + '.xml')
    version = re.search(r'<kafka.version>(.*)</kafka.version>', open(pom).read())[1]
    folder = os.path.join(CACHE, f'kafka-{what}-{version}')
    stamp = os.path.join(folder, '.complete')
    os.makedirs(CACHE, exist_ok=True)
    with open(os.path.join(CACHE, 'kafka-tools.lock'), 'w') as lock:  # tests run at the same time
        fcntl.flock(lock, fcntl.LOCK_EX)
        fetch(pom, folder, stamp)
    return os.path.join(folder, '*')


def fetch(pom, folder, stamp):
    if not os.path.exists(stamp) or open(stamp).read() != open(pom).read():
        if not shutil.which('javac') or not shutil.which('mvn'):
            skip('Java or Maven is missing')
        shutil.rmtree(folder, ignore_errors=True)
        if subprocess.run(['mvn', '-q', '-B', '-f', pom, 'dependency:copy-dependencies', f'-DoutputDirectory={folder}', '-DincludeScope=runtime'],
                          stdout=subprocess.DEVNULL).returncode:
            skip('the jars of Apache Kafka cannot be had')
        with open(stamp, 'w') as f: f.write(open(pom).read())


def kind():
    """--broker chronikd|kafka"""
    return sys.argv[sys.argv.index('--broker') + 1] if '--broker' in sys.argv else 'chronikd'


ADDED = '--added-user' in sys.argv  # the application logs in as a user who was added at run time


def login(user):
    """A Java client's properties for that."""
    jaas = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="secret";'
    return {'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.jaas.config': jaas} if ADDED else {}


def check_rights(check, broker):
    """The application has lacked no right, and yet is no administrator."""
    if not ADDED: return
    refusals = [line for line in broker.logged().splitlines() if '"event":"refused"' in line]
    check('nothing is refused', not refusals, refusals)
    check('the user administers nothing', secured.ask(broker, 'DELETE /admin/users/app', secured.basic('app')).status == 403)


def java(path):
    """Starts Java with this class path: for programs that run for seconds."""
    return ['java', '-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-cp', path]


def compiled(program, into):
    """The class path with the program, compiled."""
    path = jars()
    subprocess.run(['javac', '-nowarn', '-cp', path, '-d', into, os.path.join(HERE, program + '.java')], check=True)
    return path + ':' + into


def flags(options):
    """The flags of chronikd for these NAME=VALUE."""
    return [f'--{name.replace(".", "-")}={value}' for name, value in (x.split('=', 1) for x in options)]


@contextlib.contextmanager
def broker(kind, options=()):
    """A Daemon that is Apache Kafka or chronikd. options: NAME=VALUE. Its `data` is a folder for the test's files, too."""
    if kind == 'kafka' and subprocess.run([RUN_KAFKA, '--fetch-only'], stdout=subprocess.DEVNULL).returncode:
        skip('the jars of Apache Kafka cannot be had')
    with tempfile.TemporaryDirectory(prefix='chronik-tools.') as folder:
        data = os.path.realpath(folder)
        options = [*options, *['sasl.users=alice:secret', 'audit.log=log'] * ADDED]
        with Daemon.apache_kafka(f'{data}/broker', *options, port='kept') if kind == 'kafka' else Daemon(f'{data}/broker', *flags(options), port='kept') as made:
            made.data = data
            if ADDED: assert secured.ask(made, 'POST /admin/users', secured.basic('alice'), {'user': 'app', 'password': 'secret'}).status == 201
            yield made


@contextlib.contextmanager
def running(argv, **more):
    """A process that is killed at the end, where it still runs."""
    process = subprocess.Popen(argv, **more)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def logged(argv, **more):
    """As running(). If the test fails, the process's last warnings and errors are printed."""
    with tempfile.NamedTemporaryFile(prefix='chronik-log.') as log, running(argv, stdout=log, stderr=log, **more) as process:
        try:
            yield process
        except BaseException:
            with open(log.name, errors='replace') as f:
                print(*[line.rstrip()[:500] for line in f if re.search('WARN|ERROR|FATAL|Exception', line)][-30:], sep='\n')
            raise


def limit(seconds):
    """The whole test may take so long, times CNK_TEST_SLOWNESS."""
    seconds = int(seconds * SLOWNESS)

    def late(*_):
        sys.exit(f'FAIL: not done after {seconds} s')
    signal.signal(signal.SIGALRM, late)
    signal.alarm(seconds)


class Checks:
    passed = failed = 0

    def __call__(self, name, holds, found=''):
        self.passed, self.failed = self.passed + bool(holds), self.failed + (not holds)
        print(f'ok {name}' if holds else f'FAIL {name}: {found}')

    def report(self):
        print(f'{self.passed} passed, {self.failed} failed')
        sys.exit(self.failed > 0)
