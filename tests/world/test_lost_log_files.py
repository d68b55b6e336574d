"""`fsck cut` repairs a log that has lost whole files: "Damage on the disk" in chronik-recovery(7)."""

import fnmatch

import files
from backup_site import BACKUPS, Site
from sequence import scene

from lib import until


def log_files(site):
    return sorted(fnmatch.filter(files.walk(site.b.path(1, 'data/wal')), '*/wal/0*.wal'))


def check_repair(s, stop, count=None):
    """The oldest files are lost, or all. The last backup has their records."""
    site = Site(s)
    site.back_up()
    site.b.stop(stop)

    before = log_files(site)
    for path in before[:count]:
        files.remove(path)
    assert 'lost: partition 0 of topic t' in site.b.fsck(1, 'cut')[1]
    assert log_files(site)[-1] > before[0]

    site.b.start(1)
    until(lambda: site.b.ready(1))
    site.back_up(3)
    site.b.said(1, 'keeps the earlier backup')
    assert site.verify()[0] != 0


@scene(store=True, options=BACKUPS)
def test_the_backup_with_a_lost_file_stays(s):
    check_repair(s, 'kill', count=1)


@scene(store=True, options=BACKUPS)
def test_a_repair_uses_no_number_of_a_lost_file_again(s):
    """These numbers tell which backup or snapshot is the newer one."""
    check_repair(s, 'stop')
