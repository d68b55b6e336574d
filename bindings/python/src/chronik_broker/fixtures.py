"""Another name of chronik.testing.fixtures."""

from chronik.testing.fixtures import *  # noqa: F403
