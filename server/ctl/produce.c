/* Records from the words of the command or from the lines of standard input; with --json from lines like those that consume prints, whose
 * partition does not count: the key chooses it anew. */
#include "produce.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "platform/base/map.h"
#include "platform/base/text_file.h"
#include "admin.h"
#include "client.h"
#include "daemon.h"
#include "encode.h"
#include "json_record.h"
#include "key_type.h"
#include "lines.h"
#include "options.h"
#include "platform/base/due.h"
#include "print.h"
#include "records.h"
#include "response.h"
#include "retention.h"
#include "schedule.h"
#include "undo.h"

enum { POLL_MS = 100, METADATA_MS = 2000 };
enum { BATCH_RECORDS = 1000, BATCH_BYTES = 128 << 10 }; /* with its escapes, a batch stays below a request's 1 MiB */

/* As seconds these are the years 2001 to 2286; as milliseconds, the first months of 1970. */
#define SECONDS_FROM INT64_C(1000000000)
#define SECONDS_BELOW INT64_C(10000000000)

typedef struct record {
    const char *key, *value; /* NULL: null */
    size_t key_len, value_len;
    int64_t time_ms; /* 0: now */
    int32_t partition;
    rd_kafka_headers_t *headers;               /* taken */
    ctl_original key_original, value_original; /* borrowed */
    bool *is_stored;                           /* is set at the delivery; may be NULL */
} record;

/* Records that wait for the encoder. Their keys and values are copies. */
typedef struct batch {
    ctl_encoder *key_encoder, *value_encoder; /* NULL: that part is sent as it is */
    record records[BATCH_RECORDS];
    cnk_text keys[BATCH_RECORDS], values[BATCH_RECORDS], given_keys[BATCH_RECORDS];
    ctl_original key_originals[BATCH_RECORDS], value_originals[BATCH_RECORDS];
    int64_t lines[BATCH_RECORDS];
    bool is_stored[BATCH_RECORDS];
    size_t count, bytes;
} batch;

typedef struct producing {
    rd_kafka_t *rk;
    const char *topic, *key, *separator;
    rd_kafka_headers_t *headers; /* of all records */
    int32_t partition;
    int64_t sent, failed, size, line; /* size: of the file that is read; 0: it is none */
    const char *refusal;              /* why `line` ends the run; NULL: it does not */
    batch *batch;                     /* NULL: nothing is encoded */
    int64_t tombstones;               /* of `sent` */
    bool yes;
    ctl_key_type key_type;
    ctl_due due;
    const char *target;    /* of scheduled records */
    ctl_key_role key_role; /* in scheduled records */
    bool has_unreplaced;   /* records with the keys of stored ones may still wait */
    int64_t common_keys;   /* scheduled records with `key` */
    cnk_map waiting;       /* the hashes of the keys that this run has scheduled */
    int64_t replaced;      /* records of this run, by later ones */
    chronik_config *node;  /* not NULL: the keys of scheduled records are encoded by the target's key schema */
} producing;

static bool names_node(const char *text, const rd_kafka_metadata_t *metadata, int32_t id) {
    for (int i = 0; i < metadata->broker_cnt; i++) {
        const rd_kafka_metadata_broker_t *node = &metadata->brokers[i];
        if (node->id == id) return strstr(text, ctl_text("%s:%d/", node->host, node->port)) != NULL;
    }
    return false;
}

/* librdkafka retries NOT_ENOUGH_REPLICAS silently until the record times out, and its last error is then about the
 * follower that is down. So that error is shown only if it is about the leader, or if all replicas are in sync. */
