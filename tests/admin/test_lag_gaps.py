"""After a restore, chronik-ctl and the console say how much of a lag is a gap. The lag itself includes it."""

import contextlib
import os
import shutil
import subprocess

import pytest
from console import KEY, OPTIONS, Console

from lib import Daemon, links, messages, queues, raw, record_batches, until
from lib.browser import Browser, need_chromium
from lib.ctl import CTL, ctl, environment
from lib.losses import LEAP
from lib.programs import run
from lib.routing import Routed
from lib.secured import ask

# The topic has 5 records, a gap, 2 records and a gap. A group → its commit, the gap in its lag, and the rest.
GROUPS = {
    'behind': (1, 2 * LEAP, 6),
    'lost': (8, 2 * LEAP - 3, 2),
    'caught-up': (LEAP + 7, LEAP, 0),
    'past': (2 * LEAP + 7, 0, 0),
}


@pytest.fixture(scope='module')
def broker(tmp_path_factory):
    """The set-up's broker gets the gaps from a restored node, through a link."""
    d = tmp_path_factory.mktemp('gaps')
    os.mkdir(store := f'{d}/store')
    with links.other_side(f'{d}/source', '--object-store-url', store) as source:
        for count in 5, 2:
            links.fill(source, 't', count)
            assert source.stop() == 0
            shutil.rmtree(f'{d}/source')
            assert run('backup', 'restore', store, '--yes', '--data-dir', f'{d}/source').returncode == 0
            source.start()

        os.mkdir(f'{d}/data')
        with Daemon(f'{d}/data', *OPTIONS, f'--link-old-bootstrap-servers={source.kafka}', '--link-old-follow=t') as b:
            link = links.Link(b, 'old', KEY)
            link.caught_up('t', {0: 2 * LEAP + 7})
            until(lambda: link.command('promote', 't')['done'])

            with contextlib.closing(raw.Connection(b.kafka)) as c:
                for group, (offset, _, _) in GROUPS.items():
                    until(lambda g=group, o=offset: c.commit(g, 't', o) is None)
            yield b


@pytest.mark.parametrize('command', ['list', 'describe'])
@pytest.mark.parametrize('group', GROUPS)
def test_chronik_ctl(broker, command, group):
    _, gap, rest = GROUPS[group]
    argv = [CTL, 'group', command, group]
    done = subprocess.run(argv, env=environment(broker.kafka), capture_output=True, text=True, check=True)

    assert str(gap + rest) in done.stdout.split() and 'gap' not in done.stdout
    assert (f'{gap} of its lag is a gap' in done.stderr and f'the rest is {rest}\n' in done.stderr) == (gap > 0)


@pytest.mark.parametrize('group', GROUPS)
def test_the_consoles_figures(broker, group):
    _, gap, rest = GROUPS[group]
    page = ask(broker, f'GET /_page/groups/{group}', KEY).body
    (listed,) = (g for g in ask(broker, 'GET /_page/groups', KEY).body['groups'] if g['group'] == group)

    for figures in page, *page['rows'], listed:
        assert (figures['lag'], figures.get('skipped', 0)) == (gap + rest, gap)
    assert page['because'].startswith(f'{rest or "No"} messages')
    assert (f'{gap:,} offsets are a gap' in page['because']) == (gap > 0)


def test_the_console_in_chromium(broker):
    need_chromium()
    with Browser() as browser, Console(browser, broker) as c:
        c.go('#group/caught-up', 'No messages are waiting', f'{LEAP:,} ({LEAP:,} of it is a gap)')
        c.go('#groups', f'{2 * LEAP + 6:,} ({2 * LEAP:,} of it is a gap)')


def test_librdkafka_reads_to_the_end(broker):
    assert ctl(broker.kafka, 'consume', 't').split() == list('0123401')


def test_a_consumers_fetch_passes_the_gaps(broker):
    with contextlib.closing(raw.Connection(broker.kafka)) as c:
        leader = c.aside(Routed(broker.kafka).leader(c, 't', 0))
        for offset, first in (5, (LEAP + 5, False)), (LEAP + 7, (2 * LEAP + 6, True)):
            asked = [{'Topic': 't', 'Partitions': [{'FetchOffset': offset, 'PartitionMaxBytes': 1}]}]
            (partition,) = messages.call(leader, 'Fetch', 11, Topics=asked)['Responses'][0]['Partitions']
            assert [(b.base, b.is_marker) for b in record_batches.decode(partition['Records'])] == [first]


def test_a_share_group_passes_the_gaps(broker):
    queue = queues.Queue(broker.kafka, 't', exists=True)
    member, taken = queues.Member(queue), []

    def finish():
        for offset in member.fetch(MaxWaitMs=100):
            taken.append(offset)
            member.ack((offset, offset, queues.ACCEPT))
        return queue.progress()[1] == 0

    until(finish, queue.progress)
    assert taken == [*range(5), LEAP + 5, LEAP + 6]
    assert 'gap' not in ctl(broker.kafka, 'group', 'describe', 't', '--long')
