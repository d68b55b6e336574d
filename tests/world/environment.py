"""Where libworld.so is, and the variables that Python needs before it starts. CNK_WORLD names another build of it."""

import os
import re
import subprocess
import sys

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
LIBRARY = os.path.abspath(os.environ.get('CNK_WORLD', f'{TESTS}/../build/test/world/libworld.so'))


def variables():
    """Sets of strings must have one order, and virtual time limits need no stretching."""
    if not os.path.exists(LIBRARY):
        sys.exit(f'{LIBRARY} is missing. Build it: make VARIANT=test world')

    linked = subprocess.run(['ldd', LIBRARY], capture_output=True, text=True, check=True).stdout
    return {name: value for name, value in os.environ.items() if name != 'CNK_TEST_SETUP'} | {
        'CNK_IN_WORLD': '1',
        'CNK_TEST_SLOWNESS': '1',
        'PYTHONHASHSEED': '0',
        'PYTHONPATH': f'{TESTS}/model:{TESTS}',
        'LD_PRELOAD': ' '.join(re.findall(r'/\S*libasan\S*', linked)),
        'ASAN_OPTIONS': 'detect_leaks=0:handle_abort=1',
        'TZ': 'UTC',
    }


def enter():
    """Starts this program again with those variables, unless it has them."""
    if 'CNK_IN_WORLD' not in os.environ:
        os.execve(sys.executable, sys.orig_argv, variables())