static const char *explain_timeout(rd_kafka_t *rk, const rd_kafka_message_t *m, const char *last_error) {
    const rd_kafka_metadata_t *metadata;
    const char *cause = last_error;
    if (rd_kafka_metadata(rk, 0, m->rkt, &metadata, METADATA_MS)) return cause;
    for (int i = 0; metadata->topic_cnt == 1 && i < metadata->topics[0].partition_cnt; i++) {
        const rd_kafka_metadata_partition_t *part = &metadata->topics[0].partitions[i];
        if (part->id != m->partition || part->leader < 0 || part->isr_cnt >= part->replica_cnt) continue;
        cause = ctl_text("the write timed out. Partition %" PRId32
                         " has %d of %d replicas in sync, probably fewer than min.insync.replicas. Bring the other "
                         "replicas back, or lower that option",
                         part->id, part->isr_cnt, part->replica_cnt);
        if (names_node(last_error, metadata, part->leader)) cause = ctl_text("%s; %s", last_error, cause);
    }
    rd_kafka_metadata_destroy(metadata);
    return cause;
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque) {
    producing *p = opaque;
    if (!m->err && m->_private) *(bool *)m->_private = true;
    if (!m->err || p->failed++) return;
    const char *trouble = m->err < 0 ? ctl_records_trouble() : ""; /* librdkafka has given up, for a reason */
    if (m->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT) trouble = explain_timeout(rk, m, trouble);
    if (m->err == RD_KAFKA_RESP_ERR_POLICY_VIOLATION) /* librdkafka drops the broker's sentence */
        trouble = "Policy violation; the node is read-only, the partition is halted, or the topic is a link's copy "
                  "that is not promoted. A scheduling topic may be at its schedule.records.max";
    if (m->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED &&
        p->target) /* the protocol does not say which one refuses */
        trouble = ctl_text("you need the permission WRITE on it, and on its target %s", p->target);
    if (m->err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
        trouble = ctl_text("%s; raise the limit with 'chronik-ctl config set %s max.message.bytes=SIZE'",
                           ctl_error(m->err, NULL), p->target ? p->target : p->topic);
    if (m->err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE && p->target)
        trouble =
            ctl_text("%s. A scheduled record's copy is about 200 bytes larger than the record, and the scheduling "
                     "topic's own limit applies too",
                     trouble);
    ctl_note("topic %s: %s", p->topic, *trouble ? trouble : ctl_error(m->err, NULL));
}

static rd_kafka_resp_err_t try_record(const producing *p, const record *r) {
    const rd_kafka_vu_t parts[] = {
        {.vtype = RD_KAFKA_VTYPE_TOPIC, .u.cstr = p->topic},
        {.vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = r->partition},
        {.vtype = RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)(uintptr_t)r->key, r->key_len}},
        {.vtype = RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)(uintptr_t)r->value, r->value_len}},
        {.vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = p->due.is_given ? ctl_due_ms(&p->due) : r->time_ms},
        {.vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
        {.vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = r->is_stored},
        {.vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = r->headers},
    };
    rd_kafka_error_t *failure = rd_kafka_produceva(p->rk, parts, sizeof parts / sizeof *parts - (r->headers ? 0 : 1));
    const rd_kafka_resp_err_t error = rd_kafka_error_code(failure);
    rd_kafka_error_destroy(failure);
    return error;
}

static void count_replaced(producing *p, const record *r) {
    const uint64_t hash = cnk_hash_bytes(r->key, r->key_len);
    p->replaced += cnk_map_remove(&p->waiting, hash) != NULL;
    if (r->value && cnk_map_put(&p->waiting, hash, p) != 0) ctl_die(CTL_FAILED, "out of memory");
}

/* Returns the record without an id. A header gives its copy the key (Y23). */
static record with_key_in_header(record r) {
    if (!r.headers) r.headers = rd_kafka_headers_new(1);
    rd_kafka_header_add(r.headers, "chronik.schedule.copy.key", -1, r.key, (ssize_t)r.key_len);
    r.key = NULL;
    r.key_len = 0;
    return r;
}

