"""Backups without tiering, and what a restore from them spares: running nodes and schema ids."""

import glob
import os
import pathlib
import re
import time
from unittest import mock

import pytest

from lib import Daemon, messages, raw, run, until, web
from lib.registry import WITH_KEY, Registry, record

ONLY_BACKUPS = ['--object-store-tiering', 'false']
WEEK_MS = b'604800000'


@pytest.fixture
def store(d: str) -> str:
    os.mkdir(f'{d}/store')
    return f'file://{d}/store'


def back_up(b: Daemon) -> None:
    assert run('backup', 'now', *WITH_KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0


def retention(b: Daemon) -> bytes:
    resource = {'ResourceType': 2, 'ResourceName': 't', 'ConfigurationKeys': ['retention.ms']}
    response = messages.call(raw.Connection(b.kafka), 'DescribeConfigs', 1, Resources=[resource])
    return response['Results'][0]['Configs'][0]['Value']


def test_backups_alone_change_no_retention(d: str, store: str) -> None:
    value = bytes(100000)
    small = ['--wal-rotation-size', '400000', '--object-store-local-bytes', '1']
    with Daemon(f'{d}/old', *WITH_KEY, *small, '--object-store-url', store, *ONLY_BACKUPS) as b:
        c, batch = raw.Connection(b.kafka), raw.batch([value])
        assert c.create_topic('t') == 0 and all(c.produce('t', batch)[0] == 0 for _ in range(30))
        assert c.create_topic('tiered', configs=[('remote.storage.enable', 'true')]) != 0
        until(lambda: glob.glob(f'{d}/store/id/*'))
        back_up(b)
        assert b.says('records for 168 h: that is the default') and retention(b) == WEEK_MS
        assert b.stop() == 0 and not glob.glob(f'{d}/store/segments/*')
    with Daemon(f'{d}/old') as b:
        assert b.says('started without the object store') and retention(b) == WEEK_MS
    with Daemon(f'{d}/new', '--recover-from', store) as b:  # The recorded mode holds.
        assert b.says('records for 168 h: that is the default')
        assert retention(b) == WEEK_MS and raw.Connection(b.kafka).read_all('t') == [value] * 30
        assert b.stop() == 0
    shown = run('config', '--data-dir', f'{d}/new', '--object-store-url', store).stdout
    assert re.search(r'object.store.tiering\W+false', shown) and re.search(r'log.retention.hours\W+168', shown), shown

    with Daemon(f'{d}/new', '--object-store-url', store, '--object-store-tiering', 'true') as b:
        assert b.says('records for ever: object.store.tiering is on') and retention(b) == b'-1'
        assert b.stop() == 0
    with Daemon(f'{d}/new', '--object-store-url', store, *ONLY_BACKUPS) as b:
        assert b.says('records for ever: the object store has been used for tiering') and retention(b) == b'-1'
    with Daemon(f'{d}/new', '--object-store-url', store, '--log-retention-hours', '5') as b:
        assert b.says('records for 5 h: the options log.retention.* say so')


def test_a_short_run_records_tiering(d: str, store: str) -> None:
    with Daemon(f'{d}/data', *WITH_KEY, '--object-store-url', store, *ONLY_BACKUPS) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        until(lambda: 'object.store.tiering' in pathlib.Path(d, 'data/in-force').read_text())
        assert retention(b) == WEEK_MS and b.stop() == 0

    with Daemon(f'{d}/data', '--object-store-url', store, '--object-store-tiering', 'true', '--shards', '4') as b:
        assert b.stop() == 0

    with Daemon(f'{d}/data') as b:
        assert retention(b) == b'-1'


@pytest.mark.parametrize('backup_has_schemas', [True, False])
def test_a_restore_reuses_no_schema_id(d: str, store: str, backup_has_schemas: bool) -> None:
    def register(b: Daemon, field: str) -> int:
        return until(lambda: Registry(b.addresses['http']).add(field, record((field, 'long'))))

    with Daemon(f'{d}/old', *WITH_KEY, '--object-store-url', store) as b:
        assert not backup_has_schemas or register(b, 'first') == 1
        assert b.stop() == 0
    no_backups = [*WITH_KEY, '--object-store-backup-ms', '0']
    with Daemon(f'{d}/old', *no_backups, '--object-store-url', store) as b:
        lost = register(b, 'lost')
    for n in 1, 2:  # Both begin with the same backup.
        with Daemon(f'{d}/new{n}', *no_backups, '--recover-from', store) as b:
            assert register(b, f'a{n}') == lost + n * 100000
            b.kill()
            b.start()
            assert register(b, f'b{n}') == lost + n * 100000 + 1


def test_a_damaged_backup_stops_no_node_and_the_one_before_can_be_used(d: str, store: str) -> None:
    with Daemon(f'{d}/old', *WITH_KEY, '--object-store-url', store) as old:
        c = raw.Connection(old.kafka)
        until(lambda: web.metric(old, 'chronik_backup_timestamp_seconds'))
        assert c.create_topic('t') == 0
        for value in b'the first value', b'the second value':
            assert c.produce('t', raw.batch([value]))[0] == 0
            back_up(old)
        for part in pathlib.Path(d, 'store').rglob('*.wal@*'):
            part.write_bytes(part.read_bytes().replace(b'the second value', b'THE SECOND VALUE'))

        with pytest.raises(RuntimeError, match='is damaged.*accept-loss in data.dir'):
            Daemon(f'{d}/new', '--recover-from', store)
        assert not glob.glob(f'{d}/store/backup/*/recovered-*')

    pathlib.Path(d, 'new/accept-loss').touch()
    with Daemon(f'{d}/new', *WITH_KEY, '--recover-from', store) as b:
        c = raw.Connection(b.kafka)
        assert c.read_all('t') == [b'the first value'] and c.end_offset('t') == (0, 1 + 2**30)
        back_up(b)
        assert run('backup', 'verify', store).returncode == 0 and not os.path.exists(f'{d}/new/accept-loss')


def test_the_report_takes_no_marker_for_the_newest_record(d: str, store: str) -> None:
    with Daemon(f'{d}/old', *WITH_KEY, '--object-store-url', store) as b:
        c = raw.Connection(b.kafka)
        with mock.patch.object(time, 'time', return_value=1700000000):
            batch = raw.batch([b'x'])
        assert c.create_topic('t') == 0 and c.produce('t', batch)[0] == 0

        def call(api: str, **fields: object) -> dict:
            return until(lambda: not (a := messages.call(c, api, 1, **fields)).get('ErrorCode') and a)

        call('FindCoordinator', Key='id', KeyType=1)
        ids = call('InitProducerId', TransactionalId='id', TransactionTimeoutMs=60000)
        who = {'TransactionalId': 'id', 'ProducerId': ids['ProducerId'], 'ProducerEpoch': ids['ProducerEpoch']}
        joins = {**who, 'Topics': [{'Name': 't', 'Partitions': [0]}]}
        call('AddPartitionsToTxn', **{f'V3AndBelow{name}': value for name, value in joins.items()})
        call('EndTxn', **who, Committed=False)
        until(lambda: c.end_offset('t') == (0, 2))
        back_up(b)
    with Daemon(f'{d}/new', '--recover-from', store) as b:
        assert b.says('topic t: 1 partitions, 2 offsets, the newest record of 2023-11-14 22:13:20 UTC'), b.logged()
