/* Appends batches of records to partitions. broker/core/broker.h has the rules of all operations. */
#ifndef CNK_REQUEST_OP_PRODUCE_H
#define CNK_REQUEST_OP_PRODUCE_H

#include "broker/request/op_coordinators.h"

/* ---- produce ---------------------------------------------------------------------------------------------------- */

typedef struct cnk_produce cnk_produce;

typedef struct cnk_produce_part {
    /* asked */
    cnk_route route;
    const uint8_t *data; /* the partition's record data; NULL: null */
    uint32_t len;
    bool compares; /* compare and append (E13): ECONFLICT unless the log ends at `expected_end`; in-process only */
    bool pinned;   /* the broker's own callers: ENOTLEADER unless this node leads in `leader_epoch` */
    int64_t expected_end;
    int32_t leader_epoch;
    int refusal; /* a test's fault: the leader refuses the batch with this error; 0: none */
    /* answered */
    int error;
    bool may_be_stored;       /* false: even after an error that leaves outcomes open, this batch is not in the log */
    int32_t fault_record;     /* the record at fault (RecordErrors); -1: none */
    const char *error_text;   /* a sentence, or NULL. It is constant, or lives in `faults` */
    cnk_record_fault *faults; /* with `list_faults`, all records at fault; the caller's to free (cnk_free), or NULL */
    uint32_t fault_count;
    uint32_t duplicate_body; /* the `key_body` of the first batch; 0: the leader does not know it */
    int32_t duplicate_count; /* with a key: the records of the first batch, which is at `base_offset`; 0: this is it */
    int64_t base_offset, log_append_time_ms, log_start_offset; /* -1: none */
    int64_t end_offset;                                        /* with ECONFLICT: the log's committed end */
    /* the broker's */
    uint32_t doubt; /* cnk_shard_route_raise_doubt */
    chronik_post post;
    cnk_list node;
    cnk_produce *op;
    chronik_post cancel_post, taken_post;
    uint64_t index;
    uint32_t term; /* of its entry; only for callers in this process */
    cnk_batch batch;
    struct cnk_conversion *conversion; /* to the topic's codec; NULL: none under way */
    uint32_t bytes_max;
    int32_t min_insync, codec_level;
    uint8_t codec; /* to convert to; CNK_TOPIC_CODEC_PRODUCER: as it is */
    uint8_t step;
    bool append_time;
    bool unopened; /* a job judges it: it is too large to be opened in passing, or needs a schema */
    bool old_set;  /* a message set of format 0 or 1, of which a batch is made */
    bool held;     /* its data is still needed (the caller's shard knows) */
    bool claimed;  /* the coordinator has said that the batch's transaction includes the partition */
    bool joins;    /* it is validated, and may share a batch with its neighbours in the queue */
    uint8_t place; /* in the queue */
    cnk_claimant claimant;
    struct cnk_produce_queue *queue; /* with `anywhere`, until it is answered; the caller's shard's */
    cnk_list queue_node;
} cnk_produce_part;

