/* chronik/node.h: a broker inside your process.
 *
 *     chronik_config *config;  chronik_queue *queue;  chronik_node *node;  chronik_error err = CHRONIK_ERROR_INIT;
 *     chronik_config_new(&config);
 *     chronik_config_set(config, "data.dir", "/var/lib/mine", &err);
 *     chronik_queue_new(&err, &queue);
 *     chronik_node_new(config, queue, &err, &node);
 *     chronik_node_start(node, &err);
 *     … events arrive in the queue: CHRONIK_EVENT_READY, then what you asked for …
 *     chronik_node_stop(node, 10000);
 *     … CHRONIK_EVENT_STOPPED …
 *     chronik_node_free(node);  chronik_queue_free(queue);  chronik_config_free(config);
 *
 * What the library promises to its host: it prints nothing, installs no signal handler, never ends the process (but for
 * a broken invariant, see chronik_assert_handler_set), keeps no state outside of its handles, calls no function of the
 * host on a thread of its own, and its threads block all signals. A logger (chronik_logger_set) is process-wide, and runs on any thread.
 * Several nodes may live in one process, each with a data directory of its own. A store that the host supplies (chronik/store.h) brings two exceptions: the node calls it on its own
 * threads, and a stop waits for those calls.
 *
 * Errors: 0 or a negative CHRONIK_E* (chronik/error.h); outputs stay untouched on failure.
 * Pointers: borrowed for the call, unless the comment says otherwise. Texts are UTF-8, NUL-terminated.
 * Threads: functions may be called from any thread, but one handle's `_free` from one only, when nothing else uses it. A
 * chronik_config belongs to one thread at a time.
 * Order: nodes, queues, consumers and events may be freed in any order. What an event has lent stays readable until the event is freed.
 * fork: in the child, functions that are given a parent's handle answer EFORKED. Events stay readable, and `_free` leaves the memory
 * alone. The fork closes the child's copies of the node's files and sockets, so a child holds neither the directory nor a port. It misses
 * one that was being opened or closed in that instant, and those of an object store or of the host's own io; all are close-on-exec.
 * A node that was opened with `shared` works in the child, but its other handles do not: chronik-shared(7). */
#ifndef CHRONIK_NODE_H
#define CHRONIK_NODE_H

#include <stddef.h>
#include <stdint.h>

#include <chronik/error.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CHRONIK_VERSION_MAJOR 0
#define CHRONIK_VERSION_MINOR 2
#define CHRONIK_VERSION_PATCH 0
/* One number that grows with each version: 1.2.3 is 10203. */
#define CHRONIK_VERSION_NUMBER (CHRONIK_VERSION_MAJOR * 10000 + CHRONIK_VERSION_MINOR * 100 + CHRONIK_VERSION_PATCH)

/* The version of the library at hand, such as "0.1.3"; compare it with the macros, which are those of compile time. */
CHRONIK_API const char *chronik_version(void);
/* The same as a number. A library has all that a program needs if this is at least the program's CHRONIK_VERSION_NUMBER. */
CHRONIK_API int chronik_version_number(void);

/* Is called when an invariant of the library's own does not hold, before abort(). Process-wide.
 * NULL: one line goes to standard error. */
CHRONIK_API void chronik_assert_handler_set(void (*handler)(const char *expression, const char *file, int line));

/* Gets a line of the log. `level` is a CHRONIK_LOG_*, and `directory` tells whose line it is. The texts are borrowed. It runs on any
 * thread, also on several at once. The node or WAL waits meanwhile, so it must be quick, and must not call the library. */
typedef void chronik_logger(void *arg, int level, const char *directory, const char *text);

/* Sets the callback for the lines of WALs, and of nodes that have no queue. A node's option log.level chooses its lines.
 * Process-wide: call it while no node or WAL is open. NULL: those lines are dropped. */
CHRONIK_API void chronik_logger_set(chronik_logger *logger, void *arg);

/* ---- configuration ----------------------------------------------------------------------------------------------
 * Options have one name in four spellings: num.partitions, --num-partitions, CHRONIK_NUM_PARTITIONS, num_partitions;
 * every function takes any of them. chronik.toml(5) lists them. */

typedef struct chronik_config chronik_config;

/* All options at their defaults. ENOMEM. */
CHRONIK_API int chronik_config_new(chronik_config **ret_config);
CHRONIK_API void chronik_config_free(chronik_config *config); /* NULL-safe */

/* Copies the value. Stronger than any file, variable or flag. EINVAL, EUNSUPPORTED: err has a sentence that says what
 * would be accepted. Once test.controls is set, an option that only Kafka has is left out with a warning. */
CHRONIK_API int chronik_config_set(chronik_config *config, const char *name, const char *value, chronik_error *err);

/* The value as text; the default where it has not been set; NULL where there is no such option. Borrowed until the next
 * change of the config. */
CHRONIK_API const char *chronik_config_get(const chronik_config *config, const char *name);

/* Options from a TOML file, or from Kafka's server.properties. EINVAL (with file and line), ENOTFOUND, EIO.
 * Around values from files, variables and flags blanks are dropped, and `~/` begins a path in the home directory. */
CHRONIK_API int chronik_config_load_file(chronik_config *config, const char *path, chronik_error *err);

