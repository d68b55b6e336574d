"""A fixed example of the slice `keys`. The world has no TLS, so it runs on real daemons only."""

import test_model


def test_lost_keys(d):
    test_model.test_example(d, 'keys', 1)
