"""Restarts the shop's units under load, with a systemd of the test's own. It counts the orders, the jobs and their overlaps.

A round restarts all three services, and six rounds have every order. CNK_TEST_ROUNDS sets their number for each signal."""
# ruff: noqa: F811

import collections
import itertools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from test_shop import LIST_ORDERS, WORKER_THREADS, env, shop  # noqa: F401

from lib import PATIENCE_S, until
from lib.bare import run
from lib.web import ask

ROUNDS = int(os.environ.get('CNK_TEST_ROUNDS', '6'))
SYSTEMD = '/lib/systemd/systemd'
WEB, WORKER, REPORT = SERVICES = 'shop-web.service', 'shop-invoices.service', 'shop-report.service'

# systemd sees only a new control group, and an empty /run.
ENTER = 'echo $$ >"$0/cgroup.procs" && exec unshare --cgroup --mount sh -c "$1"'
BOOT = f'mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run && mkdir -p /run/systemd/system && exec {SYSTEMD} --user'

# Some jobs outlast a server's replacement. A job's lock ends with its process.
# Only their first two runs are slow: a kill hits every other slow run, and doubles the job's delay, up to an hour.
WATCHED_WORKER = """import fcntl, os, runpy, time, chronik
def work(queue, handler, plain=chronik.Queue.work, **options):
    def watched(job):
        with open(f'runs/{job.record.offset}', 'a+', buffering=1) as runs:
            try: fcntl.flock(runs, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError: print('overlap', file=runs)
            print(os.getpid(), file=runs)
            runs.seek(0)
            time.sleep(0 if job.record.offset % 50 or len(runs.readlines()) > 2 else 1)
            handler(job)
    plain(queue, watched, **options)
chronik.Queue.work = work
runpy.run_path('invoices.py')"""


def install(shop):
    units = shop.folder / 'systemd'
    for folder in 'runs', 'venv/bin':
        (shop.folder / folder).mkdir(parents=True)
    (shop.folder / 'venv/bin/python3').symlink_to(sys.executable)
    (shop.folder / 'watched.py').write_text(WATCHED_WORKER)
    (shop.folder / 'log').touch()

    files = {f'{name}.target': '[Unit]' for name in ('default', 'basic', 'sockets', 'timers', 'shutdown')}
    files['shop-.service.d/log.conf'] = '[Unit]\nStartLimitIntervalSec=0\n[Service]\nStandardOutput=append:%h/shop/log'
    files[f'{WORKER}.d/watched.conf'] = f'[Service]\nExecStart=\nExecStart={sys.executable} watched.py'
    files['shop-web.socket.d/port.conf'] = f'[Socket]\nListenStream=\nListenStream={shop.address}'
    for name, text in files.items():
        (units / name).parent.mkdir(exist_ok=True)
        (units / name).write_text(text + '\n')
    return units


@pytest.fixture
def control_group():
    mounts = [line.split()[1] for line in Path('/proc/mounts').read_text().splitlines() if ' cgroup2 ' in line]
    own = Path('/proc/self/cgroup').read_text().split('0::')[-1].strip()
    if not shutil.which(SYSTEMD) or os.geteuid() != 0 or not mounts or not os.access(mounts[0] + own, os.W_OK):
        pytest.skip('needs systemd, root, and a writable cgroup2')

    group = Path(tempfile.mkdtemp(prefix='chronik-test-', dir=mounts[0] + own))
    yield group

    (group / 'cgroup.kill').write_text('1')
    until(lambda: 'populated 0' in (group / 'cgroup.events').read_text())
    for folder, _, _ in os.walk(group, topdown=False):
        os.rmdir(folder)


@pytest.fixture
def systemctl(shop, control_group):
    home = str(shop.folder.parent)
    variables = shop.env | {'PATH': os.environ['PATH'], 'HOME': home, 'XDG_RUNTIME_DIR': home}
    variables |= {'SYSTEMD_UNIT_PATH': str(install(shop)), 'SYSTEMD_GENERATOR_PATH': f'{home}/none'}
    variables |= {'SYSTEMD_ENVIRONMENT_GENERATOR_PATH': f'{home}/none', 'SYSTEMD_LOG_TARGET': 'console'}

    def call(*words):
        inside = 'nsenter', '--mount', f'--target={manager.pid}'
        return run(*inside, 'systemctl', '--user', *words, env=variables, timeout=PATIENCE_S).strip()

    with open(shop.folder / 'log', 'a') as log:
        manager = subprocess.Popen(
            ['sh', '-c', ENTER, control_group, BOOT], env=variables, stderr=log, start_new_session=True
        )
    shop.processes.append(manager)
    until(Path(home, 'systemd/private').exists, 'systemd does not start')
    return call


def unfinished(shop):
    runs = {path.name: path.read_text().split() for path in shop.folder.glob('runs/*')}
    begun = {number: pids for number, pids in runs.items() if not (shop.folder / f'invoices/{number}.txt').exists()}
    return f'{ask(shop.address, "GET /status")[1]}; the workers of the jobs without an invoice: {begun}'


def check_counts(shop, killed):
    stored = [json.loads(line)['cents'] for line in shop.run('-c', LIST_ORDERS).splitlines()]
    assert len(set(stored)) == len(stored) and set(stored) <= shop.accepted.keys() | shop.uncertain
    assert [stored[number] for number in shop.accepted.values()] == list(shop.accepted)
    assert shop.run('report.py').endswith(f'in all {len(stored)} orders for {sum(stored)} cents\n')

    invoices = {int(path.stem): path.read_text() for path in shop.folder.glob('invoices/*')}
    assert invoices == {number: f'tea: {cents} cents\n' for number, cents in enumerate(stored)}

    # Only the job of a killed worker runs again. An overlap shows here too.
    repeats = collections.Counter(pid for path in shop.folder.glob('runs/*') for pid in path.read_text().split()[:-1])
    assert set(repeats) <= killed and all(count <= WORKER_THREADS for count in repeats.values())
    assert killed or not shop.uncertain
    print(f'{len(stored)} jobs, {repeats.total()} repeated, no overlap, {len(shop.uncertain)} uncertain orders')


@pytest.mark.parametrize('how', ['SIGTERM', 'SIGKILL'])
def test_the_units_restart_in_every_order(shop, systemctl, how):
    orders = itertools.islice(itertools.cycle(itertools.permutations(SERVICES)), ROUNDS)
    killed, servers = set(), set()
    shop.listener.close()
    systemctl('start', WEB, 'shop-report.timer')
    systemctl('start', WORKER)

    with shop.load():
        for unit in itertools.chain.from_iterable(orders):
            if unit == REPORT:
                systemctl('start', '--no-block', unit)
            shop.await_progress()
            servers.add(until(shop.server))

            if how == 'SIGKILL':
                killed.add(systemctl('show', '--value', '--property=MainPID', unit))
                systemctl('kill', '--signal=SIGKILL', unit)
            systemctl('restart', *['--no-block'] * (unit == REPORT), unit)
        shop.await_progress()

    until(lambda: not any(ask(shop.address, 'GET /status')[1].values()), lambda: unfinished(shop))
    systemctl('stop', 'shop-report.timer', 'shop-web.socket', *SERVICES)
    until(lambda: not shop.server())

    print(f'{ROUNDS} rounds with {how}: {len(servers)} servers at least')
    assert len(servers) > ROUNDS
    check_counts(shop, killed)