/* Options from the environment: NULL-terminated "NAME=value"; NULL: the process's own. Quotes around a value, which some
 * files with variables keep, are dropped, as from flags. */
CHRONIK_API int chronik_config_load_env(chronik_config *config, char *const *environment, chronik_error *err);

/* For a program that stands in for a container image of Kafka, as chronikd does; no other function reads these variables. With the
 * option kafka.environment, takes KAFKA_* and KAFKA_CFG_* as chronik-compose(7) describes; without it, names them in a note.
 * `environment` as above. Call it after all other sources: it yields to them, and looks into data.dir.
 * EINVAL, EUNSUPPORTED: err names the variable and the remedy. ENOMEM. */
CHRONIK_API int chronik_config_load_kafka_env(chronik_config *config, char *const *environment, chronik_error *err);

/* Options from a command line. Words that are no options stay in argv, argv[0] first; *ret_argc is their number. */
CHRONIK_API int chronik_config_load_args(chronik_config *config, int argc, char **argv, chronik_error *err,
                                         int *ret_argc);

/* What goes together and what does not. EINVAL with a sentence; chronik_node_new does it too. Besides, looks whether there is
 * data in a directory whose name was typed with quotes or blanks, which earlier versions took for a part of it. */
CHRONIK_API int chronik_config_check(const chronik_config *config, chronik_error *err);

/* The value in force in its plain form: bytes and milliseconds as numbers, true or false; "(hidden)" for a secret; "" where
 * it is unset. EINVAL: there is no such option; ETOOLARGE: the buffer is too small. */
CHRONIK_API int chronik_config_format(const chronik_config *config, const char *name, char *buf, size_t size);

/* Where the value in force comes from: "default", "program", "--kafka-port", "CHRONIK_KAFKA_PORT", "chronik.toml:3: kafka_port".
 * NULL: there is no such option. Borrowed until the next change of the config. */
CHRONIK_API const char *chronik_config_origin(const chronik_config *config, const char *name);

/* What files and the environment say that was not taken, a sentence each, for the log, with its level: start with *it = 0;
 * NULL at the end. Borrowed until the next change of the config. */
CHRONIK_API const char *chronik_config_next_note(const chronik_config *config, size_t *it, int *ret_level);

/* The options that have been set but are without effect, one after the other: start with *it = 0; NULL at the end. */
CHRONIK_API const char *chronik_config_next_idle(const chronik_config *config, size_t *it);

/* The table of options, for help texts and user interfaces; constants. NULL past the end; hidden ones are left out. */
typedef struct chronik_option chronik_option;
CHRONIK_API const chronik_option *chronik_option_next(size_t *it);            /* start with *it = 0 */
CHRONIK_API const char *chronik_option_name(const chronik_option *option);    /* "num.partitions" */
CHRONIK_API const char *chronik_option_section(const chronik_option *option); /* "Topics" */
CHRONIK_API const char *chronik_option_type(const chronik_option *option);    /* bool int bytes ms port text choice */
CHRONIK_API const char *chronik_option_unit(const chronik_option *option); /* a choice's choices: "text|json"; or "" */
CHRONIK_API const char *chronik_option_default(const chronik_option *option); /* "": unset */
CHRONIK_API const char *chronik_option_others(const chronik_option *option);  /* other names, separated by blanks */
CHRONIK_API const char *chronik_option_doc(const chronik_option *option);     /* its text in the manual */
/* "": it works; "none": accepted, without effect. */
CHRONIK_API const char *chronik_option_limits(const chronik_option *option);

/* ---- queues and events ------------------------------------------------------------------------------------------
 * Everything that happens later arrives as an event in a queue of the host's, who looks into it where and when it
 * suits: by waiting in chronik_queue_poll, or by adding chronik_queue_fd to a poll set. */

typedef struct chronik_queue chronik_queue;
typedef struct chronik_event chronik_event;

enum {
    CHRONIK_EVENT_READY = 1,    /* the node serves; text: "kafka=127.0.0.1:9092 …" */
    CHRONIK_EVENT_PROGRESS = 2, /* recovery takes long; a: bytes read, b: bytes in all */
    CHRONIK_EVENT_FAILED = 3,   /* the node could not start; error, text. STOPPED follows */
    CHRONIK_EVENT_FENCED =
        4, /* a write or a sync has failed: no write will be accepted until a new start; error, text */
    CHRONIK_EVENT_STOPPED = 5, /* the last event of the node; error: 0, or why data may not have been synced */
    CHRONIK_EVENT_LOG = 6,     /* a line for the log; level, text. That of a problem has values, too */
    CHRONIK_EVENT_ROOM = 7,    /* answers chronik_node_room, _machine_room or _wal_room, and comes only then; error */
    CHRONIK_EVENT_TOPIC = 16,  /* a chronik_topic_… call is done; error, text; a: number of partitions */
    CHRONIK_EVENT_PRODUCED =
        17, /* chronik_produce is done; error, text; a: the first record's offset; b: append time or -1 */
    CHRONIK_EVENT_FETCHED = 18,   /* chronik_fetch is done; error; a: high watermark; b: log start; the data, below */
    CHRONIK_EVENT_OFFSET = 19,    /* chronik_offset_find is done; error; a: the offset */
    CHRONIK_EVENT_GROUP = 20,     /* chronik_group_describe is done; error */
    CHRONIK_EVENT_STATS = 21,     /* chronik_stats is done; text: all figures, as /metrics has them */
    CHRONIK_EVENT_ASSIGNED = 22,  /* chronik_consumer_poll: the partitions that the consumer has got */
    CHRONIK_EVENT_REVOKED = 23,   /* chronik_consumer_poll: the partitions that it loses at the next poll */
    CHRONIK_EVENT_COMMITTED = 24, /* chronik_consumer_commit is done; error */
    CHRONIK_EVENT_DONE =
        25 /* a call without an event of its own is done; error, text; the call says what a and b are */
};

