"""The error of a common mistake names its remedy."""

import pathlib

import pytest

from lib import Daemon, run
from lib.ctl import ctl


def test_an_unknown_topic_option(d):
    with Daemon(d) as b:
        words = ['Unknown topic config name: retention; did you mean retention.ms?']
        ctl(b.kafka, 'topic', 'create', 't', '-c', 'retention=7d', code=1, words=words)
        ctl(b.kafka, 'topic', 'create', 't')
        ctl(b.kafka, 'config', 'set', 't', 'retention=7d', code=1, words=words)
        ctl(b.kafka, 'config', 'set', 't', 'no.such=1', code=1, words=['Unknown topic config name: no.such\n'])


def test_a_large_record(d):
    with Daemon(d) as b:
        ctl(b.kafka, 'topic', 'create', 't')
        value, words = b'x' * 3_000_000, ['Message size too large; ', 'config set t max.message.bytes=']
        ctl(b.kafka, 'produce', 't', '--compression', 'none', given=value, code=1, words=words)

        ctl(b.kafka, 'config', 'set', 't', 'max.message.bytes=4MB')
        ctl(b.kafka, 'produce', 't', '--compression', 'none', given=value)


@pytest.mark.parametrize(('value', 'end'), [('30d', '. Write "30d"'), ('10GiB', '. Write "10GiB"'), ('1secret', '')])
def test_a_unit_without_quotes(d, value, end):
    pathlib.Path(d, 'c.toml').write_text(f'log.retention.ms = {value}\n')
    assert f'dates are not accepted{end}\n' in run('config', '-c', f'{d}/c.toml').stderr
