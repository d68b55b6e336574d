"""The bugs of links in chronik-known-issues(7). Each test asserts the right behaviour."""

import os
import shutil
import sys

from lib import ROOT, client_python, links, until
from lib.cutter import Cutter
from lib.known import known

client_python.need()
sys.path.append(f'{ROOT}/tests/links')
from edges import Edge, Target
from sources import sites


@known("the link compares only the target's end offset")
def test_a_refilled_target_does_not_hide_its_loss(d):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address, delivery='at-least-once') as edge:
        edge.put([b'kept'])
        edge.drain()
        hq.stop()
        shutil.copytree(f'{d}/hq', f'{d}/older')
        hq.start()
        edge.put([b'lost'])
        edge.drain()

        line.down()
        hq.kill()
        shutil.rmtree(f'{d}/hq')
        os.rename(f'{d}/older', f'{d}/hq')
        hq.start()
        links.fill(hq, 't', 5)

        line.up = True
        edge.put([b'later'])
        (row,) = until(lambda: [r for r in edge.rows() if r['state'] == 'diverged' or r['position'] == 3])
        assert row['state'] == 'diverged'


@known('only a name without * is reserved for its copy')
def test_an_early_client_does_not_keep_a_topic_from_being_copied(d):
    with sites(d) as s:
        s.fill('first', 1)
        with s.new.wire() as c:
            c.metadata('orders', create=True)
        links.fill(s.source, 'orders', 1)

        until(lambda: s.link.rows('orders') or 'topic:orders' in str(s.link.status()))
        assert s.link.rows('orders')