enum {
    CHRONIK_LOG_ERROR = 0,
    CHRONIK_LOG_WARN = 1,
    CHRONIK_LOG_INFO = 2,
    CHRONIK_LOG_DEBUG = 3,
    CHRONIK_LOG_TRACE = 4
};

/* Log lines that wait in a queue; later ones are counted, and the count is told. */
#define CHRONIK_QUEUE_LOGS_MAX 4096
/* Calls of one node under way at one time, and events of theirs not yet freed; beyond it calls get EAGAIN. */
#define CHRONIK_NODE_CALLS_MAX 65536

/* ENOMEM, EIO (no descriptor left). */
CHRONIK_API int chronik_queue_new(chronik_error *err, chronik_queue **ret_queue);

/* Frees the events that wait, and those that would still come. NULL-safe. */
CHRONIK_API void chronik_queue_free(chronik_queue *queue);

/* From now on, calls with this queue answer EAGAIN where they would wait for room: see chronik_node_room. For event loops.
 * NULL-safe. */
CHRONIK_API void chronik_queue_no_wait(chronik_queue *queue);

/* A descriptor that is readable while events wait. Only poll it: never read, never close it. */
CHRONIK_API int chronik_queue_fd(const chronik_queue *queue);

/* Takes the oldest event: 1, and *ret_event, to be freed by the caller; 0: none came within timeout_ms (0: look only,
 * -1: wait for ever). Several threads may wait at once. */
CHRONIK_API int chronik_queue_poll(chronik_queue *queue, int timeout_ms, chronik_event **ret_event);

/* Makes one chronik_queue_poll return 0 as if its time were over: one that waits now, or else the next that finds no event. Until
 * then, the queue's descriptor is readable. Any thread may call it, but no signal handler. NULL-safe. */
CHRONIK_API void chronik_queue_interrupt(chronik_queue *queue);

/* Gives back the event and what it holds. NULL-safe. */
CHRONIK_API void chronik_event_free(chronik_event *event);

CHRONIK_API int chronik_event_type(const chronik_event *event);         /* CHRONIK_EVENT_* */
CHRONIK_API const char *chronik_event_name(const chronik_event *event); /* "ready"; a constant */
CHRONIK_API int chronik_event_error(const chronik_event *event);        /* 0 or CHRONIK_E* */
CHRONIK_API const char *chronik_event_text(const chronik_event *event); /* a sentence, or ""; borrowed */
CHRONIK_API int chronik_event_level(const chronik_event *event);        /* CHRONIK_LOG_*, of a LOG event */
/* Unix time: of a LOG event; of a partition's record, below; -1: not known. */
CHRONIK_API int64_t chronik_event_time_ms(const chronik_event *event);
CHRONIK_API void *chronik_event_opaque(const chronik_event *event); /* the call's, as given; NULL for the node's */
/* The event's two numbers. Each CHRONIK_EVENT_* says what they mean. */
CHRONIK_API int64_t chronik_event_a(const chronik_event *event);
CHRONIK_API int64_t chronik_event_b(const chronik_event *event);

/* What an event of a call says of partitions. Goes to the first one, then to the next: 1; 0: no more. The functions below,
 * chronik_event_error and chronik_event_text then speak of it. Before, they speak of the first partition, and those two of the
 * whole event. Sorted by topic and number. One thread at a time. */
CHRONIK_API int chronik_event_next_partition(chronik_event *event);

/* The number of partitions that a description of topics or groups lacks; 0: it is whole, or the event is no description.
 * chronik_event_next_partition visits each of them, with its error, a text that names the node, and -1 as start and end. A
 * coordinator that did not list its groups appears as its partition of __consumer_offsets. */
CHRONIK_API size_t chronik_event_missing(const chronik_event *event);

CHRONIK_API const char *chronik_event_topic(const chronik_event *event); /* NULL: none; borrowed from the event */
CHRONIK_API int32_t chronik_event_partition(const chronik_event *event); /* -1: none */
/* PRODUCED: the first record's; FETCHED: the one that was asked for; OFFSET: the one that was found; ASSIGNED, REVOKED: where the
 * consumer is; COMMITTED, GROUP: what the group remembers. -1: none. */
CHRONIK_API int64_t chronik_event_offset(const chronik_event *event);
CHRONIK_API int64_t chronik_event_start_offset(const chronik_event *event); /* of the oldest record; -1: not known */
CHRONIK_API int64_t chronik_event_end_offset(const chronik_event *event);   /* after the newest record; -1: not known */

