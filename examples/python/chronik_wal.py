"""Another name of chronik.wal."""

from chronik.wal import *  # noqa: F403