struct cnk_produce {
    /* asked */
    const cnk_context *context;
    int16_t acks; /* -1, 1, 0 */
    int32_t timeout_ms;
    int16_t version;           /* of Kafka's Produce; in-process: CNK_PRODUCE_VERSION_INTERNAL */
    cnk_text transactional_id; /* of transactional batches; p NULL: none */
    uint64_t key;              /* an idempotency key from cnk_produce_key; 0: none */
    bool refuses_expired;      /* a batch with a record that is past the topic's retention gets EINVALIDTIMESTAMP */
    int32_t key_partitions; /* with a key: the topic's partitions when the batches were placed; 0: they do not matter */
    uint32_t key_body;      /* with a key: a hash of the request's body; 0: none */
    uint16_t key_tag;       /* describes the request that has the key; 0: any fits */
    bool only_looks;        /* for the key: no batch is stored */
    bool list_faults;
    bool
        certain; /* what has been appended is waited for, whatever the time: no part's fate stays open but by a stop, or ESTORAGE */
    bool
        joinable; /* the batches come from this process's builder, without codec and producer, and may be joined (E11) */
    bool forwarded, sequenced; /* set by forward_produce.c: another node sends it; that node chose the sequence */
    cnk_produce_part *parts;
    size_t part_count;
    void (*done)(cnk_produce *op);
    void (*taken)(cnk_produce *op); /* NULL, or: the data is needed no longer; once, before `done`, never from inside */
    void *arg;
    /* answered: after starting: does the broker still need the parts' record data? Where not, the caller may reuse that
     * memory at once (but not the parts). From CNK_DONE, `taken` or `done` on it never does. */
    bool data_needed;
    uint64_t ended_ns; /* of the loop's clock, when it was done */
    /* the broker's */
    cnk_shard *shard;
    size_t open_parts, cancels, held_parts;
    cnk_deadline deadline;
    uint64_t begun_ns;
    cnk_list node, done_node, taken_node;
    int stop_code, next_stop_code;
    bool starting;
};

#define CNK_PRODUCE_VERSION_INTERNAL INT16_MAX
#define CNK_PRODUCE_FAULTS_MAX 32768u /* records that one operation lists as at fault, shared by its parts */

/* Appends each part's one batch; below version 3 also a message set (record/message_set.h), one without a whole message
 * being done with base offset -1. acks=0 is done once appended; acks=1 and -1 once committed, which is synced. A part
 * whose append cannot get room in the WAL waits in its partition's queue until the operation's timeout (ETIMEDOUT); so
 * does one that is appended and not committed. acks other than these: EINVALIDACKS in each part. A partition that comes
 * twice gets both batches, in order.
 *
 * With `anywhere` in a cluster, each batch reaches its leader, and is tried again until the timeout or the context's
 * deadline. Batches that one shard starts for a partition, all by name or all by id, keep their order. The version must
 * be CNK_PRODUCE_VERSION_INTERNAL and acks -1, or the call returns EINVAL. The data is needed until `done`, and `taken`
 * is not called. ESTORAGE, ESHUTDOWN, ECANCELED and, unless the operation is `certain`, ETIMEDOUT leave a batch's outcome
 * open, if `may_be_stored` is set. Otherwise the batch is not in the log. A timeout or a cancel of a batch that was sent also leaves
 * the outcomes of the partition's other batches under way open (E12).
 *
 * With a `key`, each partition stores its batch only if it does not remember the key (K15). Otherwise the part ends
 * without an error, with the first batch's `base_offset` and `duplicate_count`. The batches are not compared. They must
 * have no producer id and no comparison, and each partition may come once.
 * A part ends with ECONFLICT if the key is remembered with another tag, and with ENOTFOUND if it is unknown and `only_looks` is set.
 * The batches keep no order with other operations. The call returns EAGAIN while the first key brings its feature into force:
 * nothing has begun, so call again after a short pause. */
int cnk_broker_produce(cnk_shard *shard, cnk_produce *op);
/* Derives cnk_produce.key from a user's name and that user's key. The result is never 0, and evenly spread, so it can
 * also choose a partition. It is the same in every release. Returns 0 or ENOMEM. Any thread. */
int cnk_produce_key(cnk_text user, cnk_text key, uint64_t *ret_key);
/* Cancels the parts that still wait. With acks=0 nothing is taken back: such a client closes as soon as it has sent,
 * and what waits for a conversion or for room goes on, until the operation's timeout at the latest. */
void cnk_broker_produce_cancel(cnk_produce *op);

/* Returns how many faulty records one part may list, or 0 without `list_faults`. */
uint32_t cnk_produce_faults_max(const cnk_produce *op);
/* Stores the findings of a validation in the part, which takes their list. */
void cnk_produce_faulty(cnk_produce_part *part, const cnk_batch_fault *fault);

#endif