static void send_record(producing *p, const record *given) {
    const record sent = given->key && p->key_role == CTL_KEY_IS_ORDER ? with_key_in_header(*given) : *given;
    const record *r = &sent;
    if (p->due.is_given && r->key) count_replaced(p, r);

    rd_kafka_resp_err_t error;
    do {
        error = try_record(p, r);
        rd_kafka_poll(p->rk, error == RD_KAFKA_RESP_ERR__QUEUE_FULL ? POLL_MS : 0);
    } while (error == RD_KAFKA_RESP_ERR__QUEUE_FULL && !ctl_interrupted && !p->failed);
    if (error && r->headers) rd_kafka_headers_destroy(r->headers);
    if (error && error != RD_KAFKA_RESP_ERR__QUEUE_FULL && !p->failed++)
        ctl_note("record %" PRId64 ": %s", p->sent + 1, ctl_error(error, NULL));
    p->sent += error != RD_KAFKA_RESP_ERR__QUEUE_FULL;
    p->tombstones += !error && r->key && !r->value;
}

static void await_deliveries(const producing *p) {
    while (rd_kafka_outq_len(p->rk) > 0 && ctl_interrupted < 2) rd_kafka_flush(p->rk, POLL_MS);
}

/* ---- encoding ----------------------------------------------------------------------------------------------------- */

static cnk_text copy_of(const char *bytes, size_t len) {
    return (cnk_text){bytes ? memcpy(ctl_alloc(len + 1, 1), bytes, len) : NULL, len};
}

/* Readers prefer a header to a frame, so a framed part loses its header. */
static void end_original(const record *r, bool of_key, ctl_original *o) {
    if (o->header.p && !o->is_bare) rd_kafka_header_remove(r->headers, ctl_schema_header(of_key));
    ctl_original_free(o);
}

/* A record that waits under another key schema has other bytes as its key, so a new one does not replace it. It is cancelled
 * only once the new one is stored, so that a refusal leaves it waiting. */
static void cancel_replaced(producing *p) {
    const batch *b = p->batch;
    cnk_text keys[BATCH_RECORDS] = {0};
    int32_t kept_id = 0;
    await_deliveries(p);

    for (size_t i = 0; i < b->count; i++) {
        if (!b->is_stored[i] || !b->keys[i].p || cnk_text_equal(b->keys[i], b->given_keys[i])) continue;

        keys[i] = b->given_keys[i];
        if (kept_id == 0) kept_id = ctl_frame_id(b->keys[i]);
    }

    const char *failure = ctl_schedule_cancel_keys(p->node, p->topic, keys, b->count, kept_id);
    if (!failure || p->has_unreplaced) return;

    p->has_unreplaced = true;
    ctl_note("records are stored, but those with the same keys in an earlier key schema may still wait. Repeat the "
             "command. The cause: %s",
             failure);
}

/* Sends the records before the first that does not fit. That one ends the run, even if a later line was refused. */
static void send_batch(producing *p) {
    batch *b = p->batch;
    const char *why = NULL;
    if (!b) return;
    for (size_t i = 0; p->node && i < b->count; i++) b->given_keys[i] = copy_of(b->keys[i].p, b->keys[i].len);

    size_t fit = b->key_encoder ? ctl_encode(b->key_encoder, b->keys, b->key_originals, b->count, &why) : b->count;
    if (b->value_encoder) fit = ctl_encode(b->value_encoder, b->values, b->value_originals, fit, &why);

    for (size_t i = 0; i < b->count; i++) {
        record *r = &b->records[i];
        r->key = b->keys[i].p, r->key_len = b->keys[i].len;
        r->value = b->values[i].p, r->value_len = b->values[i].len;
        r->is_stored = p->node ? &b->is_stored[i] : NULL;
        b->is_stored[i] = false;
        end_original(r, true, &b->key_originals[i]);
        end_original(r, false, &b->value_originals[i]);
        if (i < fit && !p->failed)
            send_record(p, r);
        else if (r->headers)
            rd_kafka_headers_destroy(r->headers);
    }

    if (p->node) cancel_replaced(p);
    for (size_t i = 0; i < b->count; i++) {
        free((void *)(uintptr_t)b->given_keys[i].p);
        free((void *)(uintptr_t)b->keys[i].p);
        free((void *)(uintptr_t)b->values[i].p);
    }
    if (fit < b->count) p->refusal = why, p->line = b->lines[fit];
    b->count = b->bytes = 0;
}

