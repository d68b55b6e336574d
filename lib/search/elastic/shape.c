/* A finished answer is read again, and written with the members that filter_path keeps.
 *
 * filter_path is a list of paths. A path's steps are names with any number of *, or ** for any number of levels. A path with a minus
 * before it removes its members. Lists are no level. An object or a list from which the filter removes everything goes too. */
#include "search/elastic/shape.h"

#include <stdio.h>
#include <string.h>

#include "platform/base/json.h"
#include "platform/base/put.h"
#include "platform/http/text.h"
#include "search/query/names.h"

enum { STEPS_MAX = CNK_HTTP_TARGET_MAX / 2, SHAPED_BYTES_MAX = 64 << 20 };

typedef struct path_step {
    uint16_t at, len; /* in shaper.paths */
    bool is_last, removes, is_deep;
} path_step;

typedef struct path_state {        /* of a value in the answer */
    uint64_t next[STEPS_MAX / 64]; /* a bit for each step that its members are compared with */
    bool kept, removed;
} path_state;

typedef struct shaper {
    char paths[CNK_HTTP_TARGET_MAX];
    path_step steps[STEPS_MAX];
    size_t count;
    bool pretty;
    uint8_t name[SEARCH_PATH_MAX]; /* room for a name without its escapes */
    cnk_json from;
    cnk_writer to;
} shaper;

/* Gives the last filter_path, or "". Returns whether the query asks for `pretty`. */
static bool read_query(const char *query, char ret_paths[CNK_HTTP_TARGET_MAX]) {
    char copy[CNK_HTTP_TARGET_MAX], *rest = copy;
    bool is_pretty = false;

    snprintf(copy, sizeof copy, "%s", query);
    ret_paths[0] = '\0';
    for (cnk_http_argument a; cnk_http_query_next(&rest, &a);) {
        if (strcmp(a.name, "filter_path") == 0) memcpy(ret_paths, a.text.p, a.text.len + 1);
        if (strcmp(a.name, "pretty") == 0) is_pretty |= a.text.len == 0 || cnk_text_is(a.text, "true");
    }
    return is_pretty;
}

bool cnk_elastic_wants_shape(const char *query) {
    char paths[CNK_HTTP_TARGET_MAX];
    return query[0] && (read_query(query, paths) || paths[0]);
}

/* ---- paths ------------------------------------------------------------------------------------------------------------ */

static bool is_expected(const path_state *state, size_t step) { return state->next[step / 64] >> step % 64 & 1; }

static void expect(const shaper *s, size_t step, path_state *state) {
    do state->next[step / 64] |= UINT64_C(1) << step % 64;
    while (s->steps[step].is_deep && !s->steps[step++].is_last);
}

/* A point behind a backslash is a part of a name. The path's text loses these backslashes. */
static void read_path(shaper *s, char *path, bool removes) {
    while (*path && s->count < STEPS_MAX) {
        char *name = path, *end = path;
        for (; *path && *path != '.'; *end++ = *path++) path += path[0] == '\\' && path[1] == '.';
        path += strspn(path, ".");
        const cnk_text text = {name, (size_t)(end - name)};
        s->steps[s->count] = (path_step){(uint16_t)(name - s->paths), (uint16_t)text.len,
                                         !*path || s->count + 1 == STEPS_MAX, removes, cnk_text_is(text, "**")};
        s->count++;
    }
}

/* Returns the state of the whole answer. */
static path_state read_paths(shaper *s) {
    path_state root = {.kept = true};
    for (char *save = NULL, *path = strtok_r(s->paths, ", ", &save); path; path = strtok_r(NULL, ", ", &save)) {
        const size_t first = s->count;
        const bool removes = path[0] == '-';
        read_path(s, path + removes, removes);
        if (s->count > first) expect(s, first, &root);
        root.kept &= removes;
    }
    return root;
}

