"""The npm package: its linters, its packing, the offline install, and its command. test_node_runners.py runs its tests."""

import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
from pathlib import Path

import pytest
from npm_package import DEBIAN_NAME, NPM_NAME, PLATFORM_PACKAGE, SOURCE, Project, archive, pack, tools

from lib import PATIENCE_S, ROOT, until


@pytest.fixture(scope='module')
def packages(tmp_path_factory):
    return pack(tmp_path_factory.mktemp('clone'))


@pytest.fixture
def source(d):
    project = Project(d, tools(dev=False))
    shutil.copytree(SOURCE, project.path, dirs_exist_ok=True)
    shutil.copy(f'{ROOT}/.eslint.config.cjs', project.path)
    return project


def test_eslint(source):
    source.run('eslint --config .eslint.config.cjs --max-warnings 0 src tests')


def test_types(source):
    source.run('tsc')


def test_the_install_needs_no_network_and_no_script(d, packages):
    project = Project(d).install(packages)
    modules = project.path / 'node_modules'
    assert sorted(path.name for path in modules.glob('[!.]*')) == ['chronik-broker', PLATFORM_PACKAGE]
    assert (modules / PLATFORM_PACKAGE / 'licenses/chronik').exists()
    assert 'hasInstallScript' not in (project.path / 'package-lock.json').read_text()

    use = 'start().then(kafka => kafka.send("t", "hello")).then(stored => console.log(stored.offset))'
    assert project.run(f"""node -e 'const {{ start }} = require("chronik-broker"); {use}'""") == '0\n'
    assert project.run(f"""node --input-type=module -e 'import {{ start }} from "chronik-broker"; {use}'""") == '0\n'
    until(lambda: not project.leftovers())


def test_the_command(d, packages):
    project = Project(d).install(packages)
    said = project.run("""npx chronik-broker -- sh -c 'echo "$KAFKA_BOOTSTRAP_SERVERS"; exit 7'""", code=7)
    assert re.fullmatch(r'127\.0\.0\.1:\d+\n', said)
    assert json.loads(project.run('npx chronik-broker --node-id 5'))['nodes'][0]['id'] == 5

    command = ['node_modules/.bin/chronik-broker', '--', 'sh', '-c', 'echo; exec sleep 1000']
    with subprocess.Popen(command, cwd=project.path, env=project.env, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        process.terminate()
        assert process.wait(PATIENCE_S) == 128 + signal.SIGTERM
    assert not project.leftovers()


@pytest.mark.parametrize('send', [os.kill, os.killpg], ids=['to the command', 'to its group'])
def test_a_second_sigint_ends_the_command(d, packages, send):
    project = Project(d).install(packages)
    pipes = {'stdin': subprocess.PIPE, 'stdout': subprocess.PIPE, 'start_new_session': True}

    with subprocess.Popen('node_modules/.bin/chronik-broker', cwd=project.path, env=project.env, **pipes) as process:
        process.stdout.readline()
        send(process.pid, signal.SIGINT)
        process.stdin.write(b'restart\n')
        process.stdin.flush()
        assert json.loads(process.stdout.readline())['control_url']

        send(process.pid, signal.SIGINT)
        assert process.wait(PATIENCE_S) == 0
    assert not project.leftovers()


def test_a_missing_program_is_explained(d, packages):
    project = Project(d).install(packages)
    installed = project.path / 'node_modules' / PLATFORM_PACKAGE
    remedy = f'Install {next(packages.glob(f"{PLATFORM_PACKAGE}-*")).name} too'
    command = 'node_modules/.bin/chronik-broker'
    start = 'require("chronik-broker").start()'

    (installed / 'bin/chronikd').chmod(0o644)
    assert re.search(r'(?s)StartError: .*EACCES', project.run(f"node -e '{start}'", code=1))
    assert 'EACCES' in project.run(command, code=1)

    (installed / 'package.json').write_text('{"version": "0.0.1"}')
    assert re.search(f'is 0.0.1, but .*{remedy}', project.run(command, code=1))

    shutil.rmtree(installed)
    assert re.search(f'is missing. {remedy}', project.run(command, code=1))

    windows = 'Object.defineProperty(process, "platform", { value: "win32" })'
    assert f'no program for win32-{NPM_NAME}' in project.run(f"node -e '{windows}; {start}'", code=1)


def test_each_program_gets_a_package(d):
    """Text files stand for the programs of a release."""
    project, folder = Project(d), Path(d, 'release')
    packer = f'{ROOT}/tools/package/npm {folder}'
    assert 'has no program' in project.run(packer, code=1)

    for name in 'linux-amd64', 'linux-arm64', 'darwin-amd64', 'darwin-arm64':
        Path(d, name).write_text(name)
        archive(folder / f'chronik-server-{name}.tar.gz', {'./chronik-server': Path(d, name)})
    *platforms, main = project.run(packer).split()

    for name in platforms:
        with tarfile.open(folder / name) as tar:
            manifest = json.load(tar.extractfile('package/package.json'))
            program = tar.extractfile('package/bin/chronikd').read().decode()
        assert [*manifest['os'], *manifest['cpu']] == program.replace('amd64', 'x64').split('-')

    (mine,) = (name for name in platforms if name.startswith(PLATFORM_PACKAGE))
    project.run(f'npm install {folder / main} {folder / mine}')
    modules = project.path / 'node_modules'
    manifest = json.loads((modules / 'chronik-broker/package.json').read_text())
    assert sum(name.startswith('chronik-broker-') for name in manifest['peerDependencies']) == 4

    # Yarn looks for any other dependency in a registry.
    assert not manifest.keys() & {'dependencies', 'optionalDependencies'}
    assert all(manifest['peerDependenciesMeta'][name]['optional'] for name in manifest['peerDependencies'])
    assert (modules / PLATFORM_PACKAGE / 'bin/chronikd').read_text() == f'linux-{DEBIAN_NAME}'
