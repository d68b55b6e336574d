"""A program's directory between its runs: it remembers what to keep, short runs do their housekeeping, and root locks nobody out."""

import json
import os
import subprocess
import sys
import textwrap

import pytest

from lib import BUILD, PATIENCE_S, ROOT, Daemon, programs, raw, until
from lib.clock import Clock
from lib.ctl import ctl
from lib.unpacked import unpack

HEAD = """import json, os, time
from chronik import UNTIL_END, Node, Record
def old(days): return Record(b'v', time_ms=int(time.time() - days * 86400) * 1000)
def count(node, topic):
    with node.consumer(topic) as consumer: return len(list(consumer.records(UNTIL_END)))
"""
EAGER = ('--expiry-grace-ms=0', '--log-retention-check-interval-ms=50', '--offsets-retention-check-interval-ms=50')


@pytest.fixture
def clock(d):
    return Clock(d)


@pytest.fixture
def run(d, clock):
    """Runs a program on an open `node`, and returns the JSON that it prints."""

    def run(body, first='', **options):
        program = f'{HEAD}{first}\nwith Node("data", **{options}) as node:\n{textwrap.indent(body, "    ")}'
        env = {**clock.env, 'LIBCHRONIK': f'{BUILD}/libchronik.so', 'PYTHONPATH': f'{ROOT}/bindings/python/src'}
        done = subprocess.run(
            [sys.executable, '-Bc', program],
            cwd=d,
            env=env,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or 'null')

    return run


def let_retention_run(b):
    c = raw.Connection(b.kafka)
    c.create_topic('witness', configs=[('cleanup.policy', 'delete'), ('retention.bytes', '0')])
    for _ in range(2):
        end = c.produce('witness', raw.batch([b'x']))[1] + 1
        until(lambda end=end: c.end_offset('witness', at=-2)[1] == end, 'retention does not run')


@pytest.mark.parametrize(
    'option', [{'log_retention_ms': -1}, {'log_retention_hours': 2400}, {'log_cleanup_policy': ''}]
)
def test_a_look_deletes_nothing(d, run, option):
    run("node.produce('t', old(30))", **option)
    assert 'log.retention.hours\t168' not in programs.run('config', '-d', f'{d}/data').stdout

    with Daemon(f'{d}/data', '--log-retention-ms=-1') as b:  # chronikd's own value is not remembered
        assert b.stop() == 0
    with Daemon(f'{d}/data', *EAGER) as b:
        let_retention_run(b)
        assert "to keep what this directory's program has kept" in b.logged()
        assert raw.Connection(b.kafka).read_all('t') == [b'v']
        ctl(b.kafka, 'topic', 'trim', 't', '--to', 'end', '--yes')


def test_a_script_keeps_what_chronikd_has_kept(d, run, clock):
    with Daemon(f'{d}/data', '--log-retention-ms=-1') as b:
        ctl(b.kafka, 'topic', 'create', 't')
        ctl(b.kafka, 'produce', 't', '--json', given=b'{"value":"v","timestamp":1000000000000}')

    for hours in 0.1, 25, 50, 75:
        clock.set(hours=hours)
        assert run("print(count(node, 't'))") == 1


def test_a_named_value_replaces_the_remembered_one_after_a_day(run, clock):
    run("node.produce('t', old(30))", log_retention_ms=-1)

    counts = []
    for hours in 0.1, 0.2, 25, 50, 50.1:
        clock.set(hours=hours)
        counts.append(run("print(count(node, 't'))", **({'log_retention_hours': 240} if hours == 0.1 else {})))
    assert counts == [1, 1, 1, 1, 0]


def test_a_group_keeps_its_place(d, run, clock):
    run("""node.produce('t', b'1', b'2')
with node.consumer('t', group='g') as consumer:
    list(consumer.records(UNTIL_END))
    consumer.commit()""")

    for days in 10, 20:
        clock.set(days=days)
        with Daemon(f'{d}/data', *EAGER, env=clock.env) as b:
            let_retention_run(b)
            assert until(lambda: raw.Connection(b.kafka).committed('g', 't')) == 2


@pytest.mark.parametrize('shards', [1, 3])
def test_daily_runs_apply_retention(run, clock, shards):
    counts = []
    for day in range(8):
        clock.set(hours=25 * day)
        counts.append(run("node.produce('t', b'x'); print(count(node, 't'))", log_retention_hours=60, shards=shards))

    # A run trusts the clock of the run before it, and deletes at its end.
    assert counts == [1, 2, 3, 4, 5, 5, 5, 5]


def test_short_runs_compact(run, clock):
    run("node.create_topic('t', cleanup_policy='compact')")
    for minutes in range(1, 4):
        clock.set(minutes=minutes)
        run(
            "node.produce('t', Record(b'v', b'k'))",
            first="""
for _ in range(19):
    with Node('data') as node: node.produce('t', Record(b'v', b'k'))""",
        )
    assert run("print(count(node, 't'))") < 45


def test_short_runs_keep_the_records_of_an_older_directory(d, run, clock):
    """0.1.3 has written a record of the year 2001 to each topic. `named` has retention.ms=1d."""
    os.mkdir(f'{d}/data')
    unpack('expired-records-0.1.3.txt', f'{d}/data')

    counts = []
    for hours in 0.1, 0.2, 25, 50, 75:
        clock.set(hours=hours)
        counts.append(run("print([count(node, 'named'), count(node, 'default')])"))
    assert counts == [[1, 1]] * 4 + [[0, 1]]


@pytest.mark.skipif(os.geteuid() != 0, reason='needs root')
def test_a_run_as_root_locks_nobody_out(d, run):
    service, use = (
        'os.setgroups([]); os.setgid(65534); os.setuid(65534)',
        "node.produce('t', b'x'); print(count(node, 't'))",
    )
    os.chmod(d, 0o777)
    os.mkdir(f'{d}/data')
    os.chown(f'{d}/data', 65534, 65534)
    with open(f'{d}/roots', 'w'):
        os.symlink(f'{d}/roots', f'{d}/data/lock')

    assert run(use) == 1
    assert os.stat(f'{d}/roots').st_uid == 0, 'the target of a link was given away'

    os.unlink(f'{d}/data/lock')
    assert [run(use, first=service), run(use), run(use, first=service)] == [2, 3, 4]
