"""A program that sets no option loses no record, and reuses no offset."""

import ctypes
import os
import shutil
import socket
import subprocess
import threading

import pytest

from lib import Daemon, raw, run
from lib.ctl import ctl
from lib.embedded import chronik
from lib.losses import LEAP

WEEK_MS, TOPIC_DENIED = '604800000', 29


def daemons_retention(d):
    with Daemon(d) as b:
        return ctl(b.kafka, 'config', 'get', 't', 'retention.ms')


def test_a_daemon_keeps_a_programs_records(d):
    with chronik.Node(d) as node:
        node.produce('t', b'a')
    assert '-1' in daemons_retention(d)


def test_a_program_keeps_the_default_of_a_daemons_directory(d):
    with Daemon(d) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0

    with chronik.Node(d) as node:
        node.produce('t', b'a')
    assert WEEK_MS in daemons_retention(d)


def test_a_record_past_its_retention_is_refused(d):
    with chronik.Node(d) as node:
        node.create_topic('t', retention_ms=86_400_000)
        with pytest.raises(chronik.Error, match=r'retention\.ms'):
            node.produce('t', b'new', chronik.Record(b'old', time_ms=1000))

        node.produce('unlimited', chronik.Record(b'old', time_ms=1000))
        assert node.offset('t', 0, chronik.END) == 0


@pytest.mark.parametrize('first_use', ['open', 'fsck', 'look'])
def test_a_restored_backup_continues_after_one_gap(d, first_use):
    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'a')
        node.backup(f'{d}/backup')

    if first_use == 'fsck':
        assert run('fsck', 'cut', '-d', f'{d}/backup').returncode == 0
    if first_use == 'look':
        assert ctl('', '-d', f'{d}/backup', 'consume', 't') == 'a\n'

    for offset in LEAP + 1, LEAP + 2:
        with chronik.Node(f'{d}/backup') as node:
            assert node.produce('t', b'b') == offset


def test_only_a_copy_of_a_running_node_leaves_a_gap(d):
    if subprocess.check_output(['stat', '-c', '%W', d]).strip() == b'0':
        pytest.skip('the file system has no birth times')

    with Daemon(f'{d}/data') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'a'])) == (0, 0)
        b.kill()
    shutil.copytree(f'{d}/data', f'{d}/of-a-running-node')

    chronik.Node(f'{d}/data').close()
    shutil.copytree(f'{d}/data', f'{d}/moved')

    for name, offset in ('data', 1), ('moved', 1), ('of-a-running-node', LEAP + 1):
        with chronik.Node(f'{d}/{name}') as node:
            assert node.produce('t', b'b') == offset, name


def test_closing_a_shared_directory_makes_the_last_backup(d):
    url = f'file://{d}/store'
    os.mkdir(f'{d}/store')
    with chronik.Node(f'{d}/data', shared=True, object_store_url=url) as node:
        node.produce('t', b'a')

    with chronik.Node(f'{d}/restored', recover_from=url) as node:
        assert [r.value for r in node.consumer('t', offset=0).records(chronik.UNTIL_END)] == [b'a']


def test_a_close_raises_without_the_last_backup(d):
    os.mkdir(f'{d}/store')
    node = chronik.Node(f'{d}/data', object_store_url=f'file://{d}/store', shutdown_timeout_ms=2000)
    os.rename(f'{d}/store', f'{d}/gone')
    node.produce('t', b'a')

    with pytest.raises(chronik.Error, match='backup'):
        node.close()


def test_another_thread_ends_a_consumers_loop(d):
    with chronik.Node(d) as node:
        node.produce('t', b'a')
        consumer, values = node.consumer('t'), []
        for record in consumer.records():
            values.append(record.value)
            threading.Timer(0.05, consumer.interrupt).start()

        node.produce('t', b'b')
        assert values + [next(consumer.records()).value] == [b'a', b'b']


@pytest.mark.parametrize(
    ('settings', 'error'),
    [({}, TOPIC_DENIED), ({'client.host': 'gateway'}, TOPIC_DENIED), ({'client.host': '10.0.0.9'}, 0)],
)
@pytest.mark.parametrize('has_address', [True, False])
def test_only_an_address_in_client_host_lifts_a_denial(d, settings, error, has_address):
    def hand_over(c):
        if has_address:
            theirs = listener.accept()[0]
        else:
            c.socket.close()
            c.socket, theirs = socket.socketpair()
        chronik._lib.declare(['node_serve(pipp)i'])
        node._node.checked(chronik.lib.chronik_node_serve, theirs.detach(), chronik._lib.pairs(settings | named))

    named = {'advertised.addr': 'host.test:9092'}
    authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
    with chronik.Node(d, authorizer_class_name=authorizer) as node, socket.create_server(('127.0.0.1', 0)) as listener:
        node.create_topic('t')
        for acl in {}, {'host': '127.0.0.1', 'deny': 'true'}:
            pairs = chronik._lib.pairs({'user': '*', 'operation': 'write', 'topic': 't', **acl})
            assert ctypes.CDLL(os.environ['LIBCHRONIK']).chronik_acl_set_sync(node._handle(), pairs, 1, None) == 0

        c = raw.Connection(f'127.0.0.1:{listener.getsockname()[1]}', greet=hand_over)
        assert c.produce('t', raw.batch([b'a']))[0] == error


def test_a_close_writes_a_groups_first_dead_letter(d):
    with chronik.Node(d) as node, node.worker('workers', 'jobs') as worker:
        node.produce('jobs', b'a')
        next(iter(worker.jobs())).reject()

    with chronik.Node(d) as node:
        assert [r.value for r in node.consumer('dlq.workers').records(chronik.UNTIL_END)] == [b'a']


def test_a_close_raises_if_the_directory_is_gone(d):
    node = chronik.Node(f'{d}/data')
    node.produce('t', b'a')
    shutil.rmtree(f'{d}/data')

    with pytest.raises(chronik.Error, match='synced'):
        node.close()
