"""The part that both emulated clouds share: an endpoint on loopback, machines, and runs of the script."""

import http.server
import os
import re
import subprocess
import threading

import network

from lib import PATIENCE_S, ROOT


class Handler(http.server.BaseHTTPRequestHandler):
    def serve(self):
        status, answer = self.server.cloud.answer(
            self.command, self.path, self.rfile.read(int(self.headers.get('Content-Length', 0))).decode()
        )
        self.send_response(status)
        self.send_header('Content-Type', 'application/json')
        self.end_headers()
        self.wfile.write(answer.encode())

    do_GET = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


class Cloud:
    """A subclass has SCRIPT, answer(method, path, body), and volume_sizes()."""

    def __init__(self, d):
        self.d, self.machines, self.changes, self.user_data, self.machines_max = d, {}, [], set(), 10
        network.create(d)
        network.sh(f"cd {d}; mkdir volumes bin; ssh-keygen -q -t ed25519 -N '' -f key")
        self.server = http.server.HTTPServer(('127.0.0.1', 0), Handler)
        self.server.cloud, self.endpoint = self, f'http://127.0.0.1:{self.server.server_port}'
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.env = {
            'PATH': f'{d}/bin:{os.environ["PATH"]}',
            'HOME': d,
            'SSH_KEY_FILE': f'{d}/key',
            'WAIT_SECONDS': str(int(PATIENCE_S)),
        }

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for machine in self.machines.values():
            if failure:
                print(machine.name, machine('tail -n 20 /var/log/chronik || true'))
            machine.close()
        self.server.shutdown()
        self.server.server_close()
        network.destroy()

    def run(self, words, refusal=None, typed='', **env):
        """Returns the script's output. With `refusal`, the script must fail with that text."""
        print(self.SCRIPT, words)
        r = subprocess.run(
            [f'{ROOT}/tools/deploy/{self.SCRIPT}', '--packages', os.environ['CNK_TEST_PACKAGES'], *words.split()],
            cwd=self.d,
            env={**self.env, **env},
            input=typed,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
        assert (r.returncode and refusal in r.stdout) if refusal else not r.returncode, r.stdout
        self.env.update(re.findall(r'export (\w+)=(.*)', r.stdout))
        return r.stdout

    def ctl(self, words):
        """chronik-ctl, with the variables that the script has printed."""
        return subprocess.run(
            ['chronik-ctl', *words.split()], env=self.env, text=True, capture_output=True, check=False
        )
