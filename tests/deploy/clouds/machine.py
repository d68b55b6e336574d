"""A cloud's machine: a Debian system in namespaces of its own, with a real sshd. A volume is a file."""

import contextlib
import os
import pathlib
import subprocess

import network
from fixtures import s3_server, stores

from .setup import SYSTEM, bare

S3_SECRET = 'se$cret "/+key'


class Machine:
    def __init__(self, d, name):
        self.d, self.name, self.sandbox, self.rules = d, name, network.Sandbox(name), None
        self.public, self.private = self.sandbox.ip, self.sandbox.ip.replace('192.0.2', '203.0.113')
        self.folder, self.servers = f'{d}/{self.public}', contextlib.ExitStack()
        self.process = subprocess.Popen(
            [
                *self.sandbox.enter,
                'unshare',
                '--mount',
                '--pid',
                '--fork',
                '--kill-child',
                'sh',
                '-ec',
                f"""
            ip address add {self.private}/24 dev eth0
            mkdir {self.folder}; cd {self.folder}; mkdir -p upper work root dev/disk/by-id
            mount -t overlay -o lowerdir={SYSTEM},upperdir=upper,workdir=work,volatile overlay root; cd root
            mkdir -p volumes run/sshd etc/sudoers.d
            mount --bind ../dev dev; mount --bind {d}/volumes volumes; mount -t proc proc proc
            for name in null urandom; do : >dev/$name; mount --bind /dev/$name dev/$name; done
            cp {os.path.dirname(__file__)}/bin/* usr/local/bin; ln -s /bin/true usr/local/bin/cloud-init
            rm -rf etc/apt/sources.list* etc/resolv.conf; : >>etc/fstab
            echo 127.0.0.1 localhost {name} >etc/hosts; echo 'hosts: files' >etc/nsswitch.conf
            echo 'sshd:*:900:900::/:/bin/false\nadmin:*:1000:1000::/:/bin/bash' >>etc/passwd
            echo 'admin ALL=NOPASSWD: ALL' >etc/sudoers.d/admin
            ssh-keygen -q -t ed25519 -N '' -f etc/ssh/host; install -m 644 {d}/key.pub etc/ssh/authorized
            echo
            exec chroot . /usr/sbin/sshd -D -f /dev/null -h /etc/ssh/host -o AuthorizedKeysFile=/etc/ssh/authorized -o KexAlgorithms=curve25519-sha256
            """,
            ],
            stdout=subprocess.PIPE,
            env=bare.ENV,
        )
        with self.process.stdout:
            assert self.process.stdout.readline()
        if os.path.exists(f'{d}/s3'):  # each machine has its own server for the same folder, on loopback
            self.servers.enter_context(
                stores.serving(
                    d,
                    *self.sandbox.enter,
                    s3_server(),
                    '--access',
                    'AKIATEST',
                    '--secret',
                    S3_SECRET,
                    '--port',
                    '127.0.0.1:7070',
                    '--quiet',
                    'posix',
                    f'{d}/s3',
                )
            )

    def __call__(self, command):
        return bare.run(
            'nsenter',
            '--target',
            bare.child(self.process),
            '--mount',
            '--uts',
            '--net',
            '--pid',
            '--root',
            '--wd',
            'sh',
            '-ec',
            command,
            env={**bare.ENV, 'PATH': f'/usr/local/bin:{bare.ENV["PATH"]}'},
        )

    def attach(self, device):
        self.volume = pathlib.Path(self.d, 'volumes', device)
        self.volume.touch()
        os.truncate(self.volume, 16 << 20)
        os.link(self.volume, f'{self.folder}/dev/disk/by-id/{device}')

    def admit(self, rules):
        """rules: pairs of a port and a range. All other connections are dropped."""
        if rules != self.rules:
            self.rules = rules
            accepted = ''.join(f'ip saddr {source} tcp dport {port} accept; ' for port, source in rules)
            subprocess.run(
                [*self.sandbox.enter, 'nft', '-f', '-'],
                check=True,
                text=True,
                input=f"""table ip cloud
                delete table ip cloud
                table ip cloud {{
                    chain input {{ type filter hook input priority 0; iif lo accept; {accepted} tcp flags & (syn | ack) == syn drop; }}
                }}\n""",
            )

    def close(self):
        self.servers.close()
        self.process.kill()
        self.process.wait()
        self.sandbox.close()
