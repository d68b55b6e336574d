"""sqllogictest on topics."""

from functools import partial

import logic
import pytest
from engine import need_sql

test_selects = partial(logic.run, pattern='select[1-5]')
test_group_by = partial(logic.run, pattern='random/groupby/*')
test_aggregates = partial(logic.run, pattern='random/aggregates/*')
test_order_by = partial(logic.run, pattern='index/orderby/*')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
