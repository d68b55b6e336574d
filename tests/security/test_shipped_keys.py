"""The compose files hold no credential."""

import re
from pathlib import Path

import pytest

from lib import Daemon
from lib.programs import ROOT, clean_env
from lib.web import ask


@pytest.mark.parametrize('name', ['compose.yaml', 'compose-cluster.yaml'])
def test_a_node_of_a_compose_file_draws_its_admin_key(d, name):
    text = Path(ROOT, 'tools/package', name).read_text()
    secrets = set(re.findall(r'(?m)^ +(\w+(?:KEY|SECRET|USERS|PASSWORD)): (.*)', text))
    unset = {variable: re.sub(r'\$\{\w+:-(.*)\}', r'\1', value) for variable, value in secrets}
    assert len(secrets) == 1 and unset == {'CHRONIK_ADMIN_API_KEY': ''}

    with Daemon(d, '--sasl-users=alice:change-me', env=clean_env(**unset)) as broker:
        drawn = Path(d, re.search(r' cat /data/(\S+)', text)[1]).read_text().strip()
        statuses = [ask(broker, 'GET /admin/users', {'X-API-Key': key})[0] for key in ('chronik', '', drawn)]
    assert statuses == [401, 401, 200]
