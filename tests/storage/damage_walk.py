"""Damages the files of a single node's directory one at a time, does what the program advises, and counts what is left."""

import concurrent.futures
import dataclasses
import functools
import pathlib
import re
import shutil
import struct
import subprocess
import tempfile

from lib import BUILD, Daemon, Failed, messages, raw, run, until, web

OPTIONS = (
    '--wal-rotation-size',
    '1MB',
    '--offsets-topic-num-partitions',
    '1',
    '--transaction-state-log-num-partitions',
    '1',
)
GROUPS, TRANSACTIONS = '__consumer_offsets', '__transaction_state'
TRANSACTIONAL, CONTROL = 16, 32
ADD_PARTITIONS_TO_TXN = 24
PAGE, ROW = 4096, 72


@dataclasses.dataclass(frozen=True)
class Kind:
    path: str
    contents: str
    backups: str
    loss: str


@functools.cache
def kinds():
    """The library's table, in lib/platform/io/file_kinds.c."""
    return [
        Kind(*line.split('\t')) for line in subprocess.check_output([f'{BUILD}/rows/files'], text=True).splitlines()
    ]


def kind_of(name):
    for kind in kinds():
        if re.fullmatch(re.escape(kind.path).replace('N', '[0-9a-f]+').replace(r'\*', '.*'), name):
            return kind
    raise AssertionError(f'{name} has no row in file_kinds.c')


def files_of(data):
    return sorted(str(path.relative_to(data)) for path in pathlib.Path(data).rglob('*') if path.is_file())


# ---- what a node holds


def batches_of(c, topic):
    """Maps offsets to batches with records. A reader that follows them must come to the end."""
    found, (error, offset) = {}, c.end_offset(topic, at=-2)
    while True:
        error, end, data = c.fetch(topic, offset)
        assert error == 0, f'{topic}: error {error} at {offset}'
        if offset == end:
            return found

        assert data, f'{topic}: a reader waits at {offset}, before the end {end}'
        while data:
            base, length, last, count = struct.unpack_from('>qi11xi30xi', data)
            if count and not data[22] & CONTROL:
                found[base] = data[: 12 + length]
            offset, data = base + last + 1, data[12 + length :]


def committed_of(c, topic):
    """Reads as a consumer of committed records does. Returns their offsets, and where it has to wait."""
    found, offset = [], 0
    while True:
        asked = [{'Topic': topic, 'Partitions': [{'FetchOffset': offset, 'PartitionMaxBytes': 1 << 20}]}]
        (part,) = messages.call(c, 'Fetch', 4, IsolationLevel=1, Topics=asked)['Responses'][0]['Partitions']
        assert part['ErrorCode'] == 0, part
        if offset >= part['LastStableOffset']:
            return found, part['LastStableOffset']

        data, aborting = part['Records'], set()
        aborted = sorted((row['FirstOffset'], row['ProducerId']) for row in part['AbortedTransactions'] or ())
        assert data, f'{topic}: a reader of committed records waits at {offset}'
        while data:
            base, length, crc, attributes, last, producer, count = struct.unpack_from('>qi5xIhi16xq6xi', data)
            assert crc == raw.crc32c(data[21 : 12 + length])
            while aborted and aborted[0][0] <= base + last:
                aborting.add(aborted.pop(0)[1])

            if attributes & CONTROL and data[69] == 0:
                aborting.discard(producer)
            elif count and not attributes & CONTROL and producer not in aborting:
                found.append(base)
            offset, data = base + last + 1, data[12 + length :]


def key_of(data):
    return {'X-API-Key': pathlib.Path(data, 'admin.key').read_text().strip('\n\0')}


def topics_of(b):
    data = b.command[b.command.index('--data-dir') + 1]
    partitions = web.ask(b.addresses['http'], 'GET /admin/status', key_of(data))[1]['partitions']
    return [p['topic'] for p in partitions if p['topic'] != TRANSACTIONS]


def write(c, topic, name, size=700, key=None):
    error, offset = c.produce(topic, raw.batch([f'<{topic} {name}>'.encode().ljust(size, b'.')], key=key))
    assert error == 0, (topic, error)
    return offset


def transact(c, *outcomes):
    """One producer writes a transaction of one record to `paid` for each outcome."""

    def ask(api, **fields):
        response = messages.call(c, api, 1, TransactionalId='till', **fields)
        return not response['ErrorCode'] and response

    c.request(raw.FIND_COORDINATOR, 1, raw.string('till') + b'\1')
    own = until(lambda: ask('InitProducerId', TransactionTimeoutMs=600_000), 'no coordinator answers')
    producer, epoch = own['ProducerId'], own['ProducerEpoch']
    add = raw.string('till') + struct.pack('>qhi', producer, epoch, 1) + raw.string('paid') + struct.pack('>ii', 1, 0)

    for sequence, outcome in enumerate(outcomes):
        end = c.end_offset('paid')[1] + 2
        until(lambda: c.request(ADD_PARTITIONS_TO_TXN, 0, add)[-2:] == b'\0\0', 'no transaction begins')
        batch = raw.batch([f'<paid {outcome}>'.encode()], TRANSACTIONAL, (producer, epoch, sequence))
        c.request(raw.PRODUCE, 4, raw.produce_body('paid', batch, transaction='till'))
        assert ask('EndTxn', ProducerId=producer, ProducerEpoch=epoch, Committed=outcome == 'commit')
        until(lambda end=end: c.end_offset('paid') == (0, end), 'no marker is written')


