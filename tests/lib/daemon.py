"""One broker for a test. CNK_TEST_SETUP chooses its kind (setups.py)."""
import os
import resource
import select
import signal
import subprocess
import tempfile
import time

from . import setups
from .programs import CHRONIKD, RUN_KAFKA, clean_env
from .relay import reserve
from .waiting import SLOWNESS, Failed

CRASHES = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGKILL)  # the last for want of memory


class Daemon:
    """chronikd on a directory and on a port that the kernel picks. Use it with `with`, which fails if the broker has crashed.

    kafka: the address for clients. addresses: all that the ready line names. process: the running program.

    port: a given one, or 'kept' for one that stays the broker's from stop() to start().
    descriptors: the limits of open files. before: runs in the new process, before the program.
    command: the start of another broker's command line. It takes --kafka-port, prints a ready line, and gets no set-up."""

    def __init__(self, directory, *options, wait=20, env=None, port=0, descriptors=None, before=None, bind='127.0.0.1', http_port=0,
                 command=None):
        self.held = reserve() if port == 'kept' else None
        port = self.held.getsockname()[1] if self.held else port
        self.setup = setups.Single() if command else setups.of(directory)
        self.command = command or [CHRONIKD, 'start', '--data-dir', directory, '--bind', bind, '--http-port', str(http_port)]
        self.options, self.port, self.wait, self.env = options, port, wait * SLOWNESS, env or clean_env()
        self.before = before or descriptors and (lambda: resource.setrlimit(resource.RLIMIT_NOFILE, descriptors))
        self.log = tempfile.TemporaryFile()
        self.process = None
        self.start()

    @classmethod
    def apache_kafka(cls, directory, *properties, port=0):
        """Apache Kafka in the place of chronikd. properties: NAME=VALUE."""
        env = clean_env(KAFKA_CONFIG='\n'.join(properties)) if properties else None
        return cls(directory, command=[RUN_KAFKA, '--data-dir', directory], env=env, port=port, wait=300)

    def start(self):
        """Returns when the broker serves. After stop() it starts the broker again."""
        former = self.process
        argv = [*self.command, *self.setup.prepare(self)]
        began, self.sent = time.monotonic(), set()
        self.process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=self.log, text=True,
                                        env=self.env, preexec_fn=self.before)
        if former:
            former.stdout.close()
        ready, _, _ = select.select([self.process.stdout], [], [], self.wait)
        self.line = self.process.stdout.readline().strip() if ready else ''
        self.start_seconds = time.monotonic() - began
        try:
            if not self.line.startswith('ready '):
                raise RuntimeError(f'not ready: {self.line!r}\n{self.logged()}')
            self.addresses = self.setup.started(dict(word.split('=', 1) for word in self.line.split()[1:] if '=' in word))
        except BaseException:
            self.kill()
            raise
        self.kafka = self.addresses['kafka']

    def logged(self):
        fd = self.log.fileno()  # its position is chronikd's too
        return os.pread(fd, os.fstat(fd).st_size, 0).decode('utf-8', 'replace')

    def says(self, text):
        """Waits for the text in the log, which another thread writes than the one that answers clients."""
        end = time.monotonic() + 30
        while self.process.poll() is None and text not in self.logged() and time.monotonic() < end:
            time.sleep(0.01)
        return text in self.logged()

    def send(self, sig):
        """Does not wait. An end by this signal is no crash."""
        self.sent.add(sig)
        self.process.send_signal(sig)

    def stop(self, sig=signal.SIGTERM, timeout=20):
        """Returns the exit code, or 'timeout'."""
        if self.process.poll() is None:
            self.send(sig)
        try:
            code = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            self.send(signal.SIGKILL)
            self.process.wait()
            code = 'timeout'
        self.setup.stopped(sig)
        if code != 'timeout' and -code in CRASHES and -code not in self.sent:
            raise Failed(f'CRASHED by {signal.Signals(-code).name}:\n{self.logged()[-3000:]}')
        return code

    def kill(self):
        return self.stop(signal.SIGKILL)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.log, self.process.stdout:
            if self.held:
                self.held.close()
            self.kill()
