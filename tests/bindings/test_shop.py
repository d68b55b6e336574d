"""examples/python/shop, installed from a wheel outside the checkout. Each process is killed under load, and the orders are counted.

The wheel has the library and the daemon of the tests' build. tests/package/ci_wheel tests that of a release."""

import contextlib
import fcntl
import http.client
import itertools
import json
import os
import random
import re
import runpy
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lib import BUILD, ROOT, SEED, until
from lib.bare import pypi, run
from lib.waiting import PATIENCE_S
from lib.web import ask

EXAMPLE = Path(ROOT, 'examples/python/shop')
ROUNDS, CUSTOMERS, WORKER_THREADS = 2, 3, 4
LIST_ORDERS = """import chronik
with chronik.Node('data', log_level='error') as node:
    for record in node.consumer('orders').records(chronik.UNTIL_END):
        print(record.value.decode())"""


@pytest.fixture(scope='module')
def env(tmp_path_factory):
    """As under cron, no variable leads to the library or the daemon."""
    folder, backend = (
        tmp_path_factory.mktemp('wheel'),
        runpy.run_path(f'{ROOT}/bindings/python/backend/chronik_build.py'),
    )
    native = {}
    for name, built in ('LIBRARY', 'libchronik.so'), ('DAEMON', 'bin/chronikd'), ('CTL', 'bin/chronik-ctl'):
        run('strip', '-o', f'{folder}/stripped', f'{BUILD}/{built}')
        native[backend[name]] = Path(folder, 'stripped').read_bytes()

    wheel = backend['write_wheel'](folder, native, 'any')
    run('pip3', 'install', '--no-index', '--target', f'{folder}/site', f'{folder}/{wheel}')
    others = pypi(*(EXAMPLE / 'requirements.txt').read_text().split()), pypi('gevent==26.9.0', 'eventlet==0.41.3')
    return {'PYTHONPATH': os.pathsep.join([f'{folder}/site', *others]), 'PATH': os.devnull, 'HOME': str(folder)}


class Shop:
    def __init__(self, folder, env):
        self.folder, self.env, self.processes = Path(shutil.copytree(EXAMPLE, folder)), env, []
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.address = f'127.0.0.1:{self.listener.getsockname()[1]}'
        self.prices, self.accepted, self.uncertain = itertools.count(1), {}, set()

    def start(self, *arguments):
        with open(self.folder / 'log', 'a') as log:
            process = subprocess.Popen(
                [sys.executable, *arguments],
                cwd=self.folder,
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[self.listener.fileno()],
                start_new_session=True,
            )
        self.processes.append(process)
        return process

    def run(self, *arguments):
        return run(sys.executable, *arguments, cwd=self.folder, env=self.env, timeout=PATIENCE_S)

    def log(self):
        return (self.folder / 'log').read_text()

    def runs(self):
        return self.log().count('wrote invoice')

    def server(self):
        """Its pid, or 0. It locks so many bytes."""
        with open(self.folder / 'data/lock') as lock:
            found = fcntl.fcntl(lock, fcntl.F_OFD_GETLK, struct.pack('hhqqq', fcntl.F_WRLCK, 0, 0, 1, 0))
        kind, _, _, length, _ = struct.unpack('hhqqq', found)
        return 0 if kind == fcntl.F_UNLCK else length

    def order(self):
        """Each order has a price of its own."""
        cents = next(self.prices)
        try:
            status, body = ask(
                self.address, 'POST /orders', {'Content-Type': 'application/json'}, {'item': 'tea', 'cents': cents}
            )
        except (OSError, http.client.HTTPException):
            self.uncertain.add(cents)
            return

        if status == 202:
            self.accepted[cents] = body['number']
        else:
            assert (status, body) == (503, {'error': 'ESTORAGE', 'may_have_happened': True})
            self.uncertain.add(cents)

    def await_progress(self):
        orders, runs = len(self.accepted), self.runs()
        until(lambda: len(self.accepted) > orders + 20 and self.runs() > runs + 20)

    @contextlib.contextmanager
    def load(self):
        def buy():
            while not over.wait(0.02):
                self.order()

        over = threading.Event()
        with ThreadPoolExecutor(CUSTOMERS) as pool:
            customers = [pool.submit(buy) for _ in range(CUSTOMERS)]
            try:
                yield
            finally:
                over.set()
                for customer in customers:
                    customer.result()


