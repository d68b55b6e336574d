"""A single node that has lost a pack, a roster or the end of its log: what it says, and what readers get."""

import contextlib
import os
import pathlib
import re
import struct
import sys

import damage_walk as walk
import pytest

from lib import BUILD, ROOT, Daemon, messages, raw, run, until, web

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
from chronik import UNTIL_END, Node

DELETE_RECORDS = 21


def files_with(data, folder, text):
    found = []
    for path in pathlib.Path(data, folder).iterdir():
        try:
            found += [path] * (text in path.read_bytes())
        except FileNotFoundError:
            continue
    return found


def pack_up(b, data, text):
    """A start seals the log's file."""
    assert b.stop() == 0
    b.start()
    until(
        lambda: not files_with(data, 'wal', text) and os.path.exists(f'{data}/packs/catalog'), 'the log is not emptied'
    )


def ask(b, data, request, body=None):
    status, answer = web.ask(b.addresses['http'], request, walk.key_of(data), body)
    assert status == 200, answer
    return answer


def test_missing_packs_are_listed_and_every_reader_gets_past_them(d):
    """One gap is in the middle, and one ends the partition."""
    with Daemon(d) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        for n in range(4):
            walk.write(raw.Connection(b.kafka), 't', n)
            pack_up(b, d, b'<t %d>' % n)
        assert b.stop() == 0

        lost = files_with(d, 'packs', b'<t 1>') + files_with(d, 'packs', b'<t 3>')
        for path in lost:
            path.unlink()
        b.start()
        status = ask(b, d, 'GET /admin/status?partitions=unwell')
        assert status['damaged_replicas'] == 1 and [p['topic'] for p in status['partitions']] == ['t']
        assert b.says('partition 0 of topic t is damaged: offsets 3 to 3') and lost[1].name in b.logged()
        assert b.stop() == 0

        assert run('fsck', 'quarantine', '-d', d).returncode == 0
        b.start()
        assert ask(b, d, 'GET /admin/status')['unwell_count'] == 0
        assert list(walk.batches_of(raw.Connection(b.kafka), 't')) == [0, 2]
        rows = ask(b, d, 'POST /_sql', {'query': 'SELECT _offset FROM t'})['rows']
        assert [row['_offset'] for row in rows] == [0, 2]
        page = ask(b, d, 'GET /_topics/t/records?from=start')
        assert [record['offset'] for record in page['records']] == [0, 2]
        page = ask(b, d, f'GET /_topics/t/records?from={page["next"]}')
        assert not page['records'] and not page['more']
        assert b.stop() == 0

    with Node(d) as node:
        assert [record.offset for record in node.consumer('t').records(UNTIL_END)] == [0, 2]


def test_missing_commits_stop_a_start_until_their_pack_is_back(d):
    with Daemon(d) as b:
        assert raw.Connection(b.kafka).create_topic('plain') == 0
        walk.commit(b, 'the-group', 7)
        pack_up(b, d, b'the-group')
        assert b.stop() == 0

        (pack,) = files_with(d, 'packs', b'the-group')
        away = pack.rename(f'{d}/away')
        with pytest.raises(RuntimeError, match=f'__consumer_offsets: offsets 0 to .* {pack.name} is missing'):
            b.start()

        away.rename(pack)
        b.start()
        assert until(lambda: raw.Connection(b.kafka).committed('the-group', 'plain')) == 7


def test_a_repair_gives_out_no_producer_id_again(d):
    def new_id():
        response = messages.call(
            raw.Connection(b.kafka), 'InitProducerId', 1, TransactionalId=None, TransactionTimeoutMs=-1
        )
        assert response['ErrorCode'] == 0
        return response['ProducerId']

    with Daemon(d) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        walk.write(raw.Connection(b.kafka), 't', 0)
        first = new_id()
        assert b.stop() == 0

        (log,) = files_with(d, 'wal', b'<t 0>')
        os.truncate(log, log.read_bytes().index(b'<t 0>'))
        assert run('fsck', 'cut', '-d', d).returncode == 0
        b.start()
        assert new_id() > first


