#!/usr/bin/env python3
"""A standby is promoted by force: in the drill of chronik-moving(7), after the loss of its source, and from a stored directory.

tests/links/test_standby.py make DIR   fills a directory; tests/unit/dump_directory DIR writes links-31.txt"""

import os
import shutil
import sys
import tempfile

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from lib import PATIENCE_S, Daemon, client_python, links, main, reserve, run, setups, until
from lib.registry import Registry, record
from lib.unpacked import unpack
from lib.web import metric

client_python.need()
from migrating import KEY, POLICY_VIOLATION, SMALL, Side, begin, group_is, printed, promote, shell, started, take

LEAP = 1 << 30
STORED = [*SMALL, '--wal-rotation-size', '150000', '--log-retention-ms', '-1']


def standby_of(d, source):
    return started(f'{d}/standby', printed('A standby', main=source.kafka)[0])


def register(broker, name):
    return Registry(broker.addresses['http'], headers={'X-API-Key': links.KEY}).add(name, record((name, 'int')))


def test_the_drill(d):
    with Daemon(f'{d}/main', *SMALL) as source, standby_of(d, source) as standby:
        Side(source.kafka).create('real')
        said = [shell(standby, block) for block in printed('The drill', main=source.kafka, standby=standby.kafka)]
        assert said[0].split()[-1] == 'one' and said[2].split()[-3:] == ['two', 'three', 'four'], said
        assert 'from offset 3 on' in said[2] and 'has 1 offset' in said[3], said
        assert Side(source.kafka).produce('real', b'x') == (0, 0)
        link = links.Link(standby, 'main')
        link.caught_up('real', {0: 1})
        link.wait(lambda s: not s['notes'], 'the drill leaves a note')


def test_the_source_is_lost(d):
    with Daemon(f'{d}/main', *SMALL, *KEY, port='kept') as source, standby_of(d, source) as standby:
        old, link = Side(source.kafka), links.Link(standby, 'main')
        old.create('t')
        assert register(source, 'copied') == 1 and old.produce('t', b'a', b'b') == (0, 0)
        old.commit('g', 't', 1)
        group_is(link, 'g', 'ready')
        begin(old.transactional('job'), 't', b'open')
        link.caught_up('t', {0: 3})
        link.caught_up('_schemas', {0: 1})
        standby.kill()
        assert register(source, 'lost') == 2 and old.produce('t', b'lost', b'too') == (0, 3)
        source.kill()
        standby.start()
        promote(link, '*', 'The source cannot be asked', 'waiting')
        report = promote(link, '*', 'Topic _schemas is promoted by force', force=True)
        assert (
            "of t loses any records of the source from offset 3 on. The source's end is unknown" in report
            and 'began at offset 2' in report
        ), report
        assert 'cannot name them' in report, report
        assert register(standby, 'first') == 100002
        standby.kill()
        standby.start()
        new = Side(standby.kafka)
        error, offset = new.produce('t', b'c')
        assert error == 0 and offset > LEAP and offset % LEAP == 4 and register(standby, 'second') == 100003
        with new.member('g', 't') as consumer:
            assert take(consumer, 2) == [b'b', b'c']
        source.start()
        link.notes('t', 'has 2 offsets')
        assert setups.IS_CLUSTER or until(lambda: metric(standby, 'chronik_link_late_records{link="main"}') == 3)


def test_the_report_names_topics_without_a_copy_and_moved_groups(d):
    with Daemon(f'{d}/main', *SMALL) as source, standby_of(d, source) as standby:
        old, new, link = Side(source.kafka), Side(standby.kafka), links.Link(standby, 'main')
        new.create('clash')
        for topic in ('_app', 'clash', 'early', 't'):
            old.create(topic)
        assert old.produce('t', b'a', b'b') == (0, 0)
        link.caught_up('t', {0: 2})
        link.reaches('following', 'early')
        link.notes('clash', 'is no copy')
        new.commit('g', 't', 2)
        old.commit('g', 't', 1)
        group_is(link, 'g', 'moved')
        source.kill()
        link.notes('sync', '')
        report = promote(link, 'early', 'promoted by force', force=True)
        assert 'clash' not in report and 'Group g' not in report, report
        report = promote(link, '*', 'promoted by force', force=True)
        for words in (
            'topic clash has no copy',
            'such as _app',
            'early was promoted before',
            'Group g keeps',
            'at 2 here, and at 1 at the source',
        ):
            assert words in report, (words, report)


def test_a_restored_standby_fetches_again(d):
    os.mkdir(f'{d}/store')
    with Daemon(f'{d}/main', *SMALL) as source:
        old = Side(source.kafka)
        old.create('t')
        producer = old.transactional('job')
        begin(producer, 't', b'a')
        with Daemon(
            f'{d}/standby', '--object-store-url', f'file://{d}/store', *links.flags('main', source.kafka, follow='t')
        ) as standby:
            link = links.Link(standby, 'main')
            link.caught_up('t', {0: 1})
            assert standby.stop() == 0
            shutil.rmtree(f'{d}/standby')
            run('backup', 'restore', '--yes', f'{d}/store', '--data-dir', f'{d}/standby', timeout=PATIENCE_S)
            producer.commit_transaction()
            until(lambda: old.values('t') == ['a'])
            assert old.produce('t', b'b') == (0, 2)
            standby.start()
            link.caught_up('t', {0: 3})
            promote(link, 't', 'from offset 3 on. Its lag was 0', force=True)
            new = Side(standby.kafka)
            assert new.produce('t', b'c') == (0, 3 + 3 * LEAP) and new.values('t') == ['a', 'b', 'c']


def both_links(address):
    return [
        *links.flags('main', address, follow='copy,promoted', sync='groups'),
        *links.flags('hq', address, forward='sent')[2:],
    ]


def make(d):
    """A checkpoint has the first states, and the log has the later ones."""
    with (
        tempfile.TemporaryDirectory() as other,
        Daemon(other, *STORED) as source,
        Daemon(d, *STORED, *both_links(source.kafka)) as broker,
    ):
        old, link = Side(source.kafka), links.Link(broker, 'main')
        for topic in ('copy', 'promoted'):
            old.create(topic)
            old.produce(topic, b'a', b'b')
        old.commit('g', 'copy', 1)
        group_is(link, 'g', 'ready')
        Side(broker.kafka).create('sent')
        for n in (1, 2):
            broker.stop()
            broker.start()
            Side(broker.kafka).produce('sent', b'confirmed')
            links.Link(broker, 'hq').caught_up('sent', {0: n})
        source.kill()
        promote(link, 'promoted', 'takes records', force=True)
        Side(broker.kafka).produce('sent', b'waiting')


def test_a_stored_directory_has_its_links(d):
    unpack('links-31.txt', d)
    with reserve() as nobody, Daemon(d, *STORED, *both_links(f'127.0.0.1:{nobody.getsockname()[1]}')) as broker:
        new, link = Side(broker.kafka), links.Link(broker, 'main')
        assert new.produce('copy', b'c')[0] == POLICY_VIOLATION and new.produce('promoted', b'c') == (0, 2 + LEAP)
        assert new.committed('g', 'copy') == (1, -1, 'note') and link.reaches('waiting', 'copy')['position'] == 2
        row = links.Link(broker, 'hq').reaches('waiting', 'sent')
        assert (row['position'], row['lag']) == (2, 1), row
        promote(link, 'copy', 'from offset 2 on', force=True)
        assert new.produce('copy', b'c')[0] == 0 and new.values('copy') == ['a', 'b', 'c']


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
