"""The node's methods for its parts, times in seconds, and `with job`."""

import asyncio
import contextlib
import time

import pytest
from conftest import raises, run

import chronik


def test_a_node_leads_to_its_parts(node):
    with node.producer('p') as producer:
        producer.start()
        with producer.transaction():
            producer.send('t', b'{"drink": "tea"}')

    statement = 'SELECT drink, ? FROM t', 1
    assert node.sql(*statement).rows == asyncio.run(node.sql_async(*statement)).rows == [('tea', 1)]
    assert [row for part in node.sql_parts(*statement) for row in part.rows] == [('tea', 1)]
    assert node.search('tea', 't').total == asyncio.run(node.search_async('tea')).total == 1
    assert node.admin().nodes() == {1: 'up'}


def test_a_backup(node, tmp_path):
    node.produce('t', b'x')
    asyncio.run(node.backup_async(tmp_path / 'copy'))
    with raises('EEXIST'):
        node.backup('copy')
    with chronik.Node('copy') as copy:
        assert copy.offset('t', 0) == 1 + 2**30  # a backup continues after a gap


def test_exist_ok(node):
    node.create_topic('t', 2, exist_ok=True)
    node.create_topic('t', 3, exist_ok=True)
    assert len(node.partitions('t')) == 2
    with raises('ETOPICEXISTS'):
        node.create_topic('t')
    with raises('EINVALIDTOPIC'):
        node.create_topic('a b', exist_ok=True)


def test_a_block_answers_its_job(node):
    node.produce('t', b'done', b'fails', b'interrupted', b'rejected', b'passed', b'renewed')
    errors, seen = {b'fails': OSError, b'interrupted': KeyboardInterrupt}, {}
    for job in node.worker('w', 't').jobs(chronik.UNTIL_END):
        value = job.record.value
        seen.setdefault(value, []).append(job.deliveries)
        with pytest.raises(errors[value]) if value in errors else contextlib.nullcontext(), job:
            if value in errors:
                raise errors.pop(value)
            if value == b'rejected':
                job.reject()
            elif value == b'passed':
                job.pass_on('results', value)
            elif value == b'renewed':
                job.renew()

    assert (seen.pop(b'fails'), seen.pop(b'interrupted')) == ([1, 2], [1, 1])
    assert list(seen.values()) == [[1]] * 4


def test_times_in_seconds(node):
    node.produce('t', b'x')
    jobs, consumer = node.worker('w', 't').jobs(timeout=None), node.consumer('t', offset=chronik.END)
    job, began = next(jobs), time.monotonic()
    job.release(delay=0.3)
    assert next(jobs).deliveries == 2
    assert not list(consumer.records(timeout=0.3))
    assert time.monotonic() - began > 0.55

    with pytest.raises(TypeError, match='not both'):
        consumer.batches(5, timeout=5)
    with pytest.raises(ValueError, match='negative'):
        node.flush('hq', timeout=-1)


def test_the_end_is_that_of_the_first_read(node):
    node.produce('t', b'old')
    late, exact = node.consumer('t', offset=chronik.END), node.consumer()
    exact.subscribe('t', 0, node.offset('t', 0))
    node.produce('t', b'new')
    assert [[r.value for r in c.records(chronik.UNTIL_END)] for c in (late, exact)] == [[], [b'new']]


@pytest.mark.parametrize('method', ['sql', 'sql_parts'])
def test_ctrl_c_ends_a_statement(method):
    program = f"""import os, signal, threading, chronik
signal.signal(signal.SIGINT, signal.default_int_handler)
with chronik.Node('data') as node:
    try:
        threading.Timer(0.3, os.kill, [os.getpid(), signal.SIGINT]).start()
        list(node.{method}('WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n', timeout=600))
    except KeyboardInterrupt:
        print(node.produce('t', b'x'))
"""
    assert run(program) == '0\n'