static ctl_original copy_original(const record *r, bool of_key) {
    const ctl_original *o = of_key ? &r->key_original : &r->value_original;
    const cnk_text header = ctl_schema_header_in(r->headers, of_key);
    return (ctl_original){.bytes = copy_of(o->bytes.p, o->bytes.len),
                          .header = copy_of(header.p, header.len),
                          .message = o->message ? (char *)(uintptr_t)copy_of(o->message, strlen(o->message)).p : NULL};
}

static bool has_common_key(const producing *p, const record *r) { return p->key && (!ctl_json || r->key == p->key); }

/* Returns NULL, or why a record with a key cannot be scheduled. */
static const char *check_scheduled_key(producing *p, const record *r) {
    if (p->key_role == CTL_KEY_IS_UNKNOWN)
        return ctl_text("has a key, which is its id unless topic %s is an ordered queue. Telling that needs chronikd's "
                        "HTTP port, or DESCRIBE_CONFIGS on the topic and its group. For an id, produce to %s",
                        p->target, p->topic);
    if (p->key_role == CTL_KEY_IS_ORDER)
        return r->value ? NULL
                        : "is a tombstone, which cancels nothing in an ordered queue; use 'schedule cancel --offset'";

    if (r->key_len == 0 && r->value)
        return "has an empty key, but a scheduled record's key is its id; give it a key, or none";
    if (has_common_key(p, r) && p->common_keys++ > 0)
        return "would replace the scheduled record with the same --key; use --key-separator";
    return NULL;
}

static void take_record(producing *p, const record *r) {
    if (p->due.is_given && r->key && !p->refusal) p->refusal = check_scheduled_key(p, r);
    if (p->refusal) {
        if (r->headers) rd_kafka_headers_destroy(r->headers);
        return;
    }

    batch *b = p->batch;
    const size_t bytes = r->key_len + r->value_len + r->key_original.bytes.len + r->value_original.bytes.len;
    if (!b) {
        send_record(p, r);
        return;
    }
    if ((b->key_encoder && r->key && !ctl_is_utf8((cnk_text){r->key, r->key_len})) ||
        (b->value_encoder && r->value && !ctl_is_utf8((cnk_text){r->value, r->value_len})))
        p->refusal = "is not UTF-8; save the file as UTF-8";
    else if (b->count == BATCH_RECORDS || b->bytes + bytes > BATCH_BYTES)
        send_batch(p);
    if (p->refusal) {
        if (r->headers) rd_kafka_headers_destroy(r->headers);
        return;
    }
    b->records[b->count] = *r;
    b->keys[b->count] = copy_of(r->key, r->key_len);
    b->values[b->count] = copy_of(r->value, r->value_len);
    if (b->key_encoder && r->key) b->key_originals[b->count] = copy_original(r, true);
    if (b->value_encoder && r->value) b->value_originals[b->count] = copy_original(r, false);
    b->lines[b->count++] = p->line;
    b->bytes += bytes;
}

/* NULL: the options ask for no schema. */
static batch *open_batch(const ctl *c) {
    ctl_encoder *of_values = ctl_encoder_open(c, false), *of_keys = ctl_encoder_open(c, true);
    if (!of_values && !of_keys) return NULL;
    batch *b = ctl_alloc(1, sizeof *b);
    b->key_encoder = of_keys;
    b->value_encoder = of_values;
    return b;
}

/* ---- what to send ------------------------------------------------------------------------------------------------- */

