"""Asks the engine and PostgreSQL the same statements. The engine may refuse one. Otherwise its result must be PostgreSQL's for
the spelling of forms.py, and for the unchanged statement if PostgreSQL takes that. No warning excuses another result."""

import collections
import contextlib
import datetime
import decimal
import json
import math
import random
import re

import records
import statements
from engine import NO_GROUPING, NO_PUSHDOWN, Engine
from postgres import Refused, postgres

from lib.asking import duckdb

STATEMENTS_PER_SEED, LONG_FRAMES_PER_SEED = 100, 20
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=records.UTC)
SECONDS = {'year': 360 * 86400, 'mon': 30 * 86400, 'day': 86400}  # as PostgreSQL compares intervals
MIXED = 'refused since 200 meets "200"'  # The records have both, and PostgreSQL's table cannot.
RIGHT, WRONG, REFUSED, UNANSWERED = 'right', 'wrong', 'refused although PostgreSQL answers', 'refused by PostgreSQL'

Case = collections.namedtuple('Case', 'ours theirs kinds ordered')


def case_of(tree, kinds, ordered):
    return Case(*statements.texts(tree), kinds, ordered)


def define(server, tables):
    server.ask(';'.join(records.definitions(tables)))


def expected(server, case):
    """Returns PostgreSQL's results for its own spelling, and for ours if it takes that. Raises Refused."""
    results = [server.ask(case.theirs)[1]]
    with contextlib.suppress(Refused):
        results.append(server.ask(case.ours)[1])
    return results


def refusal_of(error):
    """Only the fields `status` and `extra` have both spellings."""
    return MIXED if '1 does not equal "1"' in error and re.search(r'"(status|extra)"', error) else REFUSED


def verdict_of(case, rows, theirs):
    return RIGHT if all(same_rows(case, rows, result) for result in theirs) else WRONG


def elements(array):
    """Of PostgreSQL's text of an array."""
    return [
        None if bare == 'NULL' else bare or re.sub(r'\\(.)', r'\1', quoted)
        for quoted, bare in re.findall(r'"((?:[^"\\]|\\.)*)"|([^,]+)', array[1:-1])
    ]


def microseconds(text):
    """Of an interval or a time of day, as PostgreSQL writes them."""
    match = re.fullmatch(r'((?:[-+]?\d+ (?:year|mon|day)s? ?)*)(?:([-+]?)(\d+):(\d\d):([\d.]+))?', text)
    seconds = sum(int(n) * SECONDS[unit] for n, unit in re.findall(r'(\S+) (year|mon|day)', match[1]))
    if match[3]:
        seconds += (int(match[3]) * 3600 + int(match[4]) * 60 + decimal.Decimal(match[5])) * (
            -1 if match[2] == '-' else 1
        )
    return int(seconds * 1000000)


def instant(text):
    time = datetime.datetime.fromisoformat(text)
    return time if time.tzinfo else time.replace(tzinfo=records.UTC)


def canonical(text):
    return json.dumps(json.loads(text, parse_int=float), sort_keys=True)


def same_value(kind, ours, theirs):
    """ours: a value of the engine's JSON. theirs: PostgreSQL's text."""
    if kind == 'json' and theirs is not None:
        return canonical(json.dumps(ours)) == canonical(theirs)
    if ours is None or theirs is None:
        return ours is theirs
    if kind in ('texts', 'ints'):
        wanted = [int(it) if it and kind == 'ints' else it for it in elements(theirs)]
        return (json.loads(ours) if isinstance(ours, str) else ours) == wanted
    if kind == 'bool':
        return ours == (theirs == 't')
    if kind in ('text', 'date', 'day'):
        return ours == theirs
    if kind == 'ms':
        return EPOCH + datetime.timedelta(milliseconds=ours) == instant(theirs)
    if kind in ('tsz', 'ts'):
        return instant(ours) == instant(theirs)
    if kind in ('iv', 'time'):
        return microseconds(ours) == microseconds(theirs)
    if kind == 'big':
        return not isinstance(ours, float) and int(ours) == int(theirs)
    if isinstance(ours, str):
        return False
    if kind == 'fine':
        return decimal.Decimal(getattr(ours, 'digits', ours)) == decimal.Decimal(theirs)
    if kind == 'real':
        return math.isclose(ours, float(theirs), rel_tol=1e-9, abs_tol=1e-9)
    if kind == 'int':
        return ours == int(theirs)
    is_exact = kind == 'dec' and len(theirs.replace('.', '').strip('-0')) <= 15
    return ours == float(theirs) if is_exact else math.isclose(ours, float(theirs), rel_tol=1e-13)


