"""The dynamic options, commands and status of links, in any set-up. The other side is a single chronikd."""

import json
import signal
import socket

from lib import Daemon, links, raw, until
from lib.ctl import OtherOutcome, ctl
from lib.messages import call
from lib.typed import client

KEY = {'X-API-Key': links.KEY}
BROKER, INVALID_REQUEST = 4, 42


def link(broker, *words, **more):
    return ctl(
        broker.kafka,
        'link',
        *words,
        CHRONIK_ADMIN_API_KEY=links.KEY,
        CHRONIK_HTTP_PORT=broker.addresses['http'].split(':')[1],
        **more,
    )


def test_following(d):
    with links.other_side(f'{d}/source') as source, Daemon(f'{d}/copy', *links.flags('old', source.kafka)) as b:
        old, admin = links.Link(b, 'old'), client(b, KEY)
        links.fill(source, 'orders', 5, partitions=6)
        links.fill(source, 'orders-test', 1)
        link(b, 'status', words=['link old: idle', 'link set old follow='])
        link(b, 'set', 'old', 'follow=orders*,!*-test,typo', 'topic.retention.ms=30d')
        old.caught_up('orders', dict.fromkeys(range(6), 5))
        old.notes('typo', 'no such topic')
        until(
            lambda: link(
                b,
                'status',
                'old',
                'orders',
                words=['link old: following, lag 0', 'topic.retention.ms=2592000000', 'typo: '],
            ),
            transient=OtherOutcome,
        )
        assert [(r['topic'], r['partition']) for r in admin('GET links')['links'][0]['partitions']] == [
            ('orders', p) for p in range(6)
        ]
        assert json.loads(link(b, 'status', 'old', 'other', '--json'))['links'][0]['partitions'] == []
        link(b, 'set', 'old', 'topic.retention.ms=1h', code=2, words=['may delete copied records'])
        until(
            lambda: link(b, 'skip', 'old', 'orders', '-y', code=1, words=['nothing was changed']) == '',
            transient=OtherOutcome,
        )
        link(b, 'reset', 'old', 'orders', '--to', 'start', '-y', code=1)

        link(b, 'set', 'old', 'paused=true')
        old.reaches('paused', 'orders', 0)
        links.fill(source, 'orders', 5)
        ctl(source.kafka, 'topic', 'trim', 'orders', '-p', '0', '--to', '8', '-y')
        link(b, 'set', 'old', 'paused=')
        until(
            lambda: link(b, 'status', code=3, words=['link old: stopped', 'overtaken', 'orders/0: ', 'offsets 5 to 7']),
            transient=OtherOutcome,
        )
        link(b, 'skip', 'old', 'orders', code=2, words=['--yes'])
        link(b, 'skip', 'old', 'orders', '-p', '9', '-y', code=1, words=['no such partition'])
        until(
            lambda: link(b, 'skip', 'old', 'orders', '-p', '0', '-y', words=['orders/0: ', '5 to 7']),
            transient=OtherOutcome,
        )
        old.caught_up('orders', {0: 10})

        link(b, 'remove', 'old', '-y', words=['orders stays read-only'])
        assert 'link.old.follow is not set' in old.reaches('unconfigured', 'orders')['reason']
        assert raw.Connection(b.kafka).produce('orders', raw.batch([b'x']))[0] != 0
        source.kill()
        link(b, 'promote', 'old', 'orders', '--force', code=2, words=['give up'])
        link(b, 'promote', 'old', 'orders', '--force', '-y', patience_s=120)
        until(lambda: raw.Connection(b.kafka).produce('orders', raw.batch([b'x']))[0] == 0)
        until(lambda: admin('POST links/old/promote', {'topics': 'orders', 'force': True})['done'])
        until(lambda: old.rows() == [])
        assert b.stop() == 0


