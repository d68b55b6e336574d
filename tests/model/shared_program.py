"""shared_program.py SOCKET DIRECTORY: host_program.py as a client of a shared directory, with handles that stay.

These use the C functions themselves, so that the model decides when a record is taken and an event is freed."""

import ctypes
import json
import os
import pathlib
import signal
import sys
import time
from ctypes import byref, c_char_p, c_int64, c_size_t, c_void_p
from multiprocessing.connection import Listener

from host_program import Calls, chronik, row, serve

lib = ctypes.CDLL(os.environ['LIBCHRONIK'])


class Record(ctypes.Structure):
    _fields_ = (
        *(('size', c_size_t), ('offset', c_int64), ('time_ms', c_int64)),
        *(('key', c_void_p), ('key_len', c_size_t), ('value', c_void_p), ('value_len', c_size_t)),
        *(('headers', c_void_p), ('header_count', c_size_t)),
    )

    def __init__(self, key='', value=''):
        self.texts = key.encode(), value.encode()
        fields = [field for text in self.texts for field in (ctypes.cast(text, c_void_p), len(text))]
        super().__init__(ctypes.sizeof(self), -1, -1, *fields)

    def row(self):
        value = self.value and ctypes.string_at(self.value, self.value_len).decode()
        return self.offset, ctypes.string_at(self.key, self.key_len).decode(), value


def call(name, *arguments):
    result = getattr(lib, f'chronik_{name}')(*(a.encode() if isinstance(a, str) else a for a in arguments))
    if result < 0:
        raise chronik.Error(result, name)
    return result


def setting(name, value):
    return (c_char_p * 3)(name.encode(), value.encode())


class SharedCalls(Calls):
    def __init__(self, node):
        super().__init__(node)
        self.handle = node._handle()
        self.consumer, self.producer, self.event = c_void_p(), c_void_p(), c_void_p()

    def free(self, *kinds):
        for kind in kinds:
            getattr(lib, f'chronik_{kind}_free')(getattr(self, kind))
            setattr(self, kind, c_void_p())

    def subscribe(self, topic, group=None):
        """With a group, the consumer gets a producer."""
        self.free('consumer', 'event', 'producer')
        call('consumer_new', self.handle, group, setting('max.poll.records', '3'), None, byref(self.consumer))
        call('consumer_subscribe', self.consumer, topic, -1, c_int64(chronik.START), None)
        if group:
            timeout = setting('transaction.timeout.ms', '900000')
            call('producer_new', self.handle, 'copier', self.consumer, timeout, None, byref(self.producer))

    def poll(self):
        self.free('event')
        try:
            return call('consumer_poll_sync', self.consumer, chronik.UNTIL_END, None, byref(self.event))
        except chronik.Error as e:
            if e.name != 'EUNKNOWNMEMBER':
                raise
            return True

    def take(self, count):
        """The first end may be that of an earlier step."""
        rows, record, ends = [], Record(), 0
        while len(rows) < count and ends < 2:
            if self.event and call('event_record', self.event, byref(record)):
                rows.append((call('event_partition', self.event), *record.row()))
            else:
                ends += not self.poll()
        return rows

    def copy(self, topic, count):
        rows = self.take(count)
        for taken in rows:
            record = Record('k', json.dumps(taken))
            call('producer_send_sync', self.producer, topic, 0, byref(record), c_size_t(1), None, None)
        return rows

    def start(self):
        call('producer_start_sync', self.producer, None, byref(position := c_int64()))
        return position.value

    def commit_copy(self, position):
        call('producer_commit_sync', self.producer, c_int64(position), None)

    def abort_copy(self):
        call('producer_abort_sync', self.producer, None)

    def work_through_a_stop(self, queue, topic, server):
        with chronik.Worker(self.node, queue, topic, max_poll_records=1) as worker:
            job = next(worker.jobs())
            os.kill(server, signal.SIGTERM)
            time.sleep(0.2)  # on a slow machine this can miss a bug
            job.accept()
            return row(job.record)

    def produce_in_a_child(self, topic, key, value):
        """The child also reads and frees the parent's handles, which must change nothing."""
        record = Record(key, value)
        if (child := os.fork()) == 0:
            result = lib.chronik_produce_sync(self.handle, topic.encode(), -1, byref(record), c_size_t(1), None, None)
            lib.chronik_event_record(self.event, byref(record))
            self.free('event', 'producer', 'consumer')
            lib.chronik_node_free(self.handle)
            os._exit(-result)

        if code := os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]):
            raise chronik.Error(-code, 'in the child')


if __name__ == '__main__':
    pathlib.Path(sys.argv[1]).unlink(missing_ok=True)
    with chronik.Node(
        sys.argv[2], shared='attach', kafka_enable=True, http_enable=True, on_event=lambda _: None
    ) as attached:
        listener = Listener(sys.argv[1])
        print('ready', flush=True)
        serve(listener, SharedCalls(attached))
