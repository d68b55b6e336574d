"""A program that embeds a link's source commits a producer's position. No client can do that."""

import kernel
from sites import read_positions
from steps import operation
from verdicts import given

from lib.waiting import check_settled

DELETE = -2


@operation('following', weight=1, position=(7, DELETE, DELETE))
def commit_position(s, position):
    def is_stored():
        kernel.application_commit_position(s.brokers.processes[max(s.brokers.processes)].handle, position)
        check_settled(bool(read_positions(s)) == (position != DELETE))

    given(s.link)
    s.wait(is_stored, 'a position is not committed')
