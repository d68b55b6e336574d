"""A small firm's broker, with the shipped defaults: working days, quiet weekends, restarts and power cuts.

The model waits whenever something may expire, so it keeps no calendar. A life has its own, simpler books."""

import collections
import json
import random
import time

from agenda import Agenda
from aging import DAY, HOUR, check_health
from interfaces.kafka import Kafka, one
from levels import SAMPLES_MIN, check_levels, in_use
from operations.schedule import await_copies, create_topics
from verdicts import require, same

from lib.waiting import check_settled

WEEK = RETENTION = 7 * DAY
LATE = 2 * HOUR  # records go in steps of an hour, and the checks have their intervals
KEYS_LATE = 2 * (WEEK + DAY)  # a tombstone and its removal may each wait for segment.ms
SHIFTS = 9, 12, 15  # o'clock
ORDERS, ORDER_BYTES = 20, 500  # of a shift
FAULT_ONE_IN = 4  # shifts
CALM = 0.5, 0.95  # this part of a long life has no faults, since a start would hide a leak
HURRIED_SHIFTS = 150
OPTIONS = {'wal.cache.bytes': '1MiB'}  # so little data would take months to fill the usual cache


def sleep_until(day, hour):
    """The world begins on a Monday, at midnight."""
    time.sleep(max(0, day * DAY + hour * HOUR - time.monotonic()))


def check_ages(kind, seen, births, lifetime, late=LATE):
    """births: thing → its time. Those that must be gone leave it."""
    now = time.time()
    for thing in [thing for thing, born in births.items() if now > born + lifetime + late]:
        del births[thing]

    due = {thing for thing, born in births.items() if now < born + lifetime}
    same(sorted(due - set(seen)), [], 1, f'{kind} are missing')
    same(sorted(set(seen) - set(births)), [], 15, f'{kind} are there that must not be')
    same(len(seen), len(set(seen)), 1, f'{kind} are duplicated')


