"""The hunts' shares, report and shrinker, with made-up examples; and the table of tolerances."""

import collections
import pathlib
import re

import hunting
import pytest
from tolerances import TOLERANCES
from verdicts import Violation

from lib import ROOT

COSTS_S = {'quick': 1, 'slow': 10}


class MadeUp(hunting.Hunt):
    """Each example has two steps, of which one is refused. `finds` are the (slice, seed) that fail."""

    def __init__(self, monkeypatch, *words, finds=()):
        super().__init__(hunting.parser('', dict.fromkeys(COSTS_S, ((),))).parse_args(['--from=0', *words]))
        self.finds, self.runs, self.now_s = finds, [], 0
        monkeypatch.setattr(hunting, 'cpu_s', lambda: self.now_s)
        monkeypatch.setattr(hunting.time, 'monotonic', lambda: self.now_s)
        monkeypatch.setattr(hunting.signal, 'signal', lambda *_: None)
        monkeypatch.setattr(hunting, 'OPERATIONS', collections.defaultdict(lambda: self))
        self.choices = {}

    def share(self, name):
        return {'quick': 3, 'slow': 1}[name]

    def example(self, name, seed):
        return {'slice': name, 'seed': seed}, [('first', {}), ('last', {})]

    def variants(self, setup):
        return [setup, setup | {'schedule': 2}]

    def run(self, setup, steps, excused):
        self.runs.append(setup)
        self.now_s += COSTS_S[setup.get('slice', 'quick')]
        fails = (setup.get('slice'), setup.get('seed')) in self.finds and len(steps) == 2
        return hunting.Run(setup, steps, fails and Violation(1, 'lost'), '', 1, collections.Counter(view_pauses=1), '')


def rows(capsys):
    """slice → CPU s, operations, rate, refused, finds, clean CPU s"""
    text = capsys.readouterr().out
    return {row[0]: row[1:] for row in map(str.split, text.splitlines()) if len(row) == 7 and '%' in row[4]}, text


def test_slices_get_their_shares_of_the_cpu_time(monkeypatch, capsys):
    assert MadeUp(monkeypatch, '--minutes=20').go() == 0

    report, text = rows(capsys)
    assert int(report['quick'][0]) == pytest.approx(900, abs=10) and int(report['slow'][0]) == pytest.approx(
        300, abs=10
    )
    assert report['slow'][2:4] == ['720', '50%']
    assert f'tolerated: view_pauses {int(report["all"][1]) // 2}\n' in text


def test_each_slice_reports_its_time_since_its_last_find(monkeypatch, capsys):
    assert MadeUp(monkeypatch, '--seeds=8', '--shrink=0', finds={('slow', 1), ('slow', 4)}).go() == 1

    report, text = rows(capsys)
    assert report['quick'][4:] == ['0', '8'] and report['slow'][4:] == ['2', '30']
    assert text.endswith('\n14 passed, 2 failed\n')


def test_the_shrinker_tries_one_schedule_first_and_ends_with_its_cpu_time(monkeypatch):
    hunt = MadeUp(monkeypatch, '--seeds=1', '--shrink=55', 'slow', finds={('slow', 0)})
    hunt.go()

    schedules = ['schedule' in setup for setup in hunt.runs]
    assert schedules[:5] == [False] * 5 and True in schedules
    assert 55 <= hunt.now_s - COSTS_S['slow'] < 65


@pytest.mark.parametrize('name', TOLERANCES)
def test_a_tolerance_cites_the_manual(name):
    page, words = TOLERANCES[name]
    assert words in ' '.join(pathlib.Path(ROOT, f'man/{page}.md').read_text().split())


def test_the_table_has_exactly_the_tolerances_that_are_used():
    paths = [path for folder in ('model', 'world') for path in pathlib.Path(ROOT, 'tests', folder).rglob('*.py')]
    text = ''.join(path.read_text() for path in paths if path.name != 'tolerances.py')
    assert set(re.findall(r"(?:tolerates|Doubtful)\('(\w+)'", text)) <= set(TOLERANCES)
    assert [name for name in TOLERANCES if f"'{name}'" not in text] == []
