"""Known issues of queues."""

from lib import Daemon, queues, raw, until
from lib.ctl import ctl
from lib.known import known
from lib.messages import call
from lib.secured import ask


# The bug stays because the metadata does not record at which offsets a topic has grown.
@known('the broker knows the topics of a group only from its first worker')
def test_keeps_the_order_of_a_backlog_that_has_grown(d):
    keys, more = 'abcdef', {'Name': 'orders', 'Count': 5, 'Assignments': None}
    with Daemon(d, *queues.OPTIONS) as b:
        assert raw.Connection(b.kafka).create_topic('orders', 2) == 0
        options = 'share.order=key', 'share.auto.offset.reset=earliest'
        ctl(b.kafka, 'config', 'set', '--group', 'workers', *options)

        def add():
            for key in keys:
                assert ask(b, f'POST /_topics/orders/records?key={key}', body={}).status == 200

        add()
        call(raw.Connection(b.kafka), 'CreatePartitions', 2, Topics=[more], TimeoutMs=10000)
        add()

        running = []

        def take():
            jobs = ask(b, 'POST /_queues/workers/take?topic=orders&limit=20&wait=1s').body['jobs']
            running.extend(job['key'] for job in jobs)
            return not jobs and set(running) == set(keys)

        until(take, 'jobs are missing', transient=())
        assert sorted(running) == list(keys)


# The bug stays because other producers of the topic may rely on the replacement. A group that begins to read a topic
# must not change what their keys mean.
@known('a key is an id, unless the topic names its ordered group')
def test_runs_each_scheduled_job_of_a_key(d):
    with Daemon(d, *queues.OPTIONS) as b:
        assert raw.Connection(b.kafka).create_topic('orders') == 0
        ctl(b.kafka, 'config', 'set', '--group', 'workers', 'share.order=key')
        assert ask(b, 'POST /_queues/workers/take?topic=orders&wait=1s').body['jobs'] == []

        for step in 'placed', 'paid':
            assert ask(b, 'POST /_topics/orders/records?key=order-7&in=2s', body={'step': step}).status == 200

        jobs = until(lambda: ask(b, 'POST /_queues/workers/take?topic=orders&wait=1s').body['jobs'])
        assert 'placed' in str(jobs[0]['value'])
