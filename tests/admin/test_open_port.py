"""The case of problem_cases.py that listens on all addresses, in a network of its own."""

import subprocess

import pytest
from problem_cases import play

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])


def test_an_open_port_is_unfit(d):
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    play(d, 'an_open_port')
