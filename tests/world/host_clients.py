"""Steers the clients of application.c during a storm, and checks their history."""

import collections
import tempfile
import time

import kernel
from turns import Thread
from verdicts import require, same
from workload import Client

STOPS, DRAINS, PRODUCES, REPLACES = range(4)
PATIENCE_S = 120  # a dead member's session lasts 45 s, and a call tries for 30 s


class Applications:
    def __init__(self, s):
        number = next(s.numbers)
        self.s, self.topics = s, (f'_jobs{number}', f'_copies{number}', f'_piped{number}')
        self.phase, self.thread = PRODUCES, Thread(self.steer)

        self.names, self.file = [topic.encode() for topic in self.topics], tempfile.TemporaryFile('a+')
        kernel.application_use(*self.names, self.file.fileno())

    def steer(self):
        """A node that starts again gets a new application."""
        while True:
            running = [kernel.application_steer(p.handle, self.phase) for p in self.s.brokers.processes.values()]
            if self.phase == STOPS and not any(running):
                return
            time.sleep(0.1)

    def history(self, event):
        """value → its numbers"""
        found = collections.defaultdict(list)
        self.file.seek(0)
        for name, value, number in map(str.split, self.file):
            if name == event:
                found[value].append(int(number))
        return found

    def logs(self):
        c = Client(self.s.brokers)
        return [self.s.wait(lambda: c.read(topic), 'a topic of a storm cannot be read') for topic in self.topics]

    def drain(self):
        self.phase, end = DRAINS, time.monotonic() + PATIENCE_S
        while True:
            time.sleep(2)
            values, copies, results = ({row[3] for row in rows} for rows in self.logs())
            uncopied, undone = values - copies, values - set(self.history('taken'))
            unpiped, unread = values - results, values - set(self.history('read'))
            if not (uncopied or undone or unpiped or unread):
                return

            if time.monotonic() > end:
                require(not uncopied, 6, "a group's members skip records", uncopied)
                require(not undone, 7, 'a job never comes', undone)
                require(not unpiped, 4, "a group's pipes skip records", unpiped)
                require(not unread, 6, "a group's readers skip records", unread)

    def finish(self):
        self.drain()
        self.phase = STOPS
        self.thread.join(PATIENCE_S)
        require(self.thread.ended, 11, 'a call of the C API hangs after a storm')

        rows, copies, results = self.logs()
        self.check_producers(rows)
        self.check_workers()
        self.check_front(rows, results)
        for p in {row[0] for row in rows}:  # a late record may have no copy
            source, copy = ([row[3] for row in log if row[0] == p] for log in (rows, copies))
            same(copy, source[: len(copy)], 4, "the output of a group's members differs from their input")

    def check_producers(self, rows):
        offsets = {value: [offset] for _, offset, _, value in rows}
        stored, refused = self.history('stored'), self.history('refused')

        same(len(rows), len(offsets), 1, 'the C API stores a record twice')
        same({value: offsets.get(value) for value in stored}, stored, 1, 'a log differs from the results of the C API')
        same({v: refused[v] for v in refused if v in offsets}, {}, 2, 'the C API stores a record that it has refused')

    def check_front(self, rows, results):
        offsets = {value: {offset} for _, offset, _, value in rows}
        for event in 'listed', 'read':
            seen = {value: set(numbers) for value, numbers in self.history(event).items()}
            same(seen, {value: offsets.get(value) for value in seen}, 5, f'the records that were {event} are wrong')

        same({row[2] for row in results} - {'k0', 'k1'}, set(), 4, 'a result has a wrong key')
        for p in {row[0] for row in rows}:
            source, piped = [row[3] for row in rows if row[0] == p], [row[3] for row in results if row[2] == f'k{p}']
            same(piped, source[: len(piped)], 4, "the results of a group's pipes differ from their input")

    def check_workers(self):
        taken = self.history('taken')
        for value, deliveries in self.history('finished').items():
            require(
                deliveries == [max(taken[value])], 7, 'a finished job comes again', (value, deliveries, taken[value])
            )
