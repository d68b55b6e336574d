"""The package that test scripts share; README.md describes it."""

from . import raw
from .cluster import NODES, OPTIONS, Cluster
from .daemon import Daemon
from .programs import BENCH, BUILD, CACHE, CHRONIKD, ROOT, RUN_KAFKA, clean_env, run
from .relay import reserve
from .runner import SEED, main
from .waiting import PATIENCE_S, Failed, until

__all__ = [
    'BENCH',
    'BUILD',
    'CACHE',
    'CHRONIKD',
    'NODES',
    'OPTIONS',
    'PATIENCE_S',
    'ROOT',
    'RUN_KAFKA',
    'SEED',
    'Cluster',
    'Daemon',
    'Failed',
    'clean_env',
    'main',
    'raw',
    'reserve',
    'run',
    'until',
]
