"""The peak of resident memory (VmHWM) under load. Each test reads back all that was acknowledged; `pytest -s` prints the peaks."""

import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import re
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import Daemon, asking, raw, setups, until
from lib.messages import call
from lib.views import KEY, WITH_KEY
from lib.waiting import RETRIABLE_CODES, check_code

PARTITIONS = 4
LOAD_S = 20
LOAD_BYTES_MIN = 600 << 20  # so that full files become packs
LOAD_BYTES_MAX = 2 << 30  # for the disk's sake
RETRIABLE = 429, 503


@pytest.fixture(params=['single', 'shards', 'store', 'cluster'])
def kind(request, monkeypatch):
    monkeypatch.setattr(setups, 'NAME', request.param)
    return request.param


def peak_mb(b):
    """Of the node with the highest."""
    others = b.setup.cluster.processes.values() if isinstance(b.setup, setups.Three) else ()
    texts = (pathlib.Path(f'/proc/{p.pid}/status').read_text() for p in (b.process, *others))
    return max(int(re.search(r'VmHWM:\s*(\d+)', text)[1]) for text in texts) * 1024 // 10**6


def post(b, path, body):
    """Returns the status and the bytes. Parsing them would hold up the other clients."""
    with contextlib.closing(http.client.HTTPConnection(b.addresses['http'], timeout=300)) as c:
        c.request('POST', path, body, KEY)
        response = c.getresponse()
        return response.status, response.read()


def documents(count):
    """Each has about 1 KB."""
    words = [f'{random.getrandbits(32):08x}' for _ in range(5000)]
    return [json.dumps({'n': n, 'text': ' '.join(random.choices(words, k=110))}).encode() for n in range(count)]


def batches_from(c, topic, partition, offset, **more):
    """One fetch. Yields each batch's offset, the offset behind it, and its bytes from the checksum on."""

    def fetch():
        error, _, data = c.fetch(topic, offset, partition, **more)
        check_code(error, 'Fetch')
        return [data]

    (data,), at = until(fetch), 0
    while at < len(data):
        base, length = struct.unpack_from('>qi', data, at)
        yield base, base + struct.unpack_from('>i', data, at + 23)[0] + 1, data[at + 17 : at + 12 + length]
        at += 12 + length


def read_back(b, topic, partition, acknowledged):
    """acknowledged: offset → batch."""
    c, left, offset = raw.Connection(b.kafka), dict(acknowledged), 0
    while left:
        for base, end, data in until(lambda: list(batches_from(c, topic, partition, offset)), 'records are LOST'):
            assert base not in left or left.pop(base)[17:] == data
            offset = end
    c.close()


def test_a_light_load_stays_within_64_mb(d, kind):
    """1,000 records a second. Files are sealed early, so that the run has what an hour has: a full cache, and packs."""
    with Daemon(d, *WITH_KEY, '--memory-bytes', '64MB', '--wal-rotation-ms', '8000') as b:
        producer, consumer = raw.Connection(b.kafka), raw.Connection(b.kafka)
        assert producer.create_topic('t', PARTITIONS, -1) == 0
        batch, acknowledged, began = raw.batch(documents(20)), collections.defaultdict(dict), time.monotonic()

        for n in range(1500):
            time.sleep(max(0, began + n / 50 - time.monotonic()))
            partition = n % PARTITIONS
            error, offset = producer.produce('t', batch, partition)
            assert error == 0 or error in RETRIABLE_CODES
            if error == 0:
                acknowledged[partition][offset] = batch
                assert until(lambda: next(batches_from(consumer, 't', partition, offset, wait_ms=500)))[2] == batch[17:]

        for partition in range(PARTITIONS):
            read_back(b, 't', partition, acknowledged[partition])
        print(f'\n{kind}: {peak_mb(b)} MB, in {time.monotonic() - began:.0f} s')
        assert sum(map(len, acknowledged.values())) > 1400 and peak_mb(b) < 64


