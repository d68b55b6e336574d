"""A move does not go on paying for bytes that it has sent under a lower throttle."""

import time

from sequence import scene

from lib import copies, raw
from lib.copies import TOPIC
from lib.leaders import create_on


@scene(nodes=3)
def test_a_raised_throttle_takes_effect_at_once(s):
    assert create_on(s.brokers, TOPIC, [1], 10000) == 0
    time.sleep(5)
    c = raw.Connection(s.brokers.address_of(1))
    for offset in range(30):
        assert c.produce(TOPIC, raw.batch([b'x' * 100_000])) == (0, offset)

    copies.throttle(c, 1)
    copies.reassign(c, 2)
    time.sleep(5)
    assert copies.replicas(c)[0] == 1

    copies.throttle(c, 10**7)
    time.sleep(5)
    assert copies.replicas(c) == (2, [2])
