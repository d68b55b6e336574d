"""The last release opens what a spared tombstone and a numbered repair leave behind."""

import os
import shutil

import damage_walk as walk

from lib import CHRONIKD, clean_env, clock, links, raw, releases, run, shapes, until
from lib.losses import LEAP
from lib.marked import holders
from lib.modelled_topic import Topic


def test_a_spared_tombstone_stays_after_a_rollback(d):
    def await_keys(*expected):
        until(lambda: tuple(r.key for batch in table.stored() for r in batch.records) == expected, b.logged)

    past = clock.faketime(FAKETIME='-3d', FAKETIME_DONT_FAKE_MONOTONIC='1')
    with links.other_side(
        d,
        '--admin-api-key',
        links.KEY,
        '--log-cleaner-backoff-ms=100',
        '--expiry-grace-ms=0',
        '--log-message-timestamp-after-max-ms=7d',
        env=past,
    ) as b:
        table = Topic(b, 't')
        table.create({'cleanup.policy': 'compact'})
        table.write('a -b -c')
        shapes.compact_once(b)
        assert b.stop() == 0
        os.remove(f'{d}/clock')  # or expiry would wait for an hour after this jump
        b.env = clean_env()

        for program in CHRONIKD, releases.built(releases.LAST):
            b.command[0] = program
            b.start()
            await_keys(b'a', b'c')
            assert b.stop() == 0


def test_a_repaired_directory_and_its_store_go_back(d):
    data, url, earlier = f'{d}/data', f'file://{d}/store', releases.built(releases.LAST)
    os.mkdir(f'{d}/store')
    with links.other_side(data, f'--object-store-url={url}', '--object-store-tiering=false') as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        walk.write(raw.Connection(b.kafka), 't', 0)
        assert b.stop() == 0

        (log,) = holders(data, 'wal/*.wal', b'<t 0>')
        os.truncate(log, log.read_bytes().index(b'<t 0>'))
        assert 'maxOffsetsPerTrigger' in run('fsck', 'cut', '-d', data).stdout
        b.start()
        until(lambda: list(holders(d, 'store/backup/*/recovered-locally-1', b'')), b.logged)

        assert b.stop() == 0
        b.command[0] = earlier
        b.start()
        assert walk.write(raw.Connection(b.kafka), 't', 1) == LEAP

        assert b.stop() == 0
        shutil.rmtree(data)
        b.options = *b.options, f'--recover-from={url}'
        b.start()
        assert walk.write(raw.Connection(b.kafka), 't', 2) == 3 * LEAP + 1  # the repair adds a second gap