class Life:
    def __init__(self, s):
        self.s, self.samples = s, []
        self.births = collections.defaultdict(dict)  # kind → thing → time
        self.sessions = {}  # the live keys of the compacted topic
        self.agenda = None

    def call(self, function, *arguments, **more):
        return self.s.wait(lambda: function(*arguments, **more), f'{function.__name__} never succeeds')

    def note(self, kind, *things):
        self.births[kind] |= dict.fromkeys(things, time.time())

    def connect(self):
        self.s.renew_clients()
        node = random.choice(self.s.brokers.founders)
        self.kafka, self.http = Kafka(self.s.brokers, node, 'admin'), self.s.client('http', node)

    def found(self, retention=RETENTION):
        self.connect()
        expiring = {'retention.ms': str(retention * 1000)}  # with a store, the default is unlimited
        self.call(self.kafka.create, 'orders', 2, expiring | {'searchable': 'true'})
        self.call(self.kafka.create, 'invoices', 1, expiring)
        self.call(self.kafka.create, 'sessions', 1, {'cleanup.policy': 'compact'})
        self.call(self.http.sql, "CREATE MATERIALIZED VIEW copies AS SELECT _value ->> 'id' AS id FROM orders")
        self.call(self.kafka.configure, 'copies', expiring)

    def live(self, day, is_calm):
        for hour in SHIFTS if day % 7 < 5 else ():
            sleep_until(day, hour)
            self.connect()
            self.work(f'{day}-{hour}')
            self.remind(f'{day}-{hour}')
            if not is_calm and random.randrange(FAULT_ONE_IN) == 0:
                self.interrupt()

        sleep_until(day, 22)
        used = in_use(self.s)
        print(f'day {day}, {time.process_time():.0f} CPU s:', *(f'{k[0]} {v}' for k, v in used.items()), flush=True)
        if is_calm:
            self.samples.append(used)

        self.connect()
        check_health(self.s)
        self.check_records()
        self.check_sessions()
        await_copies(self.s, self.agenda)
        self.check_clients()
        self.check_backup()

    def lose_machine(self):
        """The node has backed the last shift up by itself."""
        b = self.s.brokers
        b.cut_power(1)
        b.files.remove(b.path(1, 'data'))
        code, said = b.restore_backup(b.options['object.store.url'])
        require(code == 0, 21, 'a successful backup cannot be restored', said)

        b.start_all()
        self.connect()
        self.check_records()
        self.check_sessions()

        time.sleep(2 * DAY)
        self.connect()
        await_copies(self.s, self.agenda)

    def interrupt(self):
        b = self.s.brokers
        time.sleep(random.choice((0, 1, 60)))
        how, nodes = random.choice((('stop', 1), ('kill', 1), ('kill', len(b.founders))))
        b.stop(how, *random.sample(b.founders, nodes))

        time.sleep(random.choice((1, 60, 1200)))
        b.start_all()

    # A shift. Its producer, group, transactional id and topic are new, and are never used again.

    def work(self, shift):
        ids = [f'{shift}-{n}' for n in range(ORDERS)]
        self.order(ids)
        self.invoice(shift, ids, commits=random.random() < 0.8)
        self.ship(ids)
        self.log_in(shift)

        self.call(self.http.produce, f'scratch-{shift}', 'k1', ids)
        self.call(self.kafka.delete, f'scratch-{shift}')
        self.note('deleted topics', f'scratch-{shift}')

    def order(self, ids):
        producer = self.call(self.kafka.new_producer)
        for p in 0, 1:
            values = [json.dumps({'id': name, 'text': random.randbytes(ORDER_BYTES // 2).hex()}) for name in ids[p::2]]
            self.call(self.kafka.produce, 'orders', 'k1', values, (*producer, 0), p)

        self.note('orders', *ids)
        self.note('copies', *ids)
        self.note('producer ids', producer[0])

    def invoice(self, shift, ids, commits):
        c, name = self.kafka, f'billing-{shift}'
        c.transactional_id = name
        producer, values = self.call(c.new_producer, name), [json.dumps({'id': order}) for order in ids]
        added, offsets = [{'Name': 'invoices', 'Partitions': [0]}], one('sessions', 0, CommittedOffset=0)

        self.call(c.transact, 'AddPartitionsToTxn', 3, producer, prefix='V3AndBelow', Topics=added)
        self.call(c.produce, 'invoices', 'k1', values, (*producer, 0), transactional_id=name)
        self.call(c.transact, 'AddOffsetsToTxn', 3, producer, GroupId=name)
        self.call(lambda: c.transact('TxnOffsetCommit', 3, producer, c.coordinator(name), GroupId=name, Topics=offsets))
        self.call(c.transact, 'EndTxn', 4, producer, Committed=commits)

        self.note('transactional ids', name)
        if commits:
            self.note('invoices', *ids)
            self.note('groups', name)

    def ship(self, ids):
        shipped = []

        def take():
            for job in self.http.ask('POST /_queues/shipping/take', topic='orders', limit=ORDERS)['jobs']:
                self.http.ask('POST /_queues/shipping/ack', body=job['receipt'])
                shipped.append(json.loads(job['value'])['id'])
            check_settled(len(shipped) >= len(ids), shipped)

        self.call(take)
        same(sorted(shipped), sorted(ids), 7, 'a queue gives other jobs than the new ones')

    def log_in(self, shift):
        """One key is new, one is replaced, and the last shift's is deleted. The first shift's stays for life."""
        ended = [key for key in self.sessions if key != 'newest'][1:]
        for key, value in ({shift: shift, 'newest': shift} | dict.fromkeys(ended)).items():
            self.call(self.kafka.produce, 'sessions', key, [value], partition=0)
            self.sessions[key] = value

        self.sessions = {key: value for key, value in self.sessions.items() if value}
        self.note('tombstones', *ended)

    # Scheduled records

    def plan(self, days):
        """One record waits for the whole life."""
        self.agenda = create_topics(self.s, Agenda('reminders', expires=True), {'retention.ms': str(RETENTION * 1000)})
        self.schedule('anniversary', 'anniversary', (days - 1) * DAY)

    def schedule(self, key, value, delay_s):
        e = self.agenda.add(key, value, delay_s)
        offset = self.call(self.http.schedule, 'reminders', key, value, e.due_ms, e.headers, next(self.s.numbers))
        self.agenda.acknowledge(e, offset)

    def remind(self, shift):
        """One record is due at once, one after a pass or two, one is always put off, and one is cancelled."""
        self.schedule(None, f'receipt {shift}', random.random())
        self.schedule(f'bill {shift}', f'bill {shift}', random.uniform(HOUR, 2 * WEEK))
        self.schedule('silence', f'silence {shift}', 4 * DAY)
        self.schedule(f'cart {shift}', f'cart {shift}', HOUR)
        self.schedule(f'cart {shift}', None, 0)

    # The evening's checks

    def check_records(self):
        for topic in 'orders', 'invoices', 'copies':
            ids = [json.loads(row[3])['id'] for row in self.call(self.kafka.read, topic)]
            check_ages(topic, ids, self.births[topic], RETENTION)

        hits = self.call(self.s.admin('search').read, 'orders')
        check_ages('hits', [json.loads(row[3])['id'] for row in hits], self.births['orders'], RETENTION)

    def check_sessions(self):
        newest = {key: value for _, _, key, value in self.call(self.kafka.read, 'sessions')}
        same({key: value for key, value in newest.items() if value}, self.sessions, 1, 'the keys differ')
        check_ages('tombstones', [key for key in newest if not newest[key]], self.births['tombstones'], DAY, KEYS_LATE)

    def check_backup(self):
        code, said = self.s.brokers.run(1, 'verify', self.s.brokers.options['object.store.url'])
        require(code == 0, 21, 'a successful backup fails its verification', said)

    def check_clients(self):
        def listed(api, items, field):
            responses = [self.call(self.kafka.call, api, 0, node) for node in self.s.brokers.founders]
            return [item[field].decode() for r in responses for item in r[items] if item[field].startswith(b'billing')]

        for kind, seen, lifetime in (
            ('groups', listed('ListGroups', 'Groups', 'GroupId'), WEEK),
            ('transactional ids', listed('ListTransactions', 'TransactionStates', 'TransactionalId'), WEEK),
            ('producer ids', self.call(self.kafka.producers, 'orders', 0), DAY),
            ('deleted topics', [name for name, _ in self.call(self.http.deleted)], DAY),
        ):
            check_ages(kind, seen, self.births[kind], lifetime)


def live(s, days):
    s.brokers.losses = 'none', 'some', 'some', 'all'
    life = Life(s)
    life.found()
    life.plan(days)

    calm = range(*(int(days * part) for part in CALM))
    is_long = len(calm) >= SAMPLES_MIN
    for day in range(days):
        life.live(day, is_long and day in calm)
    require(life.agenda.entries[0].place, 17, 'the oldest scheduled record does not arrive')
    if is_long:
        check_levels(life.samples)
    if s.brokers.single:
        life.lose_machine()


def hurry(s):
    """Shifts without a calendar, for nodes on which everything expires within a minute."""
    life = Life(s)
    life.found(retention=30)
    for shift in range(HURRIED_SHIFTS):
        life.work(str(shift))
        life.connect()
        time.sleep(120)
        life.samples.append(in_use(s))
    check_levels(life.samples[HURRIED_SHIFTS // 3 :])
