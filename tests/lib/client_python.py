"""Starts a script again with the Python that has confluent-kafka, where this one has not; ends it with 77 where that is missing."""
import importlib.util
import os
import subprocess
import sys


def common(address):
    return {'bootstrap.servers': address, 'broker.address.family': 'v4', 'log_level': 0, 'reconnect.backoff.max.ms': 500,
            'socket.timeout.ms': 10000, 'topic.metadata.refresh.interval.ms': 5000}


def need(install=False):
    if importlib.util.find_spec('confluent_kafka'):
        return
    clients = os.path.join(os.path.dirname(os.path.abspath(__file__)), '../clients/run')
    r = subprocess.run([clients, '--set-up', *['--install'] * (install or '--install' in sys.argv), 'confluent-python'], stdout=subprocess.PIPE, text=True)
    last = (r.stdout.strip().splitlines() or [''])[-1]
    if r.returncode != 0:
        print(f'confluent-kafka: {last}')
        sys.exit(r.returncode)
    os.execv(f'{last}/bin/python', [f'{last}/bin/python', *sys.argv])