def same_row(kinds, ours, theirs):
    try:
        return len(ours) == len(theirs) and all(map(same_value, kinds, ours, theirs))
    except (TypeError, ValueError):  # The value has another type.
        return False


def same_rows(case, ours, theirs):
    if len(ours) != len(theirs):
        return False
    if case.ordered:
        return all(same_row(case.kinds, *pair) for pair in zip(ours, theirs))
    left = collections.Counter(map(tuple, theirs))
    alike = collections.defaultdict(list)
    for row in ours:
        alike[repr(row)].append(row)
    for row, *others in alike.values():
        count = 1 + len(others)
        while count:
            match = next((other for other in left if same_row(case.kinds, row, other)), None)
            if match is None:
                return False
            taken = min(count, left[match])
            count, left[match] = count - taken, left[match] - taken
            if not left[match]:
                del left[match]
    return True


class Judge:
    """One engine has the plain records. The other has them in another order and spelling, and in three partitions.
    For most seeds it also works without pushdown and without hashed groups."""

    def __init__(self, server, engines):
        self.server, self.engines, self.tables, self.seed = server, engines, None, None

    def load(self, tables, seed):
        self.tables, self.seed = tables, seed
        define(self.server, tables)
        for engine, rng in zip(self.engines, [None, random.Random(seed)]):
            engine.tell('clear')
            engine.tell('dialect', 'postgres')
            engine.tell('seconds', 3)  # A timeout is a refusal.
            for topic, rows in tables.items():
                engine.tell('topic', topic)
                for key, value, ms in records.records(rng, topic, rows):
                    engine.add(topic, value, key, sum((key or '').encode()) % 3 if rng else 0, ms)

    def judge(self, case):
        """Returns the verdict, the engine's answer and PostgreSQL's."""
        try:
            theirs = expected(self.server, case)
        except Refused as refusal:
            theirs = refusal
        verdict, found = None, RIGHT
        plain, varied = self.engines
        for engine, off in (plain, 0), (varied, NO_PUSHDOWN | NO_GROUPING if self.seed % 3 else 0):
            ours = engine.ask(case.ours, off)
            if engine is plain and 'rows' in ours and 'random(' not in case.ours:
                other = engine.changed_by_skipping(case.ours, ours)
                assert not other or 'time' in other.get('error', ''), f'{case.ours}\n{ours}\n{other}'
            if isinstance(theirs, Refused):
                return UNANSWERED, ours, theirs
            if 'error' in ours:
                verdict = verdict or (refusal_of(ours['error']), ours, theirs)
            elif (found := verdict_of(case, ours['rows'], theirs)) == WRONG:
                return found, ours | {'varied': engine is varied, 'off': off}, theirs
        return verdict or (found, ours, theirs)

    def shrink(self, tree, case):
        """Returns a smaller case with the same verdict, and its tables."""
        whole, verdict = self.tables, self.judge(case)[0]

        def spelled():
            return case_of(tree, *case[2:])

        statements.shrink(tree, lambda: self.judge(spelled())[0] == verdict)
        small, tables = spelled(), whole
        for topic in whole:
            for size in 256, 64, 16, 4, 1:
                for at in reversed(range(0, len(tables[topic]), size)) if len(tables[topic]) < 30 * size else ():
                    fewer = tables | {topic: tables[topic][:at] + tables[topic][at + size :]}
                    if not records.is_typed(fewer, small.ours):
                        continue
                    self.load(fewer, self.seed)
                    if self.judge(small)[0] == verdict:
                        tables = fewer
        bare = {
            topic: [
                {name: v for name, v in row.items() if name in records.COMMON or name.split('.')[-1] in small.ours}
                for row in rows
            ]
            for topic, rows in tables.items()
        }
        self.load(bare, self.seed)
        if self.judge(small)[0] != verdict:
            self.load(tables, self.seed)
        return small, whole

    def report(self, case):
        """Returns both answers, DuckDB's opinion, and a line for kept.jsonl."""
        verdict, ours, theirs = self.judge(case)
        return (
            f'{verdict}: {case.ours}\n  ours: {str(ours)[:400]}\n  PostgreSQL: {str(theirs)[:400]}\n  DuckDB: {str(self.second_opinion(case))[:400]}\n'
            f'  to keep: {json.dumps({"case": case, "tables": self.tables, "seed": self.seed}, ensure_ascii=False)}'
        )

    def second_opinion(self, case):
        """It helps the reader to tell a quirk of PostgreSQL from a rule of SQL, and changes no verdict."""
        db = duckdb()
        if not db:
            return 'it cannot be installed'
        try:
            tables = records.definitions(
                self.tables,
                records.COLUMN_TYPES | {'dec': 'decimal(18, 3)', 'doc': 'json', 'list': 'json'},
            )
            query = f'SELECT COLUMNS(*)::text FROM ({case.theirs.replace("jsonb", "json")})'
            script = ';'.join(["SET TimeZone = 'UTC'", 'SET integer_division = true', *tables, query])
            return db.execute(script.replace('"userid"', '"userid_"')).fetchall()  # Its names ignore case.
        except Exception as error:
            return str(error).splitlines()[0]


