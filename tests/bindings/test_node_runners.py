"""The installed npm package with Vitest, Jest and node:test: its tests, its documents' examples, failures, and killed runners."""

import os
import re
import shutil
import signal
import subprocess

import pytest
from npm_package import SOURCE, Project, pack, tools

from lib import PATIENCE_S, manual, until

LIMIT_MS = int(PATIENCE_S * 1000)
COMMANDS = {
    'vitest': f'vitest run --testTimeout={LIMIT_MS}',
    'jest': f'jest --testTimeout={LIMIT_MS}',
    'node': 'node --test --test-reporter=tap',
}
# For each runner: a file's name, its first lines, and the start of a test that has `kafka`.
FORMS = {
    'vitest': ('it.test.mjs', "import { test } from 'chronik-broker/vitest';", 'async ({ kafka }) => {'),
    'jest': ('it.test.js', '/** @jest-environment chronik-broker/jest */', 'async () => {'),
    'node': (
        'it.test.mjs',
        "import { test } from 'node:test'; import { start } from 'chronik-broker';",
        'async t => { const kafka = await start({ test: t });',
    ),
}
README = (SOURCE / 'README.md').read_text('utf-8')


@pytest.fixture(scope='module')
def packages(tmp_path_factory):
    return pack(tmp_path_factory.mktemp('clone'))


@pytest.fixture
def project(d, packages):
    project = Project(d, tools(dev=True)).install(packages)
    yield project
    until(lambda: not project.leftovers())


def copy(project, *names):
    for name in names:
        shutil.copy(SOURCE / 'tests' / name, project.path)


def write_tests(project, runner, **bodies):
    name, head, opening = FORMS[runner]
    tests = [f"test('{title}', {opening} {body} }});" for title, body in bodies.items()]
    (project.path / name).write_text('\n'.join([head, *tests]))


def example(section):
    return re.search(rf'(?s)\n## {section}\n.*?```\w+\n(.*?)```', README)[1]


def test_node_test(project):
    copy(project, 'clients.js', 'node.test.js')
    (project.path / 'readme.test.mjs').write_text(example('node:test'))
    assert '# fail 0' in project.run(COMMANDS['node'])


def test_vitest(project):
    source, _, whole_run = manual.examples('chronik-testing.7', r'Node\.js')
    (project.path / 'manual.test.mjs').write_text(source)
    project.run(COMMANDS['vitest'])
    project.run(whole_run)


def test_vitest_3_and_later(project):
    copy(project, 'clients.js', 'vitest.test.mjs')
    for prefix in '', 'npx chronik-broker -- ':
        said = project.run(prefix + COMMANDS['vitest'])
        assert '4 passed | 1 skipped' in said and "the broker's log" not in said


def test_vitest_refuses_a_misspelt_setting(project):
    source = "test.extend({ kafkaSettings: { node: 3 } })('a cluster', ({ kafka }) => kafka.verify());"
    (project.path / 'it.test.mjs').write_text(f'{FORMS["vitest"][1]}\n{source}')
    assert 'node is no setting' in project.run(COMMANDS['vitest'], code=1)


def test_the_readmes_settings_apply(project):
    extended = re.search(r'`(test\.extend\(.*?)`', README)[1]
    cluster = f"{extended}('a cluster', ({{ kafka, expect }}) => expect(kafka.brokers).toHaveLength(3));"
    (project.path / 'it.test.mjs').write_text(f'{FORMS["vitest"][1]}\n{cluster}')
    assert '1 passed' in project.run(COMMANDS['vitest'])

    with_vitest, with_jest, _ = example('One broker for a whole run').splitlines()
    write_tests(project, 'vitest', wide="await kafka.send('t', 'x', { partition: 3 });")
    assert '1 passed' in project.run(f'{with_vitest} --testTimeout={LIMIT_MS}')

    (project.path / 'it.test.mjs').unlink()
    head, body = example('Jest').split(' */\n')
    settings = f'"testEnvironment": "chronik-broker/jest", "testEnvironmentOptions": {head.split("-options")[1]}'
    (project.path / 'jest.config.json').write_text(f'{{{settings}}}')
    (project.path / 'it.test.js').write_text(body)
    assert '1 passed' in project.run(f'{with_jest} --testTimeout={LIMIT_MS}')


def test_jest(project):
    copy(project, 'clients.js', 'jest.test.js')
    (project.path / 'readme.test.js').write_text(example('Jest'))
    for prefix in '', 'npx chronik-broker -- ':
        said = project.run(f'{prefix}{COMMANDS["jest"]} --runInBand')
        assert '1 skipped, 4 passed' in said and "the broker's log" not in said


def test_files_of_node_test_share_the_runs_broker(project):
    for name in 'a', 'b':
        (project.path / f'{name}.test.mjs').write_text("""
            import assert from 'node:assert';
            import { beforeEach, test } from 'node:test';
            import { connect, share } from 'chronik-broker';
            const kafka = connect();
            beforeEach(t => share(kafka, t));
            test('starts empty', async () => {
              console.log('offset', (await kafka.send('t', 'hello')).offset);
              assert.equal((await kafka.records('t')).length, 1);
              await assert.rejects(kafka.kill(), /whole run/);
            });""")
    assert 'offset 1' in project.run(example('One broker for a whole run').splitlines()[2])


def test_an_unfired_fault_lets_the_tests_own_hooks_run(project):
    hook = "t.after(async () => console.log('records:', (await kafka.records('t')).length));"
    write_tests(project, 'node', unfired=f"await kafka.send('t', 'x'); await kafka.fault({{ api: 'Fetch' }}); {hook}")
    said = project.run(COMMANDS['node'], code=1)
    assert 'records: 1' in said and 'never fired' in said, said


