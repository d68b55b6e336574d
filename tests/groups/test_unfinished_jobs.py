#!/usr/bin/env python3
"""retention.group with little disk space, an object store, a link, and stored data; examples/queue.c.

tests/groups/test_unfinished_jobs.py make DIR   fills a directory; tests/unit/dump_directory DIR writes jobs-32.txt"""

import os
import subprocess
import sys
from pathlib import Path

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from lib import BUILD, Daemon, clean_env, links, main, options, queues, raw, until, web
from lib.members import KEY
from lib.programs import faulty_disk
from lib.queues import ACCEPT, expires_up_to, log_start
from lib.unpacked import unpack

QUICK = *queues.OPTIONS, '--log-retention-check-interval-ms=50'
SMALL = '--wal-rotation-size=150000', *KEY
KEPT = 'retention.group', 'jobs'


def half_finished(b, *configs):
    """Returns a connection. The group has finished two of four jobs."""
    assert raw.Connection(b.kafka).create_topic('jobs', configs=[KEPT, *configs]) == 0
    q = queues.Queue(b.kafka, exists=True)
    q.add(1, 2, 1)

    worker = queues.Member(q)
    assert len(worker.take(2)) == 2 and worker.ack((0, 1, ACCEPT)) == 0
    return q.c


def alter(c, name, value):
    assert options.alter(c, options.TOPIC, 'jobs', {name: value})[0] == 0


def test_low_disk_space_takes_only_finished_jobs(d):
    with Daemon(f'{d}/data', *QUICK, '--log-retention-ms=0', env=faulty_disk(d)) as b:
        c = half_finished(b)
        expires_up_to(c, 0)

        Path(d, 'disk.used').write_bytes(bytes(100))
        until(lambda: 'disk space is low, but retention keeps' in b.logged(), b.logged)
        expires_up_to(c, 2)


def test_a_full_disk_takes_only_finished_jobs(d):
    with Daemon(f'{d}/data', *QUICK, '--wal-rotation-size=2MB', env=faulty_disk(d)) as b:
        c = half_finished(b)
        Path(d, 'disk.filled').touch()
        large = raw.batch([bytes(200_000)])
        until(lambda: c.produce('jobs', large, timeout_ms=1000)[0] != 0, 'the disk does not fill')

        alter(c, 'retention.ms', '1')
        until(lambda: log_start(c) > 0, 'finished jobs stay')
        assert log_start(c) == 2
        Path(d, 'disk.filled').unlink()


def test_jobs_in_the_object_store_stay(d):
    os.mkdir(f'{d}/store')
    store = f'--object-store-url=file://{d}/store', '--object-store-local-bytes=1', '--wal-rotation-ms=1000'
    with Daemon(f'{d}/data', *QUICK, *store) as b:
        c = half_finished(b)
        until(lambda: web.metric(b, 'chronik_store_evicted_bytes_total') > 0, 'the jobs stay on the disk')
        alter(c, 'retention.ms', '1')
        expires_up_to(c, 2)

        b.kill()
        b.start()
        q = queues.Queue(b.kafka, exists=True)
        expires_up_to(q.c, 2)
        assert sorted(queues.Member(q).take(2)) == [2, 3]


def test_removing_the_option_has_a_grace_period(d):
    with Daemon(d, *queues.OPTIONS) as b:
        c = half_finished(b)
        alter(c, 'retention.bytes', '0')
        until(lambda: log_start(c) == 2, 'finished jobs stay')

        alter(c, 'retention.group', None)
        assert b.says('will delete 2 offsets of topic jobs') and log_start(c) == 2, b.logged()


def test_a_default_policy_compacts_no_jobs(d):
    with Daemon(d, *QUICK, *SMALL, '--expiry-grace-ms=0') as b:
        c = raw.Connection(b.kafka)
        for topic, configs in ('jobs', [KEPT]), ('plain', []):
            assert c.create_topic(topic, configs=configs) == 0
            for value in b'first', b'second':
                assert c.produce(topic, raw.batch([value], key=b'same'))[0] == 0

        assert options.alter(c, options.BROKER, '', {'log.cleanup.policy': 'compact'})[0] == 0
        key = {'X-API-Key': KEY[1]}
        web.ask(b, 'POST /admin/compaction', key)
        until(lambda: list(queues.records(c.fetch('plain', 0)[2])) == [1], 'nothing is compacted')
        until(lambda: not web.ask(b, 'GET /admin/compaction', key)[1]['running'])
        assert queues.records(c.fetch('jobs', 0)[2])[0][1] == b'first'


def test_a_standby_has_the_option(d):
    with links.other_side(f'{d}/source', *QUICK) as source:
        half_finished(source)
        with Daemon(f'{d}/data', *links.flags('old', source.kafka, follow='jobs', sync='retention')) as b:
            links.Link(b, 'old').caught_up('jobs', {0: 4})
            assert options.values(raw.Connection(b.kafka), options.TOPIC, 'jobs')['retention.group'] == 'jobs'


def make(directory):
    with Daemon(directory, *queues.OPTIONS, *SMALL) as b:
        half_finished(b)
        b.kill()


def test_a_stored_directory_keeps_its_jobs(d):
    unpack('jobs-32.txt', d)
    with Daemon(d, *QUICK, *SMALL, '--expiry-grace-ms=0') as b:
        q = queues.Queue(b.kafka, exists=True)
        alter(q.c, 'retention.bytes', '0')
        expires_up_to(q.c, 2, 'retention.bytes')  # after a long stop, nothing expires by age for an hour
        assert sorted(queues.Member(q).take(2)) == [2, 3]


def run_example(d, jobs, count):
    """Sends SIGTERM after so many attempts have begun, and returns the lines of all."""
    argv = f'{BUILD}/examples/queue', f'{d}/data', *jobs
    output = Path(d, 'output')
    with (
        output.open('w') as out,
        subprocess.Popen(argv, stdout=out, stderr=out, env=clean_env()) as p,
    ):
        try:
            until(lambda: output.read_text().count('\n') >= count, output.read_text)
        finally:
            p.terminate()

    assert p.returncode == 0
    return sorted(output.read_text().splitlines())


def test_the_example_repeats_only_the_failed_job(d):
    assert run_example(d, ['anna', 'bob', 'carl', ''], 4) == [f'job {offset}: attempt 1' for offset in range(4)]
    assert run_example(d, [], 1) == ['job 3: attempt 2']


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
