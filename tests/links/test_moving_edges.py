"""An edge gets another target, or loses its receipts, while it does not know whether its last transaction was committed."""

import contextlib

import pytest

from lib import client_python, links, raw, security, until
from lib.ctl import ctl
from lib.cutter import Cutter

client_python.need()
from edges import Edge, Target, check, delete_receipts, read_stable
from migrating import KEY, printed, promote, shell


@contextlib.contextmanager
def centres(d):
    """The new one mirrors the old one's three partitions."""
    with Target(f'{d}/old') as old, Target(f'{d}/new', *links.flags('old', old.address, follow='readings')) as new:
        old.create('readings', 3)
        yield old, new


def doubt_all_partitions(edge, line, committed):
    edge.link.set(paused='true')
    edge.reaches('paused')
    edge.write(count=2)
    line.plan('EndTxn', 'response' if committed else 'request', then_down=True)
    edge.link.set(paused='false')
    line.wait_for_cuts()


def restart_for(edge, centre):
    edge.stop()
    edge.options = (*KEY, *links.flags('hq', centre.address, forward='readings', edge=edge.name)[2:], *edge.options[5:])
    edge.start()


def test_the_steps_of_the_manual(d):
    with centres(d) as (old, new), Edge(d, old.address, 'readings') as edge:

        def type_block(number):
            for line in printed('Moving edges', edge=str(edge.kafka), new=new.address)[number].splitlines():
                shell(new if 'promote' in line else edge, line)
                edge.write()

        edge.write()
        edge.drain()
        links.Link(new, 'old').reaches('following', 'readings')
        type_block(0)
        restart_for(edge, new)
        type_block(1)
        check(new, edge)


@pytest.mark.parametrize('committed', [True, False])
def test_the_records_at_a_promoted_mirror_settle_the_doubt(d, committed):
    with centres(d) as (old, new), Cutter(old.address) as line, Edge(d, line.address, 'readings') as edge:
        edge.write()
        edge.drain()
        doubt_all_partitions(edge, line, committed)
        restart_for(edge, new)

        # The forced promotion aborts an open transaction, and adds a gap that the search must cross.
        assert not committed or len(read_stable(old.address, 'readings')) == len(edge.written)
        link = links.Link(new, 'old')
        with contextlib.closing(raw.Connection(old.address)) as c:
            link.caught_up('readings', {p: c.end_offset('readings', p)[1] for p in range(3)})
        promote(link, 'readings', 'is promoted', force=True)

        edge.reaches('gone')
        assert 'the records that it lacks' in str(edge.link.command('skip', 'readings'))
        check(new, edge)

        edge.crash()
        edge.write()
        check(new, edge)
        assert edge.total('resent') == 0


@pytest.mark.parametrize('obstacle', ['deleted', 'denied'])
def test_a_transaction_that_is_not_found_whole_is_sent_again(d, obstacle):
    options = '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found=true'
    with Target(d, *options) as hq, Cutter(hq.address) as line:
        hq.create('t', 3)
        with Edge(d, line.address) as edge:
            doubt_all_partitions(edge, line, committed=True)
            delete_receipts(hq)

            left = [m.partition() for m in read_stable(hq.address, 't')]
            if obstacle == 'deleted':
                ctl(hq.address, 'topic', 'trim', 't', '-p', str(left[0]), '--to', 'end', '-y')
                left = [partition for partition in left if partition != left[0]]
            else:
                hq.allow('ANONYMOUS', 'WRITE', 'topic', 't')

            line.up = True
            until(lambda: edge.total('resent') == 8)
            hq.allow('ANONYMOUS', 'ALL', 'topic', 't')
            assert left and check(hq, edge, doubles=len(left))
