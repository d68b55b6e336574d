"""Chronik in a Python program: a Kafka-compatible broker in the process, and the parts that it is made of.

    import chronik

    with chronik.Node('data') as node:
        node.produce('greetings', b'hello', chronik.Record(b'good day', key=b'anna'))
        consumer = node.consumer('greetings', group='readers')
        for record in consumer.records(chronik.UNTIL_END):
            print(record.key, record.value)
            consumer.commit()  # the group goes on behind this record

One process at a time can open a directory, unless all say `shared=True`.
Records stay until you delete them, or set a topic's `retention_ms`.

Options are keywords, with `_` for `.`: `Node('data', kafka_enable=True)` serves this machine's Kafka clients, too.
Threads and event loops may share
every object, and any of them may close it. A text with a NUL raises ValueError, and a number that is too large raises OverflowError.

Where an offset is asked for, START, END and since(…) stand for one. `LIBCHRONIK` names another library than the package's own. `lib` has
the functions of the C API under their own names, and none of these guards.
"""

from ._lib import FUNCTIONS, Error, lib
from ._node_events import NodeEvent
from ._outcome import may_have_happened
from ._records import Batch, Record
from .admin import Admin, Found, Response
from .consumer import END, START, UNTIL_END, Consumer, since
from .jobs import Job, Worker
from .log import Log
from .machine import Machine
from .node import Node, Partition
from .producer import DELETE_POSITION, NO_POSITION, ConflictError, Producer, produce_at
from .queue import Queue, QueueCounts, ScheduledJob
from .store import Backend, Store
from .wal import Wal

__all__ = [
    'DELETE_POSITION',
    'END',
    'FUNCTIONS',
    'NO_POSITION',
    'START',
    'UNTIL_END',
    'Admin',
    'Backend',
    'Batch',
    'ConflictError',
    'Consumer',
    'Error',
    'Found',
    'Job',
    'Log',
    'Machine',
    'Node',
    'NodeEvent',
    'Partition',
    'Producer',
    'Queue',
    'QueueCounts',
    'Record',
    'Response',
    'ScheduledJob',
    'Store',
    'Wal',
    'Worker',
    'lib',
    'may_have_happened',
    'produce_at',
    'since',
]
