"""confluent-kafka, for a test and the processes that it starts."""

import os
import pathlib
import sys

from .bare import pypi
from .programs import ROOT


def common(address):
    return {
        'bootstrap.servers': address,
        'broker.address.family': 'v4',
        'log_level': 0,
        'reconnect.backoff.max.ms': 500,
        'socket.timeout.ms': 10000,
        'topic.metadata.refresh.interval.ms': 5000,
    }


def need():
    folder = pypi(*pathlib.Path(ROOT, 'tests/clients/confluent-python/requirements.txt').read_text().split())
    if folder not in sys.path:
        sys.path.insert(0, folder)
        os.environ['PYTHONPATH'] = os.pathsep.join(filter(None, [folder, os.environ.get('PYTHONPATH')]))
