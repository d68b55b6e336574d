"""A fixed example of the slice that builds the last release."""

import test_model


def test_example(d):
    test_model.test_example(d, 'upgrade', 2)
