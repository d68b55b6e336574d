"""A file with scenes imports the model's modules, also in pytest's own process."""

import sys

from environment import TESTS

sys.path.append(f'{TESTS}/model')
