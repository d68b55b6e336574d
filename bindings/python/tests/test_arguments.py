"""What a Python programmer would pass is taken, or the error says what to pass."""

import asyncio
import logging
import os

import pytest
from conftest import SMALL

import chronik
from chronik import UNTIL_END, Log, Machine, Node, Producer, Record, Store, Wal, Worker
from chronik.sql import sql


async def later(*_):
    pass


def test_an_async_callback_is_refused(host):
    backend = type('Backend', (), {'put': later})()
    with Machine(host, 'm', len, len) as machine:
        for call in (
            lambda: Machine(host, 'm', later, len),
            lambda: Machine(host, 'm', len, later),
            lambda: machine.snapshot(later),
            lambda: Node('other', on_event=later),
            lambda: Store(backend),
            lambda: Machine(host, 'n', lambda command: later(command), len).propose(b'a').result(),
        ):
            with pytest.raises(TypeError, match='plain function'):
                call()


def test_a_put_that_returns_a_coroutine_archives_nothing():
    backend = type('Backend', (), {'put': lambda *_: later(), 'list': lambda *_: []})()
    with Wal('wal', file_bytes=10**6) as wal, Log(wal, 1, Store(backend)) as log:
        log.append(b'x')
        wal.sync()
        with pytest.raises(chronik.Error, match='plain function'):
            log.archive()
        assert [r.value for r in log.records()] == [b'x']


def test_buffers_dicts_and_lists(node, host):
    node.produce(
        't', bytearray(b'a'), memoryview(b'b-c')[::2], Record(memoryview(b'd'), bytearray(b'k'), {'h': bytearray(b'v')})
    )
    assert [r[:3] for r in node.consumer('t').records(UNTIL_END)] == [
        (b'a', None, []),
        (b'bc', None, []),
        (b'd', b'k', [('h', b'v')]),
    ]
    assert sql(node, 'SELECT ?', bytearray(b'a'), timeout=None).rows == [(b'a',)]
    node.create_topic('c', cleanup_policy=['compact', 'delete'], retention_ms=86400e3)
    assert [node.settings('c')[name] for name in ('cleanup.policy', 'retention.ms')] == ['compact,delete', '86400000']
    state = bytearray()
    with Machine(host, 'm', state.extend, len) as machine:
        machine.propose(memoryview(b'a')).result()
        machine.snapshot(lambda: state).result()
    assert state == b'a'


def test_no_guard_is_made_of_a_list_or_a_dict():
    with pytest.raises(ValueError, match='empty'):
        Node('other', sasl_users=[])
    with pytest.raises(TypeError, match='dict'):
        Node('other', sasl_users={'a': 'b'})
    assert list(chronik._lib.pairs({'super_users': ['User:a', 'User:b']})) == [b'super.users', b'User:a;User:b', None]
    with Node('other', authorizer_class_name='kafka.security.authorizer.AclAuthorizer', **SMALL) as node:
        with pytest.raises(TypeError, match='one call for each'):
            chronik.Admin(node).add_acl('bob', 'read', topic=['secret'], deny=True)
        with pytest.raises(chronik.Error, match='deny nothing'):
            chronik.Admin(node).add_acl('bob', 'read', topic='secret,keys', deny=True)


def test_errors_name_the_remedy(node):
    for call, words in (
        (lambda: node.produce('t'), 'at least one record'),
        (lambda: node.consumer('t').commit(), 'group='),
        (lambda: list(node.consumer().records(0)), 'no topic'),
        (lambda: list(Worker(node, 'g').jobs(0)), 'no topic'),
        (lambda: node.produce('t', Record(b'', time_ms=-5)), '-1 for now'),
        (lambda: sql(node, 'SELECT ?', (1,)), r'\*params'),
        (lambda: Node(':memory:'), 'TemporaryDirectory'),
        (lambda: Wal(':memory:'), 'TemporaryDirectory'),
        (lambda: (node.close(), node.produce('t', b'')), 'is closed'),
    ):
        with pytest.raises((chronik.Error, ValueError, TypeError), match=words):
            call()
    assert os.listdir() == ['data']


def test_a_transaction_with_async_with(node):
    async def work():
        with pytest.raises(ZeroDivisionError):
            async with producer.transaction(1):
                await producer.send_async('t', b'no')
                raise ZeroDivisionError
        async with producer.transaction(2):
            await producer.send_async('t', b'yes')

    with Producer(node, 'p') as producer:
        producer.start()
        asyncio.run(work())
        assert producer.start() == 2
    assert [r.value for r in node.consumer('t').records(UNTIL_END)] == [b'yes']


def test_events_come_though_a_logging_handler_raises(monkeypatch, caplog):
    class Failing(logging.Handler):
        def emit(self, record):
            raise RuntimeError

    kinds = []
    caplog.set_level(logging.INFO, 'chronik')
    monkeypatch.setattr(logging.getLogger('chronik'), 'handlers', [Failing()])
    Node('data', on_event=lambda event: kinds.append(event.kind), **SMALL).close()
    assert 'log' in kinds and kinds[-1] == 'stopped'
