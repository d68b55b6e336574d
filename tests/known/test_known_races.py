"""Known bugs in which a change rests on an outdated check. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import importlib
import os
import threading

from lib import BUILD, ROOT
from lib.known import known


@known('a worker reads the stored options, and stores its defaults later')
def test_the_defaults_of_a_queue_replace_no_concurrent_option(d, monkeypatch):
    def run_a_job(queue):
        stop = threading.Event()
        queue.enqueue(b'job')
        queue.work(lambda _: stop.set(), stop=stop)

    def read_and_be_overtaken(self, topic):
        monkeypatch.setattr(chronik.Node, 'settings', settings)
        found = settings(self, topic)
        run_a_job(configured)
        return found

    monkeypatch.setenv('LIBCHRONIK', os.path.realpath(f'{BUILD}/libchronik.so'))
    monkeypatch.syspath_prepend(f'{ROOT}/bindings/python/src')
    chronik = importlib.import_module('chronik')
    settings = chronik.Node.settings

    with chronik.Node(d, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1) as node:
        plain, configured = node.queue('q'), node.queue('q', share_delivery_count_limit=3)
        plain.enqueue(b'first')  # The first job reads the options too.
        monkeypatch.setattr(chronik.Node, 'settings', read_and_be_overtaken)
        run_a_job(plain)
        assert node.settings('q')['retention.group.share.delivery.count.limit'] == '3'
