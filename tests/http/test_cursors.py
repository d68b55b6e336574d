"""A cursor outlives a restore, a recovery and a promotion, and its reader hears of lost records."""

import contextlib
import os
import shutil

import pytest
from reading import KEY, WITH_KEY, Stream, drain, poll, values

from lib import Daemon, links, raw, until
from lib.web import ask


def create(broker, partitions=1, **configs):
    c = raw.Connection(broker.kafka)
    assert c.create_topic('t', partitions, -1, [(k.replace('_', '.'), v) for k, v in configs.items()]) == 0


def write(broker, letters, partition=0):
    for letter in map(str.encode, letters):
        assert raw.Connection(broker.kafka).produce('t', raw.batch([letter], key=letter), partition)[0] == 0


def read(broker, cursor):
    """Returns the letters, and the lost ranges."""
    letters, lost, page = [], [], {'more': True, 'next': cursor}
    while page['more']:
        page = poll(broker, 't', page['next'])
        letters += values(page['records'])
        lost += [(gap['partition'], gap['from'], gap['to']) for gap in page.get('lost', [])]

    again = poll(broker, 't', page['next'])
    assert not again['records'] and 'lost' not in again
    return ''.join(sorted(letters)), sorted(lost)


def post(broker, path, **body):
    status, response = ask(broker, f'POST /admin/{path}', KEY, body or None)
    assert status in (200, 202), response
    return response


def test_a_restore(d):
    with Daemon(d, *WITH_KEY) as broker:
        create(broker)
        write(broker, 'a')
        cursor = drain(broker, 't')[1]
        write(broker, 'b')

        assert ask(broker, 'DELETE /admin/topics/t', KEY)[0] == 200
        assert 'topic restore' in poll(broker, 't', cursor, 410)['error']
        post(broker, 'deleted-topics/t/restore', replace=False)
        assert read(broker, cursor) == ('b', [])


@pytest.mark.parametrize('policy', ['delete', 'compact'])
def test_a_recovery(d, policy):
    os.mkdir(f'{d}/store')
    options = *WITH_KEY, '--object-store-url', f'file://{d}/store'
    with links.other_side(f'{d}/lost', *options) as broker:
        create(broker, cleanup_policy=policy)
        write(broker, 'ab')
        at_backup = drain(broker, 't')[1]
        broker.stop()
        shutil.copytree(f'{d}/store', f'{d}/backup')

        broker.start()
        write(broker, 'cd')
        ahead = drain(broker, 't')[1]

    shutil.rmtree(f'{d}/store')
    os.rename(f'{d}/backup', f'{d}/store')
    with links.other_side(f'{d}/new', *options, '--recover-from', f'file://{d}/store') as broker:
        assert read(broker, ahead) == ('', [(0, 2, 4)])
        write(broker, 'axy')
        if policy == 'compact':
            post(broker, 'compaction')
            until(lambda: read(broker, 'start') == ('abxy', []))

        assert read(broker, ahead) == ('axy', [(0, 2, 4)])
        assert read(broker, at_backup) == ('axy', [])

        if policy == 'delete':
            post(broker, 'topics/t/trim', offsets=[{'partition': 0, 'offset': 1000}])
            assert read(broker, 'start') == ('axy', [])


@pytest.mark.parametrize('force', [False, True])
def test_a_promotion(d, force):
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(links.other_side(f'{d}/main', *WITH_KEY))
        create(source, 2)
        write(source, 'a')
        behind = drain(source, 't')[1]
        write(source, 'b')
        write(source, 'c', 1)
        at_end = drain(source, 't')[1]

        follow = f'--link-main-bootstrap-servers={source.kafka}', '--link-main-follow=t'
        standby = stack.enter_context(Daemon(f'{d}/standby', *follow, *WITH_KEY))
        link = links.Link(standby, 'main', KEY)
        link.caught_up('t', {0: 2, 1: 1})
        assert 'once it is promoted' in poll(standby, 't', behind, 410)['error']
        until(lambda: link.command('promote', 't', force=force)['done'])

        write(source, 'de')
        write(source, 'f', 1)
        ahead = drain(source, 't')[1]
        write(standby, 'xy')
        write(standby, 'z', 1)

        with Stream(standby, 't', ahead) as stream:
            first = stream.expect('lost')
        assert first.data == {'partition': 0, 'from': 2, 'to': 4}
        assert read(standby, first.id) == ('xyz', [(1, 1, 2)])

        link.remove()
        standby.kill()
        standby.start()
        assert read(standby, behind) == ('bcxyz', [])
        assert read(standby, at_end) == ('xyz', [])
        assert read(standby, ahead) == ('xyz', [(0, 2, 4), (1, 1, 2)])

        assert ask(source, 'DELETE /admin/topics/t', KEY)[0] == 200
        create(source, 2)
        assert 'another topic' in poll(standby, 't', drain(source, 't')[1], 410)['error']
