/* ListTransactions (KIP-664): the transactional ids of this broker, all or by state, producer, age and a regular expression (KIP-1152).
 *
 * The expression is matched on the shard's thread. It gets WORK_BASE steps, and WORK_OF_BYTE for each byte of the ids, so its time stays in proportion
 * to that of the list. One that needs more is refused like a wrong one. */
#include <time.h>

#include "platform/auth/auth.h"
#include "broker/kafka/internal.h"

enum { WORK_BASE = 1000000, WORK_OF_BYTE = 32 };

typedef struct list_state {
    cnk_kafka_txns txns;
    cnk_list_transactions_request in;
    uint32_t states; /* bits of those that are wanted */
} list_state;

static bool wanted(const list_state *s, const cnk_txn_listed *t, int64_t now_ms) {
    const int32_t producers = s->in.producer_id_filters.count;
    bool producer = producers <= 0;
    for (int32_t i = 0; i < producers; i++) producer |= s->in.producer_id_filters.items[i] == t->producer_id;
    if (!producer || !(s->states & 1u << t->state)) return false;
    return s->in.duration_filter < 0 || (t->start_ms >= 0 && now_ms - t->start_ms > s->in.duration_filter);
}

static int fill(cnk_kafka_request *r, const list_state *s, const cnk_regex *pattern,
                cnk_list_transactions_response *out) {
    int64_t work = WORK_BASE;
    struct timespec now;
    size_t count = 0;
    clock_gettime(CLOCK_REALTIME, &now);
    for (size_t n = 0; n < s->txns.count; n++) count += s->txns.calls[n].call.ret_listed_count;
    out->transaction_states.items = cnk_kafka_request_alloc(r, count, sizeof *out->transaction_states.items);
    if (!out->transaction_states.items) return CHRONIK_ENOMEM;
    for (size_t n = 0; n < s->txns.count; n++) {
        const cnk_txn_request *call = &s->txns.calls[n].call;
        if (call->head.error == CHRONIK_ECOORDINATORLOADING) out->error_code = CNK_KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        for (size_t i = 0; i < call->ret_listed_count && !call->head.error; i++) {
            const cnk_txn_listed *t = &call->ret_listed[i];
            if (!wanted(s, t, (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000)) continue;
            if (!cnk_kafka_may_see(r, CNK_RIGHT_DESCRIBE, CNK_RESOURCE_TXN_ID, cnk_kafka_string_from(t->id))) continue;
            work += WORK_OF_BYTE * (int64_t)t->id.len;
            const int code = pattern ? cnk_regex_test(pattern, t->id, &work) : 0;
            if (code == CHRONIK_ENOTFOUND) continue;
            if (code) return code;
            out->transaction_states.items[out->transaction_states.count++] =
                (cnk_list_transactions_response_transaction_state){cnk_kafka_string_from(t->id), t->producer_id,
                                                                   cnk_kafka_string_of(cnk_txn_state_names[t->state])};
        }
    }
    if (out->error_code) out->transaction_states.count = 0;
    return 0;
}

static int answer(cnk_kafka_request *r) {
    list_state *s = r->op;
    cnk_list_transactions_response out;
    cnk_kafka_defaults(cnk_list_transactions_response_message.root, &out);
    const cnk_text expression = cnk_kafka_text_of(s->in.transactional_id_pattern);
    cnk_regex *pattern = NULL;
    int code = expression.len > 0 ? cnk_regex_new_re2(expression, NULL, &pattern) : 0;
    if (!code) code = fill(r, s, pattern, &out);
    cnk_regex_free(pattern);
    if (code == CHRONIK_EINVAL || code == CHRONIK_ETOOLARGE) {
        out.error_code = CNK_KAFKA_INVALID_REGULAR_EXPRESSION;
        out.transaction_states.count = 0;
        return cnk_kafka_answer(r, &out);
    }
    const int32_t filters = s->in.state_filters.count > 0 ? s->in.state_filters.count : 0;
    out.unknown_state_filters.items = cnk_kafka_request_alloc(r, (size_t)filters, sizeof(cnk_kafka_string));
    if (!out.unknown_state_filters.items) return CHRONIK_ENOMEM;
    for (int32_t i = 0; i < filters; i++) {
        bool known = false;
        for (int state = 0; state < CNK_TXN_STATES; state++)
            known |= cnk_text_equal(cnk_kafka_text_of(s->in.state_filters.items[i]),
                                    cnk_kafka_text_of(cnk_kafka_string_of(cnk_txn_state_names[state])));
        if (!known) out.unknown_state_filters.items[out.unknown_state_filters.count++] = s->in.state_filters.items[i];
    }
    return code ? code : cnk_kafka_answer(r, &out);
}

static void take_states(list_state *s) {
    if (s->in.state_filters.count <= 0) s->states = UINT32_MAX;
    for (int32_t i = 0; i < s->in.state_filters.count; i++)
        for (int state = 0; state < CNK_TXN_STATES; state++)
            if (cnk_text_equal(cnk_kafka_text_of(s->in.state_filters.items[i]),
                               cnk_kafka_text_of(cnk_kafka_string_of(cnk_txn_state_names[state]))))
                s->states |= 1u << state;
}

int cnk_kafka_handle_list_transactions(cnk_kafka_request *r) {
    list_state *s = cnk_kafka_request_alloc(r, 1, sizeof *s);
    if (!s) return CHRONIK_ENOMEM;
    int code = cnk_kafka_request_decode(r, &s->in);
    const size_t count = (size_t)cnk_broker_txn_partitions(cnk_kafka_request_shard(r));
    if (code == 0) code = cnk_kafka_txns_alloc(r, &s->txns, count, CNK_TXN_LIST, answer);
    if (code) return code;
    take_states(s);
    for (size_t n = 0; n < count; n++) s->txns.calls[n].partition = (int32_t)n;
    return cnk_kafka_txns_start(r, &s->txns);
}
