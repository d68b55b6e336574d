"""Types the commands of chronik-secure-cluster(7), in a network of its own, where the page's hosts are loopback addresses.

In place of step 3, which needs whole machines, each node runs the unit's ExecStart with its folder as /etc/chronik."""

import contextlib
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from pods import ISOLATED

from lib import PATIENCE_S, ROOT, manual, until
from lib.ctl import CTL, environment, typed

pytestmark = ISOLATED
PAGE = 'chronik-secure-cluster.7'
ROLES = r'  (answers here|leads the metadata).*'  # any node may have them
ADDRESSES = {f'node{n}': f'127.0.0.1{n}' for n in (1, 2, 3)}


def name_hosts(d):
    Path(d, 'hosts').write_text(''.join(f'{address} {node}.example.com\n' for node, address in ADDRESSES.items()))
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    subprocess.run(['mount', '--bind', f'{d}/hosts', '/etc/hosts'], check=True)


def terminal(d, commands, codes=(0,)):
    """Returns what the terminal shows. Variables last until the next call."""
    script = f'cd {d}; set -ae; no_proxy=\\*; touch session; . ./session\n{commands}\nexport -p >session'
    seen, code = typed('', script)
    assert code in codes, f'{commands}: {seen}'
    return re.sub(r'.*\r(\x1b\[K)?', '', seen)  # a progress bar erases itself


def follow(d, step):
    """Repeats a command until it prints the page's output, since changes reach the nodes one by one."""
    for block in manual.examples(PAGE, rf'{step}\. .*'):
        if not block.startswith('$ '):
            terminal(d, block)
        for command, shown in re.findall(r'(?m)^\$ (.*)\n((?:(?!\$).*\n)*)', block):
            pattern = re.escape(re.sub(ROLES, '', shown)).replace('…', '.*')
            until(lambda: re.search(pattern, re.sub(ROLES, '', terminal(d, f'{command} || true'))), command)


@contextlib.contextmanager
def started(folder, address):
    config = folder / 'chronik.toml'
    config.write_text(config.read_text().replace('/etc/chronik', str(folder)).replace('/var/lib', str(folder)))
    unit = Path(ROOT, 'tools/package/debian/chronik.service').read_text()
    command = re.search(r'ExecStart=/usr/bin/(.*)', unit)[1].replace('/etc/chronik', str(folder)).split()

    with (
        (folder / 'output').open('w') as output,
        subprocess.Popen([*command, '--bind-addr', address], env=environment(''), stdout=output) as node,
    ):
        try:
            yield node
        finally:
            node.kill()


def test_three_nodes_with_tls_and_scram(d):
    if not (shutil.which('openssl') and shutil.which(CTL)):
        pytest.skip('openssl or chronik-ctl is missing')
    name_hosts(d)
    follow(d, 1)
    follow(d, 2)

    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(started(Path(d, node), address)) for node, address in ADDRESSES.items()]
        until(lambda: all(Path(d, node, 'output').read_text().startswith('ready') for node in ADDRESSES))
        for step in 4, 5, 6:
            follow(d, step)

        shop = 'chronik-ctl --command-config shop.properties'
        assert 'authoriz' in terminal(d, f'{shop} topic delete orders --yes', codes=(1,)).lower()
        assert 'cannot log in' in terminal(d, f'{shop} -X sasl.password=wrong topic list', codes=(1,))

        nodes[0].terminate()
        assert nodes[0].wait(PATIENCE_S) == 0
        assert terminal(d, f'{shop} consume orders') == 'paid\n'
