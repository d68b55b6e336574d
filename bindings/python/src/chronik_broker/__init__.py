"""Another name of chronik.testing."""

from chronik.testing import CHRONIKD, Broker, ControlError, Fault, Record, Report, StartError

__all__ = ['CHRONIKD', 'Broker', 'ControlError', 'Fault', 'Record', 'Report', 'StartError']