@contextlib.contextmanager
def judging(folder, program=None):
    with postgres(folder) as server, Engine(program) as plain, Engine(program) as varied:
        yield Judge(server, [plain, varied])


def cases(seed):
    """Returns the tables of a seed, and its statements as trees and as cases."""
    rng = random.Random(seed)
    tables = records.tables(rng)
    made = [statements.Generator(rng).statement() for _ in range(STATEMENTS_PER_SEED)]
    return tables, [(tree, case_of(tree, kinds, ordered)) for tree, kinds, ordered in made]


def long_frames(seed):
    """Returns the same as `cases`, with window frames of thousands of rows."""
    rng = random.Random(seed)
    tables = records.long_tables(rng)
    made = [statements.LongFrames(rng).statement() for _ in range(LONG_FRAMES_PER_SEED)]
    return tables, [(tree, case_of(tree, kinds, ordered)) for tree, kinds, ordered in made]


def run(judge, seeds, lacked=None, reports=5, cases_of=cases):
    """Prints the first wrong answers, shrunk, and the totals. Returns the count of each verdict.
    lacked: the words of a refusal that this build must give, and that does not count."""
    counts, refusals = collections.Counter(), collections.Counter()
    for seed in seeds:
        tables, made = cases_of(seed)
        judge.load(tables, seed)
        for tree, case in made:
            verdict, ours, _ = judge.judge(case)
            if lacked and lacked in ours.get('error', ''):
                continue
            counts[verdict] += 1
            if verdict == REFUSED:
                refusals[re.sub(r"'[^']*'|\d+", '…', ours['error'])[:120]] += 1
            if verdict == WRONG and counts[verdict] <= reports:
                print(f'seed {seed}, {judge.report(judge.shrink(tree, case)[0])}', flush=True)
                judge.load(tables, seed)
    for message, count in refusals.most_common(5):
        print(f'{count:7} refused with: {message}')
    print(
        f'{counts.total()} statements; '
        + '; '.join(
            f'{verdict}: {counts[verdict]} ({counts[verdict] / counts.total():.2%})'
            for verdict in (WRONG, REFUSED, MIXED, UNANSWERED)
        )
    )
    return counts


def meets_the_goals(counts):
    answered = counts.total() - counts[UNANSWERED]
    assert counts[WRONG] == 0 and counts[REFUSED] <= 0.02 * answered, counts
    assert counts[MIXED] <= 0.05 * answered, counts
    assert counts[UNANSWERED] <= 0.03 * counts.total(), 'PostgreSQL refuses too many statements for a comparison'
