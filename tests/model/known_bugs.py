"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts or avoids that one wrong result.

Each has a strict expected failure in tests/known. Its fix deletes the line here, and moves that test.
A failure of a link has its name in brackets."""

KNOWN = {
    'loss_during_its_move': 'a storm loses no disk after a move to two replicas',
    'one_node_cannot_reach': 'a node need not name the leader if only a third node connects the two',
}
