"""The arguments, the loop and the shrinker that the hunts on real daemons and in the world share."""

import argparse
import collections
import contextlib
import itertools
import multiprocessing
import os
import signal
import sys
import time

from known_bugs import KNOWN
from steps import OPERATIONS, TOPICS

# steps: those that have run. excuses: how often each known bug was accepted. note: for the hunt's line.
Run = collections.namedtuple('Run', 'setup steps violation output excuses note')


def parser(description, slices):
    features = sorted({feature for *_, optional in slices.values() for feature in optional})

    p = argparse.ArgumentParser(description=description)
    p.add_argument('--minutes', type=float, default=float('inf'))
    p.add_argument('--from', dest='first', type=int, default=int(time.time()) * 1000, help='the first seed')
    p.add_argument('--seeds', type=int, default=sys.maxsize, help='their number')
    p.add_argument('--jobs', type=int, default=1, help='processes that share the seeds')
    p.add_argument('--shrink', type=float, default=300, metavar='SECONDS', help='for each find')
    p.add_argument('--find', action='append', default=[], choices=KNOWN, help='do not excuse this known bug')
    p.add_argument('--feature', action='append', default=[], choices=features, help='in each example')
    p.add_argument('--without', action='append', default=[], metavar='OPERATION', help='to get past a find')
    p.add_argument('slices', nargs='*', default=list(slices), help=', '.join(slices))
    return p


def without(mapping, name):
    return {k: v for k, v in mapping.items() if k != name}


def cpu_s():
    return sum(os.times()[:4])


class Hunt:
    """A subclass has example(slice, seed), and run(setup, steps, excused), which returns a Run."""

    def __init__(self, arguments):
        self.arguments, self.excused = arguments, set(KNOWN) - set(arguments.find)
        self.passed, self.total, self.last_find, self.spent_s = 0, 0, 0, 0
        self.finds, self.excuses, self.met = collections.Counter(), collections.Counter(), set()

    def first_run(self, setup, steps):
        return self.run(setup, steps, self.excused)

    def variants(self, setup):
        """The set-ups in which the shrinker tries a candidate."""
        return [setup]

    def go(self):
        """Returns the exit code."""
        for number in signal.SIGINT, signal.SIGTERM:
            signal.signal(number, signal.default_int_handler)

        others = [self.start_job(job) for job in range(1, self.arguments.jobs)]
        try:
            self.try_share(0)
            for _, totals in others:
                totals.poll(None)
        except KeyboardInterrupt:
            for process, _ in others:
                process.terminate()

        for _, totals in others:
            self.add(totals.recv())
        self.print_totals()
        return int(bool(self.finds))

    def start_job(self, job):
        """Returns the process, and the pipe through which it sends its totals."""

        def work():
            signal.signal(signal.SIGINT, lambda *_: None)  # the first job passes Ctrl-C on
            with contextlib.suppress(KeyboardInterrupt):
                self.try_share(job)

            signal.signal(signal.SIGTERM, signal.SIG_IGN)
            sender.send(self)

        totals, sender = multiprocessing.Pipe(duplex=False)
        process = multiprocessing.get_context('fork').Process(target=work, daemon=True)
        with sender:
            process.start()
        return process, totals

    def try_share(self, job):
        a = self.arguments
        end = time.monotonic() + a.minutes * 60
        for seed in range(a.first + job, a.first + a.seeds, a.jobs):
            for name in a.slices:
                if time.monotonic() > end:
                    return
                self.try_example(name, seed)

    def add(self, other):
        self.met |= other.met
        for name in 'passed', 'total', 'last_find', 'spent_s', 'finds', 'excuses':
            setattr(self, name, getattr(self, name) + getattr(other, name))

    def try_example(self, name, seed):
        began = cpu_s()
        setup, steps = self.example(name, seed)
        result = self.first_run(setup, [step for step in steps if step[0] not in self.arguments.without])

        self.count(result, spent_s := cpu_s() - began)
        print(f'{name} {seed}: {len(result.steps)} operations in {spent_s:.1f} CPU s, {result.note}', flush=True)
        if not result.violation:
            self.passed += 1
            return

        last = result.steps[-1] if result.steps else ('the start',)
        self.last_find, kind = self.total, (last[0], result.violation.symptom)
        self.finds[kind] += 1
        print(f'FOUND after {self.total} operations, at {last}: {result.violation}', flush=True)
        try:
            result = self.shrunk(result, self.arguments.shrink if self.finds[kind] == 1 else 0)
        finally:
            print(result.output, flush=True)

    def count(self, result, spent_s):
        self.total += len(result.steps)
        self.spent_s += spent_s
        self.excuses += result.excuses

        used = {(arguments.get('topic', TOPICS[0]), name) for name, arguments in result.steps}
        self.met |= {(a, b) for topic, a in used for other, b in used if topic == other}

    def print_totals(self):
        on_topics = sorted({name for name, _ in self.met if 'topic' in OPERATIONS[name].choices})
        unmet = ['/'.join(pair) for pair in itertools.combinations(on_topics, 2) if pair not in self.met]
        rate = self.total * 3600 / (self.spent_s or 1)

        print('never ran:', ', '.join(name for name in OPERATIONS if (name, name) not in self.met) or 'none')
        print('never met:', ', '.join(unmet) or 'none')
        print('excused:', ', '.join(f'{bug} {count}' for bug, count in self.excuses.most_common()) or 'none')
        print(f'{self.total} operations, {rate:.0f} a CPU hour, {self.total - self.last_find} since the last find')
        print(f'{self.passed} passed, {self.finds.total()} failed')

    def shrunk(self, best, seconds):
        """Drops kinds of steps, ranges of steps, arguments and parts of the set-up, as long as the symptom stays."""
        end = time.monotonic() + seconds

        def consider(steps, dropped=None):
            nonlocal best
            for setup in self.variants(without(best.setup, dropped)) if dropped or steps != best.steps else ():
                tried = time.monotonic() < end and self.run(setup, steps, self.excused)
                if tried and tried.violation and tried.violation.symptom == best.violation.symptom:
                    best = tried
                    return

        before = sys.maxsize
        while len(best.steps) < before:
            before = len(best.steps)
            for name, _ in collections.Counter(name for name, _ in best.steps).most_common():
                consider([step for step in best.steps[:-1] if step[0] != name] + best.steps[-1:])
            for size in 16, 4, 1:
                for i in reversed(range(0, len(best.steps) - size, size)):
                    consider(best.steps[:i] + best.steps[i + size :])
            for argument in sorted({argument for _, arguments in best.steps for argument in arguments}):
                consider([(name, without(arguments, argument)) for name, arguments in best.steps])
            for name in best.setup:
                consider(best.steps, name)
        return best
