"""A limit that becomes stricter unasked, and a clock that jumps, delete nothing for a day. The log says what to do."""

import itertools
import os
import pathlib
import re
import shutil
import signal
import time

import pytest

from lib import Daemon, links, raw, releases, run, until, web
from lib.clock import Clock
from lib.ctl import ctl
from lib.deleted import UNDO, hide, restore
from lib.programs import faulty_disk
from lib.unpacked import unpack

QUICK = (
    '--log-retention-check-interval-ms=50',
    '--offsets-retention-check-interval-ms=50',
    '--offsets-topic-num-partitions=1',
    '--producer-id-expiration-check-interval-ms=50',
)
FOR_EVER = '--log-retention-ms=-1'
PRODUCER_IDS = itertools.count(1)


def fill(b, topic, *options, days=(30, 30, 30)):
    ctl(b.kafka, 'topic', 'create', topic, '-p', '1', *(f'--config={option}' for option in options))
    for age in days:
        producer = next(PRODUCER_IDS), 0, 0
        batch = raw.batch([b'v'], producer=producer, key=b'k', ms=int(time.time() - age * 86400) * 1000)
        assert raw.Connection(b.kafka).produce(topic, batch)[0] == 0


def start_of(b, topic):
    return raw.Connection(b.kafka).end_offset(topic, at=-2)[1]


def let_retention_run(b):
    for _ in range(2):
        witness = f'witness-{time.monotonic_ns()}'
        fill(b, witness, 'retention.bytes=0', days=[0])
        until(lambda witness=witness: start_of(b, witness) == 1, 'retention does not run')


def restart(b, *options, sig=signal.SIGTERM):
    b.stop(sig)
    b.options = (*QUICK, *options)
    b.start()


def advice(b, cause, topic, count=3):
    """Returns the commands that keep and that delete."""
    words = f'after {cause}, retention will delete {count} offsets of topic {topic} in 2'
    assert b.says(words), b.logged()
    found = re.search(
        f'{words}[34] hours. To keep them: chronik-ctl (.*) ; to delete them now: chronik-ctl (.*)', b.logged()
    )
    return [command.split() for command in found.groups()]


def test_a_start_with_a_shorter_retention_waits_for_a_day(d):
    clock = Clock(d)
    with Daemon(f'{d}/data', *QUICK, FOR_EVER, env=clock.env) as b:
        for topic in 'kept', 'confirmed', 'left':
            fill(b, topic)
        restart(b, sig=signal.SIGKILL)

        ctl(b.kafka, *advice(b, 'a start with other options', 'kept')[0])
        ctl(b.kafka, *advice(b, 'a start with other options', 'confirmed')[1])
        until(lambda: start_of(b, 'confirmed') == 3, 'the confirmed retention waits')
        assert b.says('retention deletes 3 offsets of topic confirmed'), b.logged()
        assert web.metric(b, 'chronik_expired_records_total') == 3

        fill(b, 'new', days=[30])
        until(lambda: start_of(b, 'new') == 1, 'a new topic waits')

        clock.set(hours=23)
        restart(b, sig=signal.SIGKILL)
        let_retention_run(b)
        assert start_of(b, 'left') == 0, 'LOST within the grace period'

        for hours in 48, 73:  # the second start trusts the time of the first
            clock.set(hours=hours)
            restart(b)
        until(lambda: start_of(b, 'left') == 3, 'restarts prolong the grace period')
        assert start_of(b, 'kept') == 0


def test_a_line_on_producer_ids_delays_none_on_records(d):
    with Daemon(d, *QUICK, FOR_EVER) as b:
        fill(b, 't', days=[30])
        assert b.says('deletes 1 producer ids of topic t'), b.logged()

        ctl(b.kafka, 'config', 'set', 't', 'retention.ms=1d', '--yes')
        assert b.says('retention deletes 1 offsets of topic t'), b.logged()


def test_the_former_limit_goes_on_deleting(d):
    with Daemon(d, '--log-retention-ms=20d') as b:
        fill(b, 't', days=[30, 10, 0])
        restart(b, '--log-retention-ms=1d')
        let_retention_run(b)
        assert start_of(b, 't') == 1

        restart(b, '--log-retention-ms=1d', '--expiry-grace-ms=0')
        until(lambda: start_of(b, 't') == 2, 'expiry.grace.ms=0 waits')


