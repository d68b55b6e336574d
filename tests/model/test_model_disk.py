"""A fixed example of the slice that mounts a file system."""

import pytest
import test_model
from operations.full_disk import FILLER
from session import Session

pytestmark = pytest.mark.isolated


def test_example(d):
    test_model.test_example(d, 'disk', 1)


def test_cancels_free_a_full_disk(d):
    with Session(d, disk=True) as s:
        s.schedule_on_full_disk()


def test_all_records_are_taken_after_a_full_disk(d):
    """These steps leave room for a few small records in the open file."""
    with Session(d, program='library', disk=True) as s:
        s.create()
        s.create(topic='t2')
        s.produce(via='library', topic='t2', key='k2', count=3)
        s.produce(via='library', key='k3', count=3)
        s.produce_in_transaction()
        s.end_transaction(how='fence')
        s.register()
        s.commit_in_transaction(topic='t2', group='a+b')
        s.delete(via='http')
        s.produce(via='library', key='k3', count=3)
        s.end_transaction()
        s.create_view()
        s.produce_on_full_disk(topic='t2')

        for _ in range(200):
            s.admin('library').produce(FILLER, 'k1', ['x' * 1000])
