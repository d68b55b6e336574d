"""A network namespace of the test's own, in which nftables drops packets. Neither end of a connection is told, as with a pulled cable."""

import ctypes
import shutil
import subprocess

CLONE_NEWNET = 0x40000000
RULES = """table inet faults {
    set lost { type inet_service; }
    chain input { type filter hook input priority 0; tcp dport @lost drop; tcp sport @lost drop; }
}"""


class Network:
    @staticmethod
    def enter():
        """Moves this process there, before it has threads. None: that takes root, `ip` and `nft`."""
        if not (shutil.which('ip') and shutil.which('nft')) or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            return None
        subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
        subprocess.run(
            ['ip', 'address', 'add', '127.0.0.2/8', 'dev', 'lo'], check=True
        )  # with 127.0.0.1 alone, getaddrinfo finds no IPv4
        return (
            Network()
            if subprocess.run(['nft', '-f', '-'], input=RULES, text=True, check=False).returncode == 0
            else None
        )

    def drop(self, ports):
        subprocess.run(['nft', f'add element inet faults lost {{ {", ".join(map(str, ports))} }}'], check=True)

    def heal(self):
        subprocess.run(['nft', 'flush set inet faults lost'], check=True)
