"""The default retention waits for a queue's workers. One that a user has set does not."""

import time

from sequence import scene

from lib import raw

DAY = 86400


def take(s):
    return s.client('http', 1).ask('POST /_queues/q/take', topic='jobs', limit=1, wait='1s')['jobs']


def start_of(s):
    return raw.Connection(s.brokers.address_of(1)).end_offset('jobs', at=-2)[1]


def finish_one_of_three(s, configs=()):
    del s.brokers.options['log.retention.ms']
    s.restart()

    c = raw.Connection(s.brokers.address_of(1))
    assert c.create_topic('jobs', configs=configs) == 0
    for _ in range(3):
        assert c.produce('jobs', raw.batch([b'job']))[0] == 0

    (job,) = s.wait(lambda: take(s), 'the queue does not start') or take(s)
    s.client('http', 1).ask('POST /_queues/q/ack', body=job['receipt'])


def look_in_after(s, days):
    """A worker comes, and gives its job back."""
    time.sleep(days * DAY)
    for job in take(s) or take(s):
        s.client('http', 1).ask('POST /_queues/q/ack', body=job['receipt'], outcome='release')


@scene(aging=True)
def test_jobs_wait_until_the_workers_have_been_away_for_a_week(s):
    finish_one_of_three(s)
    look_in_after(s, days=5)
    s.brokers.stop('kill')
    s.start_nodes()

    time.sleep(6 * DAY)
    assert start_of(s) == 1

    time.sleep(2 * DAY)
    assert start_of(s) == 3


@scene(aging=True)
def test_a_chosen_retention_deletes_jobs(s):
    finish_one_of_three(s, [('retention.ms', str(7 * DAY * 1000))])
    look_in_after(s, days=5)

    time.sleep(3 * DAY)
    assert start_of(s) == 3
