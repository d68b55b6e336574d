/* See connections.h. The node filters and sorts. If a node is missing, the others' rows are printed, and the command fails. */
#include "connections.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/http_client.h"
#include "common/text.h"
#include "options.h"
#include "platform/base/json.h"
#include "print.h"

enum { ROWS_MAX = 100000, ARENA_CHUNK_BYTES = 1 << 20 };
enum { ADDRESS_WIDTH = 47 }; /* of IPv6 with a port. A cut address would name nobody */
#define USER_PREFIX "User:"

const char *const ctl_connection_keys[] = {"bytes",    "received", "sent", "requests",  "age",      "node", "address",
                                           "listener", "user",     "tls",  "client-id", "software", NULL};

static const char *sort_key(const ctl *c) {
    const char *given = ctl_value(c, CTL_SORT), *all = "";
    if (!given) return ctl_connection_keys[0];

    for (const char *const *key = ctl_connection_keys; *key; key++) {
        if (strcmp(*key, given) == 0) return given;
        all = ctl_text("%s%s%s", all, all[0] ? ", " : "", *key);
    }
    ctl_die(CTL_USAGE, "--sort takes one of %s; and not '%s'", all, given);
}

static const char *target_of(const ctl *c) {
    static const ctl_option filters[] = {CTL_USER, CTL_CLIENT_ID, CTL_IP, CTL_LISTENER};
    const char *target = ctl_text("/admin/connections?partial=true&sort=%s&limit=%" PRId64, sort_key(c),
                                  ctl_number(c, CTL_COUNT, ROWS_MAX, 0, ROWS_MAX));

    for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
        int count;
        char **values = ctl_values(c, filters[i], &count);
        const char *name = ctl_option_rows[filters[i]].name;
        if (count > 1) ctl_die(CTL_USAGE, "give --%s only once", name);
        if (count > 0) target = ctl_text("%s&%s=%s", target, name, ctl_url_encoded(values[0]));
    }

    if (ctl_value(c, CTL_NODE)) target = ctl_text("%s&node=%" PRId64, target, ctl_number(c, CTL_NODE, 0, 0, INT32_MAX));
    if (ctl_value(c, CTL_REVERSE)) target = ctl_text("%s&reverse=true", target);
    return c->count > 0 ? ctl_text("%s&text=%s", target, ctl_url_encoded(c->words[0])) : target;
}

/* ---- the table ------------------------------------------------------------------------------------------------------ */

static cnk_text text_of(const cnk_json_value *object, const char *name) {
    const cnk_json_value *value = cnk_json_member(object, name);
    return value && value->type != CNK_JSON_NULL && value->text.p ? value->text : cnk_text_of("");
}

static int64_t number_of(const cnk_json_value *object, const char *name) {
    return strtoll(text_of(object, name).p, NULL, 10);
}

/* A client's text may have a NUL, which would end the cell. So it is escaped here, and the table sees its true width. */
static void cell_of_texts(ctl_table *t, cnk_text first, cnk_text second) {
    char *shown = NULL;
    size_t len;
    FILE *to = open_memstream(&shown, &len);
    if (!to) ctl_die(CTL_FAILED, "out of memory");

    text_put_shown(to, first.p, first.len, false);
    if (second.len > 0) fputc(' ', to);
    text_put_shown(to, second.p, second.len, false);
    if (fclose(to) != 0) ctl_die(CTL_FAILED, "out of memory");

    ctl_cell(t, "%s", shown);
    free(shown);
}

static void add_row(ctl_table *t, const cnk_json_value *row) {
    const cnk_text none = cnk_text_of("");
    const size_t prefix = strlen(USER_PREFIX);
    const cnk_json_value *tls = cnk_json_member(row, "tls");
    cnk_text user = text_of(row, "user");
    /* With a second colon, the rest could pass for Key:admin or the like. */
    if (strncmp(user.p, USER_PREFIX, prefix) == 0 && !memchr(user.p + prefix, ':', user.len - prefix))
        user = (cnk_text){user.p + prefix, user.len - prefix};

    ctl_cell_number(t, true, number_of(row, "node_id"));
    cell_of_texts(t, text_of(row, "address"), none);
    cell_of_texts(t, text_of(row, "listener"), none);
    cell_of_texts(t, user, none);
    ctl_cell(t, "%s", tls && tls->type == CNK_JSON_TRUE ? "yes" : "no");
    cell_of_texts(t, text_of(row, "client_id"), none);
    cell_of_texts(t, text_of(row, "software"), text_of(row, "version"));

    ctl_cell_age(t, number_of(row, "age_ms"));
    ctl_cell_number(t, true, number_of(row, "received_bytes_per_s"));
    ctl_cell_number(t, true, number_of(row, "sent_bytes_per_s"));
    ctl_cell(t, "%s", text_of(row, "requests_per_s").p);
}

static int report(const char *body, cnk_arena *arena) {
    const cnk_json_value *response = NULL;
    if (cnk_json_tree(body, strlen(body), arena, NULL, &response) || !cnk_json_member(response, "connections"))
        ctl_die(CTL_FAILED, "the node's response has no list of connections");

    const cnk_json_value *rows = cnk_json_member(response, "connections"),
                         *missing = cnk_json_member(response, "missing");
    if (ctl_json) {
        text_print(stdout, "%s", body);
    } else {
        ctl_table *t = ctl_table_new("#node|address|listener|user|tls|client id|software|#age|#in B/s|#out B/s|#req/s");
        ctl_table_keep(t, ADDRESS_WIDTH);
        for (const cnk_json_value *row = rows->first; row; row = row->next) add_row(t, row);
        ctl_table_print(t, NULL);
    }
    fflush(stdout);

    const int64_t count = number_of(response, "count");
    if (count > (int64_t)rows->count) ctl_note("these are the first %zu of %" PRId64, (size_t)rows->count, count);
    for (const cnk_json_value *gap = missing ? missing->first : NULL; gap; gap = gap->next)
        ctl_note("%s", text_of(gap, "reason").p);
    return missing ? CTL_FAILED : CTL_OK;
}

int ctl_connections_run(const ctl *c, const chronik_config *node) {
    http_response a = {0};
    cnk_arena arena;

    if (http_request(node, "GET", target_of(c), &a)) return CTL_FAILED;
    if (a.status == 404 && strstr(a.body, "no such path"))
        ctl_note("this node runs an older release, which lists no connections; ask an upgraded node");
    else if (a.status != 200)
        http_print_error(&a);

    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);
    const int code = a.status == 200 ? report(a.body, &arena) : CTL_FAILED;
    cnk_arena_free(&arena);
    free(a.all);
    return code;
}
