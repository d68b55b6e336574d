"""After a shared open, each option that it names is in force."""

import os
import subprocess

import pytest
from shared_directory import refusal, shared

from lib import CHRONIKD, Daemon, clean_env, options, raw, until
from lib.embedded import chronik

CLIENTS_OWN = {
    'config',
    'data.dir',
    'log.level',
    'shared',
    'shared.options',
    'shared.program',
    'calls.records.bytes',
    'calls.answers.bytes',
}
UNIT_MS = {'ms': 1, 'minutes': 60000, 'hours': 3600000}
TIMES = {'log.retention': 'retention.ms', 'log.roll': 'segment.ms'}
WEEK_MS = 7 * 86400000

# The options of an earlier open of the directory, and the server's flags.
SERVERS = {
    'defaults': (None, []),
    'budget': (None, ['--memory-bytes=128MiB']),
    'store': (None, ['--object-store-url=file://{}/store']),
    'named': (None, ['--log-retention-minutes=120', '--log-roll-ms=3600000', '--num-partitions=3']),
    'remembered': ({'log_retention_ms': -1, 'log_cleaner_enable': False, 'undo_ms': 5000, 'node_id': 7}, []),
}


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def printed(*flags):
    result = subprocess.run([CHRONIKD, 'config', *flags], env=clean_env(), capture_output=True, text=True, check=True)
    return {name: row[0] for name, row in options.printed(result).items() if name not in CLIENTS_OWN}


def times_of_a_new_topic():
    with shared() as node:
        node.create_topic('t')
        settings = node.settings('t')

    return {
        f'{prefix}.{unit}': str(int(settings[option]) // ms)
        for prefix, option in TIMES.items()
        for unit, ms in UNIT_MS.items()
    }


def is_accepted(name, value):
    """None: the value is invalid, so the server is not asked."""
    try:
        chronik.Node('data', shared='attach', **{name: value}).close()
    except chronik.Error as error:
        return False if error.name == 'EINVAL' and 'runs with' in str(error) else None
    return True


@pytest.mark.parametrize('server', SERVERS)
def test_an_open_succeeds_with_exactly_the_values_in_force(d, server):
    earlier, flags = SERVERS[server]
    os.mkdir('store')
    if earlier:
        chronik.Node('data', **earlier).close()
    defaults, wrong, accepted = printed('-d', 'none'), [], set()

    with Daemon('data', '--shared=serve', *(flag.format(d) for flag in flags)) as b:
        until(lambda: os.path.getsize('data/in-force'))
        in_force = printed(*b.process.args[2:]) | times_of_a_new_topic()
        in_force['local.storage.path'] = ''  # its default gives no store

        for name, default in defaults.items():
            others = ('true', 'false') if default in ('true', 'false') else ('-1', '0', '2')
            for value in {default, in_force[name], *others}:
                outcome = is_accepted(name, value)
                if outcome is not None and outcome != (value == in_force[name]):
                    wrong.append(f'{name}={value}: accepted is {outcome}, and {in_force[name]!r} is in force')
                if outcome:
                    accepted.add(name)

    assert (in_force['log.retention.ms'] == '-1') == (server in ('store', 'remembered'))
    assert not wrong, '\n'.join(wrong)
    assert len(accepted) > 0.9 * len(defaults)


def test_keeping_for_ever_is_refused_until_it_applies():
    with shared(log_retention_ms=WEEK_MS):
        assert f"log.retention.ms='{WEEK_MS}', not '-1'" in str(refusal(shared, log_retention_ms=-1))
        assert refusal(shared, shutdown_timeout_ms=10000).name == 'EINVAL'

    with shared(log_retention_ms=-1):
        shared(log_retention_ms=-1, log_retention_hours=168).close()


def test_a_value_that_was_set_at_run_time_counts(caplog):
    with shared(kafka_enable=True, bind_addr='127.0.0.1', kafka_port=0, message_max_bytes=5000) as node:
        changed = {'log.retention.ms': '-1', 'message.max.bytes': '6000'}
        assert options.alter(raw.Connection(node.address()), options.BROKER, '', changed)[0] == 0

        shared(log_retention_ms=-1, message_max_bytes=6000).close()
        assert 'chronik-ctl config' in str(refusal(shared, log_retention_hours=168))

        with shared(message_max_bytes=5000):
            until(lambda: 'names message.max.bytes' in caplog.text, 'no warning')
