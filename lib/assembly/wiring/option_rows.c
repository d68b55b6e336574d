/* The broker's options as DescribeConfigs shows them: ours, and beside them those of Kafka's that tools look for. */
#include "assembly/wiring/option_rows.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/transport/transport.h"
#include "assembly/wiring/node.h"
#include "platform/base/assert.h"
#include "platform/base/mem.h"
#include "replication/meta/roles.h"

enum { ROWS_MAX = CNK_CONF_COUNT + 256 };

static int add_options(chronik_node *node);
static int add_dynamic_options(chronik_node *node);
static int add_kafkas_names(chronik_node *node);
static int add(chronik_node *node, cnk_broker_config_row row);
static cnk_config_type kafka_type(const cnk_conf_option *o);
static int by_name(const void *a, const void *b);

int cnk_node_rows_make(chronik_node *node) {
    cnk_node_rows_free(node);
    node->rows = cnk_calloc(ROWS_MAX, sizeof *node->rows);
    node->row_texts = cnk_calloc(ROWS_MAX, sizeof *node->row_texts);
    if (!node->rows || !node->row_texts) return CHRONIK_ENOMEM;
    int rc = add_options(node);
    if (rc == 0) rc = add_dynamic_options(node);
    if (rc == 0) rc = add_kafkas_names(node);
    if (rc == 0 && node->rt.peer_count > 0) cnk_node_rows_cluster(node);
    return rc;
}

/* Tools such as ksqlDB read the default, and ask for so many replicas. */
void cnk_node_rows_cluster(chronik_node *node) {
    const cnk_broker_config_row key = {.name = "default.replication.factor"};
    cnk_broker_config_row *row = bsearch(&key, node->rows, node->row_count, sizeof key, by_name);
    CNK_ASSERT(row != NULL);
    row->fallback = "3";
    if (row->set) return;
    CNK_ASSERT(cnk_conf_replicas(node->rt.conf, node->rt.peer_count) == 3);
    row->value = row->fallback;
}

static const char *process_roles(const chronik_node *node) {
    const int64_t role = node->rt.peer_count > 0 ? cnk_conf_int(node->rt.conf, CNK_CONF_NODE_ROLE) : CNK_NODE_ALL;
    return role == CNK_NODE_ALL ? "broker,controller" : role == CNK_NODE_CONTROLLER ? "controller" : "broker";
}

void cnk_node_rows_free(chronik_node *node) {
    for (size_t i = 0; node->row_texts && i < node->row_count; i++) cnk_free(node->row_texts[i]);
    cnk_free(node->row_texts);
    cnk_free(node->rows);
    node->row_texts = NULL;
    node->rows = NULL;
    node->row_count = 0;
}

/* What is shown of these is what they come to. */
static bool is_of_listeners(cnk_conf_id id) {
    return id == CNK_CONF_LISTENERS || id == CNK_CONF_ADVERTISED_LISTENERS || id == CNK_CONF_PROTOCOL_MAP;
}

static int add_options(chronik_node *node) {
    const cnk_conf_option *o;
    int rc = 0;
    for (size_t i = 0; rc == 0 && (o = cnk_conf_option_at(i)); i++) {
        char text[4200];
        cnk_broker_option dynamic;
        if ((o->flags & CNK_CONF_HIDDEN) || is_of_listeners(o->id)) continue;
        const bool is_dynamic = cnk_broker_option_find(o->name, strlen(o->name), &dynamic);
        cnk_broker_config_row row = {.name = o->name,
                                     .fallback = o->fallback[0] ? o->fallback : NULL,
                                     .type = is_dynamic ? dynamic.row.type : kafka_type(o),
                                     .set = cnk_conf_source_of(node->rt.conf, o->id) != CNK_CONF_FROM_DEFAULT,
                                     .sensitive = (o->flags & CNK_CONF_SECRET) != 0,
                                     .doc = o->doc};
        if (cnk_conf_format(node->rt.conf, o->id, text, sizeof text)) text[0] = '\0';
        if (is_dynamic) row.fallback = dynamic.row.default_value;
        if (row.set || (row.fallback && cnk_conf_is_set(node->rt.conf, o->id))) row.value = text;
        rc = add(node, row);
    }
    return rc;
}

