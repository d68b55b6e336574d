"""A cluster of the last release is upgraded, rolled back and upgraded again, while producers, transactions and groups go on."""

import contextlib
import itertools
import os

import pytest

from lib import client_python

client_python.need()
from applications import Applications

from lib import NODES
from lib.members import change
from lib.mixed import Mixed


@pytest.mark.parametrize('has_store', [False, True])
def test_no_error_reaches_an_application(d, has_store):
    os.mkdir(f'{d}/store')
    store = f'--object-store-url={d}/store', '--object-store-local-bytes=1'
    with contextlib.closing(Mixed(d, '--wal-rotation-ms=1000', *store * has_store)) as cluster:
        cluster.start_all()
        applications = Applications(cluster)

        for replace, node in itertools.product((cluster.upgrade, cluster.roll_back, cluster.upgrade), NODES):
            for _ in range(20):
                applications.await_new_records()
            replace(node)

        change(cluster, 1, 'upgrade')
        applications.await_new_records()
        print(applications.finish(), 'records')
