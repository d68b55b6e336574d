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

from steps import OPERATIONS, TOPICS
from tolerances import KNOWN

# steps: those that have run. refused: how many of them the broker has refused. tolerated: how often each entry of tolerances.py
# was used. note: for the hunt's line.
Run = collections.namedtuple('Run', 'setup steps violation output refused tolerated note')
Example = collections.namedtuple('Example', 'slice ended cpu_s operations refused tolerated is_find')


def parser(description, slices):
    features = sorted({feature for *_, optional in slices.values() for feature in optional})

    p = argparse.ArgumentParser(description=description)
    p.add_argument('--minutes', type=float, default=float('inf'))
    p.add_argument('--from', dest='first', type=int, default=int(time.time()) * 1000, help='the first seed')
    p.add_argument('--seeds', type=int, default=sys.maxsize, help='their number, for each slice')
    p.add_argument('--jobs', type=int, default=1, help='processes that share the seeds')
    p.add_argument('--shrink', type=float, default=300, metavar='SECONDS', help='of CPU time, for each find')
    p.add_argument('--find', action='append', default=[], choices=KNOWN, help='do not excuse this known bug')
    p.add_argument('--feature', action='append', default=[], choices=features, help='in each example')
    p.add_argument('--without', action='append', default=[], metavar='OPERATION', help='to get past a find')
    p.add_argument('slices', nargs='*', default=list(slices), help=', '.join(slices))
    return p


def without(mapping, name):
    return {k: v for k, v in mapping.items() if k != name}


def cpu_s():
    return sum(os.times()[:4])


def since_last_find(examples):
    ordered = sorted(examples, key=lambda e: e.ended, reverse=True)
    return list(itertools.takewhile(lambda e: not e.is_find, ordered))


def print_row(name, examples, clean):
    spent_s, operations = sum(e.cpu_s for e in examples), sum(e.operations for e in examples)
    rate, refused = operations * 3600 / (spent_s or 1), sum(e.refused for e in examples) / (operations or 1)
    finds, clean_s = sum(e.is_find for e in examples), sum(e.cpu_s for e in clean)
    print(f'{name:20} {spent_s:7.0f} {operations:10} {rate:12.0f} {refused:7.0%} {finds:5} {clean_s:26.0f}')


class Hunt:
    """A subclass has example(slice, seed), and run(setup, steps, excused), which returns a Run."""

    def __init__(self, arguments):
        self.arguments, self.excused = arguments, set(KNOWN) - set(arguments.find)
        self.examples, self.met, self.kinds = [], set(), set()  # kinds: of the finds so far

    def share(self, name):
        """The slice's part of the CPU time, relative to the others'."""
        return 1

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
        return int(any(e.is_find for e in self.examples))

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
        """The next example goes to the slice that is furthest behind its share of the CPU time."""
        a = self.arguments
        end = time.monotonic() + a.minutes * 60
        seeds = {name: iter(range(a.first + job, a.first + a.seeds, a.jobs)) for name in a.slices}
        spent_s = collections.Counter()

        while seeds and time.monotonic() < end:
            name = min(seeds, key=lambda name: spent_s[name] / self.share(name))
            if (seed := next(seeds[name], None)) is None:
                del seeds[name]
            else:
                spent_s[name] += self.try_example(name, seed)

    def add(self, other):
        self.met |= other.met
        self.examples += other.examples

    def try_example(self, name, seed):
        """Returns its CPU time, without that of shrinking."""
        began = cpu_s()
        setup, steps = self.example(name, seed)
        result = self.first_run(setup, [step for step in steps if step[0] not in self.arguments.without])

        self.count(name, result, spent_s := cpu_s() - began)
        print(f'{name} {seed}: {len(result.steps)} operations in {spent_s:.1f} CPU s, {result.note}', flush=True)
        if result.violation:
            self.show(result)
        return spent_s

    def show(self, result):
        """Only the first find of a kind is shrunk."""
        last = result.steps[-1] if result.steps else ('the start',)
        kind = last[0], result.violation.symptom
        print(f'FOUND at {last}: {result.violation}', flush=True)

        try:
            result = self.shrunk(result, 0 if kind in self.kinds else self.arguments.shrink)
        finally:
            self.kinds.add(kind)
            print(result.output, flush=True)

    def count(self, name, result, spent_s):
        counts = len(result.steps), result.refused, result.tolerated
        self.examples.append(Example(name, time.monotonic(), spent_s, *counts, bool(result.violation)))

        used = {(arguments.get('topic', TOPICS[0]), name) for name, arguments in result.steps}
        self.met |= {(a, b) for topic, a in used for other, b in used if topic == other}

    def print_totals(self):
        on_topics = sorted({name for name, _ in self.met if 'topic' in OPERATIONS[name].choices})
        unmet = ['/'.join(pair) for pair in itertools.combinations(on_topics, 2) if pair not in self.met]
        tolerated = sum((e.tolerated for e in self.examples), collections.Counter())

        print('never ran:', ', '.join(name for name in OPERATIONS if (name, name) not in self.met) or 'none')
        print('never met:', ', '.join(unmet) or 'none')
        print('tolerated:', ', '.join(f'{name} {count}' for name, count in tolerated.most_common()) or 'none')

        print('slice                  CPU s operations   a CPU hour refused finds  CPU s since the last find')
        for name in self.arguments.slices:
            own = [e for e in self.examples if e.slice == name]
            print_row(name, own, since_last_find(own))
        print_row('all', self.examples, since_last_find(self.examples))

        finds = sum(e.is_find for e in self.examples)
        print(f'{len(self.examples) - finds} passed, {finds} failed')

    def shrunk(self, best, seconds):
        """One schedule is enough for most candidates. The others get the CPU time that is left."""
        end = cpu_s() + seconds
        best = self.shrunk_in(lambda setup: [setup], best, end)
        return self.shrunk_in(self.variants, best, end) if len(self.variants(best.setup)) > 1 else best

    def shrunk_in(self, variants, best, end):
        """Drops kinds of steps, ranges of steps, arguments and parts of the set-up, as long as the symptom stays."""

        def consider(steps, dropped=None):
            nonlocal best
            for setup in variants(without(best.setup, dropped)) if dropped or steps != best.steps else ():
                tried = cpu_s() < end and self.run(setup, steps, self.excused)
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
