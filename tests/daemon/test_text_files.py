"""The broker's files, as Windows saves them. admin/test_command_line.py has those of chronik-ctl."""

import subprocess
from pathlib import Path

import pytest

from lib import Daemon, run, security, web
from lib.embedded import chronik
from lib.options import printed

# Notepad's "UTF-8", "UTF-8 with BOM" and "UTF-16 BE"; UTF-16 LE is also the output of `>` in PowerShell 5.
SAVED = [('', 'utf-8'), ('\ufeff', 'utf-8'), ('\ufeff', 'utf-16-be'), ('\ufeff', 'utf-16-le')]
each_form = pytest.mark.parametrize('form', SAVED, ids=ascii)


def save(path, text, form):
    mark, encoding = form
    Path(path).write_bytes((mark + text.replace('\n', '\r\n')).encode(encoding))
    return path


def config(d, path):
    return run('config', '-d', f'{d}/data', '-c', path)


@each_form
@pytest.mark.parametrize('name, text', [('c.toml', 'broker_rack = "Köln"\n'), ('c.properties', 'broker.rack=Köln\n')])
def test_options(d, name, text, form):
    assert printed(config(d, save(f'{d}/{name}', text, form)))['broker.rack'][0] == 'Köln'


@pytest.mark.parametrize(
    'name, content, line',
    [
        ('c.toml', b'\n# K\xf6ln\n', 2),
        ('c.toml', 'node_id = 1\n'.encode('utf-16-le'), 1),
        ('c.properties', 'broker.rack=Köln\n\n'.encode() + b'# K\xf6ln\n', 3),
        ('c.properties', b'\xef\xbb\xbfbroker.rack=K\xf6ln\n', 1),
    ],
)
def test_other_encodings_are_refused(d, name, content, line):
    Path(d, name).write_bytes(content)
    result = config(d, f'{d}/{name}')
    assert result.returncode != 0 and f'{name}:{line}: ' in result.stderr and 'save the file as UTF-8' in result.stderr


def status(b, key):
    return web.ask(b, 'DELETE /admin/topics/none', {'X-API-Key': key})[0]


@each_form
def test_the_admin_key(d, form):
    save(f'{d}/admin.key', 'let-me-in\n', form)
    with Daemon(d) as b:
        assert (status(b, 'let-me-in'), status(b, 'l')) == (404, 401)


def test_an_admin_key_does_not_end_at_a_nul(d):
    save(f'{d}/admin.key', 'let-me-in\n', ('', 'utf-16-le'))
    with Daemon(d) as b:
        assert status(b, 'l') in (401, 403) and b.says('admin.key:1: the file holds a NUL')


def test_an_admin_key_that_a_crash_has_zeroed_is_replaced(d):
    Path(d, 'admin.key').write_bytes(bytes(49))
    with Daemon(d) as b:
        assert status(b, Path(d, 'admin.key').read_text().strip()) == 404


@each_form
def test_commands_read_the_certificate_and_key_of_their_node(d, form):
    options, _ = security.certificate(d)
    locked = subprocess.check_output(['openssl', 'pkcs8', '-topk8', '-in', f'{d}/key.pem', '-passout', 'pass:secret'])
    save(f'{d}/key.pem', locked.decode(), form)
    save(f'{d}/cert.pem', Path(d, 'cert.pem').read_text(), form)
    options += ['--ssl-key-password=secret', f'--ssl-truststore-location={d}/cert.pem', '--ssl-client-auth=required']

    with Daemon(f'{d}/data', *options) as b:
        port = b.addresses['http'].split(':')[1]
        result = run('cluster', 'status', '-d', f'{d}/data', '--bind=127.0.0.1', f'--http-port={port}', *options)
        assert result.returncode == 0, result


@each_form
def test_a_shared_directory_adds_options_to_its_file(d, form):
    chronik.Node(d, shared=True).close()
    path = save(f'{d}/shared.toml', '# für mich\nnum_partitions = 2\nundo_ms = "1h"\n', form)

    with chronik.Node(d, shared=True, num_partitions=5) as node:
        node.create_topic('t')
        assert len(node.partitions('t')) == 5
    assert '# für mich\nundo_ms = "1h"\n' in Path(path).read_text(encoding='utf-8')
