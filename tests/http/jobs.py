"""A worker over HTTP, and the loop of chronik-http(7)."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess

from curl import curl

from lib import manual, until
from lib.waiting import check_status


class Worker:
    """options: curl's, such as a login."""

    def __init__(self, where, group='jobs', topic='jobs', options=()):
        self.where, self.group, self.topic, self.options = where, group, topic, options

    def ask(self, query=''):
        return curl(self.where, f'/_queues/{self.group}/take?topic={self.topic}&{query}', '-X', 'POST', *self.options)

    def take(self, query=''):
        answer = self.ask(query)
        check_status(answer.status, 200, answer)
        return answer.body['jobs']

    def gather(self, count, query=''):
        """Takes until it has so many jobs."""
        jobs = []
        until(
            lambda: jobs.extend(self.take(f'wait=1s&limit={count - len(jobs)}&{query}')) or len(jobs) == count,
            lambda: f'LOST: {len(jobs)} of {count} jobs come',
            transient=(),
        )
        return jobs

    def ack(self, jobs, query=''):
        return curl(
            self.where, f'/_queues/{self.group}/ack?{query}', *self.options, data=[job['receipt'] for job in jobs]
        )


def send_take(address, query):
    """Returns a connection that has sent a take, and that holds little of its answer."""
    host, port = address.split(':')
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.connect((host, int(port)))
    s.sendall(
        f'POST /_queues/jobs/take?topic=jobs&{query} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: test\r\n\r\n'.encode()
    )
    return s


def deliveries(jobs):
    return {job['offset']: job['deliveries'] for job in jobs}


@contextlib.contextmanager
def manual_loop(folder, address, work):
    """Runs the manual's loop with a shorter delay. work: the text of the shell script ./work."""
    loop = manual.examples('chronik-http.7', 'Jobs')[0]
    for old, new in (('localhost:6092', address), ('delay=10s', 'delay=50ms')):
        assert old in loop, old
        loop = loop.replace(old, new)
    script = pathlib.Path(folder, 'work')
    script.write_text('#!/bin/sh\n' + work)
    script.chmod(0o755)
    with open(f'{folder}/loop.out', 'wb') as out:
        process = subprocess.Popen(
            ['sh', '-c', loop],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
            start_new_session=True,
            env={**os.environ, 'no_proxy': '*'},
        )
    try:
        yield
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
