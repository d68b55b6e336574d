"""A damaged object of the store is restored while the node runs: "A lost segment" in chronik-recovery(7)."""

import files
from backup_site import SMALL_FILES, Site, value
from sequence import scene

from lib import raw

CORRUPT_MESSAGE = 2


@scene(store=True, options=SMALL_FILES | {'object.store.local.bytes': 1})
def test_a_restored_segment_is_read_without_a_restart(s):
    site = Site(s)
    (key,) = site.holders(f'{site.b.store}/segments', 0)
    intact = files.read(key)
    last = max(n for n in range(site.count) if value(n) in intact)  # an open segment keeps its object's end in memory
    site.flip(key, last - 1)
    site.restart()

    c = raw.Connection(site.b.address_of(1))
    assert c.fetch('t', last - 1)[0] == CORRUPT_MESSAGE
    assert c.fetch('t', last)[0] == 0

    files.write(key, intact)
    assert c.fetch('t', last - 1)[0] == 0
