"""The README's programs, the reference, and the names that earlier releases had."""

import importlib
import inspect
import re
from pathlib import Path

import pytest
from conftest import run

import chronik

README = Path(__file__).resolve().parents[1] / 'README.md'
RELEASED = {
    'chronik': 'END START UNTIL_END FUNCTIONS lib since Record Partition Error Node Consumer',
    'chronik_admin': 'FUNCTIONS Found Response Admin',
    'chronik_jobs': 'FUNCTIONS Job Worker START Error Node Record',
    'chronik_log': 'FUNCTIONS Log END START Error Record Store Wal',
    'chronik_machine': 'FUNCTIONS Machine Error Node',
    'chronik_producer': 'FUNCTIONS NO_POSITION DELETE_POSITION ConflictError produce_at Producer Consumer Error Node Record',
    'chronik_sql': 'FUNCTIONS Rows sql sql_async Node',
    'chronik_store': 'FUNCTIONS Backend Store Error Node',
    'chronik_wal': 'FUNCTIONS Wal Error',
    'chronik_broker': 'CHRONIKD Broker StartError',
    'chronik_broker.fixtures': 'kafka_options kafka_broker kafka_cluster',
}


def test_the_programs_of_the_readme():
    first, with_asyncio, forwarding = re.findall(r'```python\n(.*?)```', README.read_text(), re.DOTALL)
    assert run(first) == run(first) == "None b'hello'\nb'anna' b'good day'\n"
    assert run(with_asyncio) == "b'to anna'\n"
    with chronik.Node('hq', kafka_enable=True, kafka_port=0, bind='127.0.0.1') as hq:
        assert 'kafka:9092' in forwarding
        run(forwarding.replace('kafka:9092', hq.address()))
        assert next(hq.consumer('readings').records(60000)).value == b'21.5'


@pytest.mark.parametrize('module', RELEASED)
def test_released_names(module):
    assert not set(RELEASED[module].split()) - set(vars(importlib.import_module(module)))


def test_the_reference_is_complete():
    def undocumented(owner):
        for name, member in vars(owner).items():
            member = member.fget if isinstance(member, property) else member
            if (
                name[0] != '_'
                and (inspect.isclass(member) or inspect.isfunction(member))
                and member.__module__.startswith('chronik')
            ):
                if not member.__doc__ or member.__doc__.startswith(f'{name}('):
                    yield member.__qualname__
                if inspect.isclass(member):
                    yield from undocumented(member)

    modules = [chronik, *(importlib.import_module(f'chronik.{name}') for name in ('sql', 'testing'))]
    assert not [name for module in modules for name in undocumented(module)]
