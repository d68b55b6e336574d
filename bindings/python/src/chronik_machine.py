"""Another name of chronik.machine."""

from chronik.machine import *  # noqa: F403
