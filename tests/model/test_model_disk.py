"""A fixed example of the slice that mounts a file system."""

import pytest
import test_model

pytestmark = pytest.mark.isolated


def test_example(d):
    test_model.test_example(d, 'disk', 1)
