"""Another name of chronik.admin."""

from chronik.admin import *  # noqa: F403