static void add_header(rd_kafka_headers_t *headers, const char *word) {
    const char *equals = strchr(word, '=');
    if (!equals || equals == word) ctl_die(CTL_USAGE, "--header takes NAME=VALUE, and not '%s'", word);
    rd_kafka_header_add(headers, word, equals - word, equals + 1, -1);
}

static void send_line(producing *p, const char *line, size_t len) {
    record r = {.key = p->key,
                .key_len = p->key ? strlen(p->key) : 0,
                .value = line,
                .value_len = len,
                .partition = p->partition};
    if (p->separator) {
        const char *found = memmem(line, len, p->separator, strlen(p->separator));
        if (!found) {
            p->refusal = ctl_text("has no '%s' between a key and a value", p->separator);
            return;
        }
        r.key = line;
        r.key_len = (size_t)(found - line);
        r.value = found + strlen(p->separator);
        r.value_len = len - r.key_len - strlen(p->separator);
    }
    const cnk_text key = ctl_key_from_text(p->key_type, (cnk_text){r.key, r.key_len});
    if (r.key && !key.p) {
        p->refusal = ctl_text("has a key that does not fit --key-type %s", ctl_key_type_names[p->key_type]);
        return;
    }
    r.key = key.p;
    r.key_len = key.len;
    r.headers = p->headers ? rd_kafka_headers_copy(p->headers) : NULL;
    take_record(p, &r);
}

static void send_object(producing *p, const char **at) {
    rd_kafka_headers_t *headers = p->headers ? rd_kafka_headers_copy(p->headers) : rd_kafka_headers_new(4);
    ctl_json_record found;
    const ctl_encoded encoded = {p->batch && p->batch->key_encoder, p->batch && p->batch->value_encoder};
    p->refusal = ctl_json_record_read(at, encoded, headers, &found);
    if (!p->refusal && !found.is_copy && !p->yes && found.time_ms >= SECONDS_FROM && found.time_ms < SECONDS_BELOW)
        p->refusal = ctl_text("has the timestamp %" PRId64 ", which looks like seconds. As milliseconds it is in 1970, "
                              "and retention would delete the record. Multiply it by 1000; --yes sends it as it is",
                              found.time_ms);
    if (!p->refusal && found.time_ms > 0 && !p->due.is_given)
        p->refusal = ctl_retention_refusal(p->topic, found.time_ms, p->yes);

    const record r = {.key = found.key ? found.key : p->key,
                      .key_len = found.key || !p->key ? found.key_len : strlen(p->key),
                      .value = found.value,
                      .value_len = found.value_len,
                      .time_ms = found.time_ms,
                      .partition = p->partition,
                      .headers = headers,
                      .key_original = found.key_original,
                      .value_original = found.value_original};
    if (p->refusal)
        rd_kafka_headers_destroy(headers);
    else
        take_record(p, &r);
    free(found.key);
    free(found.value);
    ctl_original_free(&found.key_original);
    ctl_original_free(&found.value_original);
}

/* All objects of the line. Joined files leave several in a line, with byte order marks between them; so do line ends of CR alone. */
static void send_json(producing *p, const char *line, size_t len) {
    if (strlen(line) < len) p->refusal = "has a NUL byte; if the file is UTF-16, iconv -f UTF-16 -t UTF-8 converts it";
    for (const char *at = line; *at && !p->refusal && !p->failed && !ctl_interrupted;) {
        if (strncmp(at, CNK_TEXT_FILE_MARK, 3) == 0) {
            at += 3;
        } else if (strchr(" \t\r,", *at)) {
            p->line += *at == '\r' && at[1];
            at++;
        } else {
            send_object(p, &at);
        }
    }
}

/* Editors leave such lines, and their blanks cannot be seen. */
static bool is_blank(cnk_text line) { return strspn(line.p, " \t\r") == line.len; }

