"""A script's client and operator. They repeat each call until it succeeds, and start a node that the fault has ended.

So a script has one right result, wherever the fault strikes."""

import collections
import itertools
import json
import signal
import time

from verdicts import Refused, Unknown, require, same

from lib.waiting import NotYet, check_settled

RETRY_S = 400
CORRUPT_MESSAGE, TOPIC_EXISTS = 2, 36


class Trial:
    def __init__(self, s, forks):
        self.s, self.b, self.forks, self.failing = s, s.brokers, forks, forks.at_each_call
        self.kafka, self.http = s.client('kafka', 1), s.client('http', 1)
        self.sites, self.deaths, self.outage_s = [self.b], 0, 0  # outage_s: so long the power stays off
        self.rows, self.checks = {}, []  # topic → its acknowledged rows; the arguments of `expect`
        self.producer, self.sequences, self.numbers = None, collections.Counter(), itertools.count()

    # Processes

    def note_death(self, b, code):
        self.deaths += 1
        require(
            self.forks.fault not in (None, 'none') and self.deaths == 1, 11, 'a process fails without a fault', code
        )
        if code != -signal.SIGKILL:
            return

        # The power fails for the whole site.
        while b.processes:
            b.processes.popitem()[1].kill()
        for disk in filter(None, [*b.disks.values(), b.store_disk]):
            disk.crash(self.forks.fault.removeprefix('power-'))
        time.sleep(self.outage_s)

    def revive(self, b):
        for node in b.founders:
            if node in b.processes and b.processes[node].poll() is not None:
                self.note_death(b, b.processes.pop(node).returncode)
        for node in b.founders:
            if node not in b.processes:
                b.start(node)
        check_settled(all(map(b.ready, b.founders)), 'a node is not ready')

    def start(self):
        self.do(self.kafka.topics)

    def stop(self):
        """The world checks for leaks when a process ends."""
        for b in self.sites:
            for process in b.processes.values():
                process.send_signal(signal.SIGTERM)
            while b.processes:
                if code := b.processes.popitem()[1].wait(RETRY_S):
                    self.note_death(b, code)

    def command(self, *words, unless=lambda: False):
        while not unless() and (code := self.b.run(1, *words, '--data-dir', self.b.path(1, 'data'))[0]):
            self.note_death(self.b, code)

    # Calls

    def do(self, call, *arguments, done=None, **more):
        """done: the refusal that a repeated call gets if an earlier try has had its effect."""
        end, pause, tries = time.monotonic() + RETRY_S + self.outage_s, 0.02, 0
        while True:
            try:
                for b in self.sites:
                    self.revive(b)
                tries += 1
                return call(*arguments, **more)
            except (Refused, Unknown, NotYet) as e:
                if isinstance(e, Refused) and tries > 1 and e.args[0] == done:
                    return None
                require(e.args[0] != CORRUPT_MESSAGE, 22, 'a read is refused', repr(e))
                require(time.monotonic() < end, 11, f'{call.__name__} never succeeds', repr(e))
            time.sleep(pause := min(2 * pause, 10))

    def ask(self, request, **more):
        return self.do(self.http.ask, request, **more)

    def create(self, topic='t', config=None):
        self.do(self.kafka.create, topic, 1, config or {}, done=TOPIC_EXISTS)
        self.rows[topic] = []

    def write(self, topic='t', keys='ab', padding=0, **more):
        self.producer = self.producer or self.do(self.kafka.new_producer)
        for key in keys:
            n = next(self.numbers)
            value = json.dumps({'n': n, 'id': f'record{n}x', 'text': '.' * padding})
            once = *self.producer, self.sequences[topic]
            self.rows[topic].append((0, self.do(self.kafka.produce, topic, key, [value], once, 0, **more), key, value))
            self.sequences[topic] += 1

    # Checks

    def expect(self, read, wanted, lags=False):
        """Checks it now, and again after the last restart. lags: the result may need time."""
        self.checks.append((read, wanted, lags))
        self.compare(read, wanted, lags)

    def compare(self, read, wanted, lags=False):
        def comparison():
            seen = read()
            check_settled(not lags or seen == wanted, seen)
            same(seen, wanted, 1, 'the result differs')

        self.do(comparison)

    def compare_rows(self):
        for topic, rows in self.rows.items():
            self.compare(lambda: self.kafka.read(topic), rows)

    def finish(self):
        self.compare_rows()
        listed = [problem['code'] for problem in self.ask('GET /admin/status')['problems']]
        require('data-damaged' not in listed, 22, 'one failed call is taken for damage')

        self.stop()
        for b in self.sites:
            for disk in filter(None, [*b.disks.values(), b.store_disk]):
                disk.crash('all')

        self.compare_rows()
        for check in self.checks:
            self.compare(*check)