def kill(process):
    """With its children. The server has a session of its own."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.fixture
def shop(d, env):
    made = Shop(f'{d}/shop', env)
    with made.listener:
        yield made

    for process in made.processes:
        kill(process)
    print(re.sub(r'.*wrote invoice.*\n', '', made.log())[-6000:])
    until(lambda: not made.server())


def start_report(shop, rng):
    """Returns at some moment after the script has opened the directory, which starts its threads."""
    cron = shop.start('report.py')
    while cron.poll() is None and len(os.listdir(f'/proc/{cron.pid}/task')) < 4:
        time.sleep(0.002)
    time.sleep(rng.random() / 20)
    return cron


def check_counts(shop):
    stored = [json.loads(line)['cents'] for line in shop.run('-c', LIST_ORDERS).splitlines()]
    assert len(set(stored)) == len(stored) and set(stored) <= shop.accepted.keys() | shop.uncertain
    assert [stored[number] for number in shop.accepted.values()] == list(shop.accepted)
    assert len(shop.uncertain) <= ROUNDS * 4 * CUSTOMERS

    invoices = {int(path.stem): path.read_text() for path in shop.folder.glob('invoices/*')}
    assert invoices == {number: f'tea: {cents} cents\n' for number, cents in enumerate(stored)}
    assert shop.runs() - len(stored) <= ROUNDS * 2 * WORKER_THREADS
    assert shop.run('report.py').endswith(f'in all {len(stored)} orders for {sum(stored)} cents\n')
    print(f'{len(shop.accepted)} accepted, {len(shop.uncertain)} uncertain, {len(stored)} stored, {shop.runs()} runs')


@pytest.mark.parametrize('flags', ['--workers 4 --preload', '--workers 2', '--workers 2 --preload -k gevent'])
def test_each_process_is_killed_under_load(shop, flags):
    gunicorn = '-m', 'gunicorn', '--bind', f'fd://{shop.listener.fileno()}', *flags.split(), 'web:app'
    web, worker, rng = shop.start(*gunicorn), shop.start('invoices.py'), random.Random(SEED)

    with shop.load():
        for _ in range(ROUNDS):
            shop.await_progress()
            os.kill(int(Path(f'/proc/{web.pid}/task/{web.pid}/children').read_text().split()[0]), signal.SIGKILL)
            kill(start_report(shop, rng))
            shop.run('report.py')

            assert os.readlink(f'/proc/{shop.server()}/exe').endswith('/site/chronik/_native/chronikd')
            cron = start_report(shop, rng)
            os.kill(shop.server(), signal.SIGKILL)
            cron.wait(PATIENCE_S)
            shop.await_progress()

            assert worker.poll() is web.poll() is None
            kill(worker)
            kill(web)
            web, worker = shop.start(*gunicorn), shop.start('invoices.py')
        shop.await_progress()

    until(lambda: not any(ask(shop.address, 'GET /status')[1].values()))
    for process in worker, web:
        process.terminate()
        assert process.wait(PATIENCE_S) == 0
    until(lambda: not shop.server())
    check_counts(shop)


def test_the_reloader_of_flask(shop):
    def has_reloaded():
        if 'Detected change' not in shop.log():
            (shop.folder / 'web.py').touch()
        return shop.log().count('Restarting with') > 1

    shop.start('-m', 'flask', '--app', 'web', 'run', '--reload', '--port', '0')
    shop.address = until(lambda: re.search(r'Running on http://(\S+)', shop.log()))[1]
    shop.order()
    until(has_reloaded)
    shop.order()
    assert shop.accepted == {1: 0, 2: 1}


def test_the_wheels_ctl_retries_dead_jobs_and_deletes_the_group(env, d):
    program = """import os, subprocess, threading, chronik
def ctl(*words):
    subprocess.run([os.path.expanduser('~/site/bin/chronik-ctl'), '-d', 'data', *words, '--yes'], check=True)
def reject_one(q):
    stop = threading.Event()
    q.work(lambda job: (job.reject(), stop.set()), stop=stop)
    while q.counts()[2:4] != (0, 1):
        pass

with chronik.Node('data', shared=True) as node:
    q = node.queue('q', share_delivery_count_limit=3)
    q.enqueue(b'job')
    reject_one(q)
    ctl('group', 'retry', 'q')
    assert q.counts()[:4] == (1, 0, 0, 0), q.counts()

    ctl('group', 'delete', 'q')
    reject_one(node.queue('q'))
    assert node.settings('q')['retention.group.share.delivery.count.limit'] == '3'
"""
    subprocess.run([sys.executable, '-c', program], cwd=d, env=env, timeout=PATIENCE_S, check=True)
