"""Types the recipe of chronik-erase(7), and the backup and restore of a single node in chronik-recovery(7)."""

import pathlib
import re
import subprocess

import pytest

from lib import Daemon, manual, raw
from lib.ctl import ctl, environment, typed
from lib.losses import LEAP
from lib.members import KEY

OTHERS = [f'customer-{n}:kept' for n in range(30)]


def type_block(b, block):
    """A block with prompts also shows a line of the output, which must match but for its digits."""
    command, shown = block[2:].splitlines()[:2] if block.startswith('$ ') else (block, '')
    port = b.addresses['http'].split(':')[1]
    said, code = typed(b.kafka, f'set -e; export CHRONIK_ADMIN_API_KEY={KEY[1]} CHRONIK_HTTP_PORT={port}; {command}')
    assert code == 0 and re.sub(r'\d', '', shown) in re.sub(r'\x1b\[[\d;]*m|\d', '', said), said


@pytest.mark.parametrize('store', [False, True])
def test_one_person_is_erased(d, store):
    def holders():
        files = [path for path in pathlib.Path(d).glob('*/**/*') if path.is_file()]
        return {path.relative_to(d).parts[0] for path in files if b'alice' in path.read_bytes()}

    pathlib.Path(d, 'store').mkdir()
    with Daemon(f'{d}/data', *KEY, *[f'--object-store-url=file://{d}/store'] * store) as b:
        for topic, policy in ('customers', 'compact'), ('orders', 'delete'):
            ctl(b.kafka, 'topic', 'create', topic, '-p', '3', '-c', f'cleanup.policy={policy}')
            ctl(b.kafka, 'produce', topic, '-K', ':', 'alice:{"mail":"alice@example.org"}', *OTHERS)
        ctl(b.kafka, 'produce', 'customers', '-K', ':', '-p', '2', 'alice:as librdkafka places it')
        assert b.stop() == 0 and holders() == ({'data', 'store'} if store else {'data'})

        b.start()
        for block in manual.examples('chronik-erase.7'):
            type_block(b, block)

        assert ctl(b.kafka, 'consume', 'customers') == ctl(b.kafka, 'consume', 'orders-v2') == 'kept\n' * len(OTHERS)
        assert re.findall(r'orders-v2 +\d +\d+ +\d+ +(\d+)', ctl(b.kafka, 'group', 'describe', 'billing')) == ['0'] * 3
        b.kill()
        assert not holders()


def test_a_tombstone_that_may_miss_its_key_gets_a_warning(d):
    def warns(arguments, value='null'):
        said, code = typed(
            b.kafka, f"""echo '{{"key":"k","value":{value}}}' | chronik-ctl produce --json {arguments}"""
        )
        assert code == 0, said
        return 'only in its own partition' in said

    with Daemon(d) as b:
        for topic, count in ('one', '1'), ('three', '3'):
            ctl(b.kafka, 'topic', 'create', topic, '-p', count)
        assert [warns('three'), warns('three -p 1'), warns('one'), warns('three', '"v"')] == [True, False, False, False]


def test_a_node_without_a_store_is_restored(d):
    def shell(text):
        text = text.replace('/var/lib/chronik', f'{d}/data').replace('/mnt/backup', d)
        subprocess.run(['bash', '-ec', text], env=environment(b.kafka), check=True, timeout=60)

    section = 'chronik-recovery.7', 'Without an object store'
    with Daemon(f'{d}/data') as b:
        ctl(b.kafka, 'topic', 'create', 't')
        ctl(b.kafka, 'produce', 't', 'before')
        assert b.stop() == 0
        shell(re.search('`(cp -a .*)`', manual.text(*section))[1])

        b.start()
        ctl(b.kafka, 'produce', 't', 'after')
        assert b.stop() == 0
        restore, second_consent = manual.examples(*section)
        shell(restore)

        b.start()
        assert ctl(b.kafka, 'consume', 't') == 'before\n'

        assert b.stop() == 0
        shell(second_consent)
        b.start()
        assert raw.Connection(b.kafka).end_offset('t') == (0, 1 + 2 * LEAP)


def test_the_remedy_for_faust_puts_a_record_at_each_end(d):
    topic = 'shop-carts-changelog'
    with Daemon(d, *KEY) as b:
        ctl(b.kafka, 'topic', 'create', topic, '-p', '3', '-c', 'cleanup.policy=compact')
        assert b.stop() == 0
        pathlib.Path(d, 'accept-loss').touch()
        b.start()

        remedy = re.search(r'(?s)```sh\n(.*?)```', manual.text('chronik-recovery.7', 'The offset gap'))[1]
        type_block(b, remedy)
        assert ctl(b.kafka, 'consume', topic, '--format', '%o %k\n') == f'{LEAP} "unused"\n' * 3
