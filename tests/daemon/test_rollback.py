"""A single node goes back to the last release, and no further."""

import pathlib

from lib import CHRONIKD, ROOT, Daemon, raw, releases, shapes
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