class MixedLoad:
    """Each method is a client. On a slow machine they run longer, until each has done its part."""

    def __init__(self, b):
        self.b, self.end = b, time.monotonic() + LOAD_S
        self.acknowledged = [{} for _ in range(PARTITIONS)]
        self.stored, self.produced_bytes, self.counts = {}, 0, collections.Counter()

    def goes_on(self):
        late_s = time.monotonic() - self.end
        return late_s < 0 or (late_s < 100 and not (self.has_served_all() and self.produced_bytes > LOAD_BYTES_MIN))

    def has_served_all(self):
        return all(self.counts[path, 200] for path in ('/wide/_search', '/logs/_search', '/_sql', '/logs/_bulk'))

    def post(self, path, body):
        status, response = post(self.b, path, body)
        assert status == 200 or status in RETRIABLE, response
        self.counts[path, status] += 1
        return response

    def produce(self, partition, batch):
        c = raw.Connection(self.b.kafka, timeout=90)
        while self.goes_on() and self.produced_bytes < LOAD_BYTES_MAX:
            error, offset = c.produce('t', batch, partition)
            assert error == 0 or error in RETRIABLE_CODES
            if error == 0:
                self.acknowledged[partition][offset] = batch
                self.produced_bytes += len(batch)

    def catch_up(self, partition):
        while self.goes_on():
            read_back(self.b, 't', partition, until(self.acknowledged[partition].copy))

    def query(self, path, *bodies):
        for body in itertools.takewhile(lambda _: self.goes_on(), itertools.cycle(bodies)):
            self.post(path, json.dumps(body))

    def bulk(self, values):
        body = b''.join(b'{"index":{}}\n%s\n' % value for value in values)
        while self.goes_on():
            items = json.loads(self.post('/logs/_bulk', body)).get('items', ())
            self.stored.update({i['index']['_id']: v for i, v in zip(items, values) if i['index']['status'] == 201})


def test_a_full_mixed_load_stays_within_256_mb(d, kind):
    with Daemon(d, *WITH_KEY, '--memory-bytes', '256MB') as b:
        c, values = raw.Connection(b.kafka), documents(3000)
        assert c.create_topic('t', PARTITIONS, -1) == c.create_topic('logs', 1, -1, [('searchable', 'true')]) == 0
        asking.fill(c, 'wide', [{'n': n, 'text': f'{n:9} ' * 2000} for n in range(1500)], 2, size=40, packed=True)
        batches = [raw.batch(values[:count]) for count in (16, 200, 900)]
        statements = 'SELECT * FROM wide', 'SELECT count(*) FROM (SELECT text FROM wide GROUP BY text)'
        aggregation = {'size': 100, 'timeout': '80s', 'aggs': {'a': {'terms': {'field': 'n'}}}}

        load = MixedLoad(b)
        clients = [
            *[(load.produce, p, batch) for p in range(PARTITIONS) for batch in batches],
            *[(load.catch_up, p) for p in range(PARTITIONS)],
            *[(load.query, '/wide/_search', {'size': 1000, 'timeout': '80s'})] * 3,
            *[(load.query, '/logs/_search', aggregation)] * 2,
            *[(load.query, '/_sql', *({'query': s, 'timeout_secs': 80} for s in statements))] * 3,
            *[(load.bulk, values)] * 4,
        ]
        with ThreadPoolExecutor(len(clients)) as threads:
            list(threads.map(lambda client: client[0](*client[1:]), clients))
        assert load.has_served_all(), load.counts

        for partition in range(PARTITIONS):
            read_back(b, 't', partition, load.acknowledged[partition])
        found = {f'0-{offset}': value for offset, value in enumerate(until(lambda: c.read_all('logs')))}
        assert load.stored and load.stored.items() <= found.items()

        print(f'\n{kind}: {peak_mb(b)} MB; {load.produced_bytes // 10**6} MB produced; {dict(load.counts)}')
        assert peak_mb(b) < 256


@pytest.mark.parametrize('kind', ['single', 'shards', 'store'], indirect=True)
def test_the_largest_produce_requests_stay_within_256_mb(d, kind):
    """franz-go fills a request up to socket.request.max.bytes."""

    def produce(_):
        response = call(raw.Connection(str(b.kafka), 120), 'Produce', 9, Acks=-1, TimeoutMs=60000, TopicData=topics)
        return {p['ErrorCode'] for p in response['Responses'][0]['PartitionResponses']}

    batch = raw.batch([random.randbytes(1000000)])
    with Daemon(d, '--memory-bytes', '256MB') as b, ThreadPoolExecutor(3) as threads:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 104, -1) == 0
        until(lambda: all(c.end_offset('t', p)[0] == 0 for p in range(104)))
        topics = [{'Name': 't', 'PartitionData': [{'Index': p, 'Records': batch} for p in range(104)]}]
        assert list(threads.map(produce, range(3))) == [{0}] * 3

        for partition in range(104):
            read_back(b, 't', partition, dict.fromkeys(range(3), batch))
        print(f'\n{kind}: {peak_mb(b)} MB')
        assert peak_mb(b) < 256


def test_refused_bulks_take_turns_without_a_budget(d):
    """Each has 1.6 MB, and its response 15 MB."""
    with Daemon(d, *WITH_KEY, '--auto-create-topics-enable=false') as b, ThreadPoolExecutor(30) as threads:
        body = b'{"index":{}}\n{}\n' * 100000
        statuses = set(threads.map(lambda _: post(b, '/logs/_bulk', body)[0], range(30)))
        print(f'\n{peak_mb(b)} MB')
        assert statuses - {429} == {200} and peak_mb(b) < 550