static void read_lines(producing *p, bool is_raw) {
    const bool is_typed = isatty(STDIN_FILENO);
    struct stat st;
    ctl_lines lines = {.is_raw = is_raw, .warns = true, .needs_utf8 = p->batch != NULL};
    if (fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode)) p->size = st.st_size;
    if (is_typed) ctl_note("each line is a record; Ctrl-D ends");
    while (!ctl_interrupted && !p->failed && !p->refusal) {
        cnk_text line;
        const int rc = ctl_lines_next(&lines, &line);
        if (rc == 0 || (rc < 0 && ctl_interrupted)) break;
        p->line++;
        if (rc < 0) {
            p->refusal = ctl_text("cannot be read: %s", strerror(errno));
            break;
        }
        if (ctl_json)
            send_json(p, line.p, line.len);
        else if (is_raw || !is_blank(line))
            send_line(p, line.p, line.len);
        if (p->batch && !p->size && ctl_lines_may_wait(&lines)) send_batch(p);
        if (p->size) ctl_progress("bytes", lines.bytes, p->size);
        if (is_typed) rd_kafka_flush(p->rk, POLL_MS);
    }
    ctl_lines_free(&lines);
}

/* ---- sending ------------------------------------------------------------------------------------------------------ */

static producing begin(const ctl *c) {
    const char *word;
    producing p = {.topic = c->words[0],
                   .key = ctl_value(c, CTL_KEY),
                   .separator = ctl_value(c, CTL_KEY_SEPARATOR),
                   .yes = ctl_value(c, CTL_YES) != NULL,
                   .key_type = ctl_key_type_of(c),
                   .due = ctl_due_of(c),
                   .partition = (int32_t)ctl_number(c, CTL_PARTITION, RD_KAFKA_PARTITION_UA, 0, INT32_MAX)};
    if (p.separator && (!*p.separator || p.key || ctl_json))
        ctl_die(CTL_USAGE, "--key-separator takes a text like ':', and goes neither with --key nor with --json");
    if (ctl_json && p.key_type != CTL_KEY_TEXT)
        ctl_die(CTL_USAGE, "--key-type does not go with --json; use key_base64");
    for (int it = 0; (word = ctl_next(c, CTL_HEADER, &it));) {
        if (!p.headers) p.headers = rd_kafka_headers_new(4);
        add_header(p.headers, word);
    }
    return p;
}

static _Noreturn void tell_missing(const char *topic) {
    ctl_die(CTL_FAILED, "there is no topic %s; 'chronik-ctl topic create %s' makes it", topic, topic);
}

/* Tells at once what librdkafka would try until the time is up. Returns whether the topic is there. */
static bool check_topic(const char *topic, bool *ret_is_partitioned) {
    const ctl_topics found = ctl_topics_of((char *[]){ctl_text("%s", topic)}, 1);
    const int error = found.count ? found.topics[0].error : 0;
    if (error && error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART && error != RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE)
        ctl_die(CTL_FAILED, "topic %s: %s", topic, ctl_error(error, NULL));

    *ret_is_partitioned = found.count && found.topics[0].count > 1;
    return error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
}

/* Tombstones without any value are meant for records that another producer has placed. */
static void warn_of_tombstones(const producing *p) {
    if (p->partition != RD_KAFKA_PARTITION_UA || p->sent == 0 || p->tombstones < p->sent) return;

    ctl_note("a tombstone deletes only in its own partition, which Java's partitioner has chosen. If another client "
             "wrote the key, or partitions were added, find it with 'chronik-ctl search', and repeat this with -p");
}

static void tell_success(const producing *p, const char *target) {
    if (p->due.is_given)
        ctl_done("scheduled %s for topic %s, due at %s", ctl_counted(p->sent, "record"), target,
                 ctl_time_text(ctl_due_ms(&p->due)));
    else
        ctl_done("stored %s in topic %s", ctl_counted(p->sent, "record"), p->topic);

    if (p->replaced > 0)
        ctl_note("later lines with the same keys have replaced %s of this run", ctl_counted(p->replaced, "record"));
}

