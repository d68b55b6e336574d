"""Two instances of examples/pipe.c share a directory, while they and their server are killed."""

import contextlib
import itertools
import random
import signal
import subprocess

from shared_directory import SMALL, end_server, shared, values

from lib import BUILD, PATIENCE_S, clean_env, until

ROUNDS, ORDERS = 8, 2000


def test_kills_lose_and_repeat_no_invoice(d, monkeypatch):
    monkeypatch.chdir(d)
    draw, numbers, expected = random.Random(1), itertools.count(), []

    with shared(group_initial_rebalance_delay_ms=0, **SMALL) as node, contextlib.ExitStack() as stack:

        def start(name):
            process = stack.enter_context(subprocess.Popen([f'{BUILD}/examples/pipe', 'data', name], env=clean_env()))
            stack.callback(process.kill)
            return process

        def order():
            for partition in range(4):
                batch = [b'%d' % next(numbers) for _ in range(ORDERS // 4)]
                node.produce('orders', *batch, partition=partition)
                expected.extend(b'invoice for ' + value for value in batch)

        def await_invoices():
            until(lambda: len(values(node, 'invoices')) >= len(expected), 'orders stay without an invoice')

        for topic in 'orders', 'invoices':
            node.create_topic(topic, partitions=4)
        pipes = {name: start(name) for name in 'ab'}

        for number in range(ROUNDS):
            order()
            await_invoices()  # both have joined, so the next orders are under way at the kill
            order()
            if number % 4 == 3:
                end_server(signal.SIGKILL if number == 3 else signal.SIGTERM)
            else:
                name = draw.choice('ab')
                assert pipes[name].poll() is None
                pipes[name].kill()
                pipes[name] = start(name)

        await_invoices()
        assert [process.poll() for process in pipes.values()] == [None, None]
        for process in pipes.values():
            process.terminate()
            process.wait(PATIENCE_S)
        assert sorted(values(node, 'invoices')) == sorted(expected)
