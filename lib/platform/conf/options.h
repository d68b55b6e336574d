/* The option table. One row for each option:
 *
 *     X(ID, section, "name", TYPE, "default", min, max, "choices or unit", FLAGS, "other names", "what it does")
 *
 * TYPE: BOOL, INT, BYTES (suffixes KB MB GB TB, decimal, and KiB MiB GiB TiB), MS (suffixes ms s m h d, 1h30m), PORT, TEXT
 * (with the unit "path": a leading ~ is the home directory), CHOICE. min and max are inclusive; for TEXT they are lengths.
 * An INT with the unit "N|auto" also takes the word auto, as 0. A TEXT with the unit "ratio" or "rate" is a decimal number.
 * FLAGS: 0, or NO_EFFECT, HIDDEN, SECRET, DYNAMIC, LISTENER.
 * Other names: `-x` is a short flag; a name in capitals is an environment variable, taken as it stands; all else is one
 * more dotted name, with its four spellings. conf.h explains the flags. */
#ifndef CNK_CONF_OPTIONS_H
#define CNK_CONF_OPTIONS_H

#include "platform/conf/options_groups.h"
#include "platform/conf/options_schemas.h"
#include "platform/conf/options_store.h"
#include "platform/conf/options_tokens.h"
#include "platform/conf/options_topics.h"
#include "platform/conf/options_trace.h"

#define CNK_INT64_MAX INT64_C(9223372036854775807)
#define CNK_INT32_MAX INT64_C(2147483647)