/* Those that can change while the broker runs and have no counterpart in the configuration file. */
static int add_dynamic_options(chronik_node *node) {
    cnk_broker_option o;
    int rc = 0;
    for (size_t i = 0; rc == 0 && cnk_broker_option_at(i, &o); i++)
        rc = add(node, (cnk_broker_config_row){.name = o.row.name,
                                               .value = o.row.default_value,
                                               .fallback = o.row.default_value,
                                               .type = o.row.type,
                                               .doc = o.row.doc});
    return rc;
}

/* Lists of all listeners, as Kafka writes them. */
typedef struct listener_rows {
    cnk_writer bound, told, map; /* texts; told: "" where their clients get the address of their connection */
} listener_rows;

static void put(cnk_writer *w, const char *format, ...) CHRONIK_PRINTF(2, 3);
static void put(cnk_writer *w, const char *format, ...) {
    char text[CNK_CONF_HOST_BYTES + 128];
    va_list args;
    va_start(args, format);
    const int len = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (w->len > 0) cnk_write_u8(w, ',');
    cnk_write_bytes(w, text, len < (int)sizeof text ? (size_t)len : sizeof text - 1);
}

static void rows_free(listener_rows *r) {
    cnk_writer_free(&r->bound);
    cnk_writer_free(&r->told);
    cnk_writer_free(&r->map);
}

static int rows_make(const chronik_node *node, listener_rows *r) {
    cnk_writer_growing(&r->bound, 0);
    cnk_writer_growing(&r->told, 0);
    cnk_writer_growing(&r->map, 0);
    for (size_t i = 0; i < node->transport.listener_count; i++) {
        const transport_listener *l = &node->transport.listeners[i];
        if (!l->title[0]) continue;
        const int port = l->door.port ? l->door.port : l->local.port;
        put(&r->bound, "%s://%s", l->title, l->text);
        put(&r->map, "%s:%s", l->title, cnk_conf_protocol_name(l->protocol));
        if (l->door.host)
            put(&r->told, strchr(l->door.host, ':') ? "%s://[%s]:%d" : "%s://%s:%d", l->title, l->door.host, port);
    }
    if (r->bound.len == 0) put(&r->bound, "PLAINTEXT://:%d", (int)cnk_conf_int(node->rt.conf, CNK_CONF_KAFKA_PORT));
    if (r->map.len == 0) put(&r->map, "PLAINTEXT:PLAINTEXT");
    cnk_write_u8(&r->bound, 0);
    cnk_write_u8(&r->told, 0);
    cnk_write_u8(&r->map, 0);
    return r->bound.error || r->told.error || r->map.error ? CHRONIK_ENOMEM : 0;
}

static int add_names(chronik_node *node, const listener_rows *listeners);

/* What Kafka's tools know a broker by. Who has not said which address is advertised gets it from his connection. */
static int add_kafkas_names(chronik_node *node) {
    listener_rows listeners;
    int rc = rows_make(node, &listeners);
    if (!rc) rc = add_names(node, &listeners);
    rows_free(&listeners);
    return rc;
}

