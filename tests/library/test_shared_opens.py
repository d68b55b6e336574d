"""Who starts and stops the server of a shared directory, who gets in, and with which options."""

import contextlib
import os
import re
import shutil
import socket
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from shared_directory import end_server, holder, program, refusal, restart, server, shared, values

from lib import BUILD, PATIENCE_S, ROOT, clean_env, until
from lib.daemon import Daemon
from lib.embedded import chronik

OWNER, MATE, STRANGER, GROUP = 60001, 60002, 60003, 60010
CHRONIKD = os.path.abspath(f'{BUILD}/bin/chronikd')


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def test_the_last_close_frees_the_directory():
    with shared() as first:
        with shared() as second:
            second.produce('t', b'a')
        assert values(first, 't') == [b'a']
        assert first.address() is None and first.address('http') is None

        busy = refusal(chronik.Node, 'data')
        assert busy.name == 'EBUSY' and f'pid {server()}' in str(busy) and 'shared=true' in str(busy)

    with chronik.Node('data') as plain:
        assert values(plain, 't') == [b'a']
        assert not Path('data/shared.socket').exists()

        busy = refusal(shared)
        assert busy.name == 'EBUSY' and f'pid {os.getpid()}' in str(busy) and 'socket was deleted' in str(busy)


def test_clients_that_come_and_go_disturb_nobody():
    def run(n):
        with shared() as node:
            node.produce('t', b'%d' % n)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(run, range(120)))

    assert holder() is None
    with shared() as node:
        assert sorted(map(int, values(node, 't'))) == list(range(120))


def test_the_server_keeps_nothing_of_its_starter_and_outlives_it():
    with socket.create_server(('127.0.0.1', 0)) as port:
        env = os.environ | {'CHRONIK_NUM_PARTITIONS': '7'}
        with program('print("open")', pass_fds=[port.fileno()], env=env, start_new_session=True) as starter:
            assert starter.stdout.readline() == 'open\n'
            address, pid = port.getsockname(), server()
            port.close()

            with shared() as node:
                os.killpg(starter.pid, 9)
                assert starter.communicate(timeout=PATIENCE_S)[0] == ''
                socket.create_server(address).close()

                node.produce('t', b'a')
                assert len(node.partitions('t')) == 1 and server() == pid


def test_the_server_ends_when_its_last_client_is_killed():
    with program('print("open")') as only:
        assert only.stdout.readline() == 'open\n'
    until(lambda: holder() is None, 'the server stays')


def test_a_long_path_and_a_new_working_directory(monkeypatch):
    path = os.path.abspath('/'.join(['a b' * 30] * 4))
    with shared(os.path.relpath(path)) as node:
        os.mkdir('other')
        monkeypatch.chdir('other')
        os.kill(holder(path), 9)
        node.partitions()
        node.produce('t', b'a')
        node.backup('copy')

    assert os.listdir() == ['copy']
    with chronik.Node('copy') as copy:
        assert values(copy, 't') == [b'a']


def test_options_hold_whoever_starts_the_server():
    with shared(num_partitions=3, undo_ms='1h') as node:
        shared(undo_ms=3600000, log_level='error').close()
        other = refusal(shared, num_partitions=4)
        assert other.name == 'EINVAL' and "num.partitions='3', not '4'" in str(other)

    with shared() as node:
        restart(node)
        node.create_topic('three')
    with shared(num_partitions=4) as node:
        node.create_topic('four')
        assert [len(node.partitions(t)) for t in ('three', 'four')] == [3, 4]

    assert '1h' in Path('data/shared.toml').read_text()
    assert os.stat('data/shared.toml').st_mode & 0o077 == 0


def test_the_error_for_another_option_shows_no_secret():
    with shared(ssl_key_password='hidden-one'):
        said = str(refusal(shared, ssl_key_password='hidden-two'))
    assert 'ssl.key.password' in said and 'hidden' not in said


def test_a_deleted_socket_comes_back():
    with shared():
        pid = server()
        os.remove('data/shared.socket')
        until(lambda: 'is created again' in Path('data/shared.log').read_text(), 'the socket stays away')

        shared().close()
        assert server() == pid


def test_an_edited_file_keeps_its_other_lines():
    shared().close()
    Path('data/shared.toml').write_bytes(b'\xef\xbb\xbf# mine\r\nnum_partitions = 2\r\nundo.ms = "1h"')

    odd = 'a"b\\c ü'
    with shared(num_partitions=5, broker_rack=odd) as node:
        shared(broker_rack=odd, undo_ms='1h').close()
        node.create_topic('t')
        assert len(node.partitions('t')) == 5
    assert '# mine' in Path('data/shared.toml').read_text()

    Path('data/shared.toml').write_text('num.partition = 2\n')
    assert 'shared.toml:1' in str(refusal(shared))


def test_a_failed_start_says_why_and_stores_no_option():
    with socket.create_server(('127.0.0.1', 0)) as taken:
        port = taken.getsockname()[1]
        assert str(port) in str(refusal(shared, kafka_enable=True, bind_addr='127.0.0.1', kafka_port=port))
        shared().close()
        assert str(port) not in Path('data/shared.toml').read_text()

    assert 'shared.program' in str(refusal(shared, shared_program='missing'))
    assert 'shared.program' in str(refusal(shared, shared_program=shutil.which('echo')))


def test_options_of_listeners_and_links_reach_the_server():
    with Daemon('target') as target:
        options = {'link.hq.bootstrap.servers': target.kafka, 'link.hq.forward': 't', 'kafka.enable': True}
        options |= {'listeners': 'PLAINTEXT://127.0.0.1:0', 'listener.name.plaintext.connections.max.reauth.ms': 5000}

        with shared(**options) as node, shared(**options) as second:
            assert node.address().startswith('127.0.0.1:') and node.address() == second.address()
            node.produce('t', b'a')
            second.flush('hq')
            assert refusal(shared, **options | {'link.hq.forward': 'u'}).name == 'EINVAL'


