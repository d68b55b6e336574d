"""`erase` judges the places of keys by the recorded growth of their topic, and tombstones by their recorded place."""

import contextlib
import json

import pytest

from lib import Daemon, raw, run
from lib.ctl import OtherOutcome, ctl
from lib.members import KEY


def erase_ends_with(broker, **outcome):
    with contextlib.suppress(OtherOutcome):
        ctl(broker.kafka, 'erase', *KEY, **outcome)
        return True
    return False


def test_erase_lists_a_moved_key_of_a_custom_partitioner(d):
    def produce(numbers, value, count):
        for partition in range(count):
            lines = [json.dumps({'key': str(n), 'value': value}) for n in numbers if n % count == partition]
            ctl(b.kafka, 'produce', 't', '--json', '-p', str(partition), given='\n'.join(lines).encode())

    with Daemon(d, *KEY) as b:
        options = [('cleanup.policy', 'compact'), ('delete.retention.ms', '0')]
        assert raw.Connection(b.kafka).create_topic('t', configs=options) == 0
        produce([1], '<secret>', 1)
        ctl(b.kafka, 'topic', 'alter', 't', '-p', '3')
        produce(range(2, 100), 'live', 3)
        produce([1], None, 3)
        for _ in range(2):
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

        assert '<secret>' in ctl(b.kafka, 'consume', 't')
        assert erase_ends_with(b, code=3, words=['moved-keys'])

        produce([1], None, 1)
        for _ in range(2):
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0
        assert 'unverified-keys' in ctl(b.kafka, 'erase', *KEY, code=3)


def test_erase_passes_a_topic_with_few_keys(d):
    with Daemon(d, *KEY) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-p', '3', '-c', 'cleanup.policy=compact', '-c', 'delete.retention.ms=0')
        ctl(b.kafka, 'produce', 't', '-K', ':', 'alice:gone', 'bob:kept')
        for partition in '012':
            ctl(b.kafka, 'produce', 't', '--json', '-p', partition, given=b'{"key":"alice","value":null}')
        for _ in range(2):
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

        assert ctl(b.kafka, 'consume', 't') == 'kept\n'
        assert erase_ends_with(b, code=0)


@pytest.mark.parametrize(('values', 'remains'), [([None, 'v', None], ['tombstone']), ([None, None, 'v'], [])])
def test_erase_knows_the_last_tombstone_after_a_trim_and_a_restart(d, values, remains):
    with Daemon(d, *KEY) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-c', 'cleanup.policy=compact,delete')
        for n, value in enumerate(values):
            ctl(b.kafka, 'config', 'set', 't', f'delete.retention.ms={n + 1}d')  # Each round notes another time.
            ctl(b.kafka, 'produce', 't', '--json', given=json.dumps({'key': str(n), 'value': value}).encode())
            assert run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

        ctl(b.kafka, 'topic', 'trim', 't', '--to', '2', '--yes')
        b.stop()
        b.start()
        report = json.loads(ctl(b.kafka, 'erase', '--json', *KEY, code=3 if remains else 0))
        assert [remain['kind'] for remain in report['remains']] == remains
