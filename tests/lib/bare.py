"""Small Debian systems in directories of their own, for tests of packages."""

import contextlib
import fcntl
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time

from . import runner
from .programs import CACHE, ROOT

ENV = {
    'HOME': '/root',
    'PATH': '/usr/sbin:/usr/bin:/sbin:/bin',
    'TERM': 'dumb',
    'LC_ALL': 'C.UTF-8',
    'DEBIAN_FRONTEND': 'noninteractive',
}
# What the packages depend on, and what it takes to compile a program and to talk to the broker.
PACKAGES = (
    'systemd',
    'procps',
    'adduser',
    'kcat',
    'librdkafka1',
    'libevent-dev',
    'liblz4-dev',
    'libmbedtls-dev',
    'libsnappy-dev',
    'libzstd-dev',
    'zlib1g-dev',
    'ca-certificates',
    'libcurl4',
    'libxml2',
    'gcc',
    'g++',
    'libc6-dev',
    'pkg-config',
)
passed, failures, skips = 0, [], []


def check(ok, text):
    global passed
    print('ok:' if ok else 'FAIL:', text, flush=True)
    if ok:
        passed += 1
    else:
        failures.append(text)


def skip(text):
    print('skip:', text, flush=True)
    skips.append(text)


def end():
    print(f'{passed} passed, {len(failures)} failed' + (f', {len(skips)} skipped' if skips else ''))
    sys.exit(bool(failures))


def readme_program(path, data='/tmp/chronik-readme'):
    """Writes the README's C program there; it keeps its records in `data`."""
    with open(f'{ROOT}/README.md') as readme, open(path, 'w') as program:
        program.write(re.search(r'```c\n(.*?)```', readme.read(), re.DOTALL)[1].replace('/tmp/chronik-readme', data))


def need(**packages):
    """Programs, and the packages that have them; _ stands for - in a name. Without one of them the test is skipped."""
    if os.geteuid() != 0:
        runner.skip('only root can make a system')
    wanted = {program.replace('_', '-'): package for program, package in packages.items()}
    missing = [package for program, package in wanted.items() if not shutil.which(program)]
    install = ('apt-get', 'install', '-y', '-q', '--no-install-recommends', *missing)
    cause = ''
    if missing and shutil.which('apt-get') and subprocess.run(install, capture_output=True, check=False).returncode:
        subprocess.run(('apt-get', 'update', '-q'), capture_output=True, check=False)
        cause = ' '.join(subprocess.run(install, capture_output=True, text=True, check=False).stderr.split())

    for program in wanted:
        if not shutil.which(program):
            runner.skip(f'{program} is missing, and could not be installed. {cause[-300:]}'.strip())


def run(*argv, **more):
    """Its output and errors; a failure ends the test."""
    r = subprocess.run(
        argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **more
    )
    if r.returncode:
        raise RuntimeError(f'`{" ".join(argv)}`: exit code {r.returncode}\n{r.stdout[-6000:]}')
    return r.stdout


def wait(condition, seconds=60):
    """What condition() says, as soon as that is true."""
    deadline = time.monotonic() + seconds * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise RuntimeError(f'still not so after {seconds} s: {condition.__doc__ or condition}')
        time.sleep(0.05)
    return found


def child(process):
    """The pid of its only child, or None."""
    with open(f'/proc/{process.pid}/task/{process.pid}/children') as f:
        return f.read().strip() or None


