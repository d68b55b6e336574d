"""A single node without a store starts on an older copy of its directory. It says so, and can skip the lost offsets."""

import os
import shutil
import subprocess
from pathlib import Path

import damage_walk as walk
import pytest

from lib import CHRONIKD, Daemon, raw, releases, run
from lib.embedded import chronik
from lib.losses import LEAP
from lib.marked import holders
from lib.registry import KEY, WITH_KEY
from lib.secured import ask

RECORDS = '/_topics/t/records'
WARNING = 'this data directory is a copy'
UNKNOWN = 'this copy cannot know whether'


def write(broker, letters):
    for letter in letters:
        assert ask(broker, f'POST {RECORDS}', KEY, letter).status in (200, 201)


def copy_and_go_on(d, *options):
    """Returns a cursor behind two records that the copy `older` lacks."""
    with Daemon(f'{d}/data', *WITH_KEY, *options) as broker:
        write(broker, 'a')
        broker.stop()
        shutil.copytree(f'{d}/data', f'{d}/older')
        broker.start()
        write(broker, 'bc')
        cursor = ask(broker, f'GET {RECORDS}?from=end', KEY).body['next']
        assert broker.stop() == 0
    return cursor


def log_of_a_run(data):
    with Daemon(data, command=[CHRONIKD, 'start', '-d', data, '--bind', '127.0.0.1', '--http-port', '0']) as broker:
        assert raw.Connection(broker.kafka).read_all('t')[0] == b'a' and broker.stop() == 0
        return broker.logged()


def test_a_copy_is_reported_once(d):
    if subprocess.check_output(['stat', '-c', '%W', d]).strip() == b'0':
        pytest.skip('the file system has no birth times')

    copy_and_go_on(d)
    os.rename(f'{d}/data', f'{d}/renamed')
    assert WARNING not in log_of_a_run(f'{d}/renamed')

    done = run('fsck', '-d', f'{d}/older')
    assert done.returncode == 0
    for said in done.stdout, log_of_a_run(f'{d}/older'):
        assert WARNING in said and 'accept-loss' in said
    assert WARNING not in log_of_a_run(f'{d}/older')


def test_a_cursor_notices_an_older_directory_whose_loss_is_accepted(d):
    cursor = copy_and_go_on(d)
    Path(d, 'older/accept-loss').touch()
    with Daemon(f'{d}/older', *WITH_KEY) as broker:
        write(broker, 'xyz')
        page = ask(broker, f'GET {RECORDS}?from={cursor}', KEY)
        assert page.status in (410, 416) or page.body['records'][0]['value'] == 'x'

        for program in CHRONIKD, releases.built(releases.LAST):
            assert broker.stop() == 0 and WARNING not in broker.logged()
            broker.command[0] = program
            broker.start()
            assert raw.Connection(broker.kafka).end_offset('t') == (0, LEAP + 4)


@pytest.mark.parametrize(
    'consent, gaps, warning',
    [
        (b'', 1, UNKNOWN),
        (b'3\n', 3, None),
        ('\ufeff 2 \r\n'.encode('utf-16-le'), 2, None),
        (b'yes\n', 1, 'has no number of gaps'),
        (b'1798000000\n', 1, 'has no number of gaps'),
    ],
)
def test_the_consent_may_give_a_number_of_gaps(d, consent, gaps, warning):
    copy_and_go_on(d)
    Path(d, 'older/accept-loss').write_bytes(consent)
    with Daemon(f'{d}/older') as broker:
        assert raw.Connection(broker.kafka).end_offset('t') == (0, 1 + gaps * LEAP)
        assert broker.says('maxOffsetsPerTrigger') and (
            broker.says(warning) if warning else UNKNOWN not in broker.logged()
        )


def test_a_planned_move_leaves_no_gap(d):
    Path(d, 'store').mkdir()
    store = f'--object-store-url=file://{d}/store'
    copy_and_go_on(d, store)

    subprocess.run(['cp', '-a', f'{d}/data', f'{d}/moved'], check=True)
    with Daemon(f'{d}/moved', store) as broker:
        assert walk.write(raw.Connection(broker.kafka), 't', 'new') == 3


def test_an_embedded_nodes_backup_skips_offsets(d):
    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'a')
        node.backup(f'{d}/backup')

    Path(d, 'backup/accept-loss').touch()
    chronik.Node(f'{d}/backup').close()
    with Daemon(f'{d}/backup') as broker:
        assert walk.write(raw.Connection(broker.kafka), 't', 'new') == LEAP + 1


def test_the_consent_covers_no_damage(d):
    with Daemon(d) as broker:
        assert raw.Connection(broker.kafka).create_topic('t') == 0
        walk.write(raw.Connection(broker.kafka), 't', 0)
        broker.stop()

        (log,) = holders(d, 'wal/*.wal', b'<t 0>')
        walk.damage(log, 'flip', log.read_bytes().index(b'<t 0>'))
        Path(d, 'accept-loss').touch()
        with pytest.raises(RuntimeError, match='cannot be obeyed: the log is damaged'):
            broker.start()
        assert log.exists()


def test_a_consent_without_the_store_covers_no_backups(d):
    Path(d, 'store').mkdir()
    store = f'--object-store-url=file://{d}/store'
    copy_and_go_on(d, store)

    Path(d, 'older/accept-loss').touch()
    log_of_a_run(f'{d}/older')
    with pytest.raises(RuntimeError, match='older than its backup'):
        Daemon(f'{d}/older', store)