def test_programs_get_the_servers_warnings(caplog):
    with shared(node_role='query'):
        until(lambda: 'has no effect' in caplog.text, 'the warning is missing')
    until(lambda: 'has no effect' in Path('data/shared.log').read_text(), 'the log lacks the warning')


def test_nobody_replaces_a_server_that_somebody_runs(caplog):
    assert '--shared serve' in str(refusal(chronik.Node, 'data', shared='attach'))
    assert not Path('data').exists()

    with contextlib.ExitStack() as stack:
        with Daemon('data', '--shared', 'serve'):
            chronik.Node('data', shared='attach').close()
            node = stack.enter_context(shared())
            node.produce('t', b'a')

        until(lambda: 'ran with shared=serve' in caplog.text, 'the client does not notice')
        with Daemon('data', '--shared', 'serve'):
            assert values(node, 't') == [b'a']


def test_a_directory_that_is_gone_is_not_made_again(caplog):
    with shared() as node:
        node.produce('t', b'a')
        pid = server()
        os.rename('data', 'moved')
        os.kill(pid, 9)

        until(lambda: 'cannot open' in caplog.text, 'the client does not notice')
        assert not Path('data').exists()
        os.rename('moved', 'data')
        assert values(node, 't') == [b'a']


def test_programs_follow_a_restore():
    with shared() as node:
        node.produce('t', b'a')
        node.backup('copy')
        os.rename('data', 'old')
        os.rename('copy', 'data')

        node.produce('t', b'b')
        with shared() as second:
            assert values(second, 't') == [b'a', b'b']
    until(lambda: holder('old') is None, 'the old server stays')


def stored_files():
    return {p: p.read_bytes() for p in Path('data').rglob('*') if p.is_file() and p.name != 'shared.log'}


@pytest.mark.parametrize('is_open', [False, True])
def test_a_backup_over_other_data_is_refused_and_the_manuals_restore_works(is_open):
    with shared(log_retention_ms=123456789) as node:
        node.produce('t', b'a')
        node.backup('backup')
        node.produce('t', b'b')
        if not is_open:
            node.close()
        subprocess.run(['cp', '-a', 'backup/.', 'data/'], check=True)

    until(lambda: holder() is None, 'the server stays')
    before = stored_files()
    for error in refusal(shared), refusal(chronik.Node, 'data'):
        assert error.name == 'ECORRUPT' and 'Move the directory away' in str(error)
    fsck = subprocess.run([CHRONIKD, 'fsck', '-d', 'data'], env=clean_env(), capture_output=True, check=False)
    assert fsck.returncode != 0 and b'copied over' in fsck.stdout
    assert stored_files() == before

    steps = re.search(r'```sh\n(.*?)```', Path(f'{ROOT}/man/chronik-shared.7.md').read_text(), re.DOTALL)[1]
    subprocess.run(['sh', '-ec', steps], check=True)
    assert os.stat('data/shared.toml').st_mode & 0o077 == 0
    for _ in range(2):
        with shared() as node:
            assert values(node, 't') == [b'a'] and node.settings('t')['retention.ms'] == '123456789'


def test_a_backup_over_another_backup_is_refused():
    for name in 'older', 'newer':
        with chronik.Node('data') as node:
            node.produce('t', b'a')
            node.backup(name)

    shutil.copytree('older', 'newer', dirs_exist_ok=True)
    assert 'copied over' in str(refusal(chronik.Node, 'newer'))


def test_a_time_replaces_the_stored_one_in_any_unit():
    with shared(log_retention_ms=2000):
        assert 'log.retention.ms' in str(refusal(shared, log_retention_hours=168))

    with shared(log_retention_hours=1000) as node:
        node.create_topic('t')
        assert node.settings('t')['retention.ms'] == '3600000000'


def open_as(user, *groups):
    """The line with which that user's program gets in, or is refused. A coverage build prints more when the process ends."""
    become = f'import encodings.idna; os.setgroups({list(groups)}); os.setgid({user}); os.setuid({user})'
    with program('node.produce("t", b"a"); print("in")', become, stderr=subprocess.STDOUT) as process:
        lines = process.communicate(timeout=PATIENCE_S)[0].splitlines()
    return [line for line in lines if not line.startswith(('profiling:', 'libgcov'))][-1]


@pytest.mark.skipif(os.geteuid() != 0, reason='only root can become other users')
def test_whoever_can_write_the_directory_gets_in(monkeypatch):
    with tempfile.TemporaryDirectory() as top:
        monkeypatch.chdir(top)
        os.chmod(top, 0o755)
        os.mkdir('data')
        os.chown('data', OWNER, GROUP)
        os.chmod('data', 0o775)

        with shared(shared_program=CHRONIKD) as node:
            assert f'Uid:\t{OWNER}\t{OWNER}\t{OWNER}' in Path(f'/proc/{server()}/status').read_text()
            assert open_as(OWNER) == open_as(MATE, GROUP) == 'in'
            assert 'who can write the directory' in open_as(STRANGER)

            os.chmod('data', 0o755)
            assert 'who can write the directory' in open_as(MATE, GROUP)
            end_server()
            assert len(values(node, 't')) == 2

        assert {p.lstat().st_uid for p in Path('data').rglob('*')} == {OWNER}
        os.chmod('data', 0o775)
        assert 'only its owner' in open_as(MATE, GROUP)

        os.chown('data/shared.toml', MATE, GROUP)
        assert "of the directory's owner" in str(refusal(shared))
