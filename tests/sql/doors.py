"""Asks a broker the generated statements through each door, and as views. Each must pass the checks of truth.py."""

import collections
import contextlib
import datetime
import http.client
import itertools
import random
import re

import records
import statements
import truth
from engine import parsed
from port import PORT, Session
from postgres import Refused

from lib import Daemon, raw, until
from lib.asking import batch, fill, sql
from lib.views import AT_ONCE, KEY, WITH_KEY

# The share of statements that a door may refuse. A stream and the port cannot begin again, and a view decides names by a sample.
REFUSED_MAX = {'json': 0.02, 'ndjson': 0.05, 'port': 0.05, 'view': 0.1}
VIEWS_AT_ONCE = 20
BATCHED = b'{"batched":"2020-01-01T00:00:00Z",'  # puts all records into one window


def of_port(kind, text):
    """Returns the port's text as the engine's JSON would have it."""
    if text is None or kind in ('text', 'date', 'day', 'tsz', 'ts', 'iv', 'time'):
        return text
    if kind == 'bool':
        return {'t': True, 'f': False}.get(text, text)
    try:
        return (
            (truth.instant(text) - truth.EPOCH) / datetime.timedelta(milliseconds=1) if kind == 'ms' else parsed(text)
        )
    except ValueError:
        return text


class Doors:
    """Each door returns the rows, or raises Refused."""

    def __init__(self, broker, tables, seed):
        self.broker, self.session = broker, Session(broker, password=KEY['X-API-Key'])
        self.views, self.numbers = {}, itertools.count()
        with contextlib.closing(raw.Connection(broker.kafka)) as c:
            fill(c, 'tick', [(None, {}, 1000)], **{'retention.ms': '-1'})
            for topic, rows in tables.items():
                content = records.records(random.Random(seed) if seed % 2 else None, topic, rows)
                fill(c, topic, [], 3, **{'retention.ms': '-1'})
                for partition in range(3):
                    own = [
                        (key, BATCHED + value[1:].encode(), ms)
                        for key, value, ms in content
                        if sum((key or '').encode()) % 3 == partition
                    ]
                    assert not own or c.produce(topic, batch(own), partition)[0] == 0

    def body(self, query, **more):
        answer = sql(self.broker, query, KEY, limit=10**6, **more)
        if answer.status != 200:
            raise Refused(answer.status, answer.body['error'])
        return answer.body

    def json(self, case):
        return [list(row.values()) for row in self.body(case.ours, loads=parsed)['rows']]

    def ndjson(self, case):
        try:
            return [list(parsed(line).values()) for line in self.body(case.ours, format='ndjson').splitlines()]
        except http.client.IncompleteRead as error:
            raise Refused(200, 'the stream has failed') from error

    def port(self, case):
        answer = self.session.ask(case.ours)
        if answer.error:
            raise Refused(*answer.error)
        return [list(map(of_port, case.kinds, row)) for row in answer.rows]

    def create_view(self, case, count):
        """A filter of one topic gets no window. Any other statement reads each topic as one window if a view may,
        or else stands beside one.
        Returns the view's name, and whether it is such a filter."""
        create = f'CREATE MATERIALIZED VIEW {(name := f"v{next(self.numbers)}")} WITH ({AT_ONCE}) AS '
        windowed, topics = re.subn(r'\b(orders|events|users) (t\d+)', r"tumble(\1, batched, '1h') \2", case.ours)
        if count > 0 and topics == 1 and sql(self.broker, create + case.ours, KEY).status == 200:
            return name, True
        if not topics or sql(self.broker, create + windowed, KEY).status != 200:
            beside = f"SELECT answer.* FROM ({case.ours}) answer, tumble(tick, _timestamp, '1s') w"
            self.body(create + beside)
        return name, False

    def prepare_view(self, case, count):
        """Lets the view run while other statements are asked."""
        with contextlib.suppress(Refused):
            self.views[case.ours] = self.create_view(case, count)

    def view(self, case, count):
        """A view without a window is done when it has `count` rows."""

        def shown():
            return next(row for row in self.body('SHOW VIEWS')['rows'] if row['name'] == name)

        def written():
            return [list(parsed(row['_value']).values()) for row in self.body(f'SELECT _value FROM {name}')['rows']]

        name, is_filter = self.views.pop(case.ours, None) or self.create_view(case, count)
        try:
            until(
                lambda: (row := shown())['reason'] or (len(written()) >= count if is_filter else row['window_end']),
                f'LOST rows in a view: {case.ours}',
            )
            if reason := shown()['reason']:
                raise Refused('paused', reason)
            return written()
        finally:
            self.body(f'DROP MATERIALIZED VIEW {name}')

    def judge(self, door, case, theirs):
        """Returns the verdict and the door's rows. A view has no order."""
        try:
            ours = self.view(case, len(theirs[0])) if door == 'view' else getattr(self, door)(case)
        except Refused as refusal:
            return truth.refusal_of(refusal.args[1]), refusal.args[1]
        return truth.verdict_of(case._replace(ordered=case.ordered and door != 'view'), ours, theirs), ours


