#include "quota.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "client.h"
#include "options.h"
#include "platform/base/principal.h"
#include "print.h"

#define DEFAULT "*"

enum { ENTITIES = 3 };

const char *const ctl_quota_names[CTL_QUOTAS] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
                                                 "controller_mutation_rate", "connection_creation_rate"};
/* The options have the names of Kafka's entity types. */
static const ctl_option entities[ENTITIES] = {CTL_USER, CTL_CLIENT_ID, CTL_IP};

/* ---- list -------------------------------------------------------------------------------------------------------- */

typedef struct row {
    const char *texts[ENTITIES + 1]; /* the entities, then the quota */
    double limit;
} row;

static int by_texts(const void *a, const void *b) {
    int order = 0;
    for (int i = 0; i <= ENTITIES && !order; i++)
        order = strcmp(((const row *)a)->texts[i], ((const row *)b)->texts[i]);
    return order;
}

/* False: the options ask for another one. */
static bool read_entity(const ctl *c, const cnk_describe_client_quotas_response_entry_data *entry, row *r) {
    CTL_EACH (e, entry->entity)
        for (int i = 0; i < ENTITIES; i++)
            if (strcmp(ctl_chars(e->entity_type), ctl_option_rows[entities[i]].name) == 0)
                r->texts[i] = e->entity_name.data ? e->entity_name.data : DEFAULT;
    for (int i = 0; i < ENTITIES; i++) {
        const char *wanted = ctl_value(c, entities[i]);
        if (wanted && strcmp(wanted, r->texts[i]) != 0) return false;
    }
    return true;
}

int ctl_quota_list(const ctl *c) {
    const cnk_describe_client_quotas_request q = {.strict = false};
    const cnk_describe_client_quotas_response *a = CTL_ASK(describe_client_quotas, CTL_ANY_NODE, &q);
    if (a->error_code)
        ctl_die(CTL_FAILED, "the quotas cannot be listed: %s", ctl_error(a->error_code, a->error_message.data));
    int count = 0, room = 0;
    CTL_EACH (entry, a->entries) room += entry->values.count;
    row *rows = ctl_alloc((size_t)room, sizeof *rows);
    CTL_EACH (entry, a->entries) {
        row r = {.texts = {"", "", ""}};
        if (!read_entity(c, entry, &r)) continue;
        CTL_EACH (v, entry->values) {
            r.texts[ENTITIES] = ctl_chars(v->key);
            r.limit = v->value;
            rows[count++] = r;
        }
    }
    ctl_sort(rows, count, sizeof *rows, by_texts);
    ctl_table *t = ctl_table_new("user|client id|ip|quota|#value");
    for (int i = 0; i < count; i++) {
        for (int k = 0; k <= ENTITIES; k++) ctl_cell(t, "%s", rows[i].texts[k]);
        ctl_cell(t, "%.15g", rows[i].limit);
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

static void add_operation(cnk_alter_client_quotas_request_entry_data *entry, const char *word, bool set) {
    const char *name = word, *text = "";
    char *end;
    if (set && strchr(word, '=')) ctl_config_split(word, &name, &text);
    check_name(name);
    const double limit = strtod(text, &end);
    if (set && (*end || !isfinite(limit) || limit <= 0))
        ctl_die(CTL_USAGE, "a quota is a number above 0, as in producer_byte_rate=10MB, and not '%s'", word);
    CTL_PUSH(entry->ops, .key = ctl_string(name), .value = limit, .remove = !set);
}

static void try_alter(int32_t node, ctl_change *const *changes, int count) {
    const ctl *c = changes[0]->data;
    cnk_alter_client_quotas_request_entry_data entry = {0};
    const cnk_alter_client_quotas_request q = {.entries = {&entry, 1}};
    (void)count; /* one */
    for (int i = 0; i < ENTITIES; i++) {
        const char *name = ctl_value(c, entities[i]);
        if (name)
            CTL_PUSH(entry.entity, .entity_type = ctl_string(ctl_option_rows[entities[i]].name),
                     .entity_name = ctl_string(strcmp(name, DEFAULT) == 0 ? NULL : name));
    }
    for (int i = 0; i < c->count; i++) add_operation(&entry, c->words[i], c->command->run == ctl_quota_set);
    const cnk_alter_client_quotas_response *a = CTL_ASK(alter_client_quotas, node, &q);
    CTL_EACH (r, a->entries) ctl_change_end(changes[0], r->error_code, r->error_message);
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

int ctl_quota_set(const ctl *c) {
    const char *user = ctl_value(c, CTL_USER);
    const char *warning = user && strcmp(user, DEFAULT) != 0 ? cnk_quota_user_warning(cnk_text_of(user)) : NULL;
    if (warning) ctl_note("%s", warning);
    return alter(c, "set");
}

int ctl_quota_unset(const ctl *c) { return alter(c, "removed"); }
