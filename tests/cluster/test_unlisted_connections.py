"""The list of connections names the nodes that it lacks: one of the last release, and one behind a slow network."""

import contextlib

from lib import Cluster, raw, until
from lib.ctl import OtherOutcome, ctl
from lib.mixed import Mixed


def test_a_node_of_the_last_release_is_named_as_not_listed(d):
    with contextlib.closing(Mixed(d)) as c:
        c.earlier = {3}
        c.start_all()
        clients = [raw.Connection(c.address_of(n), client_id=f'app-{n}') for n in (1, 2, 3)]
        assert all(client.metadata() for client in clients)

        words = ['app-1', 'app-2', 'the connections of node 3 are not listed: it runs an older release']
        until(lambda: ctl(c.address_of(1), 'connections', code=1, words=words), transient=OtherOutcome)
        assert ctl(c.address_of(3), 'connections', code=1, words=['this node runs an older release']) == ''
        ctl(c.address_of(1), 'user', 'add', 'bob', given=b'secret\n')


def test_a_slow_node_is_named_and_its_late_report_does_no_harm(d):
    with contextlib.closing(Cluster(d, relayed=True, options=[])) as c:
        line = c.relay.limit(1, 10**9)
        c.start_all()
        clients = [raw.Connection(c.address_of(3), client_id=f'app-{n}' + 'x' * 250) for n in range(900)]
        assert all(client.metadata() for client in clients)
        until(lambda: ctl(c.address_of(1), 'connections'), transient=OtherOutcome)

        line.bytes_per_s = 30000  # the beats pass, but the report needs ten seconds
        ctl(c.address_of(1), 'connections', code=1, words=['node 3 are not listed: it has not responded in time'])

        line.bytes_per_s = 10**9
        said = until(lambda: ctl(c.address_of(1), 'connections', 'app-'), transient=OtherOutcome)
        assert len(said.splitlines()) == 1 + len(clients)