def doors_for(case):
    """A view would run a statement with windows of its own once for each."""
    return ['json', 'ndjson', 'port'] + ['view'] * (not re.search(r'\b(tumble|hop|session)\(', case.ours))


def answer_of(server, case):
    try:
        return truth.expected(server, case)
    except Refused:
        return None


def report(server, doors, door, tree, case):
    """Returns the shrunk statement and both answers."""

    def spelled():
        return truth.case_of(tree, *case[2:])

    statements.shrink(
        tree,
        lambda: (
            (theirs := answer_of(server, spelled())) is not None
            and doors.judge(door, spelled(), theirs)[0] == truth.WRONG
        ),
    )
    theirs = answer_of(server, spelled())
    return f'{spelled().ours}\n  {door}: {str(doors.judge(door, spelled(), theirs)[1])[:400]}\n  PostgreSQL: {str(theirs)[:400]}'


def run(server, folder, seeds, reports=5):
    """Prints the first wrong answers and each door's totals, and checks these. Each seed has a broker of its own."""
    counts, refusals = collections.defaultdict(collections.Counter), collections.defaultdict(collections.Counter)
    for seed in seeds:
        tables, made = truth.cases(seed)
        truth.define(server, tables)
        with (
            Daemon(f'{folder}/broker{seed}', *PORT, *WITH_KEY) as broker,
            contextlib.closing((doors := Doors(broker, tables, seed)).session),
        ):
            answered = [(tree, case, theirs) for tree, case in made if (theirs := answer_of(server, case)) is not None]
            for at, (tree, case, theirs) in enumerate(answered):
                for _, later, rows in answered[at : at + VIEWS_AT_ONCE] if at % VIEWS_AT_ONCE == 0 else ():
                    if 'view' in doors_for(later):
                        doors.prepare_view(later, len(rows[0]))
                for door in doors_for(case):
                    verdict, ours = doors.judge(door, case, theirs)
                    counts[door][verdict] += 1
                    if verdict == truth.REFUSED:
                        refusals[door][re.sub(r"'[^']*'|\d+", '…', ours)[:120]] += 1
                    if verdict == truth.WRONG and counts[door][verdict] <= reports:
                        print(f'seed {seed}, {verdict}: {report(server, doors, door, tree, case)}', flush=True)
    for door, found in counts.items():
        print(
            f'{door}: {found.total()} statements; wrong: {found[truth.WRONG]}; refused: {found[truth.REFUSED]} ({found[truth.REFUSED] / found.total():.2%})'
        )
        for message, count in refusals[door].most_common(5):
            print(f'{count:7} refused with: {message}')
    assert all(
        not found[truth.WRONG] and found[truth.REFUSED] <= REFUSED_MAX[door] * found.total()
        for door, found in counts.items()
    ), dict(counts)