def test_a_start_turns_on_no_compaction(d):
    with Daemon(d, FOR_EVER) as b:
        fill(b, 't', 'segment.ms=1')
        restart(b, '--log-cleanup-policy=compact', '--log-cleaner-backoff-ms=50')
        assert b.says('compaction will delete up to 3 records of topic t in 24 hours'), b.logged()

        fill(b, 'new', 'segment.ms=1', 'min.cleanable.dirty.ratio=0.01')
        until(lambda: len(ctl(b.kafka, 'consume', 'new').splitlines()) == 1, 'a new topic waits')
        assert len(ctl(b.kafka, 'consume', 't').splitlines()) == 3, 'LOST to the policy of a start'
        assert b.stop() == 0 and re.search('compaction deletes . records of topic new', b.logged()), b.logged()


def test_low_disk_space_ends_the_wait(d):
    with Daemon(f'{d}/data', FOR_EVER, env=faulty_disk(d)) as b:
        fill(b, 't')
        restart(b)
        advice(b, 'a start with other options', 't')

        with open(f'{d}/disk.used', 'w') as f:
            f.truncate(95)
            for _ in range(3):  # longer than a measurement of the disk holds
                let_retention_run(b)
            assert start_of(b, 't') == 0, 'LOST for a few bytes'
            f.truncate(100)
        until(lambda: start_of(b, 't') == 3, 'the grace period fills the disk')
        assert b.says('disk space is low'), b.logged()


def test_a_restored_topic_waits(d):
    with Daemon(d, *UNDO) as b:
        fill(b, 't', 'retention.ms=1d')
        hide(b, 't')
        restore(b, 't')
        restart(b, *UNDO, sig=signal.SIGKILL)
        let_retention_run(b)
        assert start_of(b, 't') == 0, 'LOST after a restore'

        ctl(b.kafka, *advice(b, 'a restore or repair', 't')[1])
        until(lambda: start_of(b, 't') == 3, 'the same value does not confirm')


def test_a_restored_backup_waits_and_a_trim_steps_over_its_gap(d):
    os.mkdir(f'{d}/store')
    store = f'--object-store-url={d}/store'
    with Daemon(f'{d}/data', store) as b:
        fill(b, 't', 'retention.ms=1d')
        assert b.stop() == 0
        shutil.rmtree(f'{d}/data')
        restart(b, store, f'--recover-from={d}/store')
        assert b.says('after a restore or repair, retention will delete'), b.logged()
        let_retention_run(b)
        assert start_of(b, 't') == 0, 'LOST after a restore'

        ctl(b.kafka, 'produce', 't', given=b'new\n')
        assert ctl(b.kafka, 'consume', 't', '--from', '-2').split() == ['v', 'new']
        ctl(b.kafka, 'topic', 'trim', 't', '--to', '-3', '--yes')
        assert ctl(b.kafka, 'consume', 't').split() == ['v', 'v', 'new']


def test_a_repair_that_loses_an_option_waits(d):
    with Daemon(d) as b:
        fill(b, 't', days=[])
        ctl(b.kafka, 'config', 'set', 't', 'retention.ms=-1')
        ctl(b.kafka, 'produce', 't', '--json', given=b'{"value":"v","timestamp":1000000000000}')
        assert b.stop() == 0

        for path in pathlib.Path(d).glob('wal/*.wal'):
            path.write_bytes(path.read_bytes().replace(b'retention.ms', b'Retention.ms'))
        assert 'changes of options' in run('fsck', 'cut', '-d', d).stdout

        restart(b)
        advice(b, 'a restore or repair', 't', count=1)
        let_retention_run(b)
        assert start_of(b, 't') == 0, 'LOST with the option that kept it'


def test_a_wait_under_a_wrong_clock_ends_a_day_after_the_correction(d):
    clock = Clock(d)
    with Daemon(f'{d}/data', FOR_EVER, env=clock.env) as b:
        fill(b, 't')
        clock.set(days=3000)
        restart(b)

    clock.set(days=0)
    with Daemon(f'{d}/data', *QUICK, env=clock.env) as b:
        assert b.says('the clock has jumped back'), b.logged()
        advice(b, 'a start with other options', 't')


def test_one_command_keeps_the_records_after_a_forgotten_policy(d):
    with Daemon(d, '--log-cleanup-policy=compact') as b:
        fill(b, 't')
        restart(b)
        assert advice(b, 'a start with other options', 't')[0] == ['config', 'set', 't', 'retention.ms=-1']


