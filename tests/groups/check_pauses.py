"""A node's own pause ends no session and no lock, and is logged."""

import os
import signal
import subprocess
import sys
import time

from lib import BUILD, PATIENCE_S, ROOT, Daemon, clean_env, consumer_groups, queues, until

TIMEOUT_MS = 2500
PAUSE_S = 3
ACCEPT = 1
OPTIONS = {
    'group.initial.rebalance.delay.ms': 0,
    'group.min.session.timeout.ms': TIMEOUT_MS,
    'group.share.min.record.lock.duration.ms': TIMEOUT_MS,
    'group.share.record.lock.duration.ms': TIMEOUT_MS,
    **{
        f'group.{kind}.{bound}{name}.ms': ms
        for kind in ('consumer', 'share')
        for bound in ('', 'min.')
        for name, ms in (('session.timeout', TIMEOUT_MS), ('heartbeat.interval', 500))
    },
}
PROGRAM = f"""
import os, signal, time
from chronik import Node, Worker

with Node('data', **{OPTIONS}) as node:
    node.produce('t', b'1')
    consumer = node.consumer('t', group='readers', max_poll_interval_ms={TIMEOUT_MS})
    worker = Worker(node, 'workers', 't', max_poll_interval_ms={TIMEOUT_MS})
    record, job = next(iter(consumer)), next(iter(worker))
    os.kill(os.getpid(), signal.SIGSTOP)
    time.sleep(0.2)  # the node's timers fire first
    job.accept()
    worker.commit()
    consumer.commit()
"""


def test_members_and_locks_outlive_a_pause(d):
    with Daemon(d, *(f'--{name.replace(".", "-")}={value}' for name, value in OPTIONS.items())) as broker:

        def classic(api, **request):
            return consumer_groups.ask(broker.kafka, 'classic', api, 0, GroupId='classic', **request)

        queue = queues.Queue(broker.kafka)
        queue.add(2)
        consumer = consumer_groups.Member(broker.kafka, 'consumers', 'c', queue.name)
        until(consumer.partitions)
        joined = classic('JoinGroup', SessionTimeoutMs=TIMEOUT_MS, ProtocolType='p', Protocols=[{'Name': 'p'}])
        member = {name: joined[name] for name in ('MemberId', 'GenerationId')}
        assert classic('SyncGroup', **member)['ErrorCode'] == 0
        queue.epoch = 0
        queue.heartbeat()
        worker = queues.Member(queue)
        worker.take(2)

        broker.process.send_signal(signal.SIGSTOP)
        time.sleep(PAUSE_S)
        broker.process.send_signal(signal.SIGCONT)

        assert worker.ack((0, 0, ACCEPT)) == 0
        assert classic('Heartbeat', **member)['ErrorCode'] == 0
        assert consumer.heartbeat()['ErrorCode'] == 0
        queue.heartbeat()
        assert broker.says('this node stood still for')

        assert worker.take(1) == {1: 2}
        until(lambda: not consumer_groups.describe(broker.kafka, 'consumers')['Members'], 'a silent member stays')


def test_a_suspended_program_goes_on(d):
    env = clean_env(LIBCHRONIK=f'{BUILD}/libchronik.so', PYTHONPATH=f'{ROOT}/bindings/python/src')
    with subprocess.Popen([sys.executable, '-B', '-c', PROGRAM], cwd=d, env=env) as program:
        try:
            os.waitid(os.P_PID, program.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            time.sleep(PAUSE_S)
            program.send_signal(signal.SIGCONT)
            assert program.wait(PATIENCE_S) == 0
        finally:
            program.kill()
