"""The failures and losses that the model accepts. Each cites the manual, and the hunt counts each use of `s.tolerates(name)`.

A tolerance can hide a bug. So add one only if the manual allows that result, and accept no more than the manual does."""

# Bugs that are not fixed yet. Only a session that excuses one accepts or avoids its wrong result.
# Each has a strict expected failure in tests/known. Its fix deletes the line here, and moves that test.
KNOWN = {
    'notices_an_older_directory': ('chronik-known-issues.7', 'But it reuses offsets in three cases'),
    'skips_an_earlier_gap': (
        'chronik-known-issues.7',
        "The copy's own gap can then end at offsets that were used since",
    ),
    'misses_a_gap_of_its_source': ('chronik-known-issues.7', 'its own gap can end at offsets that the source has used'),
    'cancels_use_up_a_full_disk': ('chronik-known-issues.7', 'Further cancels then get status 503'),
}

# name → a page in man/, and words that stand there
TOLERANCES = KNOWN | {
    # Clusters
    'unknown_after_a_fault': ('chronik-cluster.7', 'the producer gets `REQUEST_TIMED_OUT`, and the record stays'),
    'election_under_load': ('chronik-failures.7', 'Slow disks, networks or CPUs raise the election timeout'),
    'start_behind_a_cut': ('chronik-failures.7', 'If one leads the metadata, the other cannot finish a start'),
    'order_comes_too_early': ('chronik-cluster.7', 'Wait until the status lists it as waiting'),
    'second_node_waits': ('chronik-failures.7', 'Do not stop a second node before the first has caught up.'),
    'pair_needs_both': ('chronik-cluster.7', 'A partition with two replicas always blocks, because it needs both.'),
    'pair_needs_accept_loss': ('chronik-failures.7', 'A move to or from two replicas needs `--accept-loss`.'),
    'problem_with_a_cause': ('chronik-problems.7', '| code | severity | cause and action |'),
    # Topics, groups and transactions
    'purged_early': ('chronik-undo.7', 'They are purged early'),
    'restore_beside_a_member': ('chronik-undo.7', 'The restore then refuses while a group subscribes'),
    'transaction_loses_a_topic': ('chronik-kafka.7', 'deleting a topic removes its part of an open transaction'),
    'producer_ages_by_its_timestamps': ('chronik.toml.5', 'is remembered, by the timestamp of its last message'),
    'fenced_by_a_late_start': ('chronik_producer.h.3', 'Fences earlier producers with this id, on any node'),
    'group_without_offsets': ('chronik-groups.7', 'A group without members and offsets is deleted'),
    'compaction_waits': ('chronik-failures.7', 'Compaction waits a day for an absent node'),
    'segments_stay_uncompacted': ('chronik-store.7', 'Segments are never compacted.'),
    'lock_is_lost': ('chronik-queues.7', "If the partition's leader stops or changes, locked jobs come again"),
    # Readers and derived data
    'cursor_is_refused': ('chronik-http.7', '| 410 | The topic is deleted.'),
    'cursor_is_beyond_the_end': ('chronik-http.7', "| 416 | An offset is beyond its partition's end. | is refused |"),
    'key_in_several_partitions': ('chronik-sql.7', '`latest()` takes the record with the newest timestamp'),
    'view_pauses': ('chronik-views.7', 'After a lasting error, a view pauses and keeps its position.'),
    'erasure_lists_remains': ('chronik-erase.7', 'If bytes may remain, it lists each place with a remedy'),
    'schedule_loss_is_reported': (
        'chronik-schedule.7',
        'may lose the newest records of the scheduling topic or of its',
    ),
    # Links
    'backlog_stays': ('chronik-links.7', 'DeleteRecords spare them, and their topic cannot be deleted.'),
    'comparison_is_old': ('chronik-links.7', 'the link compares both sides about every ten seconds'),
    'forwarded_twice': (
        'chronik-links.7',
        'Records can be duplicated if that fails too, or if you clone or restore',
    ),
    # Disks and backups
    'disk_is_full': ('chronik-problems.7', 'Producers get `KAFKA_STORAGE_ERROR` and retry.'),
    'node_ends_with_its_disk': ('chronikd.1', '| 3 | A write or an fsync failed'),
    'damage_refuses_reads': ('chronik-problems.7', 'If none is intact, consumers get `CORRUPT_MESSAGE`.'),
    'damage_stays_until_a_restart': (
        'chronik-problems.7',
        'The node reports `data-damaged` until the records are repaired or deleted and you have restarted it.',
    ),
    'damaged_node_is_replaced': (
        'chronik-problems.7',
        "If damage keeps a cluster's node from starting, replace the node.",
    ),
    'identity_has_no_repair': (
        'chronikd.1',
        '| `identity` | ids of the directory, node and cluster | all | no start |',
    ),
    'loss_is_reported': ('chronikd.1', 'Both repairs report the lost offsets'),
    'sole_replica_halts': ('chronik-problems.7', 'Partitions whose only replica is here halt'),
    'leaderless_after_a_halt': ('chronik-problems.7', 'If a partition stays leaderless, `chronikd cluster recover`'),
    'older_directory_reuses_offsets': (
        'chronik-known-issues.7',
        'Its disk went back to a snapshot, which looks like a restart',
    ),
    'newer_than_the_backup': ('chronik-recovery.7', 'A restore from a store loses everything after the backup.'),
    'added_again_after_a_restore': ('chronik-recovery.7', 'If you add them again, they reuse their offsets'),
    'kept_backup_is_damaged': ('chronik-recovery.7', 'They do not reread stored data, so run `backup verify`'),
    'newest_backup_is_lost': ('chronik.toml.5', 'An object store whose newest backup is restored'),
    'segment_is_unreadable': ('chronik-recovery.7', 'For tiered segments, `verify` checks only that they exist.'),
}


def excused_by(tolerated):
    """The set-up with which a printed test accepts the same known bugs."""
    used = sorted(name for name in KNOWN if tolerated[name])
    return {'excused': used} if used else {}
