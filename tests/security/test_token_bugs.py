"""Puts back each bug of lib/platform/auth/bugs.h, and sees that a test fails for that very reason."""

import os
import shutil
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import ROOT
from lib.runner import PYTEST

PROGRAM = 'build/test/security/prog_mistaken_chronikd'


def finds(bug, script, name, symptom):
    def test(_):
        r = subprocess.run(
            [*PYTEST, f'{HERE}/{script}::{name}'],
            env=dict(os.environ, CHRONIKD=f'{ROOT}/{PROGRAM}', CNK_TEST_AUTH_BUG=bug),
            capture_output=True,
            text=True,
            check=False,
        )
        assert r.returncode == 1 and f'Error: {symptom}' in r.stdout, r.stdout + r.stderr

    return test


test_alg_trusted = finds(
    'alg-trusted', 'test_oauth.py', 'test_forged_tokens_are_refused', 'a forged token is not refused'
)
test_zero_is_forever = finds(
    'zero-is-forever', 'test_oauth.py', 'test_a_session_ends_with_its_token', 'an expired token has a session'
)
test_jwt_not_a_user = finds('jwt-not-a-user', 'test_oauth.py', 'test_keys_close_the_http_port', 'the port is open')
test_token_breeds = finds(
    'token-breeds', 'test_delegation.py', 'test_only_a_real_login_gets_tokens', 'a token gets another'
)
test_young_token = finds(
    'young-token', 'test_delegation.py', 'test_a_node_that_lags_refuses_no_new_token', 'old metadata refuses'
)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    subprocess.run(['make', '-s', '-C', ROOT, 'VARIANT=test', PROGRAM], check=True)