def markers_in(path):
    """Where the markers of a file begin."""
    return [found.start() - 61 for found in re.finditer(b' \0\0\0\x08\0\0\0[\0\1]\x0c', path.read_bytes())]


def commit(b, group, offset, topic='plain'):
    until(lambda: raw.Connection(b.kafka).commit(group, topic, offset) or True, 'the group takes no commit')


def compact(b, data):
    done = run('compact', 'now', '-d', data, '--bind', '127.0.0.1', '--http-port', b.addresses['http'].split(':')[1])
    assert done.returncode == 0, done


@dataclasses.dataclass
class Original:
    data: str
    batches: dict  # by topic and offset
    commits: dict
    states: set  # the batches of TRANSACTIONS, which show in a topic recovered-N if its name is lost


def fill_packs(b, c, data):
    """The first pack keeps the old values of `keys`, so it needs a roster."""
    for n in range(30):
        write(c, 'plain', n, size=3000)
        write(c, 'keys', n, key=b'%d' % (n % 5))
    write(c, 'quiet', 0)
    commit(b, 'early', 3)
    transact(c, 'abort', 'commit', 'abort')

    for n in range(10):  # enough for two files whose entries stay beside their packs
        write(c, 'long', n, size=280_000)
    until(lambda: list(pathlib.Path(data).glob('packs/*.pack')), 'no pack is made')
    compact(b, data)


def fill_sealed_file(c, data):
    """Folders take the names of the next packs, so that the file stays in the log."""
    for number in range(1, 40):
        pathlib.Path(data, f'packs/{number:016x}.tmp').mkdir()

    for n in range(50, 54):
        write(c, 'plain', n)
        write(c, 'long', n, size=280_000)


