/* The calls of a node whose broker runs in another process. Each public function hands its arguments to the node's proxy,
 * which assembly/multiprocess implements. Any thread. */
#ifndef CNK_CLIENT_PROXY_H
#define CNK_CLIENT_PROXY_H

#include "node/runtime/runtime.h"

/* X(NAME, target, type of its event, arguments, traits). A row's position is its number on the socket, so new rows go to
 * the end. multiprocess/calls.h explains the letters and the traits. */
/* clang-format off */
#define CNK_PROXY_CALLS(X)                                                                     \
    X(TOPIC_CREATE,       NODE,     TOPIC,     "to",     0)                                    \
    X(TOPIC_ALTER,        NODE,     TOPIC,     "to",     0)                                    \
    X(TOPIC_DELETE,       NODE,     TOPIC,     "t",      0)                                    \
    X(TOPIC_DESCRIBE,     NODE,     TOPIC,     "t",      CALL_REPEATS)                         \
    X(TOPIC_PREVIEW,      NODE,     DONE,      "ts",     CALL_REPEATS)                         \
    X(TOPIC_LIST_DELETED, NODE,     DONE,      "",       CALL_REPEATS)                         \
    X(TOPIC_RESTORE,      NODE,     DONE,      "ttsn",   0)                                    \
    X(TOPIC_PURGE,        NODE,     DONE,      "tt",     0)                                    \
    X(GROUP_DESCRIBE,     NODE,     GROUP,     "t",      CALL_REPEATS)                         \
    X(STATS,              NODE,     STATS,     "",       CALL_REPEATS)                         \
    X(OFFSET_FIND,        NODE,     OFFSET,    "tnn",    CALL_REPEATS)                         \
    X(PRODUCE,            NODE,     PRODUCED,  "tnr#",   0)                                    \
    X(PRODUCE_AT,         NODE,     PRODUCED,  "tnnr#",  0)                                    \
    X(PRODUCE_BATCH,      NODE,     PRODUCED,  "tnb#",   0)                                    \
    X(FETCH,              NODE,     FETCHED,   "tnnf",   CALL_REPEATS | CALL_WAITS)            \
    X(SEARCH,             NODE,     FOUND,     "tt",     CALL_REPEATS | CALL_IS_LARGE)         \
    X(REQUEST,            NODE,     DONE,      "tttt",   CALL_IS_LARGE)                        \
    X(SQL,                NODE,     ROWS,      "tq#n",   CALL_IS_LARGE)                        \
    X(USER_SET,           NODE,     DONE,      "tt",     0)                                    \
    X(ACL_SET,            NODE,     DONE,      "sn",     0)                                    \
    X(CLUSTER_DESCRIBE,   NODE,     DONE,      "",       CALL_REPEATS)                         \
    X(CLUSTER_CHANGE,     NODE,     DONE,      "nn",     0)                                    \
    X(CLUSTER_RECOVER,    NODE,     DONE,      "b#n",    0)                                    \
    X(LINK_FLUSH,         NODE,     DONE,      "tn",     CALL_WAITS)                           \
    X(NODE_BACKUP,        NODE,     DONE,      "t",      0)                                    \
    X(CONSUMER_NEW,       NODE,     DONE,      "ts",     CALL_REPEATS | CALL_MAKES)            \
    X(CONSUMER_SUBSCRIBE, CONSUMER, DONE,      "tnn",    CALL_REPEATS)                         \
    X(CONSUMER_SEEK,      CONSUMER, DONE,      "tnn",    CALL_REPEATS)                         \
    X(CONSUMER_PAUSE,     CONSUMER, DONE,      "tn",     CALL_REPEATS)                         \
    X(CONSUMER_RESUME,    CONSUMER, DONE,      "tn",     CALL_REPEATS)                         \
    X(CONSUMER_POLL,      CONSUMER, FETCHED,   "n",      CALL_REPEATS | CALL_WAITS | CALL_IS_ALONE) \
    X(CONSUMER_COMMIT,    CONSUMER, COMMITTED, "",       0)                                    \
    X(CONSUMER_ACK,       CONSUMER, DONE,      "ennn",   0)                                    \
    X(CONSUMER_PASS_ON,   CONSUMER, PRODUCED,  "entr#",  0)                                    \
    X(EVENT_RECORD,       CONSUMER, DONE,      "e",      0)                                    \
    X(EVENT_FREE,         CONSUMER, DONE,      "e",      0)                                    \
    X(PRODUCER_NEW,       NODE,     DONE,      "ths",    CALL_REPEATS | CALL_MAKES)            \
    X(PRODUCER_START,     PRODUCER, DONE,      "",       CALL_IS_ALONE)                        \
    X(PRODUCER_SEND,      PRODUCER, PRODUCED,  "tnr#",   0)                                    \
    X(PRODUCER_COMMIT,    PRODUCER, DONE,      "n",      CALL_IS_ALONE)                        \
    X(PRODUCER_ABORT,     PRODUCER, DONE,      "",       CALL_IS_ALONE)                        \
    X(SQL_CURSOR_NEW,     NODE,     DONE,      "tq#n",   CALL_REPEATS | CALL_MAKES)            \
    X(SQL_CURSOR_NEXT,    CURSOR,   ROWS,      "",       CALL_IS_LARGE)                        \
    X(GROUP_DEFAULTS,     NODE,     DONE,      "ts",     0)                                    \
    X(CONSUMER_EXPLAIN,   CONSUMER, DONE,      "ent",    CALL_REPEATS)                         \
    X(PRODUCE_UNIQUE,     NODE,     PRODUCED,  "tnr#t",  0)                                    \
    X(SCHEDULE_COUNT,     NODE,     DONE,      "t",      CALL_REPEATS | CALL_WAITS)            \
    X(CONSUMER_INTERRUPT, CONSUMER, DONE,      "",       CALL_REPEATS)                         \
    X(SCHEDULE_LIST,      NODE,     FOUND,     "tttn",   CALL_REPEATS | CALL_WAITS)            \
    X(SCHEDULE_CANCEL,    NODE,     DONE,      "tt",     CALL_WAITS)                           \
    X(GROUP_SET,          NODE,     DONE,      "ts",     0)                                    \
    X(QUEUE_KEYS,         NODE,     DONE,      "tb#n",   CALL_WAITS)
