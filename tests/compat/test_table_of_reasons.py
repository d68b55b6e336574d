"""differences.txt agrees with the manual, and a run fails on each result that it does not explain."""

import re
import shutil
from pathlib import Path

import kafka_suites
import pytest
import verdict
from verdict import Result

from lib import ROOT, manual

ROWS = verdict.read_rows('= a reason\ncore A.fails[1] A.java:7\ncore A.races[1] ?\n')
EXPLAINED = [Result('A.fails[1]', 'fail', 'no (A.java:7)'), Result('A.races[1]', 'pass'), Result('A.ok[1]', 'pass')]


def test_each_reason_is_in_the_manual():
    page = re.sub(r'\s+', ' ', manual.text(verdict.PAGE))
    assert {row.reason for row in verdict.known_rows() if row.reason not in page} <= {verdict.WORDING}


def test_the_manual_counts_the_rows():
    published, rows = verdict.published(), verdict.known_rows()
    assert len({(row.suite, row.test) for row in rows}) == len(rows)
    assert {row.suite for row in rows} == kafka_suites.SUITES.keys()

    for name, suite in kafka_suites.SUITES.items():
        by_chance = [row.place == verdict.BY_CHANCE for row in rows if row.suite == name]
        version, (_, failing, unsteady, _) = published[name]
        assert (version, failing, unsteady) == (suite.version, by_chance.count(False), by_chance.count(True))

    _, total = published.pop('all')
    assert total == tuple(map(sum, zip(*(figures for _, figures in published.values()), strict=True)))

    passing, failing, unsteady, _ = total
    readme = Path(ROOT, 'README.md').read_text('utf-8')
    assert re.search(rf'Of the {passing + failing + unsteady} integration tests .*\[{passing} pass]', readme)


def test_explained_results_pass():
    assert verdict.complaints(EXPLAINED, ROWS, is_whole=True) == []
    assert verdict.complaints([Result('A.races[1]', 'fail')], ROWS, is_whole=False) == []
    assert verdict.complaints(EXPLAINED, verdict.read_rows('core A.fails[1] A.java'), is_whole=True) == []
    assert verdict.figures([*EXPLAINED, Result('A.jmx[1]', 'not-runnable')], ROWS) == (1, 1, 1, 1)


@pytest.mark.parametrize(
    ('result', 'words'),
    [
        (Result('A.ok[1]', 'fail'), 'has no row'),
        (Result('A.fails[1]', 'pass'), 'delete its row'),
        (Result('A.fails[1]', 'fail', 'no (A.java:70)'), 'before or after A.java:7'),
        (Result('A.fails[1]', 'not-runnable', 'needs JMX'), 'but needs JMX'),
    ],
)
def test_other_results_fail(result, words):
    (text,) = verdict.complaints([result], ROWS, is_whole=False)
    assert words in text


def test_a_row_without_a_test_fails_a_whole_run():
    (text,) = verdict.complaints(EXPLAINED[1:], ROWS, is_whole=True)
    assert text.startswith('A.fails[1]') and 'has not run' in text


def test_the_adapter_passes_the_linters_of_javac(d):
    if not shutil.which('mvn'):
        pytest.skip('Maven is not installed')

    kafka_suites.compile_adapter('4.4.0', Path(d, 'classes'))
    assert Path(d, 'classes/kafkatests/Runner.class').exists()
