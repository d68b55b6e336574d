"""Rolling restarts under load: no error reaches an application that has librdkafka's default settings.

    ROUNDS=50 pytest tests/cluster/long_rolling.py

A round restarts all three nodes, each as soon as the one before is ready. No client tries anything again by itself."""

import contextlib
import os
import signal

from lib import client_python

client_python.need()
from applications import Applications

from lib import NODES, Cluster

ROUNDS = int(os.environ.get('ROUNDS', '50'))


def test_no_error_reaches_an_application(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[])) as cluster:
        cluster.start_all()
        applications = Applications(cluster)

        for _ in range(ROUNDS):
            applications.await_new_records()
            for node in NODES:
                cluster.end(node, signal.SIGTERM)
                cluster.start_all()

        print(f'{ROUNDS * len(NODES)} restarts, {applications.finish()} records')
