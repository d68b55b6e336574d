"""Another name of chronik.testing."""

from chronik.testing import CHRONIKD, Broker, StartError

__all__ = ['CHRONIKD', 'Broker', 'StartError']
