"""Compares the results of Apache Kafka's tests with differences.txt, and with the figures in chronik-kafka(7)."""

import collections
import dataclasses
import re
from pathlib import Path

from lib import manual

PAGE = 'chronik-kafka.7'
WORDING = 'only the wording'
BY_CHANCE = '?'
NO_PLACE = '-'  # the failure's stack has no line of the test


@dataclasses.dataclass(frozen=True)
class Row:
    suite: str
    test: str
    place: str  # of the failure in Kafka's source, as FILE:LINE or FILE; NO_PLACE or BY_CHANCE
    reason: str


@dataclasses.dataclass(frozen=True)
class Result:
    test: str
    outcome: str  # pass, fail or not-runnable
    cause: str = ''


def read_rows(text: str) -> list[Row]:
    rows, reason = [], ''
    for line in text.splitlines():
        if line.startswith('= '):
            reason = line[2:]
        elif line and not line.startswith('#'):
            suite, test, place = line.split()
            rows.append(Row(suite, test, place, reason))
    return rows


def known_rows() -> list[Row]:
    return read_rows(Path(__file__).with_name('differences.txt').read_text('utf-8'))


def read_results(table: Path) -> list[Result]:
    return [Result(*line.split('\t')[:3]) for line in table.read_text('utf-8').splitlines()]


def complaint(result: Result, row: Row | None) -> str | None:
    if row is None:
        return f'has no row in differences.txt: {result.cause}' if result.outcome == 'fail' else None
    if result.outcome == 'not-runnable':
        return f'has a row in differences.txt, but {result.cause}'
    if row.place == BY_CHANCE:
        return None
    if result.outcome == 'pass':
        return 'passes; delete its row in differences.txt'

    place = re.search(r'\(((\w+\.\w+):\d+)\)$', result.cause)
    is_there = row.place in (place.groups() if place else [NO_PLACE])
    return None if is_there else f'fails before or after {row.place}: {result.cause}'


def complaints(results: list[Result], rows: list[Row], is_whole: bool) -> list[str]:
    """The rows are those of the results' suite."""
    by_test = {row.test: row for row in rows}
    found = [f'{r.test} {text}' for r in results if (text := complaint(r, by_test.get(r.test)))]
    absent = by_test.keys() - {result.test for result in results} if is_whole else set()
    return found + [f'{test} has a row in differences.txt, but has not run' for test in sorted(absent)]


def figures(results: list[Result], rows: list[Row]) -> tuple[int, ...]:
    """The tests that pass, fail, pass or fail by chance, and cannot run."""
    by_chance = {row.test for row in rows if row.place == BY_CHANCE}
    counts = collections.Counter(BY_CHANCE if r.test in by_chance else r.outcome for r in results)
    return tuple(counts[outcome] for outcome in ('pass', 'fail', BY_CHANCE, 'not-runnable'))


def published() -> dict[str, tuple[str, tuple[int, ...]]]:
    """The version and the figures of each row of the manual's table."""
    cells = re.findall(r'(?m)^\| `?(\w+)`? \| ([\d.]*) ?\|((?: \d+ \|){4})$', manual.text(PAGE, "Kafka's own tests"))
    return {name: (version, tuple(map(int, re.findall(r'\d+', numbers)))) for name, version, numbers in cells}
