"""chronik-ctl -d on an idle and on a shared directory. test_ctl_directory.py has the rest."""

from lib.ctl import ctl
from lib.embedded import chronik


def test_both_protocols_reach_a_directory(d):
    with chronik.Node(d, shared=True):
        ctl('', '-d', d, 'produce', 't', given=b'red\n')

    assert ctl('', '-d', d, 'consume', 't') == 'red\n'
    assert ctl('', '-d', d, 'sql', '--csv', 'select count(*) as n from t').split() == ['n', '1']
    chronik.Node(d).close()