def make(data, has_packs=True):
    with Daemon(data, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('keys', configs=[('cleanup.policy', 'compact')]) == 0
        assert c.create_topic('quiet', configs=[('searchable', 'true')]) == 0
        assert c.create_topic('plain') == c.create_topic('long') == c.create_topic('paid') == 0
        if has_packs:
            fill_packs(b, c, data)
        fill_sealed_file(c, data)

        transact(c, 'commit', 'abort', 'commit')
        assert c.create_topic('late') == 0
        for n in range(100, 104):
            write(c, 'plain', n)
            write(c, 'late', n)
            write(c, 'keys', n, key=b'%d' % n)
            commit(b, f'group-{n}', n)

        batches = {topic: batches_of(c, topic) for topic in topics_of(b)}
        states = set(batches_of(c, TRANSACTIONS).values())
        assert len(batches['keys']) == 4 + 5 * has_packs
        assert b.stop() == 0

    for folder in pathlib.Path(data).glob('packs/' + '?' * 16 + '.tmp'):
        folder.rmdir()

    commits = {f'group-{n}': n for n in range(100, 104)} | ({'early': 3} if has_packs else {})
    return Original(data, batches, commits, states)


# ---- damage


def damage(path, how, at):
    """Returns the range of bytes that it has hit."""
    if how == 'plant':
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(bytes(range(at)))
        return range(0)

    content = path.read_bytes()
    if how == 'delete':
        path.unlink()
        return range(len(content))

    flipped = bytes(byte ^ 4 for byte in content[at : at + 1]) + content[at + 1 :]
    path.write_bytes(content[:at] + {'truncate': b'', 'zero': bytes(len(content) - at), 'flip': flipped}[how])
    return range(at, at + 1 if how == 'flip' else len(content))


def unit_of(name, content, batch):
    """The bytes whose damage may cost the batch: its own; in the log, those of its block."""
    at = content.find(batch)
    if at < 0:
        return range(0)
    if name.startswith('wal/'):
        return range(at // PAGE * PAGE, at + len(batch) + 8 + 2 * ROW)
    return range(at, at + len(batch))


def used_bytes(original, name):
    return len(pathlib.Path(original.data, name).read_bytes().rstrip(b'\0'))


# ---- advice


def start_says(data):
    try:
        with Daemon(data, *OPTIONS) as b:
            assert b.stop() == 0
            return b.logged()
    except RuntimeError as refusal:
        assert re.search('chronikd fsck|`cp ', str(refusal)), f'a refusal without advice: {refusal}'
        return str(refusal)


def follow_advice(data):
    """Starts the node, as whoever knows of no damage would. Returns all that was said."""
    said = last = start_says(data)
    for _ in range(4):
        if command := re.search('`(cp [^`]*)` in that directory', last):
            subprocess.run(command[1].split(), cwd=data, check=True)
        elif damaged := re.search(r'(/\S+) is damaged\. Restore it, or delete it', last):
            pathlib.Path(damaged[1]).unlink()
        elif command := re.search(r'remedy: .*`chronikd (fsck \w+)`', last):
            said += run(*command[1].split(), '-d', data).stdout

        check = run('fsck', '-d', data)
        last = check.stdout + check.stderr
        said += last
        if check.returncode == 0:
            return said
    raise AssertionError(f'the advice does not help:\n{said}')


def is_reported(said, topic, offset):
    for line in re.findall(rf'^lost: partition 0 of topic {topic}, (.*)', said, re.MULTILINE):
        exact, counted = re.match(r'offsets (\d+) to (\d+)', line), re.search(r'(\d+) offsets from (\d+)', line)
        unknown = re.search(r'unknown .* from offset (\d+) on', line)
        if exact and int(exact[1]) <= offset <= int(exact[2]):
            return True
        if counted and 0 <= offset - int(counted[2]) < int(counted[1]):
            return True
        if unknown and int(unknown[1]) <= offset:
            return True
    return False


# ---- counting


def count_records(original, b, name, hit, said):
    """Returns the batches that are left. A topic whose name was in the damaged unit has another one now."""
    c, content = raw.Connection(b.kafka), pathlib.Path(original.data, name).read_bytes() if hit else b''
    now = {topic: batches_of(c, topic) for topic in topics_of(b)}
    left = {batch for batches in now.values() for batch in batches.values()}
    written = {batch for batches in original.batches.values() for batch in batches.values()}
    assert left <= written | original.states, 'records came back'

    for topic, batches in original.batches.items():
        assert topic in now or (
            name.startswith('wal/') and re.search('lost: (the metadata|.* whatever was created)', said)
        ), f'{topic} is gone'
        for offset, batch in batches.items():
            if batch in left:
                assert not is_reported(said, topic, offset), f'{topic} {offset} is there, and reported as lost'
                continue
            unit = unit_of(name, content, batch)
            assert max(unit.start, hit.start) < min(unit.stop, hit.stop), f'{topic} {offset} was whole, and is lost'
            assert topic not in now or is_reported(said, topic, offset), f'{topic} {offset} is lost in silence'
            as_source = rf'packs/\w+\.wal: .* payload at {content.find(batch)} '  # the start may have packed the file
            assert pathlib.Path(name).stem in said or re.search(as_source, said), 'the damaged file is not named'

        if topic in now and topic != GROUPS:
            assert write(c, topic, 'new', key=b'new') > max(batches, default=-1), f'{topic} gives an offset out again'
    return now


def count_commits(original, b, now):
    if 'plain' not in now:
        return

    commit(b, 'new', 1)
    for group, offset in original.commits.items():
        is_left = any(group.encode() in batch for batch in now.get(GROUPS, {}).values())
        assert raw.Connection(b.kafka).committed(group, 'plain') == (offset if is_left else -1), group


def count_outcomes(b, now, said):
    """Each transaction has its outcome and holds no consumer back, unless fsck has named it."""
    if 'paid' not in now:
        return

    named = re.findall(r'topic paid, perhaps the outcome .* producer \d+ within offsets (\d+) to (\d+)', said)
    doubted = {offset for first, last in named for offset in range(int(first), int(last) + 1)}
    found, stable = committed_of(raw.Connection(b.kafka), 'paid')
    assert stable in doubted or stable > max(now['paid'], default=-1), f'consumers wait at {stable}'

    for offset, batch in now['paid'].items():
        if offset < stable and offset not in doubted:
            assert (offset in found) == (b'commit' in batch), f'the transaction at {offset} has another outcome'


def try_one(original, name, how, at):
    """Returns what went wrong, or None."""
    said = ''
    with tempfile.TemporaryDirectory(dir=pathlib.Path(original.data).parent) as folder:
        data = shutil.copytree(original.data, f'{folder}/data')
        hit = damage(pathlib.Path(data, name), how, at)
        try:
            said = follow_advice(data)
            assert kind_of(name).loss or 'lost:' not in said, 'the table calls this file dispensable'
            assert not re.search(r'stream \d', said) or 'lost: the metadata' in said, 'a stream is named by number'
            with Daemon(data, *OPTIONS) as b:
                now = count_records(original, b, name, hit, said)
                count_commits(original, b, now)
                count_outcomes(b, now, said)
                assert b.stop() == 0
                assert 'error' not in b.logged().lower(), b.logged()
        except (AssertionError, OSError, RuntimeError, Failed) as failure:
            return f'==== {how} {name} at {at}: {str(failure)[:3000]}\n{said}'
    return None


def walk(original, cases):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        failures = [failure for failure in pool.map(lambda case: try_one(original, *case), cases) if failure]

    print(*failures, sep='\n')
    assert not [failure.splitlines()[0] for failure in failures]
