"""Records in WAL files that stay beside their packs despite their padding."""

import pytest
import test_model
from session import Session

from lib import until
from lib.padded import need_spare_space
from lib.web import metric


def test_example(d):
    test_model.test_example(d, 'floods', 1)


@pytest.mark.parametrize('step', ['erase', 'trim_flood', 'go_on_in_a_copy'])
def test_padded_packs(d, step):
    def slack():
        return metric(s.brokers.http(1), 'chronik_packs_slack_bytes')

    need_spare_space(d)
    with Session(d, large_files=True, program='library') as s:
        s.create()
        s.create(topic='t2', config={'cleanup.policy': 'compact'})
        for _ in range(3):
            s.produce(count=3)
            s.produce(topic='t2')
            s.flood()
        s.trim(keep=3)
        s.compact()
        s.restart(how='kill')
        until(slack, 'no padded file stays')

        s.step(step, {})
        if step != 'go_on_in_a_copy':
            until(lambda: not slack(), 'padded files stay')
        s.restart(how='kill')
