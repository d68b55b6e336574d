#include "quota.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client.h"
#include "options.h"
#include "print.h"

#define DEFAULT "*"

enum { ENTITIES = 3 };

const char *const ctl_quota_names[CTL_QUOTAS] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
                                                 "controller_mutation_rate", "connection_creation_rate"};
/* The options have the names of Kafka's entity types. */
static const ctl_option entities[ENTITIES] = {CTL_USER, CTL_CLIENT_ID, CTL_IP};

typedef union rate {
    double value;
    int64_t bits;
} rate;

/* ---- list -------------------------------------------------------------------------------------------------------- */

typedef struct row {
    const char *texts[ENTITIES + 1]; /* the entities, then the quota */
    rate limit;
} row;

static int by_texts(const void *a, const void *b) {
    int order = 0;
    for (int i = 0; i <= ENTITIES && !order; i++)
        order = strcmp(((const row *)a)->texts[i], ((const row *)b)->texts[i]);
    return order;
}

/* False: the options ask for another one. */
static bool read_entity(const ctl *c, wire_answer *a, row *r) {
    for (int n = wire_get_count(a); n > 0; n--) {
        const char *type = wire_get_text(a), *name = wire_get_nullable(a);
        for (int i = 0; i < ENTITIES; i++)
            if (strcmp(type, ctl_option_rows[entities[i]].name) == 0) r->texts[i] = name ? name : DEFAULT;
    }
    for (int i = 0; i < ENTITIES; i++) {
        const char *wanted = ctl_value(c, entities[i]);
        if (wanted && strcmp(wanted, r->texts[i]) != 0) return false;
    }
    return true;
}

int ctl_quota_list(const ctl *c) {
    wire_request q = ctl_request(WIRE_DESCRIBE_QUOTAS);
    wire_count(&q, 0); /* no filter */
    wire_i8(&q, 0);    /* not strict */
    wire_answer a = ctl_ask(CTL_ANY_NODE, &q);
    wire_get_i32(&a); /* throttled for so long */
    const int error = wire_get_i16(&a);
    const char *message = wire_get_text(&a);
    if (error) ctl_die(CTL_FAILED, "the quotas cannot be listed: %s", ctl_error(error, message));
    row *rows = ctl_alloc((size_t)(a.end - a.p) / sizeof(rate), sizeof *rows);
    int count = 0;
    for (int entries = wire_get_count(&a); entries > 0; entries--) {
        row r = {.texts = {"", "", ""}};
        const bool wanted = read_entity(c, &a, &r);
        for (int n = wire_get_count(&a); n > 0; n--) {
            r.texts[ENTITIES] = wire_get_text(&a);
            r.limit.bits = wire_get_i64(&a);
            if (wanted) rows[count++] = r;
        }
    }
    ctl_sort(rows, count, sizeof *rows, by_texts);
    ctl_table *t = ctl_table_new("user|client id|ip|quota|#value");
    for (int i = 0; i < count; i++) {
        for (int k = 0; k <= ENTITIES; k++) ctl_cell(t, "%s", rows[i].texts[k]);
        ctl_cell(t, "%.15g", rows[i].limit.value);
    }
    ctl_table_print(t, NULL);
    return CTL_OK;
}

/* ---- set, unset -------------------------------------------------------------------------------------------------- */

static void check_name(const char *name) {
    const char *nearest = ctl_nearest(name, ctl_quota_names, CTL_QUOTAS), *all = ctl_quota_names[0];
    if (nearest && strcmp(nearest, name) == 0) return;
    for (int i = 1; i < CTL_QUOTAS; i++) all = ctl_text("%s, %s", all, ctl_quota_names[i]);
    ctl_die(CTL_USAGE, nearest ? "there is no quota %s; did you mean %s?" : "there is no quota %s; there are %s", name,
            nearest ? nearest : all);
}

static void put_operation(wire_request *q, const char *word, bool set) {
    const char *name = word, *text = "";
    char *end;
    if (set && strchr(word, '=')) ctl_config_split(word, &name, &text);
    check_name(name);
    const rate limit = {strtod(text, &end)};
    if (set && (*end || !isfinite(limit.value) || limit.value <= 0))
        ctl_die(CTL_USAGE, "a quota is a number above 0, as in producer_byte_rate=10MB, and not '%s'", word);
    wire_text(q, name);
    wire_i64(q, limit.bits);
    wire_i8(q, !set);
}

static void try_alter(int32_t node, ctl_change *const *changes, int count) {
    const ctl *c = changes[0]->data;
    wire_request q = ctl_request(WIRE_ALTER_QUOTAS);
    int given = 0;
    for (int i = 0; i < ENTITIES; i++) given += ctl_value(c, entities[i]) != NULL;
    wire_count(&q, count); /* one */
    wire_count(&q, given);
    for (int i = 0; i < ENTITIES; i++) {
        const char *name = ctl_value(c, entities[i]);
        if (!name) continue;
        wire_text(&q, ctl_option_rows[entities[i]].name);
        wire_text(&q, strcmp(name, DEFAULT) == 0 ? NULL : name);
    }
    wire_count(&q, c->count);
    for (int i = 0; i < c->count; i++) put_operation(&q, c->words[i], c->command->run == ctl_quota_set);
    wire_i8(&q, 0); /* not for a trial */
    wire_answer a = ctl_ask(node, &q);
    wire_get_i32(&a); /* throttled for so long */
    if (wire_get_count(&a) == 0) return;
    changes[0]->error = wire_get_i16(&a);
    changes[0]->message = wire_get_text(&a);
}

static int alter(const ctl *c, const char *done) {
    ctl_change change = {.name = "", .data = c};
    for (int i = 0; i < ENTITIES; i++) {
        const char *name = ctl_value(c, entities[i]);
        if (name)
            change.name = ctl_text("%s%s%s %s", change.name, *change.name ? " with " : "",
                                   ctl_option_rows[entities[i]].name, name);
    }
    if (!*change.name) ctl_die(CTL_USAGE, "a quota needs --user NAME, --client-id NAME, both, or --ip ADDRESS");
    ctl_ask_controller(try_alter, &change, 1);
    if (change.error) ctl_die(CTL_FAILED, "%s: %s", change.name, ctl_error(change.error, change.message));
    ctl_note("%s %s of %s", done, ctl_counted(c->count, "quota"), change.name);
    return CTL_OK;
}

int ctl_quota_set(const ctl *c) { return alter(c, "set"); }
int ctl_quota_unset(const ctl *c) { return alter(c, "removed"); }