def test_a_start_names_options_that_keep_less_than_it_seems(d):
    with Daemon(d) as b:
        ctl(b.kafka, 'config', 'set', '--broker', 'all', 'log.retention.ms=1h')
        restart(b, FOR_EVER, '--log-retention-bytes=0')
        assert b.says('log.retention.ms=-1 does not apply') and b.says('log.retention.bytes=0 deletes'), b.logged()


def test_a_promoted_topic_waits(d):
    with links.other_side(f'{d}/source') as source:
        fill(source, 't', 'retention.ms=1d')
        with Daemon(f'{d}/data', *QUICK, *links.flags('old', source.kafka, follow='t', sync='retention')) as b:
            link = links.Link(b, 'old')
            link.caught_up('t', {0: 3})
            until(lambda: link.command('promote', 't')['done'])

            confirm = advice(b, 'a promotion', 't')[1]
            let_retention_run(b)
            assert start_of(b, 't') == 0, 'LOST after a promotion'

            ctl(b.kafka, *confirm)
            until(lambda: start_of(b, 't') == 3, 'the confirmed retention waits')


def test_an_upgrade_waits_and_can_be_rolled_back(d):
    """0.1.3 has run fill(b, 't') with FOR_EVER."""
    unpack('old-records-0.1.3.txt', d)
    with Daemon(d, *QUICK) as b:
        advice(b, 'an upgrade', 't')
        let_retention_run(b)
        assert b.stop() == 0

    earlier = [releases.built(releases.LAST), 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
    with Daemon(d, FOR_EVER, command=earlier) as b:
        assert ctl(b.kafka, 'consume', 't').split() == ['v'] * 3


@pytest.mark.parametrize('is_corrected', [True, False])
def test_a_clock_that_jumps_deletes_nothing(d, is_corrected):
    clock, batch = Clock(d), raw.batch([b'x'], producer=(0, 0, 0))
    with Daemon(f'{d}/data', *QUICK, env=clock.env) as b:
        fill(b, 't', days=[])
        c = raw.Connection(b.kafka)
        assert c.produce('t', batch) == (0, 0)
        until(lambda: c.commit('g', 't', 1) is None)

        clock.set(days=30)
        assert b.says('will delete 1 committed offsets') and b.says('will delete 1 producer ids'), b.logged()
        assert b.says('retention will delete 1 offsets of topic t'), b.logged()
        assert (start_of(b, 't'), c.committed('g', 't'), c.produce('t', batch)) == (0, 1, (0, 0))

        if is_corrected:
            clock.set(days=0)
            let_retention_run(b)
            assert (start_of(b, 't'), c.committed('g', 't')) == (0, 1)
            return

        clock.set(days=32)
        let_retention_run(b)
        assert start_of(b, 't') == 0, 'LOST to a second jump'

        assert b.stop() == 0
        for days in 32, 34:
            clock.set(days=days)
            b.start()
            assert days == 34 or b.stop() == 0
        c = raw.Connection(b.kafka)
        until(lambda: (start_of(b, 't'), c.committed('g', 't')) == (1, -1), 'the clock is never trusted')
        until(lambda: web.metric(b, 'chronik_expired_producers_total') == 3)  # with those of the two witnesses
        assert web.metric(b, 'chronik_expired_commits_total') == 1
        assert b.stop() == 0 and 'deletes 1 committed offsets of group g' in b.logged(), b.logged()


def test_a_power_cut_during_a_jump_deletes_nothing(d):
    """A record with the wrong time must not vouch for the clock."""
    clock, lossy = Clock(d), '--debug-lossy-disk=true'
    with Daemon(f'{d}/data', lossy, env=clock.env) as b:
        fill(b, 't', days=[0])
        clock.set(days=30)
        fill(b, 'late', days=[-30])

        restart(b, lossy, sig=signal.SIGKILL)
        let_retention_run(b)
        assert start_of(b, 't') == 0


def test_a_start_with_a_shorter_retention_of_offsets_waits(d):
    clock = Clock(d)
    with Daemon(f'{d}/data', *QUICK, env=clock.env) as b:
        fill(b, 't', days=[0])
        until(lambda: raw.Connection(b.kafka).commit('g', 't', 1) is None)

        clock.set(minutes=10)
        restart(b, '--offsets-retention-minutes=1')
        assert b.says('To keep them: start with offsets.retention.minutes=10080'), b.logged()
        assert raw.Connection(b.kafka).committed('g', 't') == 1

        restart(b, '--offsets-retention-minutes=1', '--expiry-grace-ms=0')
        until(lambda: raw.Connection(b.kafka).committed('g', 't') == -1)
