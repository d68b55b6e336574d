"""An ordered queue whose keys are stopped by an HTTP worker. The topic and the group are named jobs."""

import base64
from urllib.parse import quote

from lib import queues, until
from lib.ctl import ctl
from lib.secured import ask
from lib.waiting import check_status

KEY = {'X-API-Key': 'key'}
OPTIONS = ['--admin-api-key', 'key', *queues.OPTIONS]


def coded(key):
    return base64.b64encode(key.encode() if isinstance(key, str) else key).decode()


def add(b, keys, partition=0, topic='jobs'):
    """A text stands for keys of one letter."""
    records = [{'value': 'x'} if key is None else {'value': 'x', 'key_base64': coded(key)} for key in keys]
    answer = ask(b, f'POST /admin/topics/{topic}/records', KEY, {'records': records, 'partition': partition})
    assert answer.status == 200, answer


def create(b, *options, partitions=1):
    assert ask(b, 'POST /admin/topics', KEY, {'topic': 'jobs', 'partitions': partitions}).status == 201
    ctl(b.kafka, 'config', 'set', '--group', 'jobs', 'share.order=key', *options)


def take(b, count, topic='jobs'):
    """Waits for so many jobs, and returns them by (partition, offset). No further job may be free."""
    jobs = {}

    def has_all(wait='1s'):
        answer = ask(b, f'POST /_queues/jobs/take?topic={topic}&limit=100&wait={wait}', KEY)
        check_status(answer.status, 200, answer)
        jobs.update({(job['partition'], job['offset']): job for job in answer.body['jobs']})
        return len(jobs) >= count

    until(has_all, lambda: f'only {sorted(jobs)} come')
    has_all('50ms')
    assert len(jobs) == count, sorted(jobs)
    return jobs


def end(b, jobs, outcome, reason=None):
    query = f'outcome={outcome}' + (f'&reason={quote(reason)}' if reason else '')
    answer = ask(b, f'POST /_queues/jobs/ack?{query}', KEY, '\n'.join(job['receipt'] for job in jobs))
    assert answer.status == 200, answer


def stop(b, count, reason=None, topic='jobs'):
    """Rejects the oldest jobs of so many keys."""
    jobs = take(b, count, topic)
    end(b, jobs.values(), 'reject', reason)
    return sorted(jobs)


def letters(b):
    """The keys of the dead letters."""
    answer = ask(b, 'GET /_topics/dlq.jobs/records?from=start', KEY)
    return [] if answer.status == 404 else [letter['key'] for letter in answer.body['records']]