/* The event's next name and value: 1; 0: no more. A setting of a topic ("retention.ms", "604800000"), or a figure
 * ("chronik_partitions", "12"). The LOG event of a problem has "code", "state" ("open" or "ended"), "severity", "subject",
 * "since_ms", "cause" and "remedy": see chronik-problems(7). Borrowed from the event. One thread at a time. */
CHRONIK_API int chronik_event_next_value(chronik_event *event, const char **ret_name, const char **ret_value);

/* ---- nodes ------------------------------------------------------------------------------------------------------ */

typedef struct chronik_node chronik_node;

/* Opens a data directory, made where it is missing, and returns when the node is ready: chronik_node_new, _start and _wait_ready
 * in one call. It opens no port, unless the settings say `kafka.enable`, `true` or `http.enable`, `true`.
 * settings: NULL, or name, value, name, value, …, NULL: options of chronik.toml(5). queue: as below. EBUSY: another node has the
 * directory; with `shared`, `true` in each, several processes can open it. EINVAL, ECORRUPT, EIO, ENOSPC, ENOMEM.
 *
 * A node of a cluster waits for the other nodes. The setting `open.timeout.ms` limits the wait for readiness; its default, 0, is
 * no limit. Only this function takes it. ETIMEDOUT: the node is stopped again, and the text says why it was not ready. */
CHRONIK_API int chronik_node_open(const char *data_dir, const char *const *settings, chronik_queue *queue,
                                  chronik_error *err, chronik_node **ret_node);

/* Copies the config. The queue gets the node's own events. NULL: log lines go to chronik_logger_set's callback, and
 * the others are dropped. Touches neither disk nor network. EINVAL, ENOMEM. */
CHRONIK_API int chronik_node_new(const chronik_config *config, chronik_queue *queue, chronik_error *err,
                                 chronik_node **ret_node);

/* Takes the data directory, opens the listening sockets and starts the node's threads. READY follows, when what is on
 * the disk has been recovered, or FAILED and STOPPED. Fails at once, and may then be tried again, where the directory
 * is in use (EBUSY) or another node's (EINVAL), where a port is taken or the disk says no (EIO), or where a
 * thread cannot start (EAGAIN). Once for each node. */
CHRONIK_API int chronik_node_start(chronik_node *node, chronik_error *err);

/* Waits until the node is ready: 0; or why it will never be: as FAILED says, ESHUTDOWN; or ETIMEDOUT. timeout_ms -1: for
 * ever. After a timeout, the text says what the node waits for. Takes no event from the queue. Not on a thread that runs
 * a loop of the node's. */
CHRONIK_API int chronik_node_wait_ready(chronik_node *node, int timeout_ms, chronik_error *err);

/* Starts to stop: new connections and calls are refused, requests under way may end within deadline_ms (-1: the option
 * shutdown.timeout.ms), everything that was appended is synced, STOPPED follows. Nothing acknowledged is ever lost, whatever the
 * deadline. With an object store, the last backup may take three quarters of it; 0 leaves that backup out. A second call can only bring the deadline nearer. Before chronik_node_start: nothing happens. */
CHRONIK_API void chronik_node_stop(chronik_node *node, int deadline_ms);

/* Waits until the node has stopped: STOPPED's error, or ETIMEDOUT; as chronik_node_wait_ready. */
CHRONIK_API int chronik_node_wait_stopped(chronik_node *node, int timeout_ms);

/* Stops the node where it runs, waits for it, and frees it, also after an error. Calls under way end at once. It waits for the disk, for
 * calls of its store, and up to 2 s for workers to give their jobs back. Within shutdown.timeout.ms, it makes the last backup to an
 * object store, and after a short run it does overdue retention and compaction. An earlier chronik_node_stop decides on both instead.
 * Not on a thread of the node's loops. NULL-safe.
 *  - ESTORAGE: the disk has all records, but the object store lacks the last backup. Keep the directory.
 *  - EBUSY: the node runs on the host's loops, and has not stopped yet. It stops there later.
 *  - Otherwise the error of STOPPED.
 * A shared directory's server makes its own last backup, and logs a failure. */
CHRONIK_API int chronik_node_close(chronik_node *node, chronik_error *err);
/* Does the same without a result. */
CHRONIK_API void chronik_node_free(chronik_node *node);

/* Where it listens, once started: "127.0.0.1:9092" for "kafka", "http", "metrics", "registry", or a name of the option
 * `listeners` in capitals; NULL where it does not. Borrowed. */
CHRONIK_API const char *chronik_node_address(const chronik_node *node, const char *listener);

/* ---- looking at a data directory that no node uses --------------------------------------------------------------- */

enum {
    CHRONIK_FSCK_CUT = 1, /* repair the write-ahead log: damaged files go to wal/damaged/, and what is whole in them is
                                   written anew. What is not is lost, and the lines say what: its offsets stay empty, as
                                   after compaction, and all others keep their numbers. */
    CHRONIK_FSCK_QUARANTINE = 2, /* put damaged packs aside */
    CHRONIK_FSCK_ANYWAY =
        4 /* repair also where the directory belongs to a cluster, whose other nodes may have what is lost here */
};

