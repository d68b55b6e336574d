"""Whatever form of a codec the broker acknowledges, Java's classes and librdkafka read it, and a lookup by time finds its records."""

import asyncio
import os
import random
import struct
import subprocess
import zlib
from pathlib import Path

import codec_forms as forms
import pytest

from lib import CHRONIKD, PATIENCE_S, ROOT, Daemon, links, queues, raw, until
from lib.bare import jars
from lib.embedded import Embedded, chronik
from lib.unpacked import unpack

CORRUPT_MESSAGE, MESSAGE_TOO_LARGE, INVALID_RECORD = 2, 10, 87
BY_SHARD, BY_JOB, IN_PIECES = 5, 300, 1200  # counts of records, by how the broker checks them
TRUST = '--produce-trust-compressed=true'
LINKED = 'lz4 with linked blocks'


@pytest.fixture(autouse=True, scope='module')
def fast_crc(tmp_path_factory):
    raw.use_crc32c(raw.build_crc32c(tmp_path_factory.mktemp('crc')))


def read_by_java(folder):
    command = 'java', '-cp', jars(f'{ROOT}/tests/oracle/pom.xml'), f'{ROOT}/tests/oracle/ReadBatches.java', folder
    return dict(line.split('\t') for line in subprocess.check_output(command, text=True).splitlines())


def read_by_librdkafka(address, topic, count):
    command = ['kcat', '-Cqe', '-b', str(address), '-t', topic, '-p0', '-o0', '-f%s', f'-c{count}']
    command += ['-Xcheck.crcs=true', '-Xfetch.wait.max.ms=10']
    return subprocess.run(['timeout', '-sKILL', str(PATIENCE_S), *command], capture_output=True, check=False).stdout


def faults_of_forms(address, folder, count, names, configs=(), send=forms.produce):
    """Sends each form to a topic of its own, and returns what is wrong with the stored batches."""
    c = raw.Connection(address)
    for number, name in enumerate(names):
        assert c.create_topic(f't{number}', replication=-1, configs=configs) == 0
        assert send(c, f't{number}', forms.batch(name, count)) == (0, 0), name

    return faults_of_served(address, folder, {name: forms.batch(name, count) for name in names}, configs)


