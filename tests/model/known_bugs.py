"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts that one wrong result, and goes on.

Each has a strict expected failure in test_model_known.py. Its fix deletes the line here, and moves that test.
A failure of a link has its name in brackets."""

KNOWN = {
    'refused-time': 'a write through the C API that is refused for its timestamp creates its topic',
}