/* Checks every checksum, and tells what it finds, a line for each finding (borrowed for the call), on this thread.
 * Changes nothing without a flag. 0: sound, or so now; ECORRUPT: not. EBUSY: a node uses it. ENOTFOUND, EIO, ENOMEM. */
CHRONIK_API int chronik_fsck(const char *data_dir, unsigned flags, void (*line)(void *arg, const char *text), void *arg,
                             chronik_error *err);

/* ---- calls ------------------------------------------------------------------------------------------------------
 * Each returns 0 once it is under way, and exactly one event of its kind with `opaque` arrives in `queue`, with the
 * result; or a negative error at once, and no event (EINVAL, ENOMEM; EAGAIN: there is no room; ESHUTDOWN: the node is
 * not ready any more; EBUSY: not yet). Each has a form that waits, `_sync`: not on a thread of the node's loops. */

/* A node has three bounds. Every call needs room in the first, and some in one more. A call is taken while its bound is not
 * reached, whatever its own size. */
enum {
    /* CHRONIK_NODE_CALLS_MAX. At the bound calls get EAGAIN; a `_sync` form first waits up to 30 s. */
    CHRONIK_ROOM_CALLS = 0,
    /* The option calls.records.bytes: the copies of chronik_produce, _produce_at, _producer_send and _consumer_pass_on, until they are
     * answered. At the bound such a call waits until earlier ones have ended. After chronik_queue_no_wait it gets EAGAIN. On the
     * host's own loops (chronik/node_loop.h) only `_sync` forms wait, so other calls have no bound without chronik_queue_no_wait. */
    CHRONIK_ROOM_RECORDS = 1,
    /* The option calls.answers.bytes: the arguments and answers of chronik_search, _request, _sql and _sql_cursor_next, until their
     * events are freed. At the bound they get EAGAIN; a `_sync` form first waits up to 30 s. */
    CHRONIK_ROOM_ANSWERS = 2
};

/* After a call has returned EAGAIN: asks for one CHRONIK_EVENT_ROOM with `opaque`. It comes when a call that needs `room`
 * (CHRONIK_ROOM_…) would be taken, and at once if that is so now. Then repeat the call; another thread may have been faster. The
 * event's error is ESHUTDOWN if the node stops first. This function never waits, and needs no room.
 * EINVAL, ENOMEM, EBUSY, ESHUTDOWN. ETOOLARGE: CHRONIK_NODE_CALLS_MAX such events are asked for already. */
CHRONIK_API int chronik_node_room(chronik_node *node, int room, chronik_queue *queue, void *opaque);

typedef struct chronik_topic_options {
    size_t size;
    int32_t partitions;  /* -1: the node's num.partitions */
    int16_t replication; /* -1: the node's default.replication.factor */
    int32_t timeout_ms;
    const char *const *settings; /* NULL, or name, value, name, value, …, NULL: Kafka's topic configuration */
} chronik_topic_options;

#define CHRONIK_TOPIC_OPTIONS_INIT                                                                                     \
    { sizeof(chronik_topic_options), -1, -1, 30000, NULL }

/* Makes a topic; the event comes when it is durable and may be used. options: borrowed for the call; NULL: defaults.
 * ETOPICEXISTS, EINVALIDTOPIC, EINVALIDPARTITIONS, EINVALIDCONFIG, … */
CHRONIK_API int chronik_topic_create(chronik_node *node, const char *topic, const chronik_topic_options *options,
                                     chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_topic_create_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                                          chronik_error *err);

/* Changes what the options name, and nothing else. partitions: how many there are from now on, never fewer than before; -1: as
 * many as before. A setting with the value "default" goes back to its default. What is wrong with one change prevents them all.
 * EUNKNOWNTOPIC, EINVALIDPARTITIONS, EINVALIDCONFIG, … */
