"""A single node goes back to the last release, and no further."""

import pathlib
import subprocess

from lib import CHRONIKD, ROOT, Daemon, options, raw, releases, shapes
from lib.ctl import ctl
from lib.unpacked import unpack


def form_of(folder):
    return pathlib.Path(folder, 'identity').read_text().split()[0]


def test_the_last_release_reads_and_continues_aged_logs(d):
    with shapes.built(d) as aged:
        for program in releases.built(releases.LAST), CHRONIKD:
            assert aged.broker.stop() == 0
            aged.broker.command[0] = program
            aged.broker.start()

            for topic in aged.topics.values():
                topic.check_records()
                topic.write(f'new-{topic.end}')


def test_the_last_release_opens_a_directory_until_a_group_has_an_order(d):
    def set_order(value):
        assert options.alter(raw.Connection(b.kafka), options.GROUP, 'jobs', {'share.order': value})[0] == 0
        assert b.stop() == 0

    last = releases.built(releases.LAST)
    with Daemon(d) as b:
        set_order('none')
        b.command[0] = last
        b.start()
        assert b.stop() == 0

        b.command[0] = CHRONIKD
        b.start()
        set_order('key')
        refused = subprocess.run([last, *b.command[1:]], capture_output=True, text=True, timeout=60, check=False)
        assert refused.returncode != 0 and "feature 'share-groups' at level 3" in refused.stderr


def test_a_directory_gets_the_form_that_only_the_last_release_knows(d):
    """Releases before it would ignore some security settings. A tool that only looks leaves the directory to its program."""
    old, new = f'{d}/old', f'{d}/new'
    pathlib.Path(old).mkdir()
    unpack(f'{ROOT}/tests/unit/data/directory-3.txt', old)
    assert ctl('', '--data-dir', old, 'topic', 'list') and form_of(old) == 'chronik-directory=2'

    for folder in old, new:
        with Daemon(folder) as b:
            assert raw.Connection(b.kafka).create_topic('newer') == 0 and b.stop() == 0
            assert form_of(folder) == 'chronik-directory=4'

            b.command[0] = releases.built(releases.LAST)
            b.start()
            assert raw.Connection(b.kafka).produce('newer', raw.batch([b'x'])) == (0, 0)
