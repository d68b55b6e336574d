/* The options of consumer, share and streams groups: rows of the table in options.h. meta/group_settings.c reads them. */
#ifndef CNK_CONF_OPTIONS_GROUPS_H
#define CNK_CONF_OPTIONS_GROUPS_H

/* clang-format off */
#define CNK_CONF_GROUP_BOUNDS(X, ID, kind, name, TYPE, low, high)                                                     \
    X(ID##_MIN, CLIENTS, "group." kind ".min." name, TYPE, low, 0, CNK_INT32_MAX, "", 0, "",                          \
      "The lowest " kind "." name " that a group may set.")                                                           \
    X(ID##_MAX, CLIENTS, "group." kind ".max." name, TYPE, high, 0, CNK_INT32_MAX, "", 0, "",                         \
      "The highest " kind "." name " that a group may set.")

#define CNK_CONF_MEMBER_OPTIONS(X, KIND, kind, size)                                                                  \
    X(KIND##_SESSION, CLIENTS, "group." kind ".session.timeout.ms", MS, "45000", 1, CNK_INT32_MAX, "", 0, "",         \
      "A member of a " kind " group is removed after this time without a heartbeat.")                                 \
    CNK_CONF_GROUP_BOUNDS(X, KIND##_SESSION, kind, "session.timeout.ms", MS, "45000", "60000")                        \
    X(KIND##_HEARTBEAT, CLIENTS, "group." kind ".heartbeat.interval.ms", MS, "1000", 1, CNK_INT32_MAX, "", 0, "",     \
      "The time between a member's heartbeats. If unset, it rises to 5 s as a shard's members go from 2,000 to "      \
      "10,000, and is shorter for a member that waits for partitions.")                                               \
    CNK_CONF_GROUP_BOUNDS(X, KIND##_HEARTBEAT, kind, "heartbeat.interval.ms", MS, "100", "15000")                     \
    X(KIND##_ASSIGNMENT, CLIENTS, "group." kind ".assignment.interval.ms", MS, "1000", 0, CNK_INT32_MAX, "", DYNAMIC, "",\
      "The least time between two assignments of a group. If unset, groups below 100 members do not wait.")           \
    CNK_CONF_GROUP_BOUNDS(X, KIND##_ASSIGNMENT, kind, "assignment.interval.ms", MS, "0", "15000")                     \
    X(KIND##_OFFLOAD, CLIENTS, "group." kind ".assignor.offload.enable", BOOL, "true", 0, 0, "", DYNAMIC, "",         \
      "Whether large assignments may be computed on another thread.")                                                 \
    X(KIND##_SIZE, CLIENTS, "group." kind ".max.size", INT, size, 1, CNK_INT32_MAX, "", 0, "",                        \
      "The most members of a " kind " group.")

#define CNK_CONF_GROUP_OPTIONS(X)                                                                                     \
    CNK_CONF_MEMBER_OPTIONS(X, CONSUMER, "consumer", "2147483647")                                                    \
    X(CONSUMER_ASSIGNORS, CLIENTS, "group.consumer.assignors", TEXT, "uniform,range", 1, 1023, "name,…", 0, "",       \
      "The assignors that members may ask for. The first is the default.")                                            \
    X(CONSUMER_MIGRATION, CLIENTS, "group.consumer.migration.policy", CHOICE, "bidirectional", 0, 0, "disabled|upgrade|downgrade|bidirectional", 0, "",\
      "Whether a group with members may change from the classic protocol to the consumer protocol, and back.")        \
    X(CONSUMER_REGEX, CLIENTS, "group.consumer.regex.refresh.interval.ms", MS, "600000", 1000, CNK_INT32_MAX, "", 0, "",\
      "How often subscribed expressions are matched again while topics and ACLs stay the same.")                      \
    CNK_CONF_MEMBER_OPTIONS(X, SHARE, "share", "200")                                                                 \
    X(SHARE_DELIVERIES, CLIENTS, "group.share.delivery.count.limit", INT, "5", 1, 32767, "", 0, "",                   \
      "How often a share group gets a record before it is given up.")                                                 \
    CNK_CONF_GROUP_BOUNDS(X, SHARE_DELIVERIES, "share", "delivery.count.limit", INT, "2", "10")                       \
    X(SHARE_LOCK, CLIENTS, "group.share.record.lock.duration.ms", MS, "30000", 100, 3600000, "", 0, "",               \
      "How long a member may hold a record before it is delivered again.")                                            \
    CNK_CONF_GROUP_BOUNDS(X, SHARE_LOCK, "share", "record.lock.duration.ms", MS, "15000", "60000")                    \
    X(SHARE_LOCKS, CLIENTS, "group.share.partition.max.record.locks", INT, "2000", 1, 10000, "", 0, "",               \
      "The most records of one partition that the members of a share group hold at a time.")                          \
    CNK_CONF_GROUP_BOUNDS(X, SHARE_LOCKS, "share", "partition.max.record.locks", INT, "100", "4000")                  \
    X(SHARE_DELAY, CLIENTS, "group.share.redelivery.delay.ms", MS, "0", 0, 86400000, "", 0, "",                       \
      "How long a record waits after a release or an expired lock. The delay doubles with each delivery.")            \
    X(SHARE_DELAY_MAX, CLIENTS, "group.share.redelivery.delay.max.ms", MS, "300000", 0, 86400000, "", 0, "",          \
      "The longest delay before a record is delivered again.")                                                        \
    X(SHARE_SESSIONS, CLIENTS, "group.share.max.share.sessions", INT, "2000", 1, CNK_INT32_MAX, "", 0, "",            \
      "The most share consumers that fetch from one node.")                                                           \
    X(SHARE_GROUPS_PER_PRINCIPAL, CLIENTS, "group.share.max.groups.per.principal", INT, "2147483647", 1, CNK_INT32_MAX, "", 0, "",\
      "Share groups that one user may make at one node's coordinators; super users have no limit.")                   \
    X(SHARE_PARTITIONS, CLIENTS, "share.coordinator.state.topic.num.partitions", INT, "50", 1, 10000, "", 0, "",      \
      "Partitions of the topic with the state of share groups.")                                                      \
    X(SHARE_SEGMENT, CLIENTS, "share.coordinator.state.topic.segment.bytes", BYTES, "104857600", 14, CNK_INT32_MAX, "", 0, "",\
      "The segment.bytes of the topic with the state of share groups.")                                               \
    X(DEAD_LETTER_PREFIX, CLIENTS, "errors.deadletterqueue.topic.name.prefix", TEXT, "dlq.", 0, 249, "", DYNAMIC, "", \
      "The name of a dead-letter topic must begin with this.")                                                        \
    X(DEAD_LETTER_CREATE, CLIENTS, "errors.deadletterqueue.auto.create.topics.enable", BOOL, "false", 0, 0, "", DYNAMIC, "",\
      "Whether a missing dead-letter topic is created.")                                                              \
    CNK_CONF_MEMBER_OPTIONS(X, STREAMS, "streams", "2147483647")                                                      \
    X(STREAMS_DELAY, CLIENTS, "group.streams.initial.rebalance.delay.ms", MS, "3000", 0, CNK_INT32_MAX, "", 0, "",    \
      "How long a new streams group waits for more members.")                                                         \
    X(STREAMS_STANDBY, CLIENTS, "group.streams.num.standby.replicas", INT, "0", 0, CNK_INT32_MAX, "", 0, "",          \
      "Standby copies of each task that has state.")                                                                  \
    X(STREAMS_STANDBY_MAX, CLIENTS, "group.streams.max.standby.replicas", INT, "2", 0, CNK_INT32_MAX, "", 0, "",      \
      "The highest streams.num.standby.replicas that a group may set.")                                               \
    X(STREAMS_WARMUP, CLIENTS, "group.streams.num.warmup.replicas", INT, "2", 0, CNK_INT32_MAX, "", NO_EFFECT, "",    \
      "Kafka's limit of warm-up tasks. None are assigned.")                                                           \
    X(STREAMS_WARMUP_MAX, CLIENTS, "group.streams.max.warmup.replicas", INT, "20", 0, CNK_INT32_MAX, "", 0, "",       \
      "The highest streams.num.warmup.replicas that a group may set.")                                                \
    X(STREAMS_OFFSETS, CLIENTS, "group.streams.task.offset.interval.ms", MS, "60000", 1, CNK_INT32_MAX, "", 0, "",    \
      "How often members report the offsets of their tasks.")                                                         \
    X(STREAMS_OFFSETS_MIN, CLIENTS, "group.streams.min.task.offset.interval.ms", MS, "15000", 1, CNK_INT32_MAX, "", 0, "",\
      "The lowest streams.task.offset.interval.ms that a group may set.")                                             \
    X(STREAMS_LAG, CLIENTS, "group.streams.acceptable.recovery.lag", INT, "10000", 0, CNK_INT64_MAX, "", 0, "",       \
      "Members are told that a task has caught up if it lags by no more records than this.")                          \
    X(STREAMS_TAGS, CLIENTS, "group.streams.rack.aware.assignment.tags", TEXT, "", 0, 1023, "tag,…", 0, "",           \
      "The client tags that tell where a member runs.")
/* clang-format on */

#endif