/* Returns the state of the member whose name has just been read. */
static path_state enter(shaper *s, const path_state *outer) {
    path_state state = {.kept = outer->kept};
    cnk_text name = s->from.text;
    if (s->from.escaped && name.len <= sizeof s->name)
        name = (cnk_text){(const char *)s->name, cnk_json_unescape(name, s->name)};
    for (size_t i = 0; i < s->count; i++) {
        const path_step *step = &s->steps[i];
        if (!is_expected(outer, i) || !cnk_query_name_matches((cnk_text){s->paths + step->at, step->len}, name))
            continue;
        if (step->is_last)
            *(step->removes ? &state.removed : &state.kept) = true;
        else
            expect(s, step->is_deep ? i : i + 1, &state);
    }
    return state;
}

/* ---- the copy --------------------------------------------------------------------------------------------------------- */

static void put_line(shaper *s, unsigned depth) {
    if (s->pretty) cnk_write_u8(&s->to, '\n');
    for (unsigned i = 0; s->pretty && i < depth; i++) cnk_put(&s->to, "  ");
}

static void put_scalar(shaper *s, cnk_json_type type) {
    const cnk_text text = s->from.text;
    if (type == CNK_JSON_NAME || type == CNK_JSON_STRING)
        cnk_write_bytes(&s->to, text.p - 1, text.len + 2); /* with its quotes */
    else if (type == CNK_JSON_NUMBER)
        cnk_write_bytes(&s->to, text.p, text.len);
    else
        cnk_put(&s->to, type == CNK_JSON_TRUE ? "true" : type == CNK_JSON_FALSE ? "false" : "null");
}

static bool ends(const shaper *s, cnk_json_type type) {
    return s->to.error || type == CNK_JSON_OBJECT_END || type == CNK_JSON_ARRAY_END || type == CNK_JSON_END ||
           type == CNK_JSON_ERROR;
}

/* As in Elasticsearch, an empty object or list goes if a path with a minus reaches into it. */
static bool stays_empty(const shaper *s, const path_state *state) {
    for (size_t i = 0; i < s->count; i++)
        if (s->steps[i].removes && is_expected(state, i)) return false;
    return state->kept;
}

/* Copies the value that begins with this token. Returns whether it stays; else the caller takes it back. */
static bool copy(shaper *s, cnk_json_type type, const path_state *state, unsigned depth) {
    if (type != CNK_JSON_OBJECT && type != CNK_JSON_ARRAY) {
        put_scalar(s, type);
        return state->kept;
    }
    const char *brackets = type == CNK_JSON_OBJECT ? "{}" : "[]";
    size_t read = 0, written = 0;
    cnk_write_bytes(&s->to, brackets, 1);
    for (; !ends(s, type = cnk_json_next(&s->from)); read++) {
        const size_t before = s->to.len;
        const path_state inner = type == CNK_JSON_NAME ? enter(s, state) : *state;
        if (written > 0) cnk_put(&s->to, ",");
        put_line(s, depth + 1);
        if (type == CNK_JSON_NAME) {
            put_scalar(s, type);
            cnk_put(&s->to, s->pretty ? " : " : ":");
            type = cnk_json_next(&s->from);
        }
        if (copy(s, type, &inner, depth + 1) && !inner.removed)
            written++;
        else
            s->to.len = before;
    }
    if (written > 0) put_line(s, depth);
    if (written == 0 && s->pretty) cnk_put(&s->to, " ");
    cnk_write_bytes(&s->to, brackets + 1, 1);
    return written > 0 || (read == 0 && stays_empty(s, state));
}

void cnk_elastic_shape(const char *query, int status, cnk_writer *answer) {
    if (answer->error || answer->len == 0 || !cnk_elastic_wants_shape(query)) return;
    shaper s = {0};
    s.pretty = read_query(query, s.paths);
    if (status >= 400) s.paths[0] = '\0';
    const path_state root = read_paths(&s);
    cnk_json_open(&s.from, answer->data, answer->len);
    cnk_writer_growing(&s.to, SHAPED_BYTES_MAX);
    (void)copy(&s, cnk_json_next(&s.from), &root, 0);
    cnk_put(&s.to, "\n");
    cnk_writer_free(answer);
    *answer = s.to;
}
