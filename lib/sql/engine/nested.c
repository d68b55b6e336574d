#include "sql/engine/nested.h"

#include <math.h>
#include <stdlib.h>

#include "platform/base/base64.h"
#include "sql/engine/decimal.h"
#include "sql/engine/interval.h"

enum { CANONICAL_BYTES_MAX = 256 << 10, ARENA_CHUNK_BYTES = 4096 };

bool cnk_sql_json_is_valid(cnk_text text) {
    cnk_json json;
    cnk_json_type type;
    cnk_json_open(&json, text.p, text.len);
    do type = cnk_json_next(&json);
    while (type != CNK_JSON_END && type != CNK_JSON_ERROR);
    return type == CNK_JSON_END;
}

bool cnk_sql_json_is_container(cnk_text text) {
    text = cnk_sql_trimmed(text);
    return text.len > 0 && (text.p[0] == '{' || text.p[0] == '[') && cnk_sql_json_is_valid(text);
}

/* ---- parts ---------------------------------------------------------------------------------------------------------- */

void cnk_sql_members_open(sql_members *m, cnk_text json) {
    cnk_json_open(&m->json, json.p, json.len);
    m->type = cnk_json_next(&m->json);
    m->name = m->value = (cnk_text){"", 0};
}

bool cnk_sql_members_next(sql_members *m) {
    cnk_json *json = &m->json;
    if (json->depth != 1) return false;
    if (m->type == CNK_JSON_OBJECT) {
        if (cnk_json_next(json) != CNK_JSON_NAME) return false;
        m->name = (cnk_text){json->text.p - 1, json->text.len + 2};
    }
    const uint8_t *begin = json->p;
    while (begin < json->end && (cnk_is_blank(*begin) || *begin == ':' || *begin == ',')) begin++;
    do {
        if (cnk_json_next(json) == CNK_JSON_ERROR || json->depth == 0) return false;
    } while (json->depth > 1);
    m->value = (cnk_text){(const char *)begin, (size_t)(json->p - begin)};
    return true;
}

static cnk_text unquote(cnk_text string, sql_room *room) {
    const cnk_text inner = {string.p + 1, string.len - 2};
    if (!memchr(inner.p, '\\', inner.len)) return inner;
    char *to = cnk_sql_room_take(room, inner.len);
    if (!to) return (cnk_text){"", 0};
    const size_t len = cnk_json_unescape(inner, (uint8_t *)to);
    room->buffer->len -= inner.len - len;
    return (cnk_text){to, len};
}

bool cnk_sql_members_at(const sql_members *m, cnk_text name, sql_room *room) {
    const size_t len = room->buffer->len;
    const bool is_equal = m->name.len >= name.len + 2 && cnk_text_equal(unquote(m->name, room), name);
    room->buffer->len = len;
    return is_equal;
}

cnk_sql_value cnk_sql_json_unwrap(cnk_text json, sql_room *room) {
    cnk_sql_value number;
    bool is_rounded;
    json = cnk_sql_trimmed(json);
    if (json.len == 0 || json.p[0] == 'n') return (cnk_sql_value){0};
    if (json.p[0] == '"' && json.len > 1) return cnk_sql_string(unquote(json, room));
    if (json.p[0] > '9') return cnk_sql_blob(json);
    if (cnk_sql_number_read(json, &number, &is_rounded)) return number;
    return cnk_sql_real(json.p[0] == '-' ? -INFINITY : INFINITY);
}

/* ---- writing -------------------------------------------------------------------------------------------------------- */

static size_t json_bytes_max(const cnk_sql_value *v) {
    if (v->type == CNK_SQL_BLOB) return v->text.len / 3 * 4 + 8;
    if (v->type != CNK_SQL_TEXT) return 40;
    const bool is_utf8 = cnk_sql_value_of_bytes(v->text.p, v->text.len).type == CNK_SQL_TEXT;
    size_t bytes = v->text.len + 2;
    for (size_t i = 0; i < v->text.len; i++) {
        const uint8_t c = (uint8_t)v->text.p[i];
        bytes += c == '"' || c == '\\' ? 1 : c < ' ' || c == 127 || (c > 127 && !is_utf8) ? 5 : 0;
    }
    return bytes;
}

static void add_plain(sql_room *room, cnk_sql_value v) {
    const size_t size = json_bytes_max(&v);
    char *p = cnk_sql_room_take(room, size);
    cnk_writer to;
    if (!p) return;
    if (room->budget) (void)cnk_sql_work(room->budget, v.type == CNK_SQL_REAL ? 1000 : 2 * size);
    cnk_writer_fixed(&to, p, size);
    cnk_sql_value_put(&v, &to);
    room->has_failed = !cnk_sql_accept(room->budget, to.error, NULL);
    room->buffer->len -= size - to.len;
}

void cnk_sql_json_add(sql_room *room, cnk_sql_value v) {
    char text[SQL_TIME_BYTES];
    const sql_type type = cnk_sql_datum_open(&v);
    if (type == SQL_TYPE_BOOLEAN)
        cnk_sql_room_add(room, cnk_sql_datum_boolean(v.integer).text);
    else if (type == SQL_TYPE_JSON || (type == SQL_TYPE_NUMBER && v.type == CNK_SQL_BLOB))
        cnk_sql_json_add_compact(room, v.text);
    else
        add_plain(room,
                  type == SQL_TYPE_INTERVAL ? cnk_sql_string(cnk_sql_interval_text(cnk_sql_interval_of(&v), text)) : v);
}

