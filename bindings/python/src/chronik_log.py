"""Another name of chronik.log."""

from chronik.log import *  # noqa: F403