/* clang-format off */
#define CNK_CONF_OPTIONS(X)                                                                                           \
    /* the node */                                                                                                    \
    X(CONFIG, NODE, "config", TEXT, "", 0, 4095, "path", 0, "-c",                                                     \
      "The configuration file: TOML, or Kafka's server.properties. Flags and environment variables override it.")     \
    X(KAFKA_ENVIRONMENT, NODE, "kafka.environment", BOOL, "false", 0, 0, "", 0, "",                                   \
      "Whether chronikd reads the variables of Kafka's container images, KAFKA_* and KAFKA_CFG_*. Chronik's image "   \
      "sets it. See chronik-compose(7).")                                                                             \
    X(DATA_DIR, NODE, "data.dir", TEXT, "./data", 1, 4000, "path", 0, "-d log.dirs log.dir",                          \
      "The data directory, which is created if it is missing. One process at a time may use it, unless it is shared.")\
    X(SHARED, NODE, "shared", CHOICE, "false", 0, 0, "false|true|attach|serve", 0, "",                                \
      "With true, any number of programs open the data directory; the first starts a server for all. attach starts "  \
      "none. serve makes this node the server. See chronik-shared(7).")                                               \
    X(SHARED_PROGRAM, NODE, "shared.program", TEXT, "", 0, 4000, "path", 0, "",                                       \
      "The chronikd that a shared open starts. Default: the one that is installed with the library, or in PATH.")     \
    X(SHARED_OPTIONS, NODE, "shared.options", CHOICE, "check", 0, 0, "check|apply", 0, "",                            \
      "What a shared open does if the server runs with other options. check fails. apply replaces the server.")       \
    X(SHARED_ON_DEMAND, NODE, "shared.on.demand", BOOL, "false", 0, 0, "", HIDDEN, "",                                \
      "Whether the server of a shared directory stops when its last client has left.")                                \
    X(LOOK, NODE, "look", BOOL, "false", 0, 0, "", HIDDEN, "",                                                        \
      "Whether a tool has opened the directory: nothing expires, and the remembered options stay as they are.")       \
    X(TEST_CONTROLS, NODE, "test.controls", CHOICE, "false", 0, 0, "false|true|auto", 0, "",                          \
      "Makes this a broker for tests, with routes that delete all records and inject faults. With auto, an option "   \
      "that excludes these routes only turns them off. See chronik-controls(7).")                                     \
    X(NODE_ID, NODE, "node.id", INT, "1", 0, CNK_INT32_MAX, "", 0, "broker.id",                                       \
      "The broker's id, as clients see it. A data directory keeps the id it was made with.")                          \
    X(LOG_LEVEL, NODE, "log.level", CHOICE, "info", 0, 0, "error|warn|info|debug|trace", 0, "-l log RUST_LOG",        \
      "The lowest severity that is logged to standard error.")                                                        \
    X(LOG_FORMAT, NODE, "log.format", CHOICE, "text", 0, 0, "text|json", 0, "",                                       \
      "The format of log lines.")                                                                                     \
    X(SHARDS, NODE, "shards", INT, "1", 1, 64, "N|auto", 0, "",                                                       \
      "Threads that serve clients, each with its own partitions and connections. auto: one for four processors, 8 "   \
      "at most. From 4 on, one more thread has the metadata and HTTP. May change from start to start, and differ "    \
      "between nodes. chronikd's default is auto.")                                                                   \
    X(SIZING, NODE, "sizing", CHOICE, "small", 0, 0, "small|machine", 0, "",                                          \
      "The number of threads that read files. machine: it follows the processors. small: four. chronikd's default "   \
      "is machine.")                                                                                                  \
    X(JOBS, NODE, "jobs", CHOICE, "threads", 0, 0, "threads|inline", 0, "",                                           \
      "The threads that do disk I/O. threads: a pool of workers. inline: the threads that serve clients, which "      \
      "block meanwhile. That suits a program that wants no further threads.")                                         \
    X(MEMORY, NODE, "memory.bytes", BYTES, "0", 0, CNK_INT64_MAX, "", 0, "",                                          \
      "The node's memory budget. It lowers the defaults of the other limits on memory. 0: the cgroup's limit, or "    \
      "half of that in a program that embeds the node; no budget without such a limit. See chronik-sizing(7).")       \
    X(CALLS_RECORDS, NODE, "calls.records.bytes", BYTES, "128MiB", 1, CNK_INT64_MAX, "", 0, "",                       \
      "In a program that embeds the node: memory for records that it has produced and that are unacknowledged. "    \
      "When it is spent, further ones wait or get EAGAIN. See libchronik(3).")                                        \
    X(CALLS_ANSWERS, NODE, "calls.answers.bytes", BYTES, "0", 0, CNK_INT64_MAX, "", 0, "",                            \
      "In a program that embeds the node: memory for its searches, requests and SQL statements, until it frees "      \
      "their responses. When it is spent, further ones get EAGAIN. 0: half of the memory. See libchronik(3).")          \
    X(STOP_TIMEOUT, NODE, "shutdown.timeout.ms", MS, "10000", 0, 600000, "", 0, "",                                   \
      "How long a graceful shutdown waits for running requests before it closes their connections. Acknowledged "     \
      "records are durable in any case. A node of a cluster may spend half of it waiting for another that catches "   \
      "up.")                                                                                                          \
    X(FEATURES_WAIT, NODE, "features.wait.ms", MS, "604800000", 0, CNK_INT64_MAX / 2, "", 0, "",                      \
      "Has no effect.")                                                                                                \
    X(EMBEDDED, NODE, "node.embedded", BOOL, "true", 0, 0, "", HIDDEN, "",                                            \
      "The directory remembers this program's retention, and a stop does overdue work. chronikd takes false.")        \
    X(DEBUG_LOSSY_DISK, NODE, "debug.lossy.disk", BOOL, "false", 0, 0, "", HIDDEN, "",                                \
      "For tests: writes stay in the process until they are fsynced, so that kill -9 loses what was not.")             \
    X(DEBUG_KEYS, NODE, "debug.cluster.keys", BOOL, "false", 0, 0, "", HIDDEN, "",                                    \
      "For tests: security.inter.broker.protocol=auto uses TLS on loopback, too.")                                    \
    X(DEBUG_FOLLOWER, NODE, "debug.follower", INT, "-1", -1, CNK_INT32_MAX, "", HIDDEN, "",                           \
      "For tests: new partitions get their leader on another node than this one. Give it to all nodes.")              \
    /* addresses */                                                                                                   \
    X(BIND_ADDR, NET, "bind.addr", TEXT, "", 0, 63, "address", 0, "bind",                                             \
      "The address to listen on. Unset: loopback, or all addresses if the node requires authentication, or has a "    \
      "listener, an advertised address or a peer beyond loopback. The image listens on all addresses.")               \
    X(BIND_DEFAULT, NET, "bind.default", CHOICE, "auto", 0, 0, "auto|all", HIDDEN, "",                                \
      "all: without bind.addr, listen on all addresses. The image sets it, as does a server.properties that says so.")\
    X(ADVERTISED_ADDR, NET, "advertised.addr", TEXT, "", 0, 255, "host[:port]", 0, "advertise",                       \
      "The address that clients are told to connect to. Unset: the address that the client has connected to.")        \
    X(KAFKA_ENABLE, NET, "kafka.enable", BOOL, "true", 0, 0, "", 0, "",                                               \
      "Whether to listen for Kafka clients at all.")                                                                  \
    X(KAFKA_PORT, NET, "kafka.port", PORT, "9092", 0, 65535, "", 0, "-p",                                             \
      "The port for Kafka clients; 0: the kernel picks one.")                                                         \
    X(KAFKA_PROTOCOL, NET, "kafka.protocol", CHOICE, "auto", 0, 0, "auto|PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL", 0, "",\
      "The security protocol of kafka.port. auto: SASL if sasl.users names users, and TLS if ssl.keystore.location "  \
      "names a certificate.")                                                                                         \
    X(LISTENERS, NET, "listeners", TEXT, "", 0, 4000, "NAME://host:port,…", 0, "",                                    \
      "Several ports for Kafka clients, instead of kafka.port. A name is one of the protocols of kafka.protocol, or has "\
      "one in listener.security.protocol.map. Without a host: bind.addr, or else all addresses.")                     \
    X(ADVERTISED_LISTENERS, NET, "advertised.listeners", TEXT, "", 0, 4000, "NAME://host:port,…", 0, "",              \
      "The address that each listener tells its clients to connect to. Unset: the host of advertised.addr, or else "  \
      "the listener's own. A listener on all addresses names the one that the client has connected to.")              \
    X(PROTOCOL_MAP, NET, "listener.security.protocol.map", TEXT, "", 0, 4000, "NAME:protocol,…", 0, "",               \
      "The security protocol of each listener that is not named after one.")                                          \
    X(INNER_LISTENER, NET, "inter.broker.listener.name", TEXT, "", 0, 255, "", 0, "",                                 \
      "The listener that Kafka's brokers use among themselves. It serves clients here, and comes last among listeners.")\
    X(LISTENER_NAME, NET, "kafka.listener.name", TEXT, "", 0, 255, "", HIDDEN, "",                                    \
      "The name that server.properties gives to the listener of kafka.port.")                                         \
    X(HTTP_PORT, NET, "http.port", PORT, "6092", 0, 65535, "", 0, "unified.api.port",                                 \
      "The port for the console, the HTTP API, health checks and metrics; 0: the kernel picks one. If the default "   \
      "port is in use, the broker starts without HTTP.")                                                              \
    X(ADVERTISED_HTTP, NET, "advertised.http", TEXT, "", 0, 255, "url", LISTENER, "",                                 \
      "The address at which chronik-ctl finds this node's HTTP port: http://host:port or https://host:port. Unset: "  \
      "the listener's advertised host and http.port.")                                                                \
    X(HTTP_ENABLE, NET, "http.enable", BOOL, "true", 0, 0, "", 0, "", "Whether to listen for HTTP at all.")           \
    X(HTTP_OPEN, NET, "http.open", BOOL, "false", 0, 0, "", 0, "",                                                    \
      "Whether other machines may read and search records over HTTP unauthenticated, as this machine may. It "        \
      "applies only while there is no admin.api.key, user or authorizer.")                                            \
    X(HTTP_OPEN_WRITE, NET, "http.open.write", BOOL, "false", 0, 0, "", 0, "",                                        \
      "Whether other machines may produce records over HTTP unauthenticated, as this machine may. It applies only "   \
      "while there is no admin.api.key, user or authorizer.")                                                         \
    X(HTTP_IDEMPOTENCY_STRICT, NET, "http.idempotency.strict", BOOL, "true",  0, 0, "", 0, "",                        \
      "Whether another body under a known Idempotency-Key gets 422. Otherwise it gets 200 with a warning. Neither "   \
      "stores it.")                                                                                                   \
    X(HTTP_CORS_ORIGINS, NET, "http.cors.origins", TEXT, "", 0, 4000, "origin,…", 0, "",                              \
      "The web pages that may use /_topics and /_queues, as exact origins such as https://shop.example.")             \
    X(HTTP_CONNECTIONS, NET, "http.max.connections", INT, "16384", 1, CNK_INT32_MAX, "", 0, "",                       \
      "HTTP connections at one time, and at most two thirds of those that the limit of open files allows. At the "    \
      "limit, the longest idle one is closed, or a new client gets 503. Probes are still answered.")                  \
    X(HTTP_MEMORY, NET, "http.memory.bytes", BYTES, "128MiB", 1 << 20, CNK_INT64_MAX, "", 0, "",                      \
      "Memory for the bodies of HTTP requests and for unsent responses. When it is spent, large bodies wait, and "      \
      "transfers below 64 KiB/s are ended.")                                                                          \
    X(HTTP_KEEP_ALIVE, NET, "http.keep.alive", BOOL, "true", 0, 0, "", 0, "",                                         \
      "Whether an HTTP connection serves more than one request. Set it to false for a client that reads each "        \
      "response until the connection ends.")                                                                            \
    X(CONSOLE_READ_ONLY, NET, "console.read.only", BOOL, "false", 0, 0, "", 0, "",                                    \
      "Whether the console is read-only: it offers no actions, and changes from browsers are refused.")               \
    X(CONSOLE_HISTORY, NET, "console.history.interval.ms", MS, "30000", 0, 3600000, "", 0, "",                        \
      "The time between two points in the console's charts of rate and lag. They have 120 points. 0: no charts.")     \
    X(REST_PROXY_PORT, NET, "rest.proxy.port", PORT, "", 0, 65535, "", 0, "",                                         \
      "A port for clients of Confluent's REST Proxy, such as 8082. Unset: they are served only below /_rest at http.port.")\
    X(SQL_PORT, NET, "sql.port", PORT, "", 0, 65535, "", 0, "",                                                       \
      "A port for PostgreSQL's clients, such as 5432. Unset: none. See chronik-postgres(7).")                         \
    X(SQL_CONNECTIONS, NET, "sql.max.connections", INT, "100", 1, 10000, "", 0, "",                                   \
      "Sessions at sql.port. Further ones are refused.")                                                            \
    X(METRICS_PORT, NET, "metrics.port", PORT, "", 0, 65535, "", 0, "",                                               \
      "One more port for /metrics. Unset: none.")                                                                     \
    X(METRICS_OPEN, NET, "metrics.open", BOOL, "false", 0, 0, "", 0, "",                                              \
      "Whether /metrics stays open without authentication on a node with users, an authorizer or mTLS.")              \
    X(METRICS_TOPICS, NET, "metrics.topics.max", INT, "100", 0, 10000, "", 0, "",                                     \
      "The number of topics with their own series in /metrics. The metrics of all others are added up.")              \
    X(WAL_PORT, NET, "wal.port", PORT, "9291", 0, 65535, "", 0, "",                                           \
      "The port for replication between the nodes of a cluster.")                                                     \
    X(RAFT_PORT, NET, "raft.port", PORT, "5001", 0, 65535, "", 0, "",                                         \
      "The port for elections between the nodes of a cluster.")                                                       \
    X(MAX_CONNECTIONS, NET, "max.connections", INT, "2147483647", 1, CNK_INT32_MAX, "", DYNAMIC, "",                  \
      "Connections at one time; more are closed at once. The limit of open files counts too.")                        \
    X(PER_IP, NET, "max.connections.per.ip", INT, "2147483647", 0, CNK_INT32_MAX, "", DYNAMIC, "",                    \
      "Connections of Kafka clients from one address; more are closed at once.")                                      \
    X(PER_IP_OVERRIDES, NET, "max.connections.per.ip.overrides", TEXT, "", 0, 4000, "address:count,…", DYNAMIC, "",   \
      "Other limits for single addresses, like 10.0.0.7:500. Host names are not looked up.")                          \
    X(PER_PRINCIPAL, NET, "max.connections.per.principal", INT, "2147483647", 1, CNK_INT32_MAX, "", 0, "",            \
      "Connections of one authenticated user; more are closed.")                                     \
    X(PARTITIONS_PER_PRINCIPAL, NET, "max.partitions.per.principal", INT, "2147483647", 1, CNK_INT32_MAX, "", 0, "",  \
      "Partitions that one authenticated user may create; super users have no limit.")                \
    X(CREATION_RATE, NET, "max.connection.creation.rate", INT, "2147483647", 0, CNK_INT32_MAX, "", DYNAMIC, "",       \
      "New connections of Kafka clients in a second, at least one; more wait for the next second.")                   \
    X(IDLE_MS, NET, "connections.max.idle.ms", MS, "600000", 0, CNK_INT64_MAX, "", 0, "",                             \
      "A connection without a request for this long is closed; 0: never.")                                            \
    X(REQUEST_MAX, NET, "socket.request.max.bytes", BYTES, "104857600", 1024, CNK_INT32_MAX, "", 0, "",               \
      "The largest request. A larger one closes the connection.")                                                     \
    X(SEND_BUFFER, NET, "socket.send.buffer.bytes", BYTES, "102400", -1, CNK_INT32_MAX, "", NO_EFFECT, "",            \
      "Kafka's size of a socket's send buffer. The kernel's own sizing is used.")                                     \
    X(RECEIVE_BUFFER, NET, "socket.receive.buffer.bytes", BYTES, "102400", -1, CNK_INT32_MAX, "", NO_EFFECT, "",      \
      "Kafka's size of a socket's receive buffer. The kernel's own sizing is used.")                                  \
    X(RECEIVE_MEMORY, NET, "queued.max.request.bytes", BYTES, "268435456", -1, CNK_INT64_MAX, "", 0, "",              \
      "Memory for requests that are being received or served, for each shard; past it sockets are not read. -1: "     \
      "256 MiB. A value below socket.request.max.bytes is raised to that.")                                           \
    X(NETWORK_THREADS, NET, "num.network.threads", INT, "3", 1, 10000, "", NO_EFFECT | DYNAMIC, "",                   \
      "Kafka's number of network threads. See shards.")                                                               \
    X(IO_THREADS, NET, "num.io.threads", INT, "8", 1, 10000, "", NO_EFFECT | DYNAMIC, "",                             \
      "Kafka's number of request threads. See shards.")                                                               \
    X(TELEMETRY_MAX, NET, "telemetry.max.bytes",                                                                      \
      BYTES, "1048576", 1, CNK_INT32_MAX, "", 0, "",                                                                  \
      "The largest push of a client's metrics, also after decompression. A value above 4 MiB counts as 4 MiB.")       \
    CNK_CONF_SCHEMA_OPTIONS(X)                                                                                        \
    CNK_CONF_TRACE_OPTIONS(X)                                                                                         \
    /* the write-ahead log */                                                                                         \
    X(WAL_PROFILE, STORAGE, "wal.profile", CHOICE, "adaptive", 0, 0, "adaptive|low|medium|high|ultra", 0, "",         \
      "The delay of a group commit (fsync). adaptive: none for a lone writer; many independent producers wait up " \
 "to 1.5 ms to share an fsync. low, medium, high, "  \
      "ultra: 2, 10, 50 or 100 ms after the first write, for fewer and larger fsyncs. Nothing is acknowledged before " \
      "its fsync.")                                                                                                    \
    X(WAL_ROTATION_SIZE, STORAGE, "wal.rotation.size", BYTES, "250MB", 100000, 1000000000, "", 0, "",                 \
      "Files of the write-ahead log grow up to this size. On a disk below 8 GB the default is a 32nd of the disk, "   \
      "8 MB at least, and the default of wal.budget.bytes shrinks with it.")                                          \
    X(WAL_ROTATION_MS, STORAGE, "wal.rotation.ms", MS, "30m", 1000, CNK_INT32_MAX, "", 0, "",                         \
      "A file of the write-ahead log is sealed at this age, or earlier for a topic that is due for compaction.")       \
    X(WAL_BUDGET, STORAGE, "wal.budget.bytes", BYTES, "1GiB", 400000, CNK_INT64_MAX, "", 0, "",                       \
      "Disk space of the write-ahead log. Beyond it, produce requests wait. It must hold four files. The default "    \
      "grows to that, and is four times as large in a cluster.")                                                      \
    X(WAL_CACHE, STORAGE, "wal.cache.bytes", BYTES, "64MiB", 1048576, CNK_INT64_MAX, "", 0, "",                       \
      "Memory for the newest data, for each shard: consumers at the tail are served from it.")                        \
    X(WAL_UNSYNCED, STORAGE, "wal.unsynced.bytes", BYTES, "64MiB", 1048576, CNK_INT64_MAX, "", 0, "",                 \
      "Memory for data that is not fsynced yet, for each shard. Beyond it, produce requests wait.")                    \
    X(FLUSH_MESSAGES, STORAGE, "log.flush.interval.messages", INT, "9223372036854775807", 1, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's number of messages between fsyncs. Every acknowledged message is fsynced.")                              \
    X(FLUSH_MS, STORAGE, "log.flush.interval.ms", MS, "9223372036854775807", 0, CNK_INT64_MAX, "", NO_EFFECT | DYNAMIC, "",\
      "Kafka's time between fsyncs. Every acknowledged message is fsynced.")                                            \
    CNK_CONF_STORE_OPTIONS(X)                                                                                         \
    /* topics */                                                                                                      \
    X(AUTO_CREATE, TOPICS, "auto.create.topics.enable", BOOL, "true", 0, 0, "", 0, "",                                \
      "Whether a topic is created when a client names an unknown one.")                                               \
    X(CREATE_TOPICS, TOPICS, "create.topics", TEXT, "", 0, 65535, "name:partitions:replicas[:policy],…", 0, "",       \
      "Topics that the node makes at each start, unless they exist. The policy is their cleanup.policy. An entry "    \
      "may continue with --config=name=value. If any part is not understood, the topic is not created.")              \
    X(DELETE_TOPIC, TOPICS, "delete.topic.enable", BOOL, "true", 0, 0, "", 0, "", "Whether topics may be deleted.")   \
    X(NUM_PARTITIONS, TOPICS, "num.partitions", INT, "1", 1, 10000, "", 0, "",                                        \
      "The default number of partitions of a new topic.")                                                             \
    X(REPLICATION_FACTOR, TOPICS, "default.replication.factor", INT, "1", 1, 32767, "", 0, "replication.factor",      \
      "The default number of replicas of a new topic. Unset in a cluster: 3.")                                        \
    X(MIN_INSYNC, TOPICS, "min.insync.replicas", INT, "1", 1, 32767, "", DYNAMIC, "",                                 \
      "With acks=all, how many replicas must have a message at least. If the node starts with more than a new topic " \
      "gets, a topic with fewer replicas needs only all of its own.")                                                 \
    X(MESSAGE_MAX, TOPICS, "message.max.bytes", BYTES, "1048588", 0, CNK_INT32_MAX, "", DYNAMIC, "",                  \
      "The largest record batch. A topic's max.message.bytes overrides it.")                                          \
    X(TIMESTAMP_TYPE, TOPICS, "log.message.timestamp.type", CHOICE, "CreateTime", 0, 0, "CreateTime|LogAppendTime", DYNAMIC, "",\
      "Whose clock stamps messages: the producer's or the broker's.")                                                 \
    X(TIMESTAMP_BEFORE, TOPICS, "log.message.timestamp.before.max.ms", MS, "9223372036854775807", 0, CNK_INT64_MAX, "", DYNAMIC, "",\
      "How far in the past a message's timestamp may be.")                                                            \
    X(TIMESTAMP_AFTER, TOPICS, "log.message.timestamp.after.max.ms", MS, "3600000", 0, CNK_INT64_MAX, "", DYNAMIC, "",\
      "How far in the future a message's timestamp may be.")                                                          \
    X(COMPRESSION_TYPE, TOPICS, "compression.type", CHOICE, "producer", 0, 0, "producer|uncompressed|gzip|snappy|lz4|zstd", DYNAMIC, "",\
      "The compression of stored batches; producer: as they come.")                                                   \
    X(CLEANUP_POLICY, TOPICS, "log.cleanup.policy", CHOICE, "delete", 0, 0, "delete|compact|compact,delete|delete,compact|", DYNAMIC, "",\
      "Whether old messages are deleted, compacted, or both. Empty: they stay.")                                      \
    X(UNDO_MS, TOPICS, "undo.ms", MS, "0", 0, CNK_INT64_MAX / 2, "", DYNAMIC, "",                                     \
      "How long a deleted topic can be restored; 0: deletions are final. Unset: a day, if chronikd 0.1.3 or later "   \
      "has created the data directory or cluster. A topic's undo.ms overrides it.")                                   \
    X(UNDO_FOUNDING, TOPICS, "undo.founding.ms", MS, "0", 0, CNK_INT64_MAX / 2, "", HIDDEN, "",                       \
      "The default of undo.ms in a data directory or cluster that this node founds. chronikd takes a day.")           \
    X(RETENTION_HOURS, TOPICS, "log.retention.hours", INT, "168", -1, CNK_INT32_MAX, "hours", 0, "",                  \
      "How long messages are kept; -1: for ever.")                                                                    \
    X(RETENTION_MINUTES, TOPICS, "log.retention.minutes", INT, "", -1, CNK_INT32_MAX, "minutes", 0, "",               \
      "How long messages are kept. It overrides log.retention.hours.")                                                \
    X(RETENTION_MS, TOPICS, "log.retention.ms", MS, "", -1, CNK_INT64_MAX, "", DYNAMIC, "",                           \
      "How long messages are kept. It overrides log.retention.minutes.")                                              \
    X(RETENTION_BYTES, TOPICS, "log.retention.bytes", BYTES, "-1", -1, CNK_INT64_MAX, "", DYNAMIC, "",                \
      "How much of a partition is kept; -1: all.")                                                                    \
    X(RETENTION_CHECK, TOPICS, "log.retention.check.interval.ms", MS, "300000", 1, CNK_INT64_MAX / 1000000, "", 0, "",\
      "How often the broker checks for expired messages.")                                                            \
    X(EXPIRY_GRACE, TOPICS, "expiry.grace.ms", MS, "86400000", 0, CNK_INT64_MAX / 4, "", 0, "",                       \
      "How long deletions wait after a start with stricter options, a restore, a promotion, an upgrade or a jump of " \
      "the clock.")                                                                                                   \
    X(CLEANER_ENABLE, TOPICS, "log.cleaner.enable", BOOL, "true", 0, 0, "", 0, "",                                    \
      "Whether topics with cleanup.policy=compact are compacted.")                                                    \
    X(CLEANER_BACKOFF, TOPICS, "log.cleaner.backoff.ms", MS, "15000", 0, CNK_INT64_MAX / 1000000, "", DYNAMIC, "",    \
      "How often the broker checks for partitions to compact.")                                                       \
    X(CLEANER_MEMORY, TOPICS, "log.cleaner.dedupe.buffer.size", BYTES, "134217728", 0, CNK_INT64_MAX, "", DYNAMIC, "",\
      "Memory for keys during a compaction, 24 bytes for each. Unset: at most a sixteenth of the machine's memory.")  \
    X(CLEANER_TOMBSTONES, TOPICS, "log.cleaner.delete.retention.ms", MS, "86400000", 0, CNK_INT64_MAX, "", DYNAMIC, "",\
      "How long a tombstone stays in a compacted topic.")                                                             \
    X(CLEANER_MIN_LAG, TOPICS, "log.cleaner.min.compaction.lag.ms", MS, "0", 0, CNK_INT64_MAX, "", DYNAMIC, "",       \
      "The shortest time that a message stays uncompacted.")                                                          \
    X(CLEANER_MAX_LAG, TOPICS, "log.cleaner.max.compaction.lag.ms", MS, "9223372036854775807", 1, CNK_INT64_MAX, "", DYNAMIC, "",\
      "The longest time that a message may stay uncompacted.")                                                        \
    X(CLEANER_HOURS, TOPICS, "log.cleaner.hours", TEXT, "", 0, 5, "from-to", DYNAMIC, "",                             \
      "The hours of the day, UTC, in which compaction may begin: 22-6. Empty: all.")                                  \
    X(SEGMENT_BYTES, TOPICS, "log.segment.bytes", BYTES, "1073741824", 14, CNK_INT32_MAX, "", DYNAMIC, "",            \
      "A partition's new records can be compacted once they have this size.")                                         \
    X(ROLL_MS, TOPICS, "log.roll.ms", MS, "", 1, CNK_INT64_MAX, "", DYNAMIC, "", "Records of this age can be compacted.")\
    X(ROLL_HOURS, TOPICS, "log.roll.hours", INT, "168", 1, CNK_INT32_MAX, "hours", 0, "",                             \
      "Records of this age can be compacted, unless log.roll.ms is set.")                                             \
    CNK_CONF_TOPIC_OPTIONS(X)                                                                                         \
    X(UNCLEAN_ELECTION, TOPICS, "unclean.leader.election.enable", BOOL, "false", 0, 0, "", NO_EFFECT | DYNAMIC, "",   \
      "Kafka's switch for leaders that lack acknowledged messages. The command chronikd cluster recover replaces "    \
      "it.")                                                                                                          \
    X(DEFAULT_SEARCHABLE, TOPICS, "default.searchable", BOOL, "false", 0, 0, "", DYNAMIC, "",                         \
      "Whether topics get a search index. A topic's option searchable overrides it.")                                 \
    X(DEFAULT_SEARCH_ORDER, TOPICS, "default.search.order", CHOICE, "newest", 0, 0, "newest|score", DYNAMIC, "",      \
      "The order of hits below /_documents. A topic's search.order overrides it. See chronik-search(7).")             \
    X(INDEX_BYTES, TOPICS, "search.index.bytes", BYTES, "0", 0, CNK_INT64_MAX, "", 0, "",                             \
      "Disk space for search indexes. Beyond it, the oldest are dropped. 0: a quarter of the disk, less if the log "  \
      "needs space.")                                                                                                  \
    X(SQL_ENABLE, TOPICS, "sql.enable", BOOL, "true", 0, 0, "", 0, "",                                                \
      "Whether this node runs SQL. See chronik-sql(7).")                                                              \
    X(SQL_DIALECT, TOPICS, "sql.dialect", CHOICE, "postgres", 0, 0, "released|postgres", 0, "",                       \
      "Only postgres is accepted.")                                                                                  \
    X(SQL_STRICT, TOPICS, "sql.strict", BOOL, "true", 0, 0, "", 0, "",                                                \
      "Only true is accepted.")                                                                                       \
    X(SQL_MEMORY, TOPICS, "sql.memory.bytes", BYTES, "128MiB", 16 << 20, CNK_INT64_MAX, "", 0, "",                    \
      "Memory of one SQL statement. All statements together get an eighth of the memory, or this much if that is more.")\
    X(SQL_SCRATCH, TOPICS, "sql.scratch.bytes", BYTES, "4GiB", 0, CNK_INT64_MAX, "", 0, "",                           \
      "Disk space of all SQL statements, for large sorts and groups, and for rows that wait. 0: none.")               \
    /* clients */                                                                                                     \
    X(FETCH_MAX, CLIENTS, "fetch.max.bytes", BYTES, "57671680", 1024, CNK_INT32_MAX, "", 0, "",                       \
      "The most that one fetch returns, unless its first batch is larger. A value above 55 MiB counts as 55 MiB.")    \
    X(FETCH_SESSIONS, CLIENTS, "max.incremental.fetch.session.cache.slots", INT, "1000", 0, CNK_INT32_MAX, "", 0, "", \
      "Incremental fetch sessions at one time. A client that gets none names all its partitions in each fetch.")      \
    X(PRODUCER_EXPIRATION, CLIENTS, "producer.id.expiration.ms", MS, "86400000", 1, CNK_INT32_MAX, "", DYNAMIC, "",   \
      "How long an idle idempotent producer is remembered, by the timestamp of its last message. A retry that comes " \
      "later is a new message.")                                                                                      \
    X(PRODUCER_CHECK, CLIENTS, "producer.id.expiration.check.interval.ms", MS, "600000", 1, CNK_INT32_MAX, "", 0, "", \
      "How often the broker checks for idle idempotent producers.")                                                   \
    X(TRUST_COMPRESSED, CLIENTS, "produce.trust.compressed", BOOL, "false", 0, 0, "", 0, "",                          \
      "Whether compressed batches are stored without a check of their records, unless the topic needs one. That "     \
      "saves CPU, but one unreadable batch can stop all consumers of its partition.")                                 \
    X(PRODUCE_PROFILE, CLIENTS, "produce.profile", CHOICE, "low-latency", 0, 0, "low-latency|balanced|high-throughput|extreme", NO_EFFECT, "",\
      "Kept for old configurations: every request is answered as soon as it is durable. See wal.profile.")            \
    X(OFFSETS_PARTITIONS, CLIENTS, "offsets.topic.num.partitions", INT, "50", 1, 10000, "", 0, "",                    \
      "Partitions of the topic with consumer groups' offsets, when it is made.")                                      \
    X(OFFSETS_REPLICATION, CLIENTS, "offsets.topic.replication.factor", INT, "3", 1, 32767, "", NO_EFFECT, "",        \
      "Replicas of the topic with consumer groups' offsets.")                                                         \
    X(OFFSETS_RETENTION, CLIENTS, "offsets.retention.minutes", INT, "10080", -1, CNK_INT32_MAX, "minutes", 0, "",     \
      "How long the offsets of an idle group are kept; -1: for ever. That is the default in a directory that a "      \
      "program other than chronikd creates.")                                                                         \
    X(OFFSETS_CHECK, CLIENTS, "offsets.retention.check.interval.ms", MS, "600000", 1, CNK_INT64_MAX / 1000000, "", 0, "",\
      "How often the broker checks for expired offsets.")                                                             \
    X(OFFSETS_METADATA, CLIENTS, "offset.metadata.max.bytes", BYTES, "4096", 0, 32767, "", 0, "",                     \
      "The largest text that a client may store beside an offset.")                                                   \
    X(OFFSETS_SEGMENT, CLIENTS, "offsets.topic.segment.bytes", BYTES, "104857600", 14, CNK_INT32_MAX, "", 0, "",      \
      "The segment.bytes of the topic with consumer groups' offsets.")                                                \
    X(GROUP_MIN_SESSION, CLIENTS, "group.min.session.timeout.ms", MS, "6000", 0, CNK_INT32_MAX, "", 0, "",            \
      "The shortest session timeout of a group's member.")                                                            \
    X(GROUP_MAX_SESSION, CLIENTS, "group.max.session.timeout.ms", MS, "1800000", 0, CNK_INT32_MAX, "", 0, "",         \
      "The longest session timeout of a group's member.")                                                             \
    X(GROUP_DELAY, CLIENTS, "group.initial.rebalance.delay.ms", MS, "3000", 0, CNK_INT32_MAX, "", 0, "",              \
      "How long a new group waits for more members.")                                                                 \
    X(GROUP_MAX_SIZE, CLIENTS, "group.max.size", INT, "2147483647", 1, CNK_INT32_MAX, "", 0, "",                      \
      "The most members of a group.")                                                                                 \
    CNK_CONF_GROUP_OPTIONS(X)                                                                                         \
    X(TXN_TIMEOUT, CLIENTS, "transaction.max.timeout.ms", MS, "900000", 1, CNK_INT32_MAX, "", 0, "",                  \
      "The highest transaction.timeout.ms that a producer may set.")                                                  \
    X(TXN_EXPIRATION, CLIENTS, "transactional.id.expiration.ms", MS, "604800000", 1, CNK_INT32_MAX, "", 0, "",        \
      "A transactional id that has not been used for so long is forgotten.")                                          \
    X(TXN_CHECK, CLIENTS, "transaction.remove.expired.transaction.cleanup.interval.ms", MS, "3600000", 1,             \
      CNK_INT32_MAX, "", 0, "", "How often the broker checks for unused transactional ids.")                          \
    X(TXN_PARTITIONS, CLIENTS, "transaction.state.log.num.partitions", INT, "50", 1, 10000, "", 0, "",                \
      "Partitions of the topic with the state of transactions.")                                                      \
    X(TXN_SEGMENT, CLIENTS, "transaction.state.log.segment.bytes", BYTES, "104857600", 14, CNK_INT32_MAX, "", 0, "",  \
      "The segment.bytes of the topic with the state of transactions.")                                               \
    X(TXN_REPLICATION, CLIENTS, "transaction.state.log.replication.factor", INT, "3", 1, 32767, "", NO_EFFECT, "",    \
      "Replicas of the topic with the state of transactions.")                                                        \
    X(TXN_MIN_ISR, CLIENTS, "transaction.state.log.min.isr", INT, "2", 1, 32767, "", NO_EFFECT, "",                   \
      "In-sync replicas of the topic with the state of transactions.")                                                \
    /* security */                                                                                                    \
    X(ADMIN_API_KEY, SECURITY, "admin.api.key", TEXT, "", 0, 1023, "", SECRET, "",                                    \
      "The API key that gives HTTP requests and the console all permissions. Unset: the first start writes one to "   \
      "admin.key in data.dir.")                                                                                       \
    X(HTTP_PLAINTEXT_AUTH, SECURITY, "http.plaintext.auth", BOOL, "false", 0, 0, "", 0, "",                           \
      "Whether a node with TLS accepts the admin key, passwords and tokens from other machines over plain HTTP. It "  \
      "is for a proxy that terminates TLS.")                                                                          \
    X(SASL_USERS, SECURITY, "sasl.users", TEXT, "", 0, 65535, "user:password,…", SECRET, "",                          \
      "The users and their passwords. With kafka.protocol=auto, clients must then authenticate.")                           \
    X(SASL_MECHANISMS, SECURITY, "sasl.enabled.mechanisms", TEXT, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", 0, 1023,       \
      "mechanism,…", LISTENER, "",                                                                                    \
      "The mechanisms by which clients may authenticate. Without PLAIN, the HTTP port accepts no password.")                \
    X(JAAS, SECURITY, "plain.sasl.jaas.config", TEXT, "", 0, 65535, "", SECRET | LISTENER, "",                        \
      "Kafka's JAAS line for PLAIN, usually behind listener.name.NAME. If it names users, PLAIN admits only those.")  \
    X(SASL_NO_DEFAULTS, SECURITY, "sasl.no.defaults", BOOL, "true", 0, 0, "", NO_EFFECT, "",                          \
      "No users exist by default, whatever this says.")                                                               \
    X(SASL_FAILED_DELAY, SECURITY, "connection.failed.authentication.delay.ms", MS, "100", 0, 10000, "", 0, "",       \
      "How long a client waits for the response to a failed authentication.")                                           \
    X(REAUTH_MS, SECURITY, "connections.max.reauth.ms", MS, "0", 0, CNK_INT64_MAX, "", LISTENER, "",                  \
      "How long a session is valid. Clients reauthenticate on the same connection before then, or are disconnected. "     \
      "0: as long as the connection.")                                                                                \
    X(AUTHORIZER, SECURITY, "authorizer.class.name", TEXT, "", 0, 255, "", 0, "",                                     \
      "Set it to org.apache.kafka.metadata.authorizer.StandardAuthorizer to enforce ACLs. Unset: users who are " \
      "added at run time do what applications need, and all others have all permissions.")                            \
    X(SUPER_USERS, SECURITY, "super.users", TEXT, "", 0, 65535, "User:name;…", 0, "",                                 \
      "The users who have all permissions, with or without an authorizer, and can grant them to others.")             \
    X(MULTI_TENANT, SECURITY, "multi.tenant", BOOL, "false", 0, 0, "", 0, "",                                         \
      "For users who do not trust each other: each gets only a share of the node's pools, and views, dead letters "   \
      "and schemas need the permissions of the user whom they serve. It needs an authorizer.")                        \
    X(ALLOW_IF_NO_ACL, SECURITY, "allow.everyone.if.no.acl.found", BOOL, "false", 0, 0, "", 0, "",                    \
      "Whether a resource without ACLs is open to all users.")                                                        \
    X(AUDIT_LOG, SECURITY, "audit.log", TEXT, "", 0, 4000, "path", 0, "",                                             \
      "The file that records denied operations, changes and authentications. The value log means the node's own log.")         \
    X(SSL_KEYSTORE, SECURITY, "ssl.keystore.location", TEXT, "", 0, 4000, "path", LISTENER, "tls.cert",               \
      "The file with the certificate for TLS, its intermediate CAs, and the key: PEM, JKS or PKCS #12.")      \
    X(SSL_KEYSTORE_TYPE, SECURITY, "ssl.keystore.type", TEXT, "PEM", 0, 255, "", LISTENER, "",                        \
      "PEM, JKS or PKCS12. The file's contents decide, whatever this says.")                                          \
    X(SSL_KEYSTORE_PASSWORD, SECURITY, "ssl.keystore.password", TEXT, "", 0, 1023, "", SECRET | LISTENER, "",         \
      "The password of a keystore in JKS or PKCS #12.")                                                               \
    X(SSL_KEYSTORE_KEY, SECURITY, "ssl.keystore.key", TEXT, "", 0, 65535, "PEM", SECRET | LISTENER, "",               \
      "The private key itself, instead of ssl.keystore.location.")                                                    \
    X(SSL_KEYSTORE_CHAIN, SECURITY, "ssl.keystore.certificate.chain", TEXT, "", 0, 65535, "PEM", SECRET | LISTENER, "",\
      "The certificate of ssl.keystore.key, followed by its intermediate CAs.")                               \
    X(TLS_KEY, SECURITY, "tls.key", TEXT, "", 0, 4000, "path", LISTENER, "",                                          \
      "The PEM file with the private key, if the keystore lacks it.")                                                 \
    X(SSL_KEY_PASSWORD, SECURITY, "ssl.key.password", TEXT, "", 0, 1023, "", SECRET | LISTENER, "",                   \
      "The password of an encrypted private key.")                                                                    \
    X(SSL_TRUSTSTORE, SECURITY, "ssl.truststore.location", TEXT, "", 0, 4000, "path", LISTENER, "tls.ca.cert",        \
      "The file with the certificate authorities (CAs) whose client certificates are accepted: PEM, JKS or PKCS "     \
      "#12.")                                                                                                         \
    X(SSL_TRUSTSTORE_PASSWORD, SECURITY, "ssl.truststore.password", TEXT, "", 0, 1023, "", SECRET | LISTENER, "",     \
      "The password of a truststore in JKS or PKCS #12.")                                                             \
    X(SSL_TRUSTSTORE_STRICT, SECURITY, "ssl.truststore.strict", BOOL, "true", 0, 0, "", 0, "",                        \
      "Whether the chain of a key in a truststore is left untrusted, as in Java. With false, every certificate of a " \
      "PEM or PKCS #12 truststore is a trust anchor.")                                                                \
    X(SSL_AUTHORITIES, SECURITY, "ssl.truststore.certificates", TEXT, "", 0, 1048575, "PEM", SECRET | LISTENER, "",   \
      "The CA certificates as text, instead of ssl.truststore.location.")                                             \
    X(SSL_CLIENT_AUTH, SECURITY, "ssl.client.auth", CHOICE, "none", 0, 0, "none|requested|required", LISTENER, "",    \
      "Whether SSL listeners ask for a client certificate (mutual TLS). For SASL_SSL see chronik-security(7).")       \
    X(SSL_PROTOCOLS, SECURITY, "ssl.enabled.protocols", TEXT, "TLSv1.2,TLSv1.3", 0, 1023, "version,…", LISTENER, "",  \
      "The versions of TLS, for clients, HTTP and other nodes. Older ones than these two are never spoken.")          \
    X(PRINCIPAL_RULES, SECURITY, "ssl.principal.mapping.rules", TEXT, "DEFAULT", 0, 65535, "rule,…", LISTENER, "",    \
      "The rules that map a certificate to a user, for mTLS without SASL. DEFAULT: the whole distinguished "    \
      "name. RULE:^CN=(.*?),.*$/$1/L: the captured group, in lower case.")                                            \
    X(TLS_PROVIDER, SECURITY, "tls.provider", CHOICE, "auto", 0, 0, "auto|openssl|mbedtls", 0, "",                    \
      "The TLS library. auto: the faster OpenSSL 3 if the system has it, or else mbedtls.")                           \
    X(TLS_RELOAD, SECURITY, "tls.reload.ms", MS, "10s", 0, CNK_INT32_MAX, "", 0, "",                                  \
      "How often the node checks for renewed certificates and keys. 0: only at its start.")                           \
    X(TLS_REQUIRE, SECURITY, "tls.require.client.cert", BOOL, "false", 0, 0, "", 0, "",                               \
      "The same as ssl.client.auth=required.")                                                                        \
    CNK_CONF_TOKEN_OPTIONS(X)                                                                                         \
    /* clusters */                                                                                                    \
    X(CLUSTER_ENABLED, CLUSTER, "cluster.enabled", BOOL, "false", 0, 0, "", 0, "enabled",                             \
      "Whether this node belongs to a cluster. Unset: it does if cluster.peers is set.")                              \
    X(CLUSTER_PEERS, CLUSTER, "cluster.peers", TEXT, "", 0, 65535, "host:kafka:wal:raft,…", 0, "peers",               \
      "All nodes of the cluster, this one included. Give each node the same list. The default ports are "             \
      "9092:9291:5001.")                                                                                              \
    X(CLUSTER_PATTERN, CLUSTER, "cluster.peers.pattern", TEXT, "", 0, 300, "host-{n}:kafka:wal:raft", 0, "",          \
      "In place of cluster.peers: the address of every node, with {n} for its number from 0 on. This node's number "  \
      "is the end of its host name, or node.id minus 1. Numbers 0 to 2 found the cluster.")                           \
    X(CLUSTER_ADMIT, CLUSTER, "cluster.admit", CHOICE, "manual", 0, 0, "manual|auto", 0, "",                          \
      "With auto, the cluster adds new nodes and replaces lost disks without a command, unless that risks records. "  \
      "It needs cluster.secret.")                                                                                     \
    X(CLUSTER_EXPECT, CLUSTER, "cluster.expect.id", TEXT, "", 0, 63, "", 0, "",                                       \
      "The id of the cluster that this node belongs to. With it, an empty data directory never founds a new one.")    \
    X(CLUSTER_SECRET, CLUSTER, "cluster.secret", TEXT, "", 0, 1023, "", SECRET, "",                                   \
      "The secret with which nodes authenticate each other: the same on each node, 16 characters at least. Unset: a " \
      "new cluster makes one. To rotate it, give two, with a comma between them.")                                    \
    X(NODE_ROLE, CLUSTER, "node.role", CHOICE, "all", 0, 0, "all|controller|ingest|query", 0, "",                     \
      "This node's job in a cluster: a controller votes on the metadata, an ingest node has partitions, and a query " \
      "node searches. CHRONIK_ROLE and Kafka's process.roles set it too. See ROLES in chronik-cluster(7).")           \
    X(BALANCE_MS, CLUSTER, "cluster.balance.interval.ms", MS, "1m", 0, CNK_INT64_MAX / 4000000, "", 0, "",            \
      "How often this node looks for replicas that should move to an emptier disk, or to a free rack. 0: never.")     \
    X(VOTER_TIMEOUT, CLUSTER, "cluster.voter.timeout.ms", MS, "10m", 0, CNK_INT64_MAX / 4000000, "", 0, "",           \
      "An observer replaces a voter of the metadata that has been down for so long. 0: never.")                       \
    X(RACK, CLUSTER, "broker.rack", TEXT, "", 0, 63, "", 0, "",                                                       \
      "This node's rack or zone. A partition's replicas go to different ones where they can. Give all nodes one, or none.") \
    X(REPLICA_SELECTOR, CLUSTER, "replica.selector.class", CHOICE, "none", 0, 0,                                      \
      "none|rack|org.apache.kafka.common.replica.RackAwareReplicaSelector", 0, "",                                    \
      "With rack, or Kafka's class, a consumer with client.rack reads from the replica in its own rack.")             \
    X(SCRUB_MS, CLUSTER, "log.scrub.interval.ms", MS, "7d", 0, CNK_INT64_MAX / 4000000, "", 0, "",                    \
      "The pause between two scrubs. A scrub reads all packs, to find damage while a replica or backup is whole. 0: " \
      "never.")                                                                                                       \
    X(INTER_BROKER, CLUSTER, "security.inter.broker.protocol", CHOICE, "auto", 0, 0, "PLAINTEXT|SSL|SASL_PLAINTEXT|SASL_SSL|auto", 0, "",\
      "The protocol between nodes. auto: TLS with keys that the nodes draw, or clear text if all peers are on "       \
      "loopback. SSL: TLS with your certificates. PLAINTEXT: clear text. SASL makes no difference.")
/* clang-format on */

#endif
