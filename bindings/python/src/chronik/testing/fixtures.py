"""The plug-in for pytest. Each test gets a new broker; the report of a failed test has its log."""

# The linters run without pytest.
# mypy: disable-error-code="import-not-found, untyped-decorator"
import sys
from collections.abc import Iterator

import pytest

from . import Broker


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


def _serve(nodes: int, options: dict[str, object]) -> Iterator[Broker]:
    with Broker(nodes, options) as broker:
        yield broker
        sys.stderr.write(broker.log())
