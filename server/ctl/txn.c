#include "txn.h"

#include <stdlib.h>
#include <string.h>

#include <librdkafka/rdkafka.h>

#include "admin.h"
#include "client.h"
#include "hanging.h"
#include "options.h"
#include "print.h"

#define HANGING_PREFIX "producer:" /* with its producer id, the name of a hanging transaction */

enum { ID_NOT_FOUND = 105 }; /* librdkafka 2.0 lacks this code */

typedef struct txn {
    const char *id, *state, *partitions; /* state "": the id is unknown */
    int32_t node, timeout_ms;
    int64_t start_ms, producer;
} txn;

typedef struct txns {
    txn *at;
    int count;
    bool incomplete;
} txns;

static bool is(const txn *t, const char *state) { return strcmp(t->state, state) == 0; }
static bool is_open(const txn *t) { return is(t, "Ongoing") || strstr(t->state, "Prepare"); }

static int describe_at(txn *t) {
    cnk_describe_transactions_request q = {0};
    CTL_PUSH_STRING(q.transactional_ids, t->id);
    const cnk_describe_transactions_response *a = CTL_ASK(describe_transactions, t->node, &q);
    if (a->transaction_states.count != 1) return RD_KAFKA_RESP_ERR_UNKNOWN;
    const cnk_describe_transactions_response_transaction_state *d = a->transaction_states.items;
    if (d->error_code) return d->error_code;
    t->state = ctl_chars(d->transaction_state);
    t->timeout_ms = d->transaction_timeout_ms;
    t->start_ms = d->transaction_start_time_ms;
    t->producer = d->producer_id;
    CTL_EACH (in, d->topics)
        t->partitions = ctl_text("%s%s%s/%s", t->partitions, *t->partitions ? " " : "", ctl_chars(in->topic),
                                 ctl_list_text(in->partitions.items, in->partitions.count));
    return 0;
}