static int add_names(chronik_node *node, const listener_rows *listeners) {
    char id[16];
    const char *dir = node->data_dir ? node->data_dir : cnk_conf_text(node->rt.conf, CNK_CONF_DATA_DIR);
    const char *bound = (const char *)listeners->bound.data, *told = (const char *)listeners->told.data;
    const char *map = (const char *)listeners->map.data;
    snprintf(id, sizeof id, "%d",
             node->lock ? (int)node->rt.identity.node_id : (int)cnk_conf_int(node->rt.conf, CNK_CONF_NODE_ID));
    const struct {
        const char *name, *value, *fallback;
        cnk_config_type type;
        const char *doc;
    } names[] = {
        {"advertised.listeners", told[0] ? told : NULL, NULL, CNK_CONFIG_LIST,
         "The address that clients are told to connect to. See advertised.addr."},
        {"broker.id", id, "-1", CNK_CONFIG_INT, "See node.id."},
        {"controller.listener.names", "PLAINTEXT", NULL, CNK_CONFIG_LIST,
         "Each listener takes administrative requests."},
        {"listener.security.protocol.map", map, NULL, CNK_CONFIG_STRING, "The security protocol of each listener."},
        {"listeners", bound, NULL, CNK_CONFIG_LIST, "The addresses for Kafka clients. See also kafka.port."},
        {"log.dir", dir, NULL, CNK_CONFIG_LIST, "See data.dir."},
        {"log.dirs", dir, NULL, CNK_CONFIG_LIST, "See data.dir."},
        {"process.roles", process_roles(node), NULL, CNK_CONFIG_LIST, "The roles of this node."},
        {"security.inter.broker.protocol", "PLAINTEXT", "PLAINTEXT", CNK_CONFIG_STRING, "There is one broker."},
    };
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < sizeof names / sizeof names[0]; i++) {
        const bool is_default = names[i].fallback && strcmp(names[i].value, names[i].fallback) == 0;
        rc = add(node, (cnk_broker_config_row){.name = names[i].name,
                                               .value = names[i].value,
                                               .fallback = names[i].fallback,
                                               .type = names[i].type,
                                               .set = names[i].value && !is_default,
                                               .doc = names[i].doc});
    }
    return rc;
}

/* With a copy of the value. The rows are sorted by name, and the first row of a name stays. */
static int add(chronik_node *node, cnk_broker_config_row row) {
    size_t at = 0;
    for (size_t end = node->row_count; at < end;) {
        const size_t middle = at + (end - at) / 2;
        const int order = by_name(&row, &node->rows[middle]);
        if (order == 0) return 0;
        if (order < 0)
            end = middle;
        else
            at = middle + 1;
    }
    CNK_ASSERT(node->row_count < ROWS_MAX);
    char *copy = row.value ? cnk_strdup(row.value) : NULL;
    if (row.value && !copy) return CHRONIK_ENOMEM;
    row.value = copy;
    node->row_texts[node->row_count] = copy;
    memmove(&node->rows[at + 1], &node->rows[at], (node->row_count++ - at) * sizeof row);
    node->rows[at] = row;
    return 0;
}

static cnk_config_type kafka_type(const cnk_conf_option *o) {
    if (o->id == CNK_CONF_OFFSETS_REPLICATION || o->id == CNK_CONF_TXN_REPLICATION) return CNK_CONFIG_SHORT;
    if (o->id == CNK_CONF_CONSUMER_ASSIGNORS || o->id == CNK_CONF_STREAMS_TAGS) return CNK_CONFIG_LIST;
    if (o->id == CNK_CONF_SHARDS) return CNK_CONFIG_STRING; /* it may be auto */
    switch (o->type) {
    case CNK_CONF_BOOL: return CNK_CONFIG_BOOLEAN;
    case CNK_CONF_INT:
    case CNK_CONF_PORT:
    case CNK_CONF_BYTES:
    case CNK_CONF_MS: return o->max > INT32_MAX ? CNK_CONFIG_LONG : CNK_CONFIG_INT;
    case CNK_CONF_CHOICE:
    case CNK_CONF_TEXT: break;
    }
    return o->flags & CNK_CONF_SECRET ? CNK_CONFIG_PASSWORD : CNK_CONFIG_STRING;
}

static int by_name(const void *a, const void *b) {
    return strcmp(((const cnk_broker_config_row *)a)->name, ((const cnk_broker_config_row *)b)->name);
}