def installed(name, command):
    """The folder of that name in the cache. command(folder) is the command that fills it, once. If that fails, the test is skipped."""
    folder = f'{CACHE}/{name}'
    os.makedirs(CACHE, exist_ok=True)
    with open(f'{folder}.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(folder):
            shutil.rmtree(f'{folder}.new', ignore_errors=True)
            try:
                run(*command(f'{folder}.new'))
            except (OSError, RuntimeError) as e:
                runner.skip(f'{e}\n{name} could not be installed')
            os.rename(f'{folder}.new', folder)
    return folder


def pypi(*packages):
    """A folder for PYTHONPATH."""
    return installed(
        '-'.join((*packages, sys.implementation.cache_tag)), lambda to: ('pip3', 'install', '--target', to, *packages)
    )


def conda(program, package=None):
    package = package or program
    return (
        installed(
            package,
            lambda to: ('micromamba', 'create', '-y', '-p', to, '--override-channels', '-c', 'conda-forge', package),
        )
        + f'/bin/{program}'
    )


def jars(pom):
    """The class path of a pom's dependencies."""
    name = 'jars-' + hashlib.sha256(run('cat', pom).encode()).hexdigest()[:12]
    return (
        installed(
            name, lambda to: ('mvn', '-B', '-q', '-f', pom, 'dependency:copy-dependencies', f'-DoutputDirectory={to}')
        )
        + '/*'
    )


def codename():
    with open('/etc/os-release') as f:
        return re.search(r'(?m)^VERSION_CODENAME="?(\w+)', f.read())[1]


def mirror():
    """The address of a mirror of Debian, or an empty text."""
    targets = 'apt-get', 'indextargets', '--format', '$(REPO_URI)', f'Release: {codename()}'
    return os.environ.get('CHRONIK_MIRROR') or run(*targets).split('\n')[0]


def system(*packages):
    """The tar file of a system with these packages, of the release that runs here. Made once, and kept for later runs.
    Where it cannot be made, the test is skipped."""
    release = codename()
    name = hashlib.sha256(' '.join(packages).encode()).hexdigest()[:12]
    path = f'{CACHE}/systems/{release}-{name}.tar'
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(f'{path}.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(path):
            try:
                run(
                    'mmdebstrap',
                    '--variant=essential',
                    f'--include={",".join(packages)}',
                    release,
                    f'{path}.new.tar',
                    *filter(None, [mirror()]),
                )
            except RuntimeError as e:
                print(e)
                runner.skip('mmdebstrap could not make a system; it needs a mirror of Debian')
            os.rename(f'{path}.new.tar', path)
    return path


class System:
    """A system in a directory, of which no process runs: commands run there, in this machine's network."""

    def __init__(self, root):
        self.root = root

    def argv(self, user):
        return ('chroot', f'--userspec={user}:', self.root)

    def __call__(self, command, user='root'):
        """The output of a command of the shell there."""
        return run(*self.argv(user), 'sh', '-ec', command, env=ENV)

    def stop(self):
        pass

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()


class CannotBoot(RuntimeError):
    pass


class Machine(System):
    """A system that has booted, with systemd and a network of its own, in which nothing but itself is."""

    def __init__(self, root):
        super().__init__(root)
        self.said = open(f'{root}.log', 'w+')
        self.lock = open(
            f'{CACHE}/systems/booted', 'w'
        )  # systemd-nspawn gives all that start here the same control group
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        self.nspawn = subprocess.Popen(
            (
                'systemd-nspawn',
                '--quiet',
                '--register=no',
                '--keep-unit',
                '--private-network',
                '--link-journal=no',
                '--console=pipe',
                '--resolv-conf=off',
                '--timezone=off',
                '-D',
                root,
                '--boot',
            ),
            stdin=subprocess.DEVNULL,
            stdout=self.said,
            stderr=self.said,
        )
        try:
            self.pid = wait(self.init)
            wait(self.booted)
        except RuntimeError as e:
            self.said.seek(0)
            said = self.said.read()[-3000:]
            self.stop()
            raise CannotBoot(f'{e}: {said}') from None
        except BaseException:
            self.stop()
            raise

    def init(self):
        """it has a first process"""
        if self.nspawn.poll() is not None:
            raise RuntimeError('systemd-nspawn has ended')
        for pid in (child(self.nspawn) or '').split():
            with contextlib.suppress(
                FileNotFoundError, ProcessLookupError
            ):  # a first child prepares the system, and ends
                if os.path.basename(os.readlink(f'/proc/{pid}/exe')) == 'systemd':
                    return pid
        return None

    def booted(self):
        """it has booted"""
        return self('systemctl is-system-running || true').strip() in ('running', 'degraded')

    def argv(self, user):
        inside = ('nsenter', '--target', self.pid, '--mount', '--uts', '--ipc', '--net', '--pid', '--root', '--wd')
        return (*inside, 'runuser', '-u', user, '--') if user != 'root' else inside

    def stop(self):
        if self.nspawn.poll() is None:
            self.nspawn.send_signal(signal.SIGTERM)  # which it takes for a shutdown
            try:
                self.nspawn.wait(60)
            except subprocess.TimeoutExpired:
                self.nspawn.kill()
                self.nspawn.wait()
        self.said.close()
        self.lock.close()
