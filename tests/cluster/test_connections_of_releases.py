"""The list of connections, and new users, while some nodes run the last release."""

import contextlib

from lib import raw, until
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
