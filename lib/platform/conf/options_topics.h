/* Rarer defaults of topics' options: rows of the table in options.h. meta/topic_config.c has the topics' own rows. */
#ifndef CNK_CONF_OPTIONS_TOPICS_H
#define CNK_CONF_OPTIONS_TOPICS_H

/* clang-format off */
#define CNK_CONF_TOPIC_OPTIONS(X)                                                                                     \
    X(CLEANER_RATIO, TOPICS, "log.cleaner.min.cleanable.ratio", TEXT, "0.5", 1, 63, "ratio", DYNAMIC, "",             \
      "The part of a partition, from 0 to 1, that must be uncompacted before it is compacted.")                       \
    X(CLEANER_RATE, TOPICS, "log.cleaner.io.max.bytes.per.second", TEXT, "", 1, 63, "rate", DYNAMIC, "",              \
      "The most that compaction reads in a second. Unset: no limit.")                                                 \
    X(GZIP_LEVEL, TOPICS, "compression.gzip.level", INT, "-1", -1, 9, "", DYNAMIC, "",                                \
      "The gzip level where the broker compresses, from 1 to 9; -1: the library's default.")                          \
    X(LZ4_LEVEL, TOPICS, "compression.lz4.level", INT, "9", 1, 17, "", DYNAMIC, "",                                   \
      "The LZ4 level where the broker compresses.")                                                                   \
    X(ZSTD_LEVEL, TOPICS, "compression.zstd.level", INT, "3", -131072, 22, "", DYNAMIC, "",                           \
      "The zstd level where the broker compresses.")                                                                  \
    X(DECOMPRESSED_MAX, TOPICS, "max.decompressed.message.bytes", BYTES, "2147483639", 1, 2147483639, "", DYNAMIC, "",\
      "The largest record in a compressed batch. It limits the whole batch where the broker holds that in memory: "   \
      "see chronik-kafka(7).")                                                                                        \
    X(LOCAL_RETENTION_MS, TOPICS, "log.local.retention.ms", MS, "-2", -2, CNK_INT64_MAX, "", DYNAMIC, "",             \
      "How long records stay on the disk if the object store has them. Negative: while there is space.")              \
    X(LOCAL_RETENTION_BYTES, TOPICS, "log.local.retention.bytes", BYTES, "-2", -2, CNK_INT64_MAX, "", DYNAMIC, "",    \
      "How much of a partition stays on the disk if the object store has it. Negative: as much as fits.")             \
    X(COPY_LAG_MS, TOPICS, "log.remote.copy.lag.ms", MS, "0", -1, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",         \
      "Kafka's delay of uploads, by age.")                                                                            \
    X(COPY_LAG_BYTES, TOPICS, "log.remote.copy.lag.bytes", BYTES, "-1", -1, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's delay of uploads, by size.")                                                                           \
    X(DELETE_DELAY, TOPICS, "log.segment.delete.delay.ms", MS, "60000", 0, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's delay before it deletes a segment's file.")                                                            \
    X(OFFSET_INDEX_STEP, TOPICS, "log.index.interval.bytes", BYTES, "4096", 0, CNK_INT32_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's distance between the entries of an offset index.")                                                     \
    X(OFFSET_INDEX_MAX, TOPICS, "log.index.size.max.bytes", BYTES, "10485760", 4, CNK_INT32_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's largest offset index.")                                                                                \
    X(ROLL_JITTER, TOPICS, "log.roll.jitter.ms", MS, "", 0, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",               \
      "Kafka's random part of log.roll.ms.")                                                                          \
    X(PREALLOCATE, TOPICS, "log.preallocate", BOOL, "false", 0, 0, "", NO_EFFECT | DYNAMIC, "",                       \
      "Kafka's switch for preallocated segments.")
/* clang-format on */

#endif
