"""A copy's verdicts outlive restarts and changes of options, and its status names the checks that were not possible."""

import time

import pytest

from lib import Daemon, client_python, links, until
from lib.ctl import ctl
from lib.registry import Registry, record

client_python.need()
from following import Admin
from migrating import SMALL, promote
from sources import sites, trim

LENIENT = {'delete.retention.ms': '86400000', 'cleanup.policy': 'delete'}


@pytest.mark.parametrize('noticed', [True, False])
def test_a_missed_tombstone_stops_the_copy_whatever_the_options_become(d, noticed):
    with sites(d, sync='retention') as s:
        with s.old.wire() as c:
            assert c.create_topic('t', configs=[('cleanup.policy', 'compact'), ('delete.retention.ms', '1000')]) == 0
        s.old.produce('t', b'old', key=b'deleted')
        s.link.caught_up('t', {0: 1})

        def cleaned(found):
            return [b.data for b in found if b.offset != 1]

        with s.outage():
            s.old.produce('t', b'tombstone', key=b'deleted')
            s.old.produce('t', b'new', key=b'other')
            s.proxy.change['t'] = cleaned if noticed else lambda found: [b.data for b in found if b.offset == 0]
            time.sleep(1)  # delete.retention.ms
        s.link.reaches('diverged' if noticed else 'following', 't')

        Admin(s.source.kafka).set('t', LENIENT)
        until(lambda: LENIENT.items() <= Admin(s.copy.kafka).options('t').items(), 'the options do not follow')
        with s.outage():
            s.proxy.change['t'] = cleaned
        assert s.says('t', 'diverged', 'tombstone')['position'] == 1
        promote(s.link, 't', 'is diverged', 'error')

        s.link.command('skip', 't')
        s.link.caught_up('t', {0: 3})


def test_one_skip_passes_all_old_messages_and_their_count_stays(d):
    def as_format_1(found):
        return [b.data[:16] + b'\1' + b.data[17:] if b.offset < 25 else b.data for b in found[:10]]

    with sites(d) as s:
        with s.outage():
            s.proxy.change['t'] = as_format_1
            links.fill(s.source, 't', 27)
        assert 'offsets 0 to 9' in s.says('t', 'damaged', 'MirrorMaker')['reason']

        s.link.command('skip', 't')
        s.link.caught_up('t', {0: 27})
        s.restart()
        assert s.link.reaches('following', 't')['lost'] == 25 and s.new.values('t') == ['25', '26']


def test_a_last_batch_that_cannot_be_compared_is_named(d):
    with sites(d) as s:
        for topic in ('deleted', 'compacted', 'whole'):
            s.fill(topic, 2)
        with s.outage():
            trim(s.old, 'deleted', 2)
            s.proxy.change['compacted'] = lambda found: [b.data for b in found if b.offset != 1]
            s.old.produce('compacted', b'2')
        s.link.caught_up('compacted', {0: 3})

        s.restart()
        for topic in ('deleted', 'compacted'):
            s.says(topic, 'following', 'whether the source rewrote')
            s.link.command('skip', topic)

        s.restart()
        for topic in ('deleted', 'compacted', 'whole'):
            assert s.link.reaches('following', topic)['reason'] == ''


def test_a_trim_of_a_copy_is_named(d):
    with sites(d) as s:
        s.fill('t', 2)
        ctl(s.copy.kafka, 'topic', 'trim', 't', '--to', 'end', '--yes')
        s.says('t', 'following', 'were deleted here')


def test_schema_ids_leap_after_the_way_back(d):
    def register(broker, name):
        return Registry(broker.addresses['http'], headers=s.link.headers).add(name, record((name, 'int')))

    with sites(d) as s:
        assert register(s.source, 'copied') == 1
        s.link.caught_up('_schemas', {0: 1})
        s.proxy.down()
        assert register(s.source, 'lost') == 2
        promote(s.link, '_schemas', 'promoted by force', force=True)

        with Daemon(f'{d}/back', *SMALL, *links.flags('standby', s.copy.kafka, follow='*')) as back:
            link = links.Link(back, 'standby')
            link.reaches('following', '_schemas')
            promote(link, '_schemas', 'is promoted')
            back.stop()
            back.start()
            assert register(back, 'new') == 100002


def test_a_paused_copy_has_no_known_lag(d):
    with sites(d) as s:
        s.fill('t', 1)
        s.link.set(paused='true')
        s.says('t', 'paused', '')
        assert s.link.rows('t')[0]['lag'] is None
        s.has_problem('link-waiting')


def test_an_outage_hides_no_deleted_topic(d):
    with sites(d) as s:
        for topic in 't', 'other':
            s.fill(topic, 1)
        ctl(s.old.address, 'topic', 'delete', 't', '--yes')
        s.says('t', 'gone', 'deleted')

        s.proxy.down()
        s.says('other', 'waiting', s.proxy.address)
        watched_until = time.monotonic() + 7  # longer than the link's longest pause
        while time.monotonic() < watched_until:
            assert s.link.rows('t')[0]['state'] == 'gone'
            time.sleep(0.2)
