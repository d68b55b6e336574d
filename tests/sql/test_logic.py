"""A sample of sqllogictest on topics. long_logic runs the whole folders."""

from functools import partial

import logic
import pytest
from engine import need_sql

test_selects = partial(logic.run, pattern='select[1-5]', stride=13)
test_group_by = partial(logic.run, pattern='random/groupby/slt_good_0', stride=7)
test_aggregates = partial(logic.run, pattern='random/aggregates/slt_good_0', stride=7)
test_order_by = partial(logic.run, pattern='index/orderby/10/slt_good_0', stride=7)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