/* Finds the scheduling topic, and the meaning of keys. The target becomes the command's topic, since its schemas encode the
 * records. */
static void begin_scheduling(const ctl *c, producing *p) {
    const char *named = c->words[0];

    /* A refused command creates no topic. */
    if (p->key && c->count > 2 &&
        ctl_schedule_key_role(c, ctl_text("%s" CNK_DUE_TOPIC_SUFFIX, named), named) != CTL_KEY_IS_ORDER)
        ctl_die(CTL_USAGE,
                "a scheduled record replaces an earlier one with its key; give one value, or use --key-separator");

    p->topic = ctl_schedule_topic(c, &c->words[0]);
    p->target = c->words[0];

    const bool may_have_keys = p->key || p->separator || ctl_json;
    if (may_have_keys && strcmp(named, p->target) == 0) p->key_role = ctl_schedule_key_role(c, p->topic, p->target);
}

int ctl_produce(const ctl *c) {
    producing p = begin(c);
    if (p.due.is_given) begin_scheduling(c, &p);

    bool is_partitioned;
    const bool exists = check_topic(p.topic, &is_partitioned);
    if (!exists && ctl_undo_tell_deleted(p.topic))
        ctl_die(CTL_FAILED, "nothing was written. To begin a new topic instead: chronik-ctl topic create %s", p.topic);
    p.batch = open_batch(c);
    if (p.due.is_given && p.key_role == CTL_KEY_IS_ID && p.batch && p.batch->key_encoder &&
        !ctl_value(c, CTL_KEY_SCHEMA) && !ctl_value(c, CTL_KEY_MESSAGE))
        p.node = ctl_node_config(c);
    rd_kafka_conf_t *conf = ctl_records_conf(c);
    ctl_records_set(conf, "partitioner",
                    "murmur2_random"); /* Java's, so that a key has one partition whoever writes it */
    ctl_records_set(conf, "enable.idempotence", "true");
    ctl_records_set(conf, "message.timeout.ms", ctl_text("%" PRId64, ctl_number(c, CTL_TIMEOUT, 30, 1, 86400) * 1000));
    ctl_records_set(conf, "message.max.bytes", "1000000000"); /* the broker decides */
    if (ctl_value(c, CTL_COMPRESSION)) ctl_records_set(conf, "compression.type", ctl_value(c, CTL_COMPRESSION));
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_opaque(conf, &p);
    p.rk = ctl_records_open(RD_KAFKA_PRODUCER, conf);
    if (ctl_records_know(p.rk, p.topic, true) == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) tell_missing(p.topic);
    if (!exists) ctl_note("topic %s is new", p.topic);
    for (int i = 1; i < c->count && !p.refusal; i++) {
        p.line = i;
        send_line(&p, c->words[i], strlen(c->words[i]));
    }
    if (c->count == 1) read_lines(&p, ctl_value(c, CTL_RAW) != NULL);
    send_batch(&p);
    await_deliveries(&p);
    ctl_progress_end();
    if (p.failed) ctl_note("%" PRId64 " of %" PRId64 " records were not written", p.failed, p.sent);
    if (p.refusal)
        ctl_note("line %" PRId64 " %s. %" PRId64 " before it were %s", p.line, p.refusal, p.sent - p.failed,
                 p.batch ? "stored" : "sent");
    if (!p.refusal && !p.failed && !p.has_unreplaced && !ctl_interrupted) tell_success(&p, c->words[0]);
    if (is_partitioned) warn_of_tombstones(&p);
    if (p.headers) rd_kafka_headers_destroy(p.headers);
    rd_kafka_destroy(p.rk);
    cnk_map_free(&p.waiting);
    chronik_config_free(p.node);
    if (p.refusal) return p.separator && !p.batch ? CTL_USAGE : CTL_FAILED;
    return p.failed || p.has_unreplaced ? CTL_FAILED : ctl_interrupted ? 130 : CTL_OK;
}
