"""A single Chronik behind a proxy that changes its batches, and a broker that follows it."""

import contextlib
import dataclasses

from habits import NAMES, Habits, batches
from migrating import KEY, SMALL, Side

from lib import Daemon, links, until
from lib.messages import call
from lib.web import ask


class Proxy(Habits):
    """change: by topic, a function from the fetched batches to their bytes. newest: by API, its newest version."""

    def __init__(self, broker, habits, newest):
        self.change, self.newest = {}, {'Fetch': 12, **newest}  # later versions lack the topics' names
        super().__init__(broker, *habits)

    def withhold(self, topic):
        self.change[topic] = lambda _: []

    def _limit_versions(self, response):
        super()._limit_versions(response)
        for api in response['ApiKeys']:
            api['MaxVersion'] = min(api['MaxVersion'], self.newest.get(NAMES.get(api['ApiKey']), api['MaxVersion']))

    def _filter_fetch(self, response):
        super()._filter_fetch(response)
        for topic in response['Responses']:
            if change := self.change.get(topic['Topic'].decode()):
                for partition in topic['Partitions']:
                    partition['Records'] = b''.join(change(list(batches(partition['Records'] or b''))))


@dataclasses.dataclass
class Sites:
    source: Daemon
    proxy: Proxy
    copy: Daemon

    def __post_init__(self):
        self.old, self.link = Side(self.source.kafka), links.Link(self.copy, 'old')

    @property
    def new(self):
        return Side(self.copy.kafka)

    def fill(self, topic, count):
        links.fill(self.source, topic, count)
        self.link.caught_up(topic, {0: count})
        self.link.reaches('following', topic)

    def restart(self):
        self.copy.stop()
        self.copy.start()

    @contextlib.contextmanager
    def outage(self):
        self.copy.stop()
        yield
        self.copy.start()

    def says(self, topic, state, words):
        def found():
            return [row for row in self.link.rows(topic) if row['state'] == state and words in row['reason']]

        return until(found, lambda: f'{topic} is not {state} with {words!r}: {self.link.status()}')[0]

    def has_problem(self, code):
        until(lambda: code in str(ask(self.copy, 'GET /admin/check', self.link.headers)), f'no problem is {code}')


@contextlib.contextmanager
def sites(d, *habits, newest=None, both=(), **options):
    with (
        links.other_side(f'{d}/old', *SMALL, *KEY, *both) as source,
        Proxy(source.kafka, habits, newest or {}) as proxy,
        Daemon(f'{d}/new', *SMALL, *both, *links.flags('old', proxy.address, follow='*', **options)) as copy,
    ):
        yield Sites(source, proxy, copy)


def trim(side, topic, offset):
    with side.wire() as c:
        topics = [{'Name': topic, 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}]
        call(c, 'DeleteRecords', 1, Topics=topics, TimeoutMs=60000)
    assert start(side, topic) == offset


def start(side, topic):
    with side.wire() as c:
        return c.end_offset(topic, at=-2)[1]
