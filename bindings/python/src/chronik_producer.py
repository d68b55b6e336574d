"""Another name of chronik.producer."""

from chronik.producer import *  # noqa: F403
