"""host_program.py SOCKET OPTIONS: a program that embeds a node, and makes the calls of the C API that it is sent."""

import datetime
import json
import pathlib
import signal
import sys
import threading
from multiprocessing.connection import Listener

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
import chronik.sql

EPOCH = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)
MS = datetime.timedelta(milliseconds=1)


def row(r):
    return r.partition, r.offset, r.key.decode(), r.value and r.value.decode()


class Calls:
    def __init__(self, node):
        self.node, self.admin = node, chronik.Admin(node)
        self.grow, self.delete, self.purge = node.alter_topic, node.delete_topic, self.admin.purge_topic
        self.backup = node.backup

    def create(self, topic, partitions, config):
        self.node.create_topic(topic, partitions, **config)

    def configure(self, topic, config):
        self.node.alter_topic(topic, **config)

    def restore(self, topic, topic_id, replace, dry_run):
        self.admin.restore_topic(topic, topic_id, replace=replace, dry_run=dry_run)

    def produce(self, topic, key, values, partition=-1, timestamp=-1):
        records = [chronik.Record(v and v.encode(), key.encode(), time_ms=timestamp) for v in values]
        return self.node.produce(topic, *records, partition=partition)

    def schedule(self, target, key, value, due_ms, headers, _):
        if value is None:
            self.unschedule(target, key)
            return None

        job = chronik.Record(value.encode(), headers=[(name, text.encode()) for name, text in headers])
        return self.node.queue(target).schedule(job, at=EPOCH + datetime.timedelta(milliseconds=due_ms), id=key)

    def find_scheduled(self, target, key):
        job = self.node.queue(target).find_scheduled(key)
        return [(job.record.key.decode(), job.record.value.decode(), (job.due - EPOCH) // MS)] if job else []

    def unschedule(self, target, key):
        return self.node.queue(target).cancel(key)

    def enqueue_unique(self, queue, name, value):
        return self.node.queue(queue).enqueue(value.encode(), unique=name)

    def read(self, topic, group=None):
        with self.node.consumer(topic, group=group, isolation_level='read_committed') as consumer:
            rows = [row(r) for r in consumer.records(chronik.UNTIL_END)]
            if group:
                consumer.commit()
        return rows

    def work(self, queue, topic, _):
        with chronik.Worker(self.node, queue, topic, max_poll_records=1) as worker:
            for job in worker.jobs():
                job.accept()
                worker.commit()
                return row(job.record)

    def commits(self, group):
        return {(p.topic, p.partition): p.offset for p in self.node.group(group) if p.offset >= 0}

    def sql(self, statement):
        result = chronik.sql.sql(self.node, statement)
        return [dict(zip(result.columns, r)) for r in result.rows], result.warnings

    def set_denial(self, operation, topic, denied):
        (self.admin.add_acl if denied else self.admin.remove_acl)('bob', operation.lower(), topic=topic, deny=True)


def serve(listener, calls):
    while True:
        with listener.accept() as connection:
            name, arguments, keywords = connection.recv()
            try:
                connection.send((None, getattr(calls, name)(*arguments, **keywords)))
            except chronik.Error as e:
                connection.send((e.name, str(e)))


def main(path, options):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    pathlib.Path(path).unlink(missing_ok=True)

    with chronik.Node(options.pop('data.dir'), kafka_enable=True, http_enable=True, **options) as node:
        threading.Thread(target=serve, args=(Listener(path), Calls(node)), daemon=True).start()
        print(f'ready http={node.address("http")}', flush=True)
        signal.sigwait([signal.SIGTERM])


if __name__ == '__main__':
    main(sys.argv[1], json.loads(sys.argv[2]))
