"""A node forwards its records to another."""

import asyncio
from pathlib import Path

import pytest
from conftest import SHARED

import chronik


def test_flush(tmp_path: Path) -> None:
    with chronik.Node(tmp_path / 'hq', kafka_enable=True, kafka_port=0, bind='127.0.0.1') as hq:
        with chronik.Node(
            tmp_path / 'edge', link_hq_bootstrap_servers=hq.address(), link_hq_forward='readings', link_hq_paused=True
        ) as edge:
            edge.produce('readings', b'a')
            with pytest.raises(chronik.Error, match='paused') as raised:
                edge.flush('hq', 10)
            assert raised.value.name == 'ETIMEDOUT'

        resumed = {'link_hq_paused': False} if SHARED else {}  # a shared directory keeps the options that are left out
        with chronik.Node(
            tmp_path / 'edge', link_hq_bootstrap_servers=hq.address(), link_hq_forward='readings', **resumed
        ) as edge:
            edge.flush('hq', None)
            edge.produce('readings', b'b')
            asyncio.run(edge.flush_async('hq', 60000))
        records = hq.consumer('readings').records(60000)
        assert [next(records).value, next(records).value] == [b'a', b'b']


@pytest.mark.parametrize('value', [None, b'name'])
def test_no_option_is_made_of_a_repr_in_silence(tmp_path: Path, value: object) -> None:
    with pytest.raises(TypeError, match='takes no'):
        chronik.Node(tmp_path, link_hq_to=value)
    with pytest.warns(RuntimeWarning, match='takes no'):
        chronik._lib.pairs({'client_id': value})
