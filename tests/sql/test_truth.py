"""The engine gives PostgreSQL's answer, or refuses and says what to write. long_truth asks far more statements."""

import json
import os
import re

import doors
import forms
import pytest
import questions
import truth
from engine import Engine, need_sql
from postgres import install, postgres

from lib import manual

SEEDS, SEEDS_OF_DOORS = range(1, 25), range(2, 5)


def fill(engine):
    engine.tell('dialect', 'postgres')
    for topic, records in questions.TOPICS.items():
        for key, value in (r if isinstance(r, tuple) else (None, r) for r in records):
            engine.add(topic, json.dumps(value), key, ms=questions.NOON_MS)


def differs(engine, query, rows):
    answer = engine.ask(query)
    if 'error' in answer or list(map(tuple, answer['rows'])) != rows:
        return [f'{query}: {str(answer)[:300]}']
    return []


def test_questions_of_an_analyst(_):
    with Engine() as engine:
        fill(engine)
        faults = [fault for query, rows in questions.ANSWERS for fault in differs(engine, query, rows)]
        assert not faults, '\n'.join(faults)
        warnings = {query: engine.ask(query)['warnings'] for query, _ in questions.ANSWERS}

    questions.check_few_warn(warnings)


def test_remedies_work(_):
    faults = []
    with Engine() as engine:
        fill(engine)
        for query, words, remedy, rows in questions.REFUSALS:
            answer = engine.ask(query)
            if not all(word in answer.get('error', '') for word in words):
                faults.append(f'{query}: {str(answer)[:300]}')
            faults += differs(engine, remedy, rows)
    assert not faults, '\n'.join(faults)


def test_functions_of_other_dialects(_):
    faults = []
    with Engine() as engine:
        engine.tell('dialect', 'postgres')
        for name, remedy, record, value in questions.FOREIGN:
            engine.tell('clear')
            engine.add('t', json.dumps(record))
            if remedy not in (answer := engine.ask(f'SELECT {name}(x) FROM t')).get('error', ''):
                faults.append(f'{name}: {answer}')
            faults += differs(engine, f'SELECT {remedy} FROM t', [(value,)])
    assert not faults, '\n'.join(faults)


def test_each_function_is_generated(_):
    entries = [
        names.replace('`', '')
        for names in re.findall(r'(?m)^\| (`.*?`) \| \(', manual.text('chronik-sql-reference.7', 'Functions'))
    ]
    used = {'subscript'} | set(
        re.findall(
            r'\w+', ' '.join(line.partition(' => ')[0] for table in forms.TABLES for line in table.lower().splitlines())
        )
    )
    missing = [
        entry for entry in entries if entry[0].isalpha() and not set(entry.split(', ')) & (used | forms.LEFT_OUT)
    ]
    assert len(entries) > 150 and not missing, f'forms.py lacks {missing}'


def test_generated_statements(d):
    """kept.jsonl has shrunk statements that once went wrong, as the report of a failure prints them."""
    if not install():
        pytest.skip('PostgreSQL is missing')
    with (
        truth.judging(d) as judge,
        open(f'{os.path.dirname(os.path.abspath(__file__))}/kept.jsonl', encoding='utf-8') as kept,
    ):
        for line in map(json.loads, kept):
            case = truth.Case(*line['case'])
            judge.load(line['tables'], line['seed'])
            assert judge.judge(case)[0] == truth.RIGHT, judge.report(case)
        truth.meets_the_goals(truth.run(judge, SEEDS))


def test_frames_of_thousands_of_rows(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with truth.judging(d) as judge:
        counts = truth.run(judge, [1], cases_of=truth.long_frames)
    assert counts[truth.WRONG] == 0 and counts[truth.RIGHT] > counts.total() / 2, counts


def test_each_door_and_a_view(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with postgres(d) as server:
        doors.run(server, d, SEEDS_OF_DOORS)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
