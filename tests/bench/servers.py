"""The sides of `sustained`: nodes of Chronik or Apache Kafka with a short retention, and their counters."""

import collections
import contextlib
import os
import pathlib
import re
import sys
import tempfile
import urllib.request
from typing import Any

import costs
import loads
from sides import Build, Nodes

from lib import messages, raw, reserve, security


def process_counters(pids: list[int]) -> collections.Counter:
    found = costs.Meter(pids).before
    found['compiler_s'] = sum(n for key, n in found.items() if key[0] == 'cpu' and 'Compiler' in key[1])
    for pid in pids:
        ticks = costs.text_of(f'/proc/{pid}/stat').rsplit(')', 1)[1].split()[11:13]
        found['cpu_s'] += sum(map(int, ticks)) / os.sysconf('SC_CLK_TCK')
    return found


def device_counters(path: str) -> dict[str, int]:
    """They include the file system's metadata and journal, and other programs. A file system without a device has none."""
    device = os.stat(path).st_dev
    stat = pathlib.Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat')
    return {'device_bytes': int(stat.read_text().split()[6]) * 512} if stat.exists() else {}


class Brokers(Nodes):
    """Without a build they are Kafka's. With `tls`, a single node has a second listener."""

    def __init__(self, build: Build | None, count: int, retention_s: int, tls: bool, capped: bool = False) -> None:
        self.temporary = tempfile.TemporaryDirectory()
        super().__init__(self.temporary.name, build or Build(), count, ())
        self.is_kafka, self.secure_address = build is None, ''

        self.syncs = pathlib.Path(self.folder, 'syncs')
        self.syncs.write_bytes(bytes(8))
        self.preload = {'LD_PRELOAD': loads.compiled('capped_disk'), 'DISK_SYNCS': str(self.syncs)}
        if capped:
            self.preload['DISK_CAPPED'] = '1'

        self.properties: dict[str, Any] = {
            'log.retention.ms': retention_s * 1000,
            'log.retention.check.interval.ms': retention_s * 1000 // 16,
            'group.initial.rebalance.delay.ms': 500,
        }
        if self.is_kafka:  # it deletes whole segments only
            self.properties |= {
                'log.roll.ms': retention_s * 1000,
                'log.roll.jitter.ms': retention_s * 500,
                'log.segment.delete.delay.ms': 0,
                'auto.create.topics.enable': 'false',
            }
        if tls:
            self.add_secure_listener()

    def add_secure_listener(self) -> None:
        security.certificate(self.folder)
        keystore = pathlib.Path(self.folder, 'keystore.pem')
        keystore.write_text(''.join(costs.text_of(f'{self.folder}/{name}.pem') for name in ('key', 'cert')))
        self.held[1].append(reserve())
        self.secure_address = f'127.0.0.1:{self.held[1][-1].getsockname()[1]}'

        listeners = f'PLAINTEXT://{self.address},SSL://{self.secure_address}'
        self.properties |= {
            'listeners': listeners + f',CONTROLLER://127.0.0.1:{self.ports[1][1]}' * self.is_kafka,
            'advertised.listeners': listeners,
            'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL' + ',CONTROLLER:PLAINTEXT' * self.is_kafka,
            'ssl.keystore.type': 'PEM',
            'ssl.keystore.location': keystore,
        }

    def command(self, node: int, alone: bool, *more: Any) -> tuple[list[str], dict[str, str]]:
        if not self.is_kafka:
            argv, env = super().command(node, alone, *more)
            argv = [word for word in argv if not (self.secure_address and word.startswith('--kafka-port='))]
            return [*argv, *(f'--{name.replace(".", "-")}={value}' for name, value in self.properties.items())], env

        argv, env = self.kafka_command(node)
        single = {'min.insync.replicas': 1, 'offsets.topic.replication.factor': 1} if len(self.founders) == 1 else {}
        env['KAFKA_CONFIG'] += ''.join(f'\n{name}={value}' for name, value in (self.properties | single).items())
        return argv, env | self.preload

    def close(self) -> None:
        super().close()
        self.temporary.cleanup()

    def client_properties(self, tls: bool) -> list[str]:
        if not tls:
            return [f'bootstrap.servers={self.address}']
        return [
            f'bootstrap.servers={self.secure_address}',
            'security.protocol=SSL',
            f'ssl.ca.location={self.folder}/cert.pem',
        ]

    def delete_topic(self, topic: str) -> None:
        with contextlib.closing(raw.Connection(self.address_of(1))) as c:
            response = messages.call(c, 'DeleteTopics', 3, TopicNames=[topic], TimeoutMs=30000)
        assert response['Responses'][0]['ErrorCode'] == 0, response

    def evict(self) -> None:
        """Drops the data from the page cache, so that one drain does not profit from another."""
        for path in pathlib.Path(self.folder).glob('*.data/**/*'):
            if path.is_file():
                with contextlib.suppress(FileNotFoundError), open(path, 'rb') as f:
                    os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def counters(self) -> collections.Counter:
        self.look()
        found = process_counters(self.pids)
        found.update(device_counters(self.folder))
        found['syncs'] = int.from_bytes(self.syncs.read_bytes(), sys.byteorder)

        for node in () if self.is_kafka else self.founders:
            address = re.findall(r' http=(\S+)', costs.text_of(self.path(node, 'ready')))[0]
            with urllib.request.urlopen(f'http://{address}/metrics', timeout=30) as response:
                metrics = response.read().decode()
            for cause, n in re.findall(r'chronik_disk_written_bytes_total\{cause="(.*?)"\} (\d+)', metrics):
                found['cause', cause] += int(n)
        return found
