"""The controls need loopback. These brokers run in a network of their own, which has no other machine."""

import subprocess

import pytest
from check_guards import ON, check_excluded

from lib import Daemon

pytestmark = pytest.mark.isolated(flags=['--net'])
OWN = '192.0.2.1'


@pytest.fixture(autouse=True)
def network():
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    subprocess.run(['ip', 'address', 'replace', f'{OWN}/32', 'dev', 'lo'], check=True)


@pytest.mark.parametrize('address', ['0.0.0.0', OWN])
def test_the_address_of_all_listeners(d, address):
    with pytest.raises(RuntimeError, match=f'bound to {address}.*bind.addr'):
        Daemon(d, ON, bind=address)


@pytest.mark.parametrize('host', ['0.0.0.0', OWN])
def test_one_listener_of_several(d, host):
    listeners = f'--listeners=A://127.0.0.1:0,B://{host}:0', '--listener-security-protocol-map=A:PLAINTEXT,B:PLAINTEXT'
    check_excluded(d, 'in listeners', *listeners)


def test_a_peer(d):
    peers = f'127.0.0.1:19001:19002:19003,{OWN}:19011:19012:19013,127.0.0.1:19021:19022:19023'
    with pytest.raises(RuntimeError, match=f'{OWN}.*cluster.peers'):
        Daemon(d, ON, '--node-id=1', f'--cluster-peers={peers}', port=19001)
