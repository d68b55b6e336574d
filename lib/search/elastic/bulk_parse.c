/* Each item of _bulk is a line with an action, and then a line with a document. Only `delete` has no document.
 *
 *     {"index":{"_index":"logs","_id":"7"}}
 *     {"message":"hello"}
 *
 * A line that is no known action fails the whole body, because the lines behind it could be either kind. Any other
 * mistake fails only its item. Blank lines between items are skipped, and so is a byte order mark at the start.
 *
 * Any thread. */
#include "search/elastic/bulk_parse.h"

#include <stdio.h>

#include "platform/base/error.h"
#include "platform/base/json.h"
#include "platform/base/json_unique.h"
#include "search/elastic/write.h"

enum { ACTION_BYTES_MAX = 8192, ACTION_MEMORY_MAX = 1 << 20, REFUSAL_BYTES = 100 };

typedef struct parser {
    cnk_text rest;
    size_t line;       /* the number of the last line that was read */
    const char *index; /* of the last item that has named one, so that its neighbours share the copy */
    cnk_arena *arena;
    cnk_arena scratch; /* has the tree of one action */
    chronik_error *err;
} parser;

/* Returns false at the body's end. The line comes without its LF or CRLF. */
static bool read_line(parser *p, cnk_text *ret_line) {
    if (p->rest.len == 0) return false;
    const char *end = memchr(p->rest.p, '\n', p->rest.len);
    cnk_text line = {p->rest.p, end ? (size_t)(end - p->rest.p) : p->rest.len};
    const size_t taken = line.len + (end != NULL);
    p->rest = (cnk_text){p->rest.p + taken, p->rest.len - taken};
    p->line++;
    if (line.len > 0 && line.p[line.len - 1] == '\r') line.len--;
    *ret_line = line;
    return true;
}

static bool is_blank(cnk_text line) {
    for (size_t i = 0; i < line.len; i++)
        if (line.p[i] != ' ' && line.p[i] != '\t') return false;
    return true;
}

/* The copy has a NUL behind it. Returns NULL without memory. */
static const char *copy(const parser *p, cnk_text text) {
    char *to = cnk_arena_alloc(p->arena, text.len + 1);
    if (!to) return NULL;
    memcpy(to, text.p, text.len);
    to[text.len] = '\0';
    return to;
}

/* An item keeps its first refusal. */
static void refuse(cnk_elastic_bulk_item *item, const char *why) {
    if (!item->refusal) item->refusal = why;
}

static int read_index(parser *p, const cnk_json_value *v, cnk_elastic_bulk_item *item) {
    if (v->type != CNK_JSON_STRING || v->text.len == 0 || strlen(v->text.p) != v->text.len) {
        refuse(item, "_index must be the name of a topic");
        return 0;
    }
    if (!p->index || strcmp(p->index, v->text.p) != 0) p->index = copy(p, v->text);
    item->index = p->index;
    return p->index ? 0 : CHRONIK_ENOMEM;
}

static int read_id(const parser *p, const cnk_json_value *v, cnk_elastic_bulk_item *item) {
    if ((v->type != CNK_JSON_STRING && v->type != CNK_JSON_NUMBER) || v->text.len == 0) {
        refuse(item, "_id must be a number, or a string that is not empty");
        return 0;
    }
    refuse(item, cnk_elastic_why_no_id(v->text));
    item->id = (cnk_text){copy(p, v->text), v->text.len};
    return item->id.p ? 0 : CHRONIK_ENOMEM;
}

cnk_elastic_bulk_option cnk_elastic_bulk_option_of(cnk_text name, cnk_text value) {
    static const struct {
        const char *name, *value; /* NULL: any */
    } idle[] = {{"_type", NULL},
                {"routing", NULL},
                {"_source", NULL},
                {"pipeline", ""},
                {"pipeline", "_none"},
                {"require_alias", "false"},
                {"require_data_stream", "false"},
                {"wait_for_active_shards", "1"},
                {"op_type", "index"},
                {"op_type", "create"}};
    cnk_elastic_bulk_option option = CNK_ELASTIC_BULK_OTHER;
    for (size_t i = 0; i < sizeof idle / sizeof idle[0]; i++) {
        if (!cnk_text_is(name, idle[i].name)) continue;
        if (!idle[i].value || cnk_text_is(value, idle[i].value)) return CNK_ELASTIC_BULK_NO_EFFECT;
        option = CNK_ELASTIC_BULK_NOT_OFFERED;
    }
    return option;
}

/* Shippers write null for what is not set. */
static bool has_no_effect(const cnk_json_value *m) {
    const cnk_text value =
        m->type == CNK_JSON_STRING ? m->text : cnk_text_of(m->type == CNK_JSON_FALSE ? "false" : "?");
    return m->type == CNK_JSON_NULL || cnk_elastic_bulk_option_of(m->name, value) == CNK_ELASTIC_BULK_NO_EFFECT;
}

