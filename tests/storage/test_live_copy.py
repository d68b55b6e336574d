"""Data directories whose log and packs are of different moments, as in a copy of a running node. fsck finds that, its repair works,
and whatever a node acknowledges on such a directory stays."""

import glob
import os
import re
import shutil

from lib import Daemon, raw, run, until

OPTIONS = ('--wal-rotation-size', '150000', '--wal-budget-bytes', '1MB', '--offsets-topic-num-partitions', '1')
CORRUPT_MESSAGE = 2


def values(word, count):
    return [f'<{word} {n}>'.encode() * 500 for n in range(count)]


def append(b, topic, records):
    c = raw.Connection(b.kafka)
    if c.end_offset(topic)[0]:
        assert c.create_topic(topic) == 0
    for record in records:
        assert c.produce(topic, raw.batch([record]))[0] == 0


def contents(folder):
    found = {}
    for path in glob.glob(f'{folder}/**', recursive=True):
        if os.path.isfile(path):
            with open(path, 'rb') as f:
                found[path] = f.read()
    return found


def fill(b, topic, word):
    """So much that all earlier entries have left the log, which holds 1 MB."""
    append(b, topic, values(word, 400))


def fsck(data, code, *texts, how=()):
    before = contents(f'{data}/packs'), contents(f'{data}/wal')
    result = run('fsck', *how, '-d', data)
    said = result.stdout + result.stderr
    assert result.returncode == code and all(text in said for text in texts), (result.returncode, said)
    assert how or before == (contents(f'{data}/packs'), contents(f'{data}/wal')), 'a mere check has changed files'
    return said


def repair(data, *texts):
    said = fsck(data, 0, *texts, how=['quarantine'])
    fsck(data, 0, 'the packs fit the WAL')
    return said


def put_back(older, path):
    shutil.rmtree(path)
    os.rename(older, path)


def committed(b):
    return until(lambda: [raw.Connection(b.kafka).committed('g', 'a')], 'the group is not loaded')[0]


def commit(b, offset):
    until(lambda: raw.Connection(b.kafka).commit('g', 'a', offset) or True, 'the group takes no commit')


def with_older_log(d, meanwhile):
    """The log has 400 records of a, and a commit. Its copy is put back after `meanwhile`."""
    data = f'{d}/data'
    with Daemon(data, *OPTIONS) as b:
        append(b, 'b', [b'first'])
        fill(b, 'a', 'old')
        commit(b, 7)
        assert b.stop() == 0
        shutil.copytree(f'{data}/wal', f'{d}/older')
        b.start()
        meanwhile(b)
        assert b.stop() == 0
    put_back(f'{d}/older', f'{data}/wal')
    fsck(data, 1, 'but the WAL ends at', 'fsck quarantine')
    return data


def keeps_what_it_takes(data, **topics):
    """New entries pass the indexes that the newer packs had."""
    with Daemon(data, *OPTIONS) as b:
        assert committed(b) == 7
        commit(b, 8)
        assert raw.Connection(b.kafka).end_offset('a')[1] >= 800, 'offsets of lost records are given out again'
        for topic in topics:
            fill(b, topic, 'new')
            append(b, topic, values('more', 50))
        for _ in range(2):
            assert b.stop() == 0
            fsck(data, 0)
            b.start()
            for topic, old in topics.items():
                assert raw.Connection(b.kafka).read_all(topic) == old + values('new', 400) + values('more', 50), topic
            assert committed(b) == 8
        assert 'damaged' not in b.logged(), b.logged()


def test_an_older_log_takes_no_records_until_it_is_repaired(d):
    """The metadata has changed too, so the node does not start. Topic c is younger than the log, and its id is used again."""

    def meanwhile(b):
        append(b, 'c', values('lost', 20))
        commit(b, 99)
        fill(b, 'a', 'lost')

    data = with_older_log(d, meanwhile)
    refused = run('-d', data, '--bind', '127.0.0.1', '--kafka-port', '0', '--http-port', '0')
    assert (
        refused.returncode == 1 and 'older than the packs' in refused.stderr and 'fsck quarantine' in refused.stderr
    ), refused
    repair(data, 'offsets 400 to', 'put aside')
    keeps_what_it_takes(data, a=values('old', 400), b=[b'first'], c=[])