@pytest.mark.parametrize('folder, repair', [('wal', 'cut'), ('packs', 'quarantine')])
def test_damaged_markers_are_rebuilt(d, folder, repair):
    with Daemon(d, *walk.OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('paid') == 0
        walk.transact(c, 'abort', 'commit', 'abort', 'commit')
        before = c.fetch('paid', 0)
        if folder == 'packs':
            pack_up(b, d, b'<paid')
        assert b.stop() == 0

        (path,) = files_with(d, folder, b'<paid')
        assert len(walk.markers_in(path)) == 4
        for at in walk.markers_in(path):
            walk.damage(path, 'flip', at + 69)
        done = run('fsck', repair, '-d', d)
        assert done.returncode == 0 and 'lost: partition' not in done.stdout, done

        b.start()
        assert walk.committed_of(raw.Connection(b.kafka), 'paid') == ([2, 6], 8)
        assert raw.Connection(b.kafka).fetch('paid', 0) == before


@pytest.mark.parametrize('how', ['delete', 'truncate'])
def test_an_abort_ends_although_its_pack_is_lost(d, how):
    """Else consumers would skip the producer's later records."""
    with Daemon(d, *walk.OPTIONS) as b:
        assert raw.Connection(b.kafka).create_topic('paid') == 0
        walk.transact(raw.Connection(b.kafka), 'abort', 'abort')
        pack_up(b, d, b'<paid')
        walk.transact(raw.Connection(b.kafka), 'commit')
        assert b.stop() == 0

        (pack,) = files_with(d, 'packs', b'<paid abort')
        walk.damage(pack, how, walk.markers_in(pack)[0])
        assert run('fsck', 'quarantine', '-d', d).returncode == 0
        assert sum(len(walk.markers_in(path)) for path in pathlib.Path(d).glob('packs/*.pack')) == 2

        b.start()
        assert walk.committed_of(raw.Connection(b.kafka), 'paid') == ([4], 6)


def test_transactions_whose_markers_are_lost_with_their_rows_are_named(d):
    with Daemon(d, *walk.OPTIONS) as b:
        assert raw.Connection(b.kafka).create_topic('paid') == 0
        walk.transact(raw.Connection(b.kafka), 'abort', 'commit', 'commit')
        assert b.stop() == 0

    (path,) = files_with(d, 'wal', b'<paid')
    for at in walk.markers_in(path)[::2]:
        walk.damage(path, 'flip', at // walk.PAGE * walk.PAGE + 9)
    said = run('fsck', '-d', d).stdout
    named = re.findall(r'topic paid, .* producer \d+ within offsets (.*); after a repair it ([a-z ]*)', said)
    assert named == [('0 to 0', 'counts as committed'), ('4 to 4', 'is open')], said


def test_a_damaged_last_write_is_dropped_with_a_warning(d):
    warning = 'the last write to the log is incomplete'
    with Daemon(d) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        walk.write(raw.Connection(b.kafka), 't', 0)
        b.kill()
        assert warning not in run('fsck', '-d', d).stdout

        # As if the process had ended before the witness and the mark.
        (log,) = files_with(d, 'wal', b'<t 0>')
        walk.damage(log, 'zero', log.read_bytes().index(b'<t 0>'))
        for mark in pathlib.Path(d).glob('wal/*.used'):
            mark.unlink()
        done = run('fsck', '-d', d)
        assert done.returncode == 0 and warning in done.stdout, done

        b.start()
        assert b.says(warning)
        assert b.stop() == 0
        assert warning not in run('fsck', '-d', d).stdout


def test_a_node_stops_when_another_process_has_moved_its_mark(d):
    def is_refused():
        try:
            return c.produce('t', raw.batch([b'x']))[0] != 0
        except (OSError, EOFError):
            return True

    def take_mark(change):
        assert not is_refused()
        with contextlib.suppress(FileNotFoundError):  # the node moves it meanwhile
            return [change(mark) for mark in list(pathlib.Path(d).glob('wal/*.used'))]
        return None

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0
        until(lambda: take_mark(pathlib.Path.unlink))
        until(lambda: take_mark(lambda mark: mark.rename(mark.with_stem(f'{int(mark.stem) + 1:020}'))), 'no new mark')
        until(is_refused, 'the node goes on')
        assert b.says('another process has written to this log')


def restart(b, *options):
    assert b.stop() == 0
    b.options = options
    b.start()
    return raw.Connection(b.kafka)


def test_compacted_records_stay_away_without_a_roster(d):
    """The compacted pack begins behind a trim, which takes whole blocks of rows. Another topic keeps the old pack."""
    idle, count = '--log-cleaner-enable=false', 2500
    large, small = raw.batch([bytes(100_000)]), raw.batch([b'<keys>'], key=b'k')
    with Daemon(d, idle) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('keys', configs=[('cleanup.policy', 'compact,delete')]) == c.create_topic('other') == 0
        assert all(c.produce('other', large)[0] == 0 for _ in range(40))  # so that the next file takes all the rest

        c = restart(b, idle)
        assert all(c.produce('other', large)[0] == 0 for _ in range(5))
        for _ in range(count):
            c.send(raw.PRODUCE, 4, raw.produce_body('keys', small, acks=0))
        until(lambda: raw.Connection(b.kafka).end_offset('keys') == (0, count))
        pack_up(b, d, b'<keys>')

        trim = struct.pack('>i', 1) + raw.string('keys') + struct.pack('>iiqi', 1, 0, count - 5, 30000)
        raw.Connection(b.kafka).request(DELETE_RECORDS, 0, trim)
        c = restart(b)
        walk.compact(b, d)
        assert list(walk.batches_of(c, 'keys')) == [count - 1]

        (roster,) = pathlib.Path(d).glob('packs/*.roster')
        roster.unlink()
        assert list(walk.batches_of(restart(b, idle), 'keys')) == [count - 1]

        restart(b)
        walk.compact(b, d)
        assert roster.exists()


def test_putting_one_pack_back_deletes_no_payloads_of_another(d):
    """Compaction would add packs, and a merge could then remove the second one."""
    data = pathlib.Path(d, 'data')
    walk.make(str(data))
    first, second = sorted(data.glob('packs/*.wal'))[:2]
    for payloads in first, second:
        payloads.with_suffix('.pack').rename(f'{d}/{payloads.stem}')
        with Daemon(str(data), *walk.OPTIONS, '--log-cleaner-enable=false'):
            until((data / 'packs/catalog').exists)
    assert first.exists()

    pathlib.Path(d, second.stem).rename(second.with_suffix('.pack'))
    for _ in range(2):
        with Daemon(str(data), *walk.OPTIONS):
            until((data / 'packs/catalog').exists)
    assert first.exists()
