"""The library in a program that forks, as Python's multiprocessing does: children leave their parent's node alone, and may have their own;
a parent that ends or is killed releases directory and port, whoever lives on."""

import multiprocessing
import os
import signal
import socket
import sys

from lib import BUILD, ROOT

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
from chronik import UNTIL_END, Node

fork = multiprocessing.get_context('fork')


def opened():
    """What the process has open, but for pipes and the like."""
    links = []
    for fd in os.listdir('/proc/self/fd'):
        try:
            links.append(os.readlink(f'/proc/self/fd/{fd}'))
        except FileNotFoundError:
            pass  # the listing itself
    return sorted(link for link in links if link.startswith(('/', 'socket:')))


def error(call):
    try:
        call()
    except chronik.Error as e:
        return e
    return None


def child(d, before, node, consumer, answer):
    calls = lambda: node.produce('t', b'', partition=0), lambda: next(consumer.records(UNTIL_END)), node.partitions
    errors = [error(call).name for call in calls]
    consumer.close()
    node.close()
    left = [link for link in opened() if link not in before]
    with Node(f'{d}/own') as own:
        own.produce('t', b'mine')
        found = [r.value for r in own.consumer('t').records(UNTIL_END)]
    answer.put((errors, left, found))


def test_children(d):
    before = opened()
    with Node(f'{d}/data', kafka_enable=True, kafka_port=0, bind_addr='127.0.0.1') as node:
        host, port = node.address('kafka').rsplit(':', 1)
        client = socket.create_connection((host, int(port)))
        node.produce('t', b'1')
        consumer = node.consumer('t')
        answer = fork.SimpleQueue()
        before += [os.readlink(f'/proc/self/fd/{client.fileno()}')]
        for _ in range(2):
            p = fork.Process(target=child, args=(d, before, node, consumer, answer))
            p.start()
            assert answer.get() == (['EFORKED'] * 3, [], [b'mine'])
            p.join()
            assert p.exitcode == 0
            os.rename(f'{d}/own', f'{d}/own.{p.pid}')
        with fork.Pool(2) as pool:  # children that take no notice
            assert pool.map(abs, range(-9, 0)) == list(range(9, 0, -1))
            pool.close()  # they inherit the runner's handler for SIGTERM, and Python can miss that signal
            pool.join()
        node.produce('t', b'2')
        assert [r.value for r in consumer.records(UNTIL_END)] == [b'1', b'2']
        client.close()


def wait(ready, over):
    ready.send(1)
    over.recv()


def test_parent_ends_first(d):
    """In order: while a child lives."""
    node = Node(f'{d}/data', kafka_enable=True, kafka_port=0, bind_addr='127.0.0.1')
    address = node.address('kafka')
    node.produce('t', b'1')
    host, port = address.rsplit(':', 1)
    client = socket.create_connection((host, int(port)))
    client.settimeout(60)
    here, there = fork.Pipe()
    p = fork.Process(target=wait, args=(there, there))
    p.start()
    here.recv()
    node.close()
    assert client.recv(1) == b''  # the peer sees the end
    with Node(f'{d}/data', kafka_enable=True, kafka_port=port, bind_addr='127.0.0.1') as node:
        assert node.address('kafka') == address and [r.value for r in node.consumer('t').records(UNTIL_END)] == [b'1']
    here.send(1)
    p.join()


def parent(d, port, pipe):
    node = Node(f'{d}/data', kafka_enable=True, kafka_port=port, bind_addr='127.0.0.1')
    node.produce('t', b'1')
    p = fork.Process(target=wait, args=(pipe, pipe))
    pipe.send((node.address('kafka'), os.getpid()))
    p.start()
    p.join()


def test_parent_is_killed(d):
    here, there = fork.Pipe()
    p = fork.Process(target=parent, args=(d, 0, there))
    p.start()
    address, pid = here.recv()
    here.recv()  # its child runs
    os.kill(pid, signal.SIGKILL)
    p.join()
    port = address.rsplit(':', 1)[1]
    try:
        with Node(f'{d}/data', kafka_enable=True, kafka_port=port, bind_addr='127.0.0.1') as node:
            assert [r.value for r in node.consumer('t').records(UNTIL_END)] == [b'1']
    finally:
        here.send(1)
