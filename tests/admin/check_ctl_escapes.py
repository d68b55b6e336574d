"""A user's control characters do not reach an administrator's terminal."""

from lib import Daemon, raw
from lib.ctl import ctl, typed

RED = 'a\x1b[31m\x9bRED'


def test_options_and_groups(d):
    with Daemon(d, '--offsets-topic-num-partitions', '1') as b:
        ctl(b.kafka, 'topic', 'create', 't', '-c', f'retention.group={RED}')
        raw.Connection(b.kafka).commit(RED, 't', 0)

        for command in (
            'topic describe t',
            'config get t retention.group',
            'group list',
            f"group describe '{RED}'",
            f'kafka-topics --describe --bootstrap-server {b.kafka}',
            f'kafka-configs --describe --topic t --bootstrap-server {b.kafka}',
            f'kafka-consumer-groups --describe --all-groups --bootstrap-server {b.kafka}',
        ):
            seen, code = typed(b.kafka, f'chronik-ctl {command}')
            assert code == 0 and r'\x1b[31m' in seen and '\x1b[31m' not in seen and '\x9b' not in seen, (command, seen)
        assert ctl(b.kafka, 'config', 'get', 't', 'retention.group') == RED + '\n'