void cnk_sql_json_add_compact(sql_room *room, cnk_text json) {
    char *to = cnk_sql_room_take(room, json.len);
    size_t len = 0;
    if (!to) return;
    bool in_string = false, is_escaped = false;
    for (size_t i = 0; i < json.len; i++) {
        const char c = json.p[i];
        if (in_string || !cnk_is_blank(c)) to[len++] = c;
        in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
    room->buffer->len -= json.len - len;
}

/* Of repeated names the first counts. */
typedef struct ranked {
    const cnk_json_value *member;
    size_t place;
} ranked;

static int compare_members(const void *left, const void *right) {
    const ranked *a = left, *b = right;
    const cnk_sql_value x = cnk_sql_string(a->member->name), y = cnk_sql_string(b->member->name);
    const int order = cnk_sql_value_compare(&x, &y);
    return order ? order : a->place < b->place ? -1 : 1;
}

static bool add_tree(sql_room *room, cnk_arena *arena, const cnk_json_value *tree);

/* These two return whether a name is repeated. */
static bool add_children(sql_room *room, cnk_arena *arena, const cnk_json_value *tree) {
    const bool is_object = tree->type == CNK_JSON_OBJECT;
    ranked *children = cnk_arena_alloc(arena, (tree->count + 1) * sizeof *children);
    size_t count = 0;
    bool repeats = false;
    if (!children) {
        room->has_failed = !cnk_sql_accept(room->budget, CHRONIK_ENOMEM, NULL);
        return false;
    }
    for (const cnk_json_value *it = tree->first; it; it = it->next, count++) children[count] = (ranked){it, count};
    if (is_object) qsort(children, count, sizeof *children, compare_members);
    cnk_sql_room_put(room, is_object ? '{' : '[');
    for (size_t i = 0; i < count; i++) {
        if (is_object && i > 0 && cnk_text_equal(children[i].member->name, children[i - 1].member->name)) {
            repeats = true;
            continue;
        }
        if (i > 0) cnk_sql_room_put(room, ',');
        if (is_object) add_plain(room, cnk_sql_string(children[i].member->name));
        if (is_object) cnk_sql_room_put(room, ':');
        repeats |= add_tree(room, arena, children[i].member);
    }
    cnk_sql_room_put(room, is_object ? '}' : ']');
    return repeats;
}

static bool add_tree(sql_room *room, cnk_arena *arena, const cnk_json_value *tree) {
    char term[CNK_NUMBER_TERM_MAX];
    if (tree->type == CNK_JSON_OBJECT || tree->type == CNK_JSON_ARRAY) return add_children(room, arena, tree);
    if (tree->type == CNK_JSON_STRING) {
        add_plain(room, cnk_sql_string(tree->text));
    } else if (tree->type == CNK_JSON_NUMBER) {
        const size_t len = cnk_number_term(tree->text, term);
        cnk_sql_room_add(room, len ? (cnk_text){term, len} : tree->text);
    } else {
        cnk_sql_room_put(room, tree->type == CNK_JSON_TRUE ? 't' : tree->type == CNK_JSON_FALSE ? 'f' : 'n');
    }
    return false;
}

bool cnk_sql_json_add_canonical(sql_room *room, cnk_text json) {
    bool repeats = false;
    const cnk_json_value *tree;
    cnk_arena arena;
    cnk_arena_init(&arena, ARENA_CHUNK_BYTES, 0);
    const int rc =
        json.len > CANONICAL_BYTES_MAX ? CHRONIK_EINVAL : cnk_json_tree(json.p, json.len, &arena, NULL, &tree);
    if (rc == 0)
        repeats = add_tree(room, &arena, tree);
    else if (rc == CHRONIK_EINVAL)
        cnk_sql_json_add_compact(room, json);
    else
        room->has_failed = !cnk_sql_accept(room->budget, rc, NULL);
    cnk_arena_free(&arena);
    return repeats;
}

typedef struct built_member {
    cnk_text name;
    size_t len; /* with its colon and its value */
} built_member;

static int compare_places(const void *left, const void *right) {
    const built_member *a = left, *b = right;
    return (a->name.p > b->name.p) - (a->name.p < b->name.p);
}

static int compare_built(const void *left, const void *right) {
    const cnk_sql_value a = cnk_sql_string(((const built_member *)left)->name),
                        b = cnk_sql_string(((const built_member *)right)->name);
    const int order = cnk_sql_value_compare(&a, &b);
    return order ? order : compare_places(left, right);
}

void cnk_sql_json_keep_last_members(sql_room *room) {
    const cnk_text object = cnk_sql_room_value(room, CNK_SQL_TEXT).text;
    sql_buffer list = {0};
    sql_members m;
    if (room->has_failed || !cnk_sql_ok(room->budget)) return;

    for (cnk_sql_members_open(&m, object); cnk_sql_members_next(&m);) {
        const built_member it = {m.name, (size_t)(m.value.p + m.value.len - m.name.p)};
        if (!cnk_sql_buffer_add(room->budget, &list, &it, sizeof it)) break;
    }

    built_member *all = (void *)list.p;
    const size_t count = cnk_sql_ok(room->budget) ? list.len / sizeof *all : 0;
    size_t kept = 0, end = 0;
    if (count > 1) qsort(all, count, sizeof *all, compare_built);
    for (size_t i = 0; i < count; i++)
        if (i + 1 == count || !cnk_text_equal(all[i].name, all[i + 1].name)) all[kept++] = all[i];

    if (kept < count) {
        qsort(all, kept, sizeof *all, compare_places);
        for (size_t i = 0; i < kept; i++) {
            room->buffer->p[end++] = i == 0 ? '{' : ',';
            memmove(room->buffer->p + end, all[i].name.p, all[i].len);
            end += all[i].len;
        }
        room->buffer->p[end] = '}';
        room->buffer->len = end + 1;
    }
    cnk_sql_buffer_free(room->budget, &list);
}