def test_faults_are_verified_after_chaos_a_kill_and_a_close(project):
    killed = "await kafka.fault({ api: 'Produce', topic: 'misspelt' }); await kafka.kill();"
    write_tests(project, 'node', idle='await kafka.chaos();', killed=killed, closed=killed.replace('kill', 'close'))
    said = project.run(COMMANDS['node'], code=1)
    assert '# fail 3' in said and 'chaos has injected no fault' in said and 'misspelt' in said, said


def test_a_crashed_worker_releases_the_runs_broker(project):
    share = 'const { connect, share } = require("chronik-broker"); share(connect(), { after() {} })'
    (project.path / 'crash.js').write_text(f'{share}.then(() => process.kill(process.pid, "SIGKILL"))')
    (project.path / 'next.js').write_text(share)
    project.run("npx chronik-broker -- sh -c '! node crash.js && node next.js'")


def test_chaos_finds_the_duplicate(project):
    (project.path / 'it.test.mjs').write_text(example('Vitest'))
    said = project.run(COMMANDS['vitest'], code=1)
    assert 'to deeply equal []' in said and '"topic": "charges"' in said and 'chaos({ seed: 7 })' in said, said


def test_chaos_redelivers_to_the_transactional_loop(project):
    (project.path / 'it.test.mjs').write_text(f"""
        import assert from 'node:assert';
        import {{ test }} from 'node:test';
        import {{ start }} from 'chronik-broker';
        import {{ Kafka }} from 'kafkajs';
        {example('Transactions in KafkaJS')}
        test('charges once', async t => {{
          const kafka = await start({{ test: t }});
          await kafka.chaos({{ seed: 1 }});
          await kafka.fault({{ api: 'EndTxn', skip: 1, error: 'COORDINATOR_LOAD_IN_PROGRESS' }});
          await kafka.fault({{ api: 'EndTxn', skip: 2, drop: true, when: 'after' }});
          for (const id of 'abcd') await kafka.send('orders', id);

          t.after(await bill(new Kafka({{ brokers: kafka.brokers, logLevel: 0, retry: {{ initialRetryTime: 50 }} }})));
          await kafka.wait({{ group: 'billing', until: 'drained', timeout_ms: 60000 }});
          assert.equal((await kafka.report()).redelivered.length, 1);
          assert.equal((await kafka.records('charges')).map(record => record.value).join(''), 'abcd');
        }});""")
    assert '# fail 0' in project.run(COMMANDS['node'])


def test_jest_refuses_concurrent_tests(project):
    source = "test.concurrent.each([1, 2])('%i', async () => {}); test('alone', () => kafka.send('t', 'x'));"
    (project.path / 'it.test.js').write_text(f'{FORMS["jest"][1]}\n{source}')
    said = project.run(COMMANDS['jest'], code=1)
    assert '2 failed, 1 passed' in said and 'Drop .concurrent' in said, said


@pytest.mark.parametrize('runner', COMMANDS)
def test_failures_are_explained(project, runner):
    write_tests(
        project,
        runner,
        unfired="await kafka.fault({ api: 'Produce', topic: 'misspelt', drop: true });",
        broken="await kafka.restart(); await kafka.chaos({ seed: 42 }); throw new Error('wrong');",
        sound='await kafka.verify();',
    )
    said = project.run(COMMANDS[runner], code=1)

    assert re.search(r'2 failed(,| \|) 1 passed|# pass 1\n# fail 2', said), said
    assert re.search(r'fired.*misspelt|misspelt.*fired', said), said
    assert said.count('chronik: chaos({ seed: 42 })') == 1, said
    tells_outcomes = runner != 'node' or project.run('node --version') >= 'v20'
    assert said.count("the broker's log") == (2 if tells_outcomes else 3), said
    assert re.search(r'(?s)node1\.log:\n.*stopping.*chronik: chaos', said), said


@pytest.mark.parametrize('runner', COMMANDS)
@pytest.mark.parametrize('victim', ['test', 'runner', 'command'])
def test_a_kill_leaves_nothing(project, runner, victim):
    """SIGKILL hits the test's own process, the runner above it, or `chronik-broker -- RUNNER`."""
    fs = "require('fs')" if runner == 'jest' else "(await import('fs'))"
    # node:test gives a file no sign of the runner's death, so that test ends by itself.
    hangs = 'process.ppid === parent' if runner == 'node' else 'true'
    body = f"""
        const parent = process.ppid;
        {fs}.writeFileSync('pid', process.pid + '\\n');
        while ({hangs}) await new Promise(resolve => setTimeout(resolve, 20));"""
    write_tests(project, runner, hangs=body)
    prefix = ['node_modules/.bin/chronik-broker', '--'] if victim == 'command' else []
    pid = project.path / 'pid'

    with subprocess.Popen([*prefix, *COMMANDS[runner].split()], cwd=project.path, env=project.env) as process:
        until(lambda: pid.read_text().endswith('\n'))
        worker = int(pid.read_text())
        assert list(project.temporary.glob('chronik-*'))
        os.kill(worker if victim == 'test' else process.pid, signal.SIGKILL)

    until(lambda: not project.leftovers(), patience_s=PATIENCE_S / 2)  # before the test's timeout


def test_a_users_typescript(project):
    copy(project, 'user.mts')
    (project.path / 'required.ts').write_text("""
        import { start, type Broker } from 'chronik-broker';
        import type {} from 'chronik-broker/jest';
        export const brokers: [Broker, Promise<Broker>] = [kafka, start()];""")

    check = 'tsc --noEmit --strict --skipLibCheck --types node --target es2022'
    project.run(f'{check} --module node16 user.mts required.ts')
    project.run(f'{check} --module preserve user.mts')
    project.run(f'{check} --module commonjs required.ts')
