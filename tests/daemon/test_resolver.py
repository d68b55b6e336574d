"""The unit restarts chronikd after exit code 1, but not after 2."""

import subprocess

import pytest

from lib import clean_env, run


@pytest.mark.parametrize(('error', 'code'), [('EAI_AGAIN', 1), ('EAI_NONAME', 2)])
def test_only_an_unknown_host_is_a_wrong_option(d, error, code):
    source = f"""#include <netdb.h>
    int getaddrinfo(const char *n, const char *s, const struct addrinfo *h, struct addrinfo **r) {{ return {error}; }}"""
    subprocess.run(['cc', '-shared', '-fPIC', '-o', f'{d}/dns.so', '-xc', '-'], input=source, text=True, check=True)

    words = '--data-dir', f'{d}/data', '--bind=node1.test', '--kafka-port=0', '--http-port=0'
    done = run('start', *words, env=clean_env(LD_PRELOAD=f'{d}/dns.so'))
    assert done.returncode == code and 'cannot listen on node1.test' in done.stderr, done
