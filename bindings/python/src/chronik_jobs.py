"""Another name of chronik.jobs."""

from chronik.jobs import *  # noqa: F403
