"""Types the commands of chronik-production(7), on loopback, in a directory of its own, and with a directory as the bucket.

UNTYPED lists the commands that need a whole machine. In place of systemd, the test runs the unit's ExecStart.
tests/package/ci_debs installs the packages."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from lib import PATIENCE_S, ROOT, Daemon, manual, reserve
from lib.ctl import CTL, environment

PACKAGE = Path(ROOT, 'tools/package/debian')
UNTYPED = [
    'timedatectl show --property NTPSynchronized',
    'make package',
    'apt install ./build/package/chronik{,-ctl,-store}_*.deb',
    'systemctl enable --now chronik',
    'chgrp chronik key.pem cert.pem chronik.toml',
]
# No other program is run, so that an edit of the page cannot change the test's machine.
PROGRAMS = r'(findmnt|cd|umask|openssl|chmod|cat|export|curl|chronikd|chronik-ctl) |password='
COMMAND = r'.*<<END\n(?s:.*?)\nEND|(?:.*\\\n)*.+'
OF_THE_MACHINE = {'low-descriptor-limit', 'doubtful-file-system'}


class Machine:
    """The page's machine, with one shell session."""

    def __init__(self, folder, kafka_port, http_port):
        self.folder = folder
        self.env = environment(f'127.0.0.1:{kafka_port}', HOME=folder, no_proxy='*')
        self.places = {
            '/etc/chronik': f'{folder}/etc',
            '/var/lib/chronik': f'{folder}/data',
            '/var/tmp': folder,
            's3://events/prod': f'file://{folder}/bucket',
            'DNS:node1.example.com': 'IP:127.0.0.1',
            'node1.example.com': '127.0.0.1',
            'localhost': '127.0.0.1',
            '0.0.0.0': '127.0.0.1',
            ':9092': f':{kafka_port}',
            ':6092': f':{http_port}',
        }

        for name in 'etc', 'data', 'bucket':
            os.mkdir(f'{folder}/{name}')
        Path(folder, 'etc/chronik.toml').write_text(self.local((PACKAGE / 'chronik.toml').read_text()))
        Path(folder, 'session').touch()

    def local(self, text):
        return re.sub('|'.join(map(re.escape, self.places)), lambda m: self.places[m[0]], text)

    def type(self, command, codes=(0,)):
        """Returns the output. Variables, the working directory and the umask last until the next command."""
        assert re.match(PROGRAMS, command), command
        session = f'{self.folder}/session'
        save = f'{{ export -p; umask -p; echo "cd $PWD"; }} >{session}'
        r = subprocess.run(
            ['bash', '-eo', 'pipefail', '-c', f'. {session}\nset -a\n{self.local(command)}\n{save}'],
            cwd=self.folder,
            env=self.env,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=4 * PATIENCE_S,
            check=False,
        )
        assert r.returncode in codes, f'{command}: {r.stdout}{r.stderr}'
        return r.stdout


def unfit(findings):
    return set(re.findall(r'(?m)^unfit ([\w-]+)', findings)) - OF_THE_MACHINE


def compare_findings(machine, block):
    """A busy or nearly full machine adds warnings, which give the exit code 4."""
    command, printed = block.removeprefix('$ ').split('\n', 1)
    found = machine.type(command, codes=(3, 4))
    assert printed in found and unfit(found) == unfit(printed), found


def follow_the_page(machine, service):
    untyped = []
    for block in manual.examples('chronik-production.7'):
        if block.startswith('$ '):
            compare_findings(machine, block)
            continue

        for command in re.findall(COMMAND, block):
            if command in UNTYPED:
                untyped.append(command)
            elif command == 'systemctl restart chronik':
                assert service.stop(timeout=PATIENCE_S) == 0
                service.start()
            else:
                machine.type(command)
    assert untyped == UNTYPED


def test_the_checklist(d):
    if not all(map(shutil.which, ('curl', 'openssl', 'findmnt', CTL))):
        pytest.skip('curl, openssl, findmnt or chronik-ctl is missing')

    with reserve() as kafka, reserve() as http:
        kafka_port, http_port = kafka.getsockname()[1], http.getsockname()[1]
        machine = Machine(d, kafka_port, http_port)
        start = re.search(r'ExecStart=/usr/bin/(.*)', (PACKAGE / 'chronik.service').read_text())[1]
        command = [*machine.local(start).split(), '--http-port', str(http_port)]

        with Daemon(d, command=command, port=kafka_port, env=machine.env) as service:
            follow_the_page(machine, service)

            shop = 'chronik-ctl -X sasl.username=shop -X sasl.password=$(cat shop.password)'
            machine.type(f'{shop} produce orders paid')
            assert machine.type(f'{shop} consume orders') == 'paid\n'
            assert 'authoriz' in machine.type(f'{shop} topic delete orders --yes 2>&1', codes=(1,)).lower()

            scrape = 'curl -s --cacert cert.pem -w %{http_code} https://node1.example.com:6092/metrics'
            assert machine.type(scrape).endswith('401')
            assert 'topic="orders"' in machine.type(f'{scrape} -u metrics:$(cat metrics.password)')

    assert Path(d, 'drill/identity').exists()
    assert not [path for path in Path(d, 'etc').iterdir() if path.stat().st_mode & 0o007]
