"""Another name of chronik.sql."""

from chronik.sql import *  # noqa: F403
