"""Namespaces for the tests of a file, which may then mount file systems or have a network of their own:

    pytestmark = pytest.mark.isolated(flags=['--net'])

flags: those of unshare(1), beside --mount. outside: a context that installs what the tests need, and gives their
environment. scripts.py starts the process.
"""

import contextlib
import os
import shutil
import subprocess

from .runner import skip

OWN = os.path.realpath('/proc/self/ns/mnt').split('/')[-1]
INSIDE = os.environ.get('CNK_OUTER_NAMESPACE', OWN) != OWN


@contextlib.contextmanager
def entered(flags=(), outside=lambda: contextlib.nullcontext(os.environ)):
    """Gives the first words of a command that runs there, and its environment."""
    prefix = ['unshare', '--mount', *flags]
    trial = ['ip', 'link'] if '--net' in flags else ['true']
    if not shutil.which('unshare') or subprocess.run([*prefix, *trial], capture_output=True, check=False).returncode:
        skip(f'this fails here: {" ".join(prefix + trial)}')

    with outside() as env:
        yield prefix, {**env, 'CNK_OUTER_NAMESPACE': OWN}