static int read_member(parser *p, const cnk_json_value *m, cnk_elastic_bulk_item *item) {
    char why[REFUSAL_BYTES];
    if (cnk_text_is(m->name, "op_type") && cnk_json_is(m, "create") && strcmp(item->action, "index") == 0)
        item->action = "create";
    if (has_no_effect(m)) return 0;
    if (cnk_text_is(m->name, "_index")) return read_index(p, m, item);
    if (cnk_text_is(m->name, "_id")) return read_id(p, m, item);
    if (item->refusal) return 0;
    snprintf(why, sizeof why, "'%.40s' is not offered; an action may have _index and _id", m->name.p);
    item->refusal = copy(p, cnk_text_of(why));
    return item->refusal ? 0 : CHRONIK_ENOMEM;
}

static const char *action_named(cnk_text name) {
    static const char *const actions[] = {"index", "create", "update", "delete"};
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++)
        if (cnk_text_is(name, actions[i])) return actions[i];
    return NULL;
}

static int read_action(parser *p, cnk_text line, cnk_elastic_bulk_item *item) {
    const cnk_json_value *tree = NULL;
    cnk_arena_reset(&p->scratch);
    int rc = line.len <= ACTION_BYTES_MAX ? cnk_json_tree(line.p, line.len, &p->scratch, NULL, &tree) : CHRONIK_EINVAL;
    if (rc == CHRONIK_ENOMEM) return rc;
    if (rc || tree->type != CNK_JSON_OBJECT || tree->count != 1 || tree->first->type != CNK_JSON_OBJECT)
        return cnk_error(p->err, CHRONIK_EINVAL, 0,
                         "line %zu must be an action, such as {\"index\":{}}, with its document on the next line. "
                         "curl keeps a file's lines only with --data-binary",
                         p->line);
    item->action = action_named(tree->first->name);
    if (!item->action)
        return cnk_error(p->err, CHRONIK_EINVAL, 0, "line %zu has the unknown action '%.40s'; use index or create",
                         p->line, tree->first->name.p);
    if (strcmp(item->action, "update") == 0)
        refuse(item, "the action 'update' is not offered; send the whole document with the action 'index'");
    if (strcmp(item->action, "delete") == 0)
        refuse(item, "the action 'delete' is not offered; use DELETE /INDEX/_doc/ID");
    const int repeated = cnk_json_check_unique(tree->first, NULL);
    if (repeated == CHRONIK_ENOMEM) return repeated;
    if (repeated) refuse(item, "the action has a member twice; give it only once");
    for (const cnk_json_value *m = tree->first->first; m && !rc; m = m->next) rc = read_member(p, m, item);
    return rc;
}

static int read_item(parser *p, cnk_text line, cnk_elastic_bulk_item *item) {
    const int rc = read_action(p, line, item);
    if (rc || strcmp(item->action, "delete") == 0) return rc;
    if (!read_line(p, &item->document))
        return cnk_error(p->err, CHRONIK_EINVAL, 0, "the action in line %zu has no document behind it", p->line);
    if (item->id.p && strcmp(item->action, "create") == 0)
        refuse(item, "'create' with an _id is not offered, because a log cannot check that the id is new. Leave the "
                     "_id out, or use the action 'index', which replaces a document");
    if (!item->index[0]) refuse(item, "the action has no _index, and the path names no index");
    char why[CNK_ELASTIC_WHY_BYTES];
    if (item->refusal || cnk_elastic_is_document(item->document, why)) return 0;
    item->refusal = copy(p, cnk_text_of(why));
    item->bad_document = true;
    return item->refusal ? 0 : CHRONIK_ENOMEM;
}

/* An item begins with a line that is not blank. */
static size_t count_lines(parser p, size_t most) {
    size_t count = 0;
    for (cnk_text line; count < most && read_line(&p, &line);) count += !is_blank(line);
    return count;
}

int cnk_elastic_bulk_parse(cnk_text body, const char *index, size_t items_max, cnk_arena *arena, chronik_error *err,
                           cnk_elastic_bulk_items *ret_items) {
    if (body.len >= 3 && memcmp(body.p, "\xef\xbb\xbf", 3) == 0) body = (cnk_text){body.p + 3, body.len - 3};
    parser p = {.rest = body, .arena = arena, .err = err};
    const size_t capacity = count_lines(p, items_max);
    if (capacity == 0) return cnk_error(err, CHRONIK_EINVAL, 0, "the body has no action");
    cnk_elastic_bulk_items items = {cnk_arena_alloc(arena, capacity * sizeof *items.at), 0};
    int rc = items.at ? 0 : CHRONIK_ENOMEM;
    cnk_arena_init(&p.scratch, 1024, ACTION_MEMORY_MAX);
    for (cnk_text line; !rc && read_line(&p, &line);) {
        if (is_blank(line)) continue;
        if (items.count == capacity) {
            rc = cnk_error(err, CHRONIK_ETOOLARGE, 0, "a request may have %zu actions; send smaller ones", items_max);
            break;
        }
        items.at[items.count] = (cnk_elastic_bulk_item){.index = index};
        rc = read_item(&p, line, &items.at[items.count++]);
    }
    cnk_arena_free(&p.scratch);
    if (!rc) *ret_items = items;
    return rc;
}
