"""The list of problems: its table, its bound and its ACLs, and the quick cases. test_problems.py has the other cases."""

import re

import pytest
from problem_cases import CASES, KEY, SEVERITIES, World, entries, get, play

from lib import manual, secured, security, until, web
from lib.messages import call


def test_each_code_has_a_case_and_a_row_in_the_manual():
    rows = re.findall(r'(?m)^\| `([\w-]+)` \| (\w+) \|', manual.text('chronik-problems.7', 'Codes'))
    assert rows == list(SEVERITIES.items()) and len(rows) > 30

    assert {code for case in CASES.values() for code in case.codes} == set(SEVERITIES)


@pytest.mark.parametrize('name', [name for name, case in CASES.items() if case.quick])
def test_a_problem_comes_and_goes(d, name):
    play(d, name)


def test_the_list_is_bounded_and_hides_topics(d):
    with World(d) as w:
        b = w.node(*secured.RIGHTS, '--undo-ms', '0')
        alice = secured.connect(b, 'alice')
        security.allow(alice, 'bob', 'DESCRIBE', 'cluster')
        security.allow(alice, 'bob', 'DESCRIBE', 'topic', 'open')
        topics = ['open', *(f'secret{n}' for n in range(19))]
        for topic in topics:
            assert alice.create_topic(topic) == 0
            secured.ask(b, f'POST /_topics/{topic}/records?envelope=true', KEY, {'value': 'x', 'timestamp': 2**42})
        assert [p['subject'] for p in entries(b, 'timestamps-refused')] == [*topics[:16], '(others)']

        for path in '/admin/status', '/admin/check':
            shown = get(b, path, secured.basic('bob'))['problems']
            assert [p['subject'] for p in shown if p['code'] == 'timestamps-refused'] == ['open'] + [''] * 16
            assert 'secret' not in str(shown)
        text = get(b, '/admin/status', {**secured.basic('bob'), 'Accept': 'text/plain'})
        assert b'topic open refuses' in text and b'secret' not in text
        assert secured.ask(b, 'GET /admin/check').status == 401

        assert secured.ask(b, 'DELETE /admin/topics/open', KEY).status == 200
        assert [p['subject'] for p in entries(b, 'timestamps-refused')] == [*topics[1:16], '(others)']


def test_the_list_hides_groups(d):
    def shown_to_bob():
        return [p for p in get(b, '/admin/status', secured.basic('bob'))['problems'] if p['code'] == 'queue-blocked']

    with World(d) as w:
        b = w.node(*secured.RIGHTS)
        alice = secured.connect(b, 'alice')
        security.allow(alice, 'bob', 'DESCRIBE', 'cluster')
        security.allow(alice, 'bob', 'DESCRIBE', 'topic', '*')
        letters = {'Name': 'errors.deadletterqueue.topic.name', 'Value': 'dlq.absent'}
        call(
            alice,
            'IncrementalAlterConfigs',
            1,
            Resources=[{'ResourceType': 32, 'ResourceName': 'secret', 'Configs': [letters]}],
        )

        assert web.ask(b, 'POST /_topics/t/records', KEY, b'x')[0] == 200
        (job,) = until(lambda: web.ask(b, 'POST /_queues/secret/take?topic=t&wait=10s', KEY, b'')[1].get('jobs'))
        assert web.ask(b, 'POST /_queues/secret/ack?outcome=reject', KEY, [job['receipt']])[0] == 200
        assert 'secret' not in str(until(shown_to_bob))

        security.allow(alice, 'bob', 'DESCRIBE', 'group', 'secret')
        assert shown_to_bob()[0]['subject'] == 'secret'