/* clang-format on */

typedef enum cnk_proxy_op {
#define CNK_X(name, target, event, arguments, traits) CNK_PROXY_##name,
    CNK_PROXY_CALLS(CNK_X)
#undef CNK_X
        CNK_PROXY_OP_COUNT
} cnk_proxy_op;

typedef union cnk_argument {
    const void *p;
    int64_t n;
} cnk_argument;

/* A `target` is the node, or the handle that the call's row names. */
typedef struct cnk_proxy {
    int (*call)(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_queue *queue, void *opaque);
    /* For a function without an event. `ret_handle` points to the pointer that a *_NEW fills, and is otherwise NULL. */
    int (*ask)(void *target, cnk_proxy_op op, const cnk_argument *arguments, chronik_error *err, void *ret_handle);
    void (*free_handle)(void *handle);
    /* Returns the node, or its replacement in a forked child. NULL: there is no memory or thread for that. */
    chronik_node *(*here)(const chronik_node *node);
    const char *(*address)(const chronik_node *node, const char *listener);
} cnk_proxy;

/* The copy of a poll's event. The server has the original, and must learn which records the program takes. */
typedef struct cnk_event_copy {
    int (*record)(struct cnk_event_copy *copy, chronik_record *ret_record);
    bool (*take_all)(struct cnk_event_copy *copy); /* false: the program must not get them */
    bool has_jobs;
    int deliveries; /* of the job that was read last */
} cnk_event_copy;

/* Returns a node's proxy, or NULL. NULL-safe. */
static inline const cnk_proxy *cnk_proxy_of_node(const void *node) { return node ? cnk_runtime_of(node)->proxy : NULL; }

/* Returns the proxy of a consumer, producer or cursor, or NULL. These begin with their runtime. NULL-safe. */
static inline const cnk_proxy *cnk_proxy_of_handle(const void *handle) {
    return handle ? (*(cnk_runtime *const *)handle)->proxy : NULL;
}

/* Returns the node that serves a handle in this process: a forked child has its own. */
static inline chronik_node *cnk_proxy_here(chronik_node *node) {
    chronik_node *here = cnk_proxy_of_node(node) ? cnk_proxy_of_node(node)->here(node) : NULL;
    return here ? here : node;
}

#define CNK_PROXY_OF(target)                                                                                           \
    _Generic((target), chronik_node * : cnk_proxy_of_node, default : cnk_proxy_of_handle)(target)

/* These return from a public function if its target has a proxy. The first two use its `queue` and `opaque`, or its `err`. */
#define CNK_PROXY_CALL(target, op, ...)                                                                                \
    if (CNK_PROXY_OF(target))                                                                                          \
    return CNK_PROXY_OF(target)->call(target, CNK_PROXY_##op, (const cnk_argument[]){__VA_ARGS__}, queue, opaque)
#define CNK_PROXY_ASK(target, op, ret_handle, ...)                                                                     \
    if (CNK_PROXY_OF(target))                                                                                          \
    return CNK_PROXY_OF(target)->ask(target, CNK_PROXY_##op, (const cnk_argument[]){__VA_ARGS__}, err, ret_handle)

/* Frees a handle that has a proxy. Returns false for any other. */
static inline bool cnk_proxy_frees(void *handle) {
    const cnk_proxy *proxy = cnk_proxy_of_handle(handle);
    if (proxy) proxy->free_handle(handle);
    return proxy != NULL;
}

#endif
