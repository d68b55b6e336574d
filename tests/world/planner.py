"""Clients that schedule, replace and cancel records within moments of their times, and ask for passes meanwhile."""

import contextlib
import itertools
import random
import time

from agenda import PARTITIONS, Agenda
from interfaces.routes import Http
from operations.schedule import await_copies, create_topics, withdraw
from turns import Thread
from verdicts import Unknown
from workload import StormClient

from lib.waiting import NotYet

DELAYS_S = 0, 0.002, 0.01, 0.05, 0.2, 1, 3, 200
RECENT = 4  # a cancel or a replacement takes one of the newest keys


class Planner:
    """Its threads go on until `stops`."""

    def __init__(self, s, pause_s=0.3, prefix='_due'):
        self.s, self.pause_s, self.stops = s, pause_s, False
        self.agenda = create_topics(s, Agenda(f'{prefix}{next(s.numbers)}'), of_both={'undo.ms': '0'})
        self.agenda.lead_ms = s.brokers.lead_s * 1000
        self.partitions = {self.agenda.target: PARTITIONS, self.agenda.topic: 1}
        self.threads = [Thread(self.plan), Thread(self.plan), Thread(self.operate)]

    def plan(self):
        """An idempotent producer, with keys of its own."""
        c, keys = StormClient(self.s), []
        producer = c.retried(c.new_producer)

        for sequence in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            kind = random.choice(('new', 'new', 'keyless', 'replace', 'cancel') if keys else ('new',))
            if kind == 'new':
                keys.append(key := f'key-{next(self.s.numbers)}')
            else:
                key = None if kind == 'keyless' else random.choice(keys[-RECENT:])

            e = self.agenda.add(key, self.s.new_values(kind != 'cancel')[0], random.choice(DELAYS_S))
            record = self.agenda.target, key, e.value, e.due_ms, e.headers, (*producer, sequence)
            self.agenda.acknowledge(e, c.retried(lambda: c.schedule(*record)))
            time.sleep(random.random() * random.choice((self.pause_s, 0.005)))

    def operate(self):
        b, agenda = self.s.brokers, self.agenda
        while not self.stops:
            time.sleep(random.random() * 3 * self.pause_s)
            node, entries = random.choice(b.founders), [e for e in agenda.jobs() if e.offset is not None]
            if not b.serves(node) or not entries:
                continue

            with contextlib.suppress(NotYet, Unknown):
                if random.randrange(2):
                    agenda.has_trimmed = True
                    Http(b, node, 'admin').ask('POST /admin/topics/{}/schedule/trim', agenda.topic)
                else:
                    withdraw(agenda, random.choice(entries[-2 * RECENT :]), Http(b, node, 'admin'))

    def finish(self):
        """After the threads have ended."""
        await_copies(self.s, self.agenda, 3)
