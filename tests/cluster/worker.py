"""tests/clients/exactly_once/confluent_worker.py, which ends where librdkafka 2.16 would wait for ever: for a group's coordinator
that has gone from the metadata (confluentinc/librdkafka, "hangs when the group coordinator is decommissioned")."""

import os
import runpy
import threading

import confluent_kafka

LONG_S = 10


class Producer(confluent_kafka.Producer):
    def send_offsets_to_transaction(self, *args):
        timer = threading.Timer(LONG_S, os._exit, [3])
        timer.start()
        try:
            return super().send_offsets_to_transaction(*args)
        finally:
            timer.cancel()


confluent_kafka.Producer = Producer
runpy.run_path(
    os.path.join(os.path.dirname(os.path.abspath(__file__)), '../clients/exactly_once/confluent_worker.py'),
    run_name='__main__',
)
