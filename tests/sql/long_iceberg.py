"""Runs the recipe of chronik-sql(7) that copies a topic into an Iceberg table. Only the addresses and the folder differ."""

import ast
import contextlib
import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from lib import PATIENCE_S, ROOT, Daemon, manual, raw, until
from lib.asking import batch
from lib.bare import jars, pypi

RECORDS, PARTITIONS = 3000, 3


def recipe(folder, broker):
    """Returns the section's three blocks: the files, the worker's command, and the reader."""
    return [
        block.replace('localhost:9092', broker.kafka)
        .replace('localhost:8083', '127.0.0.1:0')
        .replace('/srv/lake', f'{folder}/lake')
        for block in manual.examples('chronik-sql.7', 'Export to Apache Iceberg')
    ]


def environment(folder):
    """Kafka's download is not in Maven, so a script of one line stands for its connect-standalone.sh."""
    script = Path(folder, 'connect-standalone.sh')
    script.write_text(
        f"#!/bin/sh\nexec java -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp '{jars(f'{ROOT}/tests/sql/iceberg.xml')}' "
        'org.apache.kafka.connect.cli.ConnectStandalone "$@"\n',
        'utf-8',
    )
    script.chmod(0o755)
    return os.environ | {
        'PATH': f'{folder}:{os.environ["PATH"]}',
        'PYTHONPATH': pypi('pyiceberg==0.10.0', 'pyarrow==21.0.0'),
    }


@contextlib.contextmanager
def working(command, how):
    """Prints the worker's last errors if the test fails."""
    with (
        open(f'{how["cwd"]}/log', 'w+', encoding='utf-8') as log,
        subprocess.Popen(f'exec {command}', stdout=log, stderr=log, **how) as worker,
    ):
        try:
            yield worker
        except BaseException:
            print(
                *[
                    line[:400]
                    for line in Path(log.name).read_text('utf-8').splitlines()
                    if re.search('WARN|ERROR|Exception', line)
                ][-30:],
                sep='\n',
            )
            raise
        finally:
            worker.send_signal(signal.SIGKILL)


def send(broker, orders):
    with contextlib.closing(raw.Connection(broker.kafka)) as c:
        for partition in range(PARTITIONS):
            assert (
                c.produce(
                    'orders',
                    batch([(None, order, int(time.time() * 1000)) for order in orders[partition::PARTITIONS]]),
                    partition,
                )[0]
                == 0
            )


def test_the_table_has_each_record_once(d):
    """The later records have one more field, and come after a crash of the broker."""

    def table():
        time.sleep(5)
        assert worker.poll() is None, 'the worker has ended'
        read = (
            subprocess.run(reader, capture_output=True, text=True, check=False, **how)
            if Path(d, 'lake/shop/orders/metadata/version-hint.text').exists()
            else None
        )
        return (
            ast.literal_eval(read.stdout)
            if read and read.returncode == 0
            else print(read.stderr[-300:] if read else 'no table yet') or []
        )

    orders = [
        {'id': n, 'total': n / 4 + 0.125, 'customer': {'name': f'c{n % 7}'}}
        | ({'coupon': 'spring'} if n >= RECORDS else {})
        for n in range(2 * RECORDS)
    ]
    how = {'shell': True, 'cwd': d, 'env': environment(d)}
    with Daemon(f'{d}/data', port='kept') as broker:
        files, command, reader = recipe(d, broker)
        assert raw.Connection(broker.kafka).create_topic('orders', PARTITIONS) == 0
        send(broker, orders[:RECORDS])
        subprocess.run(files, check=True, **how)
        with working(command, how) as worker:
            until(lambda: len(table()) >= RECORDS, 'the first records do not arrive', 5 * PATIENCE_S)
            broker.kill()
            broker.start()
            send(broker, orders[RECORDS:])
            found = until(
                lambda: len(rows := table()) >= len(orders) and rows, 'the later records do not arrive', 5 * PATIENCE_S
            )
    assert sorted(found, key=lambda row: row['id']) == [{'coupon': None} | order for order in orders], (
        f'LOST or DOUBLED: {len(found)} rows, {json.dumps(found[:3])}'
    )
