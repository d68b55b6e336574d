"""A cluster of examples/kv.c, and the history of its requests."""

import contextlib
import dataclasses
import json
import os
import shutil
import subprocess
import threading
import time

from . import BUILD, ROOT, Cluster, Failed, until

KV = f'{BUILD}/examples/kv'
OPEN = {None, 'ETIMEDOUT', 'ESTORAGE'}  # chronik/machine.h: such a command may still be applied
REFUSED = {'ELEADERUNAVAILABLE', 'ENOTENOUGHREPLICAS'}
NEVER = 2**62


@dataclasses.dataclass
class Request:
    words: tuple
    began: int
    ended: int = NEVER
    outcome: str | None = None
    value: str = ''
    over: threading.Event = dataclasses.field(default_factory=threading.Event)


class Host:
    """One process, from its start to its death."""

    def __init__(self, argv, env, log):
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=env)
        self.requests, self.lock = [], threading.Lock()
        threading.Thread(target=self.listen, daemon=True).start()

    def send(self, *words):
        request = Request(words, time.monotonic_ns())
        with self.lock, contextlib.suppress(BrokenPipeError):
            self.requests.append(request)
            os.write(self.process.stdin.fileno(), ' '.join(map(str, words)).encode() + b'\n')
        return request

    def listen(self):
        for line in self.process.stdout:
            number, outcome, value = line.decode()[:-1].split(' ')
            request = self.requests[int(number) - 1]
            request.ended, request.value, request.outcome = time.monotonic_ns(), value, outcome
            request.over.set()


class KvCluster(Cluster):
    def __init__(self, folder, program=KV, **options):
        super().__init__(folder, **options)
        self.program, self.hosts, self.all_hosts = program, {}, []

    def start(self, node):
        argv, env = self.command(node, False, (), 0)
        with open(self.path(node, 'log'), 'ab') as log:
            host = self.hosts[node] = Host([self.program, *argv[1:]], env, log)
        self.all_hosts.append(host)
        self.processes[node] = host.process
        if self.relay:
            self.relay.alive(node, True)

    def ask(self, node, *words):
        request = self.hosts[node].send(*words)
        until(lambda: self.look() or request.over.wait(0.5), f'node {node} does not answer {words}')
        return request

    def insist(self, node, *words):
        """Repeats the request until it succeeds, and returns its value."""
        return until(lambda: (r := self.ask(node, *words)).outcome == 'OK' and r, f'node {node} refuses {words}').value

    def ready(self, node):
        return self.ask(node, 'get', 'ready').outcome == 'OK'

    def history(self):
        """Refused puts are left out, so a get of their value is illegal. So are open puts that no get has seen: they may come last."""
        requests = [dataclasses.replace(r) for host in self.all_hosts for r in host.requests if r.words[0] != 'members']
        seen = {r.value for r in requests}
        for r in requests:
            verb, key, value = (*r.words, r.value)[:3]
            if r.outcome not in {'OK'} | OPEN | REFUSED:
                raise Failed(f'{r.words} has ended with {r.outcome}')
            if r.outcome == 'OK' or (verb == 'put' and r.outcome in OPEN and value in seen):
                yield {
                    'verb': verb,
                    'key': key,
                    'value': value,
                    'began': r.began,
                    'ended': r.ended if r.outcome == 'OK' else NEVER,
                }


def porcupine(history):
    """'Ok', 'Illegal' or 'Unknown'."""
    go = shutil.which('go') or '/usr/local/go/bin/go'
    return subprocess.run(
        [go, 'run', '.'],
        cwd=f'{ROOT}/tests/library/porcupine',
        input=json.dumps(history),
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    ).stdout.strip()
