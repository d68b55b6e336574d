"""The plug-in for pytest. The report of a failed test has the broker's log."""

# The linters run without pytest.
# mypy: disable-error-code="import-not-found, untyped-decorator"
import contextlib
import sys
import warnings
from collections.abc import Iterator
from http import HTTPStatus

import pytest

from . import Broker, ControlError, StartError


@pytest.fixture
def kafka_options() -> dict[str, object]:
    """The options of kafka_broker and kafka_cluster. Override or parametrize this fixture to set some."""
    return {}


@pytest.fixture
def kafka_broker(kafka_options: dict[str, object]) -> Iterator[Broker]:
    """One node. Clients connect to .bootstrap_servers."""
    yield from _serve(1, kafka_options)


@pytest.fixture
def kafka_cluster(kafka_options: dict[str, object]) -> Iterator[Broker]:
    """Three nodes. .kill(2) ends the second one, and .restart(2) brings it back."""
    yield from _serve(3, kafka_options)


@pytest.fixture(scope='session')
def kafka_session_options() -> dict[str, object]:
    """The options of kafka_session_broker. Override this fixture, with its scope, to set some."""
    return {}


@pytest.fixture(scope='session')
def kafka_session_broker(kafka_session_options: dict[str, object]) -> Iterator[Broker]:
    """One node for the whole run, for other fixtures of a wide scope. Tests use kafka_shared_broker."""
    with Broker(1, kafka_session_options) as broker:
        yield broker


@pytest.fixture
def kafka_shared_broker(kafka_session_broker: Broker) -> Iterator[Broker]:
    """kafka_session_broker, reset before this test."""
    broker = kafka_session_broker
    if warning := broker.control('reset', between_tests=True).get('warning'):
        warnings.warn(f'chronik: {warning}', stacklevel=1)
    earlier = len(broker.log())

    yield broker

    broker.start()  # the test may have killed it
    sys.stderr.write(broker.log()[earlier:])
    try:
        broker.verify()
    finally:
        _clear(broker)


def _clear(broker: Broker) -> None:
    try:
        broker.clear()
    except ControlError as failure:
        if failure.status != HTTPStatus.CONFLICT:  # a fault never fired, which verify has judged
            raise


def _serve(nodes: int, options: dict[str, object]) -> Iterator[Broker]:
    with Broker(nodes, options) as broker:
        yield broker
        with contextlib.suppress(StartError):  # the test may have closed it
            sys.stderr.write(broker.log())
