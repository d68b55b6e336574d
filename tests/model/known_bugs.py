"""Bugs that are not fixed yet. Where `s.excuses(name)`, the model accepts or avoids that one wrong result.

Each has a strict expected failure in tests/known. Its fix deletes the line here, and moves that test.
A failure of a link has its name in brackets."""

KNOWN = {
    'backup_holds_deleted_files': 'with a store, deleted files may take space on a full disk',
    'backups_trust_lost_objects': 'a lost part of a backup is put back',
    'notices_an_older_directory': 'a cursor may skip records after a start on a snapshot',
    'small_trim_frees_nothing': 'a full disk may keep trimmed records',
}
