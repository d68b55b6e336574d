"""Stands for the package of bindings/python, so that a program with this folder on its path needs no install.

A copy of this file outside the repository stands for the installed package.

Deprecated: install the package of bindings/python. The modules of this folder are frozen, and their programs keep working."""

import importlib.machinery
import importlib.util
import os
import sys

_sources = os.path.normpath(os.path.join(os.path.realpath(__file__), '../../../bindings/python/src'))
_specs = (importlib.machinery.PathFinder.find_spec('chronik', [folder]) for folder in (_sources, *sys.path))
_spec = next((spec for spec in _specs if spec and spec.loader and spec.submodule_search_locations), None)
if not _spec or not _spec.loader:
    raise ImportError(
        "this file needs the package chronik: install it as bindings/python/README.md in Chronik's repository says"
    )
sys.modules['chronik'] = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(sys.modules['chronik'])
