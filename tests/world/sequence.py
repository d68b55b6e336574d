"""Runs steps in the world from a test. Python needs other variables there, so `replay` does it in a new process."""

import os
import subprocess

HERE = os.path.dirname(os.path.abspath(__file__))


class Sequence:
    """Takes operations as the model's Session does, and runs them at the end of the block.

    Any change of the library shifts the schedules, so it tries several seeds."""

    def __init__(self, seeds=3, **setup):
        self.seeds, self.setup, self.steps = seeds, setup, []

    def __getattr__(self, name):
        return lambda **arguments: self.steps.append((name, arguments))

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        found = not failure and self.violation()
        assert not found, found

    def violation(self):
        """The first seed's that has one, with the nodes' logs; or an empty text."""
        given = repr((self.seeds, self.setup, self.steps))
        return subprocess.run([f'{HERE}/replay'], input=given, stdout=subprocess.PIPE, text=True, check=True).stdout


def scene(seeds=1, **setup):
    """Makes a test of a function that takes the running session, for a case that needs assertions of its own."""

    def declare(function):
        def test():
            found = Sequence(seeds, scene=f'{function.__module__}:{function.__name__}.scene', **setup).violation()
            assert not found, found

        test.scene = function
        return test

    return declare
