"""Another name of chronik.store."""

from chronik.store import *  # noqa: F403