def test_only_the_partitions_with_newer_packs_are_offline(d):
    data = f'{d}/data'
    with Daemon(data, *OPTIONS) as b:
        append(b, 'b', [b'first'])
        append(b, 'a', [])
        commit(b, 7)
        fill(b, 'a', 'old')

        def copied():
            """The copy is of one moment if the log has not changed meanwhile."""
            before = contents(f'{data}/wal')
            shutil.rmtree(f'{d}/older', ignore_errors=True)
            shutil.copytree(f'{data}/wal', f'{d}/older')
            return before == contents(f'{data}/wal')

        until(copied, 'the log does not rest', transient=OSError)
        fill(b, 'a', 'lost')
        assert b.stop() == 0
    put_back(f'{d}/older', f'{data}/wal')
    fsck(data, 1, 'but the WAL ends at')
    with Daemon(data, *OPTIONS) as b:
        assert b.says('partition 0 of topic a is offline') and 'fsck quarantine' in b.logged(), b.logged()
        assert raw.Connection(b.kafka).produce('a', raw.batch([b'refused']), timeout_ms=1000)[0] != 0
        append(b, 'b', [b'second'])
        assert b.stop() == 0
    repair(data)
    keeps_what_it_takes(data, a=values('old', 400), b=[b'first', b'second'])


def first_offset(b, offset):
    """Where the first batch of a fetch begins."""
    error, _, records = raw.Connection(b.kafka).fetch('a', offset)
    return error or int.from_bytes(records[:8], 'big')


def test_missing_packs_are_found_and_given_up(d):
    data = f'{d}/data'
    with Daemon(data, *OPTIONS) as b:
        fill(b, 'a', 'old')
        assert b.stop() == 0
        shutil.copytree(f'{data}/packs', f'{d}/older')
        b.start()
        fill(b, 'a', 'lost')
        assert b.stop() == 0
    put_back(f'{d}/older', f'{data}/packs')
    fsck(data, 1, 'no pack has them', 'fsck quarantine')
    with Daemon(data, *OPTIONS) as b:
        assert first_offset(b, 450) == CORRUPT_MESSAGE
        fill(b, 'a', 'new')
        assert b.stop() == 0
    said = repair(data)
    first, last = map(int, re.search(r'lost: partition 0 of topic a, offsets (\d+) to (\d+)', said).groups())
    assert 0 < first <= 400 and 450 < last < 800, said
    with Daemon(data, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert first_offset(b, first) == last + 1
        assert values('old', 400)[first - 1] in c.fetch('a', first - 1)[2]
        assert all(value in c.fetch('a', 800 + n, max_bytes=1)[2] for n, value in enumerate(values('new', 400)))
        commit(b, 8)
        assert b.stop() == 0
        b.start()
        assert committed(b) == 8
        assert 'damaged' not in b.logged(), b.logged()


def test_a_missing_directory_of_packs_is_damage(d):
    data = f'{d}/data'
    with Daemon(data, *OPTIONS) as b:
        fill(b, 'a', 'old')
        assert b.stop() == 0
    shutil.rmtree(f'{data}/packs')
    fsck(data, 1, 'no pack has them')
    assert not os.path.exists(f'{data}/packs')
    repair(data, 'offsets 0 to')


def test_what_only_the_store_has_is_not_missing(d):
    data = f'{d}/data'
    os.mkdir(f'{d}/store')
    with Daemon(data, *OPTIONS, '--object-store-local-bytes', '1', '--object-store-url', f'file://{d}/store') as b:
        fill(b, 'a', 'old')
        until(
            lambda: not any(values('old', 1)[0] in held for held in contents(f'{data}/packs').values()),
            'nothing leaves the disk',
        )
        b.kill()
    assert 'lost' not in repair(data)