def test_forwarding(d):
    with links.other_side(f'{d}/target') as target, Daemon(f'{d}/edge', *links.flags('hq', target.kafka)) as b:
        hq, admin = links.Link(b, 'hq'), client(b, KEY)

        def arrived(topic):
            return ctl(target.kafka, 'consume', f'edge.{topic}').split()

        links.fill(b, 'before', 3)
        link(b, 'set', 'hq', 'forward=before,after', 'to=edge.{topic}')
        links.fill(b, 'after', 2)
        until(lambda: (arrived('before'), arrived('after')) == (['0', '1', '2'], ['0', '1']))
        hq.caught_up('before', {0: 3})
        link(b, 'reset', 'hq', 'before', '--to', '99', '-y', code=1, words=['not within 0 to 3'])
        link(b, 'reset', 'hq', 'before', '--to', '-2', '-y', code=2, words=['--to OFFSET'])
        link(b, 'reset', 'hq', 'before', '--to', '1', '-y', words=['before/0: ', 'from 3 to 1'])
        until(lambda: arrived('before') == ['0', '1', '2', '1', '2'])
        link(b, 'promote', 'hq', 'before', code=1, words=['the link forwards'])
        assert not admin('POST links/hq/skip', {'topics': 'after'})['partitions'][0]['changed']

        link(b, 'remove', 'hq', 'after', '-y', code=1, words=['still matches'])
        link(b, 'set', 'hq', 'forward=before')
        hq.notes('after', 'link remove hq after')
        assert until(lambda: admin('DELETE links/hq?topics=after')) == {
            'released': ['after'],
            'unsent': 0,
            'read_only': [],
        }
        hq.wait(
            lambda s: not s['notes'] and [(r['topic'], r['lag']) for r in s['partitions']] == [('before', 0)],
            'the topic stays',
        )

        target.kill()
        links.fill(b, 'before', 4)
        row = hq.reaches('waiting', 'before')
        assert (
            row['lag'] == 4 and row['backlog_bytes'] > 0 and admin('GET links/hq')['links'][0]['direction'] == 'forward'
        ), row
        for misspelt in '?topic=after&force=true', '?topics=&force=true':
            hq.remove(misspelt, status=400)
        ctl(b.kafka, 'topic', 'delete', 'before', '-y', code=1, words=['link remove'])
        link(b, 'remove', 'hq', '-y', code=1, words=['4 records', '--force'])
        link(b, 'remove', 'hq', '-y', '--force', words=['before is not forwarded', 'not sent: 4'])
        assert hq.status()['options'] == {}
        ctl(b.kafka, 'topic', 'delete', 'before', '-y')


def test_a_topic_without_its_options_stops(d):
    with links.other_side(f'{d}/target') as target:
        with Daemon(f'{d}/edge', *links.flags('hq', target.kafka, forward='t', paused='true')) as b:
            links.fill(b, 't', 3)
        with Daemon(f'{d}/edge', '--admin-api-key', links.KEY) as b:
            until(
                lambda: link(
                    b,
                    'status',
                    code=3,
                    words=['unconfigured', 'lag 3', 'lacks the option link.hq.bootstrap.servers. Restart'],
                ),
                transient=OtherOutcome,
            )
            ctl(b.kafka, 'topic', 'trim', 't', '--to', 'end', '-y', code=1)
            link(b, 'reset', 'hq', 't', '--to', 'end', '-y', code=1, words=['lacks the option'])
        with Daemon(f'{d}/edge', *links.flags('hq', target.kafka, forward='t')) as b:
            until(lambda: link(b, 'remove', 'hq', '-y'), transient=OtherOutcome)
            until(lambda: ctl(target.kafka, 'consume', 't').split() == ['0', '1', '2'])
            link(b, 'status', words=['link hq: idle', "was removed, which overrides the node's option link.hq.forward"])
            links.fill(b, 't', 1)
            link(b, 'set', 'hq', 'forward=')
            until(lambda: ctl(target.kafka, 'consume', 't').split() == ['0', '1', '2', '0'])