static txn describe(const char *id) {
    for (int64_t began = 0;;) {
        txn t = {.id = id, .state = "", .partitions = "", .node = ctl_txn_coordinator(id)};
        const int error = describe_at(&t);
        if (!error || error == ID_NOT_FOUND) return t;
        if (!ctl_again(error, &began)) ctl_die(CTL_FAILED, "transaction %s: %s", id, ctl_error(error, NULL));
    }
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

static int list_at(int32_t node, bool all, txns *to) {
    cnk_list_transactions_request q;
    cnk_kafka_defaults(cnk_list_transactions_request_message.root, &q);
    const cnk_list_transactions_response *a = CTL_ASK(list_transactions, node, &q);
    if (a->error_code) return a->error_code;
    to->at = realloc(to->at, (size_t)(to->count + a->transaction_states.count + 1) * sizeof *to->at);
    if (!to->at) ctl_die(CTL_FAILED, "out of memory");
    CTL_EACH (s, a->transaction_states) {
        const txn t = {.id = ctl_chars(s->transactional_id),
                       .producer = s->producer_id,
                       .state = ctl_chars(s->transaction_state),
                       .partitions = ""};
        if (all || is_open(&t)) to->at[to->count++] = t;
    }
    return 0;
}

static int by_id(const void *a, const void *b) { return strcmp(((const txn *)a)->id, ((const txn *)b)->id); }

typedef struct cluster {
    ctl_topics up; /* with the nodes that can be reached */
    bool lacks_coordinators;
} cluster;

static cluster reach(void) {
    const ctl_topics known = ctl_topics_all(), up = ctl_nodes_reached(known);
    return (cluster){up, ctl_lacks_coordinators(&up, "__transaction_state", up.node_count == known.node_count)};
}

static txns list(const cluster *in, bool all) {
    txns found = {.incomplete = in->lacks_coordinators};
    for (int n = 0, error; n < in->up.node_count; n++)
        for (int64_t began = 0; (error = list_at(in->up.nodes[n], all, &found));)
            if (!ctl_again(error, &began))
                ctl_die(CTL_FAILED, "the transactions cannot be listed: %s", ctl_error(error, NULL));
    ctl_sort(found.at, found.count, sizeof *found.at, by_id);
    return found;
}

/* The coordinators' lists omit the ids that the user may not describe. */
static bool lists_all(const cluster *in) {
    txn any = {.id = "*", .partitions = "", .node = CTL_ANY_NODE};
    return !in->lacks_coordinators && describe_at(&any) != RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

/* A coordinator knows a transaction from before its first record until after its last marker. So a transaction hangs if it is open
 * before and after the coordinators are asked, and none of them names it. */
static ctl_open_txns find_hanging(const cluster *in) {
    if (!lists_all(in)) return (ctl_open_txns){0};
    const ctl_open_txns before = ctl_open_txns_find(&in->up);
    if (before.count == 0) return before;
    const txns known = list(in, false);
    const ctl_open_txns after = ctl_open_txns_find(&in->up);
    ctl_open_txns hanging = {.at = before.at};
    for (int i = 0; i < before.count; i++) {
        bool hangs = ctl_open_txns_have(&after, &before.at[i]);
        for (int k = 0; k < known.count && hangs; k++) hangs = known.at[k].producer != before.at[i].producer;
        if (hangs) hanging.at[hanging.count++] = before.at[i];
    }
    free(known.at);
    free(after.at);
    return hanging;
}

static const char *hanging_name(const ctl_open_txn *t) {
    return ctl_text(HANGING_PREFIX "%lld", (long long)t->producer);
}

/* Adds a row for each producer. */
static void add_hanging(const ctl_open_txns *hanging, txns *to) {
    to->at = realloc(to->at, (size_t)(to->count + hanging->count + 1) * sizeof *to->at);
    if (!to->at) ctl_die(CTL_FAILED, "out of memory");
    for (int i = 0; i < hanging->count; i++) {
        const ctl_open_txn *h = &hanging->at[i];
        if (i == 0 || h[-1].producer != h->producer)
            to->at[to->count++] =
                (txn){.id = hanging_name(h), .state = "Hanging", .partitions = "", .producer = h->producer};
        txn *t = &to->at[to->count - 1];
        t->partitions = ctl_text("%s%s%s/%d", t->partitions, *t->partitions ? " " : "", h->topic, (int)h->partition);
    }
}

void ctl_txns_each(void (*tell)(const char *id, const char *state)) {
    const cluster in = reach();
    const txns open = list(&in, false);
    for (int i = 0; i < open.count; i++) tell(open.at[i].id, open.at[i].state);
    free(open.at);
}

static void print(const txn *all, int count) {
    ctl_table *table = ctl_table_new("transactional id|state|#producer|#age|#timeout|partitions");
    const int64_t now_ms = ctl_wall_ms();
    for (int i = 0; i < count; i++) {
        const txn *t = &all[i];
        ctl_cell(table, "%s", t->id);
        ctl_cell(table, "%s", t->state);
        ctl_cell_number(table, true, t->producer);
        ctl_cell_age(table, is_open(t) ? now_ms - t->start_ms : -1);
        ctl_cell_age(table, is_open(t) ? t->timeout_ms : -1);
        ctl_cell(table, "%s", t->partitions);
    }
    ctl_table_print(table, NULL);
}

int ctl_txn_list(const ctl *c) {
    const cluster in = reach();
    txns found = list(&in, ctl_value(c, CTL_ALL) != NULL);
    for (int i = 0; i < found.count; i++)
        if (is_open(&found.at[i])) found.at[i] = describe(found.at[i].id);
    const ctl_open_txns hanging = find_hanging(&in);
    add_hanging(&hanging, &found);
    print(found.at, found.count);
    free(found.at);
    free(hanging.at);
    if (hanging.count > 0)
        ctl_note("no coordinator will end a hanging transaction; 'chronik-ctl txn abort' discards its records");
    if (found.incomplete)
        ctl_note("transactions may be missing: a coordinator does not answer; see 'chronik-ctl cluster status'");
    return found.incomplete ? CTL_FAILED : CTL_OK;
}

/* ---- abort ------------------------------------------------------------------------------------------------------- */

/* Acts as the producer's successor. So the coordinator aborts the transaction in all its partitions. */
static void fence(const txn *t, int64_t *began) {
    const cnk_init_producer_id_request q = {.transactional_id = ctl_string(t->id),
                                            .transaction_timeout_ms = 1, /* the broker's limit may have shrunk */
                                            .producer_id = -1,
                                            .producer_epoch = -1};
    const int error = CTL_ASK(init_producer_id, t->node, &q)->error_code;
    if (error && error != RD_KAFKA_RESP_ERR_CONCURRENT_TRANSACTIONS && !ctl_again(error, began))
        ctl_die(CTL_FAILED, "transaction %s: %s", t->id, ctl_error(error, NULL));
}

static ctl_open_txns hanging_named(const char *name) {
    const cluster in = reach();
    const ctl_open_txns all = find_hanging(&in);
    ctl_open_txns named = {.at = all.at};
    for (int i = 0; i < all.count; i++)
        if (strcmp(hanging_name(&all.at[i]), name) == 0) named.at[named.count++] = all.at[i];
    return named;
}

/* Returns false if no hanging transaction has this name. */
static bool abort_hanging(const ctl *c, const char *name) {
    const ctl_open_txns shown = hanging_named(name);
    txns rows = {0};
    if (shown.count == 0) {
        free(shown.at);
        return false;
    }
    add_hanging(&shown, &rows);
    print(rows.at, rows.count);
    free(rows.at);
    ctl_note(
        "if an ACL hides this producer's transactional id from you, it may be alive and commit without these records");
    ctl_confirm(c, "Discard the records of transaction %s in these partitions", name);
    const ctl_open_txns now = hanging_named(name);
    for (const ctl_open_txn *t = shown.at; t < shown.at + shown.count; t++) {
        if (!ctl_open_txns_have(&now, t))
            ctl_die(CTL_FAILED, "transaction %s has changed meanwhile; 'chronik-ctl txn list' shows its state", name);
        const int error = ctl_open_txn_abort(t);
        if (error)
            ctl_die(CTL_FAILED, "transaction %s in %s/%d: %s", name, t->topic, (int)t->partition,
                    ctl_error(error, NULL));
    }
    free(shown.at);
    free(now.at);
    ctl_note("transaction %s is aborted", name);
    return true;
}

int ctl_txn_abort(const ctl *c) {
    if (strncmp(c->words[0], HANGING_PREFIX, strlen(HANGING_PREFIX)) == 0 && abort_hanging(c, c->words[0]))
        return CTL_OK;
    const txn shown = describe(c->words[0]);
    bool fenced = false;
    if (!is(&shown, "Ongoing"))
        ctl_die(CTL_FAILED, "%s has no ongoing transaction; 'chronik-ctl txn list' names all", shown.id);
    print(&shown, 1);
    ctl_confirm(c, "Discard the records of transaction %s, and fence its producer", shown.id);
    txn now = describe(shown.id);
    for (int64_t began = 0; is_open(&now) && now.start_ms == shown.start_ms; now = describe(shown.id)) {
        if (is(&now, "Ongoing")) fence(&now, &began);
        fenced |= is(&now, "Ongoing");
        if (!ctl_again(RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS, &began))
            ctl_die(CTL_FAILED, "transaction %s has not ended yet; 'chronik-ctl txn list' shows its state", shown.id);
    }
    if (!fenced || is(&now, "CompleteCommit"))
        ctl_die(CTL_FAILED, "transaction %s has ended by itself meanwhile", shown.id);
    ctl_note("transaction %s %s, and its producer is fenced", shown.id,
             is(&now, "CompleteAbort") ? "is aborted" : "has ended");
    return CTL_OK;
}
