"""A broker's links: their options at its start, their status, and their commands.

with Daemon(d, *links.flags('old', source.kafka, follow='orders*')) as broker:
    links.Link(broker, 'old').caught_up('orders', {0: 100})"""

from . import raw
from .daemon import Daemon
from .messages import call
from .programs import CHRONIKD
from .waiting import check_status, until
from .web import ask

KEY = 'the-key-of-the-tests-of-links'


def flags(name, servers, **options):
    """chronikd's flags for a link, and the admin key. In the options, `_` stands for a dot."""
    given = {'bootstrap_servers': servers, **options}
    return [
        '--admin-api-key',
        KEY,
        *(f'--link-{name}-{option.replace("_", "-")}={value}' for option, value in given.items()),
    ]


def other_side(directory, *options, env=None):
    """A single chronikd in every set-up. It keeps its port while it is stopped."""
    return Daemon(
        directory,
        *options,
        port='kept',
        env=env,
        command=[CHRONIKD, 'start', '--data-dir', directory, '--bind', '127.0.0.1', '--http-port', '0'],
    )


def fill(broker, topic, count, partitions=1):
    """Appends the values 0, 1, … to each partition, and makes the topic if it is missing."""
    c = raw.Connection(broker.kafka)
    c.create_topic(topic, partitions, replication=-1)
    for partition in range(partitions):
        for value in range(count):
            assert c.produce(topic, raw.batch([b'%d' % value]), partition)[0] == 0
    c.close()


def alter(connection, options, broker='', api='IncrementalAlterConfigs'):
    """Changes brokers' options by Kafka's protocol, and returns the error code. None deletes one."""
    configs = [
        {'Name': name, 'Value': value, **({'ConfigOperation': 1} if value is None else {})}
        for name, value in options.items()
    ]
    return call(connection, api, 1, Resources=[{'ResourceType': 4, 'ResourceName': broker, 'Configs': configs}])[
        'Responses'
    ][0]['ErrorCode']


class Link:
    def __init__(self, where, name, headers=None):
        """where: a Daemon, or the 'host:port' of HTTP."""
        self.where, self.name, self.headers = where, name, headers or {'X-API-Key': KEY}

    def ask(self, method, path='', body=None, status=200):
        got, answer = ask(self.where, f'{method} /admin/links/{self.name}{path}', self.headers, body)
        check_status(got, status, ((got, answer)))
        return answer

    def status(self):
        return self.ask('GET')['links'][0]

    def rows(self, topic=None):
        return [row for row in self.status()['partitions'] if topic in (None, row['topic'])]

    def set(self, status=200, **options):
        """None takes an option back."""
        given = {name.replace('_', '.'): value if value is None else str(value) for name, value in options.items()}
        return self.ask('PATCH', body={'options': given}, status=status)

    def command(self, verb, topics, status=200, **more):
        """verb: skip, reset or promote."""
        return self.ask('POST', f'/{verb}', {'topics': topics, **more}, status)

    def remove(self, query='', status=200):
        return self.ask('DELETE', query, status=status)

    def assert_blocked(self, words):
        """Checks that the status has these words, and that each change is refused with them."""
        refusals = [
            self.set(409, paused='true'),
            self.remove(status=409),
            *(self.command(verb, '*', 409) for verb in ('skip', 'reset', 'promote')),
        ]
        for said in self.status()['warnings'], *refusals:
            assert words in str(said), said

    def wait(self, condition, what):
        """Returns the first true value of condition(status)."""
        return until(lambda: condition(self.status()), lambda: f'{what}: {self.status()}')

    def reaches(self, state, topic, partition=0):
        """Waits for the partition's state, and returns its row."""
        return self.wait(
            lambda s: [
                r for r in s['partitions'] if (r['topic'], r['partition'], r['state']) == (topic, partition, state)
            ],
            f'{topic} is never {state}',
        )[0]

    def caught_up(self, topic, ends):
        """Waits until each partition's position has reached its offset in `ends`."""

        def has_all(status):
            positions = {
                r['partition']: r['position']
                for r in status['partitions']
                if r['topic'] == topic and r['position'] is not None
            }
            return all(positions.get(p, -1) >= end for p, end in ends.items())

        self.wait(has_all, f'{topic} never reaches {ends}')

    def notes(self, subject, words=''):
        """Waits for a note on the subject with these words, and returns its reason."""
        return self.wait(
            lambda s: [n['reason'] for n in s['notes'] if n['subject'] == subject and words in n['reason']],
            f'no note on {subject!r}',
        )[0]