def test_mistakes_are_named(d):
    with (
        links.other_side(f'{d}/source') as source,
        Daemon(f'{d}/copy', *links.flags('old', source.kafka, follow='t')) as b,
    ):
        for option, words in {
            'folow=x': 'did you mean follow',
            'folow=': 'did you mean follow',
            'follow=a|b': 'topic names with commas',
            'start=7': 'such as 7d',
            'start=2026-02-30': 'such as 7d',
            'sync=users': 'groups, acls',
            'errors=ignore': 'stop|skip',
            'retention.ms=-1': 'topic.retention.ms',
            'topic.colour=red': "no option 'colour'",
            'topic.link.forward=x': 'no option',
            'topic.cleanup.policy=none': 'cleanup.policy',
            'to={edge}': '{topic}',
            'backlog.bytes=0': '10GB',
            'forward=x': 'both follow and forward',
            f'bootstrap.servers={source.kafka}': 'restart',
            f'config={d}/file': 'restart',
            'sasl.password=x': 'restart',
        }.items():
            link(b, 'set', 'old', 'paused=true', option, code=1, words=[words])
        assert links.Link(b, 'old').status()['options'] == {'follow': 't'}
        link(b, 'set', 'new', 'follow=t', code=1, words=['--link-new-bootstrap-servers'])
        link(b, 'set', 'old', 'orders', code=2, words=['OPTION=VALUE'])
        link(b, 'set', 'follow=t', 'start=7d', code=2, words=['name comes first'])
        link(b, 'status', 'My-Link', code=1, words=['small letters'])
        for command in 'status', 'remove':
            link(b, command, 'new', '-y', code=1, words=['there is no link new'])


def test_by_kafkas_requests(d):
    with links.other_side(f'{d}/source') as source, Daemon(f'{d}/copy', *links.flags('old', source.kafka)) as b:
        c, old = raw.Connection(b.kafka), links.Link(b, 'old')
        assert links.alter(c, {'link.old.follow': 't'}) == 0
        assert links.alter(c, {'link.old.paused': 'true'}, broker='1') == INVALID_REQUEST
        for refused in (
            {'link.old.bootstrap.servers': source.kafka},
            {'link.old.forward': 'u'},
            {f'link.n{i}.paused': 'true' for i in range(16)},
        ):
            assert links.alter(c, refused) == INVALID_REQUEST, refused
        assert (
            links.alter(c, {'log.retention.ms': '86400000'}, api='AlterConfigs') == 0
        )  # It replaces all other options.
        assert old.status()['options'] == {'follow': 't'}
        for name in '', '1':
            configs = call(c, 'DescribeConfigs', 4, Resources=[{'ResourceType': BROKER, 'ResourceName': name}])[
                'Results'
            ][0]['Configs']
            assert {o['Name'] for o in configs if o['Name'].startswith(b'link.')} - {b'link.old.discovered'} == {
                b'link.old.follow'
            }
        assert links.alter(c, {'link.typo.follow': 't'}) == 0
        link(b, 'status', 'typo', words=['node 1 lacks the option link.typo.bootstrap.servers'])
        link(b, 'remove', 'typo', '-y')
        link(b, 'status', 'typo', code=1)


def test_a_stop_does_not_wait_for_the_other_side(d):
    """One side never answers, and the other never accepts. Each would hold a request for 30 s."""
    with links.other_side(f'{d}/source') as source, socket.create_server(('127.0.0.1', 0), backlog=0) as full:
        host, port = full.getsockname()
        options = [
            *links.flags('old', source.kafka, follow='in', sync='groups'),
            *links.flags('hq', f'{host}:{port}', forward='out'),
        ]
        with socket.create_connection((host, port)), Daemon(f'{d}/node', *options) as b:
            links.fill(source, 'in', 1)
            links.Link(b, 'old').caught_up('in', {0: 1})
            source.send(signal.SIGSTOP)
            links.fill(b, 'out', 1)
            links.Link(b, 'hq').wait(lambda s: s['lag'] == 1, 'no backlog')
            assert b.stop(timeout=15) == 0 and 'everything is synced' in b.logged()
