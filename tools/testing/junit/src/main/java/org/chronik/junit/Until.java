package org.chronik.junit;

/** The states of a consumer group for which a test can wait. */
public enum Until {
    /** It has members, and no rebalance is under way. */
    STABLE,
    /** Its members fetch all partitions, so they will get a new record. */
    READY,
    /** It has committed the offsets of all records. */
    DRAINED
}
