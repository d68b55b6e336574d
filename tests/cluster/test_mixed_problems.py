"""The last release skips the clock in a beat, and is sent no notes."""

import contextlib

from mixed import Mixed

from lib import kept, leaders, until, web
from lib.clock import Clock
from lib.members import http_port


def test_clocks_and_notes_beside_the_last_release(d):
    def listed(node, what):
        found = web.ask(f'127.0.0.1:{http_port(c, node)}', 'GET /admin/check')[1][what]
        return {(p['code'], p['node_id']) for p in found}

    clock = Clock(d)
    with contextlib.closing(Mixed(d, '--log-retention-check-interval-ms=500', release='b3a3dea3')) as c:
        c.start_all()
        c.upgrade(2)
        c.env = clock.env
        c.upgrade(3)
        leaders.create(c, 'kept', kept.PARTITIONS, 3)
        kept.append(c, 0, 5)

        clock.set(days=30)
        until(lambda: ('clock-differs', 3) in listed(1, 'problems'))
        kept.check(c, 5)
        clock.set()

        c.kill(2, 3)
        c.start(2)  # it never hears node 3's retention
        until(lambda: c.ready(2) and ('deletion-deferred', 2) in listed(2, 'notes'))
        until(lambda: ('no-backup', 2) in listed(1, 'problems'))  # it stands behind the notes
        assert not listed(1, 'problems') & {('deletion-deferred', 2), ('clock-differs', 2)}
