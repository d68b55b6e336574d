"""The disk of a single node is full for a while."""

import contextlib
import functools
import time

from agenda import Agenda, now_ms
from interfaces import batches
from reference import KEYS
from steps import TOPICS, operation
from verdicts import Refused, given, require, same

from lib import raw
from lib.waiting import NotYet

from .schedule import DAY, agenda_of, create_topics, discard, write
from .writes import append

FILLER = '_filler'  # a topic that the model leaves out
REFUSALS, FEW_CANCELS = 3, 50


@functools.cache
def large_batch():
    return raw.batch([bytes(100000)])


def produce_large(s):
    data = [{'Name': FILLER, 'PartitionData': [{'Index': 0, 'Records': large_batch()}]}]
    s.api.call('Produce', 11, Acks=-1, TimeoutMs=30000, TopicData=data)


def shrink(s, free_bytes):
    for deleted in s.model.deleted:
        deleted.expendable = True
    with contextlib.suppress(Refused):
        s.api.create(FILLER, 1, {})

    s.brokers.pause(1)
    s.brokers.leave_free(free_bytes)
    s.brokers.resume(1)


def enlarge(s, then):
    if then:
        s.brokers.stop(then)
    s.brokers.leave_free(None)
    s.start_nodes()

    # The log looks for space once a second. Until then, a few small records may still fit into its open file.
    s.wait(lambda: produce_large(s), 'the node takes no records after a full disk')


def fill(s):
    """Takes the free space away, and uses up what the node has reserved."""
    shrink(s, 0)
    with contextlib.suppress(NotYet):
        for _ in range(5000):
            produce_large(s)
        require(False, 1, 'a full disk takes any amount')


@operation('disk', weight=1, via=('kafka',), topic=TOPICS, key=tuple(KEYS), then=(None, 'kill', 'stop'))
def produce_on_full_disk(s, topic, key, then):
    given(s.brokers.can_fill_disk)
    t, values = s.live(topic), s.new_values(1)

    fill(s)
    try:
        s.result = s.api.produce(topic, key, values)
        append(s, t, key, values)
    except NotYet:  # then the record must never appear
        s.tolerates('disk_is_full')
    enlarge(s, then)


def fill_with_waiting_records(s, topic, free_mb, batch_records=1):
    """Returns the first offset of each batch."""
    values = ['x' * (200000 // batch_records)] * batch_records
    batch = batches.encode(None, values, (-1, -1, -1), timestamp=int(now_ms() + 400 * DAY * 1000))
    shrink(s, free_mb << 20)

    offsets, refusals = [], 0
    while refusals < REFUSALS:
        require(len(offsets) < 5000, 1, 'a full disk takes any amount')
        try:
            offsets.append(s.api.send(topic, 0, 1, batch, None))
            refusals = 0
        except NotYet:
            refusals += 1
            time.sleep(0.5)
    return offsets


@operation('disk', weight=1, via=('kafka',), key=tuple(KEYS), free_mb=(8, 24), then=(None, None, 'kill'))
def schedule_on_full_disk(s, key, free_mb, then):
    """Waiting records fill the disk. Cancels still work, and they alone must give the space back."""
    given(s.brokers.can_fill_disk)
    agenda, web, bulk = agenda_of(s), s.admin('http'), create_topics(s, Agenda('_bulk'))
    write(s, key, s.new_values(1)[0], 400 * DAY)
    cancelled = agenda.entries[-1]

    offsets = fill_with_waiting_records(s, bulk.topic, free_mb)
    e = agenda.add(None, s.new_values(1)[0])
    try:
        agenda.acknowledge(e, s.api.schedule(agenda.target, None, e.value, e.due_ms, e.headers, (-1, -1, -1)))
    except NotYet:
        s.tolerates('disk_is_full')
        e.withdrawal = 'done'  # it must never arrive

    def cancel(topic, **body):
        s.wait(
            lambda: web.ask('POST /admin/topics/{}/schedule/cancel', topic, body=body), 'a full disk takes no cancel'
        )

    cancel(agenda.topic, key=key)
    cancelled.withdrawal = 'done'
    kept = offsets[::40]
    for n, offset in enumerate(sorted(set(offsets) - set(kept))):
        if n == FEW_CANCELS and s.tolerates('cancels_use_up_a_full_disk'):
            s.brokers.leave_free(None)
        cancel(bulk.topic, offset=offset)

    if not then:
        s.wait(lambda: produce_large(s), 'cancelled records keep a disk full')
    enlarge(s, then)

    listed = s.wait(lambda: s.admin('http').ask('GET /admin/topics/{}/schedule', bulk.topic), 'no scheduler starts')
    same([r['offset'] for r in listed['records']], kept, 1, 'a full disk changes the waiting records')
    discard(s, bulk.topic, bulk.target)
