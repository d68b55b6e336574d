/* Warnings that several interfaces give. Kafka's protocol cannot carry them, so chronik-ctl finds their causes itself.
 * tests/sql/test_warning_interfaces.py provokes each warning through each interface. */
#ifndef CNK_BASE_WARNINGS_H
#define CNK_BASE_WARNINGS_H

/* A read has ended at the last stable offset of this topic, and not at its end. */
#define CNK_HELD_WARNING_FORMAT                                                                                        \
    "an open transaction hides the newest records of '%s' until it ends. 'chronik-ctl txn list' names it"

#define CNK_EXPIRED_REFUSAL                                                                                            \
    "the timestamp is older than the topic's retention.ms, so the record would be deleted at once. Raise "             \
    "retention.ms, or leave the timestamp out"
#define CNK_FRESH_RECORD_MS 60000 /* a younger record may only have waited, so no retention refuses it */

#define CNK_ONE_DIALECT_REFUSAL                                                                                        \
    "SQL has one dialect, PostgreSQL's. Remove this option. NEWS has the upgrade steps for the former results"

#endif