CHRONIK_API int chronik_topic_alter(chronik_node *node, const char *topic, const chronik_topic_options *options,
                                    chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_topic_alter_sync(chronik_node *node, const char *topic, const chronik_topic_options *options,
                                         chronik_error *err);

/* Deletes a topic with all its records. EUNKNOWNTOPIC. */
CHRONIK_API int chronik_topic_delete(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_topic_delete_sync(chronik_node *node, const char *topic, chronik_error *err);

/* A topic's partitions, with start, end and the newest record's time, and its settings as they are in force. topic NULL: the
 * partitions of all topics but internal ones, and no settings. EUNKNOWNTOPIC. The event of _sync is freed by the caller.
 * In a cluster it waits up to 30 s for the leaders: see chronik_event_missing. */
CHRONIK_API int chronik_topic_describe(chronik_node *node, const char *topic, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_topic_describe_sync(chronik_node *node, const char *topic, chronik_error *err,
                                            chronik_event **ret_event);

/* How far a group is: the partitions for which it has committed, with that offset, start and end; what lies between offset and end has
 * still to be read. And a value: its name and state, such as "Stable". group NULL: the names and states of all groups, and no
 * partitions but missing ones (chronik_event_missing). EGROUPNOTFOUND; ECOORDINATORUNAVAILABLE or ETIMEDOUT if the group's
 * coordinator does not answer in 30 s. The event of _sync is freed by the caller. */
CHRONIK_API int chronik_group_describe(chronik_node *node, const char *group, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_group_describe_sync(chronik_node *node, const char *group, chronik_error *err,
                                            chronik_event **ret_event);

/* The node's figures, those of /metrics, with or without HTTP: as text, and one by one (chronik_event_next_value). */
CHRONIK_API int chronik_stats(chronik_node *node, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_stats_sync(chronik_node *node, chronik_error *err, chronik_event **ret_event);

/* Where a record's offset is asked for it may be one of these. */
enum {
    CHRONIK_OFFSET_END = -1,  /* after the newest record */
    CHRONIK_OFFSET_START = -2 /* the oldest record that there is */
};
/* The first record of that time or later, Unix time in ms, from 0; the end where there is none. It is the number -2^63 + time_ms, for
 * languages without macros. */
#define CHRONIK_OFFSET_SINCE(time_ms) (INT64_MIN + (int64_t)(time_ms))

/* Which number an offset is now. EUNKNOWNTOPIC. */
CHRONIK_API int chronik_offset_find(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                                    chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_offset_find_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                                         chronik_error *err, int64_t *ret_offset);

/* A key with a value, as stored and as read. */
typedef struct chronik_header {
    const char *name; /* need not end with NUL */
    size_t name_len;
    const void *value; /* NULL: null */
    size_t value_len;
} chronik_header;

typedef struct chronik_record {
    size_t size;
    int64_t offset;       /* when read */
    int64_t timestamp_ms; /* -1 when produced: now */
    const void *key;      /* NULL: null */
    size_t key_len;
    const void *value; /* NULL: null */
    size_t value_len;
    const chronik_header *headers;
    size_t header_count;
} chronik_record;

#define CHRONIK_RECORD_INIT                                                                                            \
    { sizeof(chronik_record), -1, -1, NULL, 0, NULL, 0, NULL, 0 }

/* Appends the records to a partition, as one batch: all of them or none. They are durable when the event says so.
 * `records` is copied (encoded) before the call returns. Records per call: any number that fits max.message.bytes.
 *
 * Any node of a cluster takes records. It brings them to the partition's leader, and tries for 30 s while leaders change.
 * Acknowledged records are in the log once, in the order of the calls that name the partition. A failed call does not stop later
 * ones. Readers may find the records of several calls in one batch. The error says whether the call may be repeated:
 *  - ETIMEDOUT, ESTORAGE, ESHUTDOWN: the outcome is open. The records are in the log once at most, and a repeat may double them.
 *  - ELEADERUNAVAILABLE (no leader took them in time), ENOTENOUGHREPLICAS, EAGAIN, ENOMEM: they are not in the log. Repeat later.
 *  - EUNKNOWNTOPIC, EMESSAGETOOLARGE and all others: they are not in the log. Mend the cause before a repeat.
 *
 * partition -1: each record goes to the partition of its key, the one that Kafka's Java client chooses. The records without a key
 * go together to one partition, another one with each call. A missing topic is made, where the option auto.create.topics.enable
 * allows it. Each partition gets its records in their order, all of them or none. The event names every partition, and its error is
 * the first one that occurred; `ret_offset` is the first record's. After an error the partition's records are not in the log,
 * so the call may be repeated with them; only ESTORAGE and ESHUTDOWN leave it open. ETIMEDOUT: there was no room for 30 s. */
CHRONIK_API int chronik_produce(chronik_node *node, const char *topic, int32_t partition, const chronik_record *records,
                                size_t record_count, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_produce_sync(chronik_node *node, const char *topic, int32_t partition,
                                     const chronik_record *records, size_t record_count, chronik_error *err,
                                     int64_t *ret_offset);

/* Returns 1 if a write that ended with this code may be stored, in whole or in part, so that a repeat could duplicate it.
 * Returns 0 if nothing is stored. It serves all writes: records, commits, transactions and changes of topics.
 * Pass the records of a write to partition -1, since different keys let it fail in part. Otherwise pass NULL and 0. */
CHRONIK_API int chronik_may_be_stored(int code, const chronik_record *records, size_t record_count);

/* As chronik_produce, from a record batch (Kafka's format v2) that is there already, compressed or not. Its bytes are
 * borrowed until the event; they are copied once, into the log's own memory.
 *
 * Where another node leads, five such batches of a partition are under way at a time, so prefer large ones. They are stored with a
 * producer id of this node. A batch that has its own keeps it, and travels alone. */
CHRONIK_API int chronik_produce_batch(chronik_node *node, const char *topic, int32_t partition, const void *batch,
                                      size_t batch_len, chronik_queue *queue, void *opaque);

typedef struct chronik_fetch_options {
    size_t size;
    int32_t max_wait_ms; /* how long to wait for min_bytes */
    uint32_t min_bytes;
    uint32_t max_bytes; /* the first batch is given whole, even if it is larger */
} chronik_fetch_options;

#define CHRONIK_FETCH_OPTIONS_INIT                                                                                     \
    { sizeof(chronik_fetch_options), 500, 1, 1048576 }

/* Reads from a partition, from `offset` on (a number, or CHRONIK_OFFSET_…). The event holds the data, without a
 * copy: what has not left the log's memory is read in place. What a Kafka client writes in a transaction comes once that
 * is committed, here and in consumers. options: NULL: defaults.
 * EOFFSETRANGE (the event has the partition's start and end), EUNKNOWNTOPIC, …
 * In a cluster, any node reads any partition. Records of another leader are copied, up to 4 MiB at a time. The call waits up to 30 s
 * for a leader, also beyond max_wait_ms, and then ends with ELEADERUNAVAILABLE or ETIMEDOUT. */
CHRONIK_API int chronik_fetch(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                              const chronik_fetch_options *options, chronik_queue *queue, void *opaque);
/* The event is freed by the caller. */
CHRONIK_API int chronik_fetch_sync(chronik_node *node, const char *topic, int32_t partition, int64_t offset,
                                   const chronik_fetch_options *options, chronik_error *err, chronik_event **ret_event);

/* The id of the topic that chronik_fetch has read, as Kafka's tools print it. A topic that is deleted and created again has another id,
 * and its offsets begin anew. It is the zero id if the topic was purged during the fetch. Borrowed from the event.
 * NULL: the fetch has failed, the event is of another call, or a shared directory's server is older than 0.1.6. */
CHRONIK_API const char *chronik_event_topic_id(const chronik_event *event);

/* A FETCHED event's data as it is stored: whole record batches, of which the first may begin before the offset asked
 * for. The n-th piece, from 0; NULL past the end. Borrowed from the event. */
CHRONIK_API const void *chronik_event_data(const chronik_event *event, size_t n, size_t *ret_len);

/* The next record of a FETCHED event, from the offset asked for on: 1, and *ret_record, borrowed from the event until
 * the next call; 0: no more; ECORRUPTMESSAGE, EUNSUPPORTEDCODEC, EBOMB: the batch at hand cannot be opened, and is left
 * out by the next call; ENOMEM. Set ret_record->size before the first call. One thread at a time. */
CHRONIK_API int chronik_event_record(chronik_event *event, chronik_record *ret_record);

/* The offset at which the next fetch goes on. */
CHRONIK_API int64_t chronik_event_next_offset(const chronik_event *event);

/* A copy of an event's records in columns, for languages in which a call for each record is slow. */
typedef struct chronik_peek chronik_peek;

/* The first five columns have an int64_t for each record. A length of -1 means null. */
enum {
    CHRONIK_PEEK_OFFSETS = 0,
    CHRONIK_PEEK_TIMESTAMPS = 1,
    CHRONIK_PEEK_KEY_LENS = 2,
    CHRONIK_PEEK_VALUE_LENS = 3,
    CHRONIK_PEEK_HEADER_COUNTS = 4,
    CHRONIK_PEEK_HEADER_LENS = 5, /* two int64_t for each header: the lengths of its name and its value */
    CHRONIK_PEEK_KEYS = 6,        /* the bytes of all keys, without gaps */
    CHRONIK_PEEK_VALUES = 7,      /* the bytes of all values, without gaps */
    CHRONIK_PEEK_HEADERS = 8      /* the bytes of each header's name and value, without gaps */
};

/* Copies the records of a FETCHED event from `offset` on. It takes none of them, so no commit covers them until
 * chronik_event_record or chronik_event_data has taken them. ETOOLARGE: the columns would have more than bytes_max
 * together. EINVAL: the event is of another type, or a worker's. Else the errors of chronik_event_record. */
CHRONIK_API int chronik_event_peek(const chronik_event *event, int64_t offset, size_t bytes_max,
                                   chronik_peek **ret_peek);
/* A column's bytes, borrowed from the copy. NULL, and the length 0: it is empty, or there is no such column. */
CHRONIK_API const void *chronik_peek_column(const chronik_peek *peek, int column, size_t *ret_len);
/* Frees the copy, before or after its event. NULL-safe. */
CHRONIK_API void chronik_peek_free(chronik_peek *peek);

/* ---- consumers --------------------------------------------------------------------------------------------------
 * A consumer reads any number of partitions, and waits for new records. With a group it shares the partitions of whole topics with the
 * group's other members, in this process or on the network, and the group remembers how far it is. Functions may be called from any
 * thread; one poll at a time.
 *
 * In a cluster, a consumer works on any node, and follows leaders and its group's coordinator. Records from other nodes arrive in the
 * background, so a poll that does not wait may be empty; CHRONIK_UNTIL_END misses none. After 30 s without a leader or coordinator, a
 * poll ends with ELEADERUNAVAILABLE, ECOORDINATORUNAVAILABLE or ETIMEDOUT. Poll again: the consumer keeps its positions. */

typedef struct chronik_consumer chronik_consumer;

/* group: NULL: none. settings: NULL, or name, value, …, NULL, with the names of Kafka's consumers: `fetch.max.bytes` (of one event:
 * 1048576; a batch is given whole, even if it is larger), `max.poll.records` (of one event; no limit; a compacted batch is given
 * whole), `group.instance.id`, `max.poll.interval.ms` (300000: the group takes a
 * member that does not poll for so long for stuck, and gives its partitions to others). The node must be ready: EBUSY.
 * EINVALIDGROUP, EINVAL, ENOMEM. More settings:
 *  - `client.id` (libchronik): the member's name in descriptions of its group, up to 255 bytes.
 *  - `isolation.level` (read_committed): read_uncommitted also gives the records of open and aborted transactions.
 *  - `auto.offset.reset`: earliest or latest replaces a position outside of the log, and a subscription's
 *    CHRONIK_OFFSET_START or _END. With none, polls answer EOFFSETRANGE for such a position until a seek. Without the
 *    setting, the position moves to the nearer end.
 *
 * With `group.protocol` = `share`, the consumer works off a job queue: see chronik/jobs.h.
 *
 * While an open transaction has an offset of the group for a new partition, polls wait for its outcome. */
CHRONIK_API int chronik_consumer_new(chronik_node *node, const char *group, const char *const *settings,
                                     chronik_error *err, chronik_consumer **ret_consumer);

/* Leaves the group, without a commit. A poll under way ends with ECANCELED. Before or after the node's end. NULL-safe. */
CHRONIK_API void chronik_consumer_free(chronik_consumer *consumer);

/* Adds a topic. partition -1: all its partitions, also later ones; in a group, the consumer's share of them. Another number: this
 * partition, whoever else reads it. In a group, one consumer cannot have both kinds (EINVAL). offset: where reading begins (a number,
 * or CHRONIK_OFFSET_…); in a group, only where the group has committed nothing. A missing topic is made as by chronik_produce; where
 * that is not allowed, polls answer EUNKNOWNTOPIC until it exists. Returns at once.
 * The first poll finds the end. A number or CHRONIK_OFFSET_END holds for the partitions that exist then. Later partitions are read from
 * their start, and so is a topic that is deleted and made again. Commits leave out the offsets of a deleted topic. */
CHRONIK_API int chronik_consumer_subscribe(chronik_consumer *consumer, const char *topic, int32_t partition,
                                           int64_t offset, chronik_error *err);

/* For timeout_ms: do not wait for new records. Polls give the records that there were at the first of them, then an event without any,
 * also while others append. ETIMEDOUT: a record that is there could not be read for 30 s. */
enum { CHRONIK_UNTIL_END = -2 };

/* Asks for one event, which is one of these:
 *   FETCHED   records of one partition, to be read as those of chronik_fetch. Without any: none came within timeout_ms (-1: no
 *             limit), or the end is reached (CHRONIK_UNTIL_END).
 *   ASSIGNED  the group has given partitions to the consumer. chronik_consumer_seek may now set where they begin.
 *   REVOKED   the group takes them away. They are the consumer's until the next poll: finish and commit first. With an error they
 *             are another member's already, and what was not committed will be read again there.
 * A program that does not care treats all three alike: the last two have no records (chronik_event_record gives 0).
 * A program may poll while it holds earlier events. If it frees one with records that it has not taken, the partition is read again
 * from the first of them, and its later events give no more records. To skip records, seek. Records that were deleted before they were
 * read are left out. EBUSY: a poll is under way. ESHUTDOWN, ECANCELED, EINVAL: there will be no more. After any other error, poll
 * again. */
CHRONIK_API int chronik_consumer_poll(chronik_consumer *consumer, int timeout_ms, chronik_queue *queue, void *opaque);
/* 1: an event, to be freed by the caller; 0: the FETCHED without records. */
CHRONIK_API int chronik_consumer_poll_sync(chronik_consumer *consumer, int timeout_ms, chronik_error *err,
                                           chronik_event **ret_event);

/* Makes one poll return as if its time were over: the poll that waits now, or else the next that finds no record. The consumer stays
 * usable. It does not end a poll with CHRONIK_UNTIL_END. Any thread may call it, but no signal handler. NULL-safe. */
CHRONIK_API void chronik_consumer_interrupt(chronik_consumer *consumer);

/* Commits the offset after the last record that chronik_event_record returned. It commits the offset after the whole
 * event once that function has returned 0 or chronik_event_data was used. It never passes a record that the program has not taken: an
 * unfinished event holds its partition's commits back. A member that takes over begins at the committed offset. Nothing is committed by
 * itself. EINVAL: no group. EGENERATION, EUNKNOWNMEMBER: the partitions are another member's. EREBALANCE: poll, then commit again.
 * ETXNSTATE: the consumer's producer has an open transaction, whose commit stores the offsets (chronik/producer.h). */
CHRONIK_API int chronik_consumer_commit(chronik_consumer *consumer, chronik_queue *queue, void *opaque);
CHRONIK_API int chronik_consumer_commit_sync(chronik_consumer *consumer, chronik_error *err);

/* The next poll, and the next commit, go on from this offset. topic NULL or partition -1, here and below: all that the consumer has.
 * ENOTFOUND: it does not have the partition. */
CHRONIK_API int chronik_consumer_seek(chronik_consumer *consumer, const char *topic, int32_t partition, int64_t offset,
                                      chronik_error *err);

/* Polls give nothing of the partitions until chronik_consumer_resume. The consumer keeps them. ENOTFOUND. */
CHRONIK_API int chronik_consumer_pause(chronik_consumer *consumer, const char *topic, int32_t partition,
                                       chronik_error *err);
CHRONIK_API int chronik_consumer_resume(chronik_consumer *consumer, const char *topic, int32_t partition,
                                        chronik_error *err);

#ifdef __cplusplus
}
#endif
#endif
