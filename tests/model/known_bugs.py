"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts or avoids that one wrong result.

Each has a strict expected failure in tests/known. Its fix deletes the line here, and moves that test.
A failure of a link has its name in brackets."""

KNOWN = {
    'notices_an_older_directory': 'a cursor may skip records after a start on a snapshot',
    'skips_an_earlier_gap': 'a copy from before a gap uses the offsets behind that gap again',
    'added_again_after_a_restore': 'a partition that is newer than the backup begins at offset 0 again',
}
