/* Warnings that several interfaces give. Kafka's protocol cannot carry them, so chronik-ctl finds their causes itself.
 * tests/sql/test_warning_interfaces.py provokes each warning through each interface. */
#ifndef CNK_BASE_WARNINGS_H
#define CNK_BASE_WARNINGS_H

/* A read has ended at the last stable offset of this topic, and not at its end. */
#define CNK_HELD_WARNING_FORMAT                                                                                        \
    "an open transaction hides the newest records of '%s' until it ends. 'chronik-ctl txn list' names it"

#define CNK_EXPIRED_WARNING                                                                                            \
    "some timestamps are older than the topic's retention.ms, so these records may be deleted at once. "               \
    "To keep such records, raise retention.ms before you send them, or leave their timestamps out"

#endif