def faults_of_served(address, folder, batches, configs=()):
    """batches: each form's name, and the batch that was sent, in the order of their topics."""
    c, faults, sums = raw.Connection(address), [], {}
    os.mkdir(folder)

    for number, (name, sent) in enumerate(batches.items()):
        topic, (first_ms, count) = f't{number}', struct.unpack_from('>q22xi', sent, 27)
        values = b''.join(map(forms.value, range(count)))
        sums[name] = f'{count} {zlib.crc32(values)}'

        stored = forms.stored(address, topic)
        Path(folder, name).write_bytes(stored)
        if name in forms.PORTABLE and 'compression.type' not in dict(configs) and stored[16:] != sent[16:]:
            faults.append(f'{name}: it is rewritten')
        if read_by_librdkafka(address, topic, count) != values:
            faults.append(f'{name}: librdkafka cannot read it')
        if any(c.end_offset(topic, at=first_ms + i) != (0, i) for i in (1, count // 2, count - 1)):
            faults.append(f'{name}: a time is not found')

    by_java = read_by_java(folder)
    assert sorted(by_java) == sorted(os.listdir(folder))
    faults += [f'{name}: Java gives {got}' for name, got in by_java.items() if got != sums[name]]
    return '\n'.join(faults)


def shared_records(member):
    response = member.request('ShareFetch', MaxRecords=1, BatchSize=1, MaxWaitMs=500)
    return b''.join(p['Records'] for topic in response['Responses'] for p in topic['Partitions'])


def accepted(count):
    return [*forms.PORTABLE, *forms.REWRITTEN, *(forms.REWRITTEN_IF_SMALL if count < IN_PIECES else ())]


@pytest.mark.parametrize(
    ('count', 'configs'),
    [
        (BY_SHARD, []),
        (BY_JOB, [('max.decompressed.message.bytes', '2000')]),
        (IN_PIECES, []),
        (BY_SHARD, [('message.timestamp.before.max.ms', '86400000')]),
        (BY_SHARD, [('compression.type', 'lz4')]),
    ],
    ids=['by_shard', 'by_job', 'in_pieces', 'opened_whole', 'topics_codec'],
)
def test_each_form_is_readable_or_refused(d, count, configs):
    with Daemon(f'{d}/data') as b:
        faults = faults_of_forms(b.kafka, f'{d}/stored', count, accepted(count), configs)
        assert not faults, faults

        c = raw.Connection(b.kafka)
        for name in forms.FORMS.keys() - accepted(count):
            assert forms.produce(c, 't0', forms.batch(name, count))[0] == INVALID_RECORD, name


def test_trusted_forms_are_readable(d):
    with Daemon(f'{d}/data', TRUST) as b:
        faults = faults_of_forms(b.kafka, f'{d}/stored', BY_JOB, accepted(BY_JOB))
    assert not faults, faults


def test_an_earlier_releases_forms_are_readable(d):
    """0.1.4 has stored each form as it was sent, with produce.trust.compressed, in a topic of its own.

    The mirrored forms have 70 records, which are two blocks of lz4, and the others 5. forms.txt has the topics' order.
    A mirror copies those bytes, and serves them from memory."""

    def as_stored(broker, topic):
        return raw.Connection(broker.kafka, client_id='chronik-link').fetch(topic, 0)[2]

    unpack('codec-forms-0.1.4.txt', d)
    names = Path(d, 'forms.txt').read_text('utf-8').splitlines()

    with Daemon(f'{d}/data', command=[CHRONIKD, 'start', '-d', f'{d}/data', '--bind=127.0.0.1', '--http-port=0']) as b:
        sent = {name: as_stored(b, f't{number}') for number, name in enumerate(names)}
        mirrored = {name: sent[name] for name in names[:3]}
        assert forms.stored(b.kafka, 't0')[16:] != sent[LINKED][16:]

        faults = faults_of_served(b.kafka, f'{d}/served', sent)
        assert not faults, faults

        with links.other_side(f'{d}/mirror', *links.flags('old', b.kafka, follow='t0,t1,t2')) as mirror:
            for number in range(len(mirrored)):
                links.Link(mirror, 'old').caught_up(f't{number}', {0: 70})

            faults = faults_of_served(mirror.kafka, f'{d}/mirrored', mirrored)
            assert not faults, faults
            assert as_stored(mirror, 't0')[16:] == sent[LINKED][16:]

        member = queues.Member(queues.Queue(b.kafka, 't0', exists=True))
        assert until(lambda: shared_records(member))[16:] == forms.stored(b.kafka, 't0')[16:]


def test_forms_from_the_c_api_are_readable(d):
    async def produce(topic, data):
        with await node._run(chronik.lib.chronik_produce_batch, topic, 0, data, len(data)) as event:
            return 0, chronik.lib.chronik_event_offset(event.pointer)

    with Embedded(f'{d}/data') as node:
        faults = faults_of_forms(
            node.kafka, f'{d}/stored', BY_SHARD, forms.REWRITTEN, send=lambda _, *what: asyncio.run(produce(*what))
        )
    assert not faults, faults


def test_forms_in_old_message_sets_are_readable(d):
    def message(offset, codec, data):
        body = struct.pack('>bbqii', 1, codec, forms.FIRST_MS + offset, -1, len(data)) + data
        return struct.pack('>qiI', offset, len(body) + 4, zlib.crc32(body)) + body

    def send(c, topic, _):
        name = names[int(topic[1:])]
        inner = b''.join(message(i, 0, forms.value(i)) for i in range(BY_SHARD))
        wrapper = message(BY_SHARD - 1, forms.CODECS[name.split()[0]], forms.FORMS[name](inner))
        answer = c.request(raw.PRODUCE, 2, raw.produce_body(topic, wrapper)[2:])
        return struct.unpack_from('>hq', answer, 4 + 2 + len(topic) + 8)

    names = [name for name in forms.REWRITTEN if not name.startswith('zstd')]
    with Daemon(f'{d}/data') as b:
        faults = faults_of_forms(b.kafka, f'{d}/stored', BY_SHARD, names, send=send)
    assert not faults, faults


def test_rewritten_batches_keep_their_sequence_and_their_crc_counts(d):
    data = forms.records(2)
    sent = [
        forms.batch_of('lz4', 2, pack(data), (7, 0, 2 * i)) for i, pack in enumerate([forms.lz4_linked, forms.lz4] * 2)
    ]

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        assert [c.produce('t', batch) for batch in sent * 2] == [(0, 0), (0, 2), (0, 4), (0, 6)] * 2

        damaged = bytearray(forms.batch(LINKED, 2))
        damaged[100] ^= 1
        assert c.produce('t', bytes(damaged))[0] == CORRUPT_MESSAGE
        assert c.end_offset('t') == (0, 8)


def test_the_size_limit_applies_to_the_batch_as_it_was_sent(d):
    sent = forms.batch_of('lz4', 1, forms.lz4_linked(forms.record(0, random.Random(1).randbytes(2000) * 200)))

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        for topic, limit in ('fits', len(sent)), ('small', len(sent) - 1):
            assert c.create_topic(topic, replication=-1, configs=[('max.message.bytes', str(limit))]) == 0

        assert c.produce('small', sent)[0] == MESSAGE_TOO_LARGE
        assert c.produce('fits', sent) == (0, 0)
        assert len(forms.stored(b.kafka, 'fits')) > len(sent)


def test_a_lookup_in_an_unreadable_batch_skips_nothing(d):
    """Queries and searches with a time range begin there, and report the batch themselves."""
    with Daemon(d, TRUST) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        assert c.produce('t', forms.batch_of('gzip', 5, b'no gzip')) == (0, 0)
        assert c.end_offset('t', at=forms.FIRST_MS + 3) == (0, 0)
