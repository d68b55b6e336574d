/* Values of options: the table, their sources, and what goes together. Owned by its maker; no thread of its own. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/base/assert.h"
#include "platform/base/error.h"
#include "platform/base/mem.h"
#include "platform/base/parts.h"
#include "platform/conf/internal.h"
#include "platform/conf/scope.h"
#include "platform/conf/text.h"
#include "platform/conf/value.h"

#define NO_EFFECT CNK_CONF_NO_EFFECT
#define HIDDEN CNK_CONF_HIDDEN
#define SECRET CNK_CONF_SECRET
#define DYNAMIC CNK_CONF_DYNAMIC
#define LISTENER CNK_CONF_LISTENER

static const cnk_conf_option options[CNK_CONF_COUNT] = {
#define CNK_X(id, section, name, type, fallback, min, max, unit, flags, others, doc)                                   \
    {CNK_CONF_##id, CNK_CONF_##section, name, CNK_CONF_##type, fallback, min, max, unit, flags, others, doc},
    CNK_CONF_OPTIONS(CNK_X)
#undef CNK_X
};

typedef struct value {
    char *text;   /* NULL: the default */
    char *origin; /* "--num-partitions", "chronik.toml:3: num_partitions"; NULL: the default or the program */
    int64_t number;
    cnk_conf_source source;
} value;

typedef struct note {
    char *text;
    bool quiet;
} note;

struct cnk_conf {
    value values[CNK_CONF_COUNT];
    char *typed_dir;   /* data.dir as it was typed, where that was not its name */
    char *foreign_dir; /* where a file names a directory of Kafka's */
    note *notes;       /* not copied: they are about the sources of this one */
    size_t note_count, note_capacity;
    cnk_conf_guard *guards; /* the texts of each are one allocation, which begins with the key */
    size_t guard_count, guard_capacity;
    cnk_conf_scope *scopes;
    size_t scope_count, scope_capacity;
    cnk_conf_links links;
    bool is_of_kafka;
};

/* ---- the table ------------------------------------------------------------------------------------------------- */

const cnk_conf_option *cnk_conf_option_at(size_t index) { return index < CNK_CONF_COUNT ? &options[index] : NULL; }

const char *cnk_conf_section_title(cnk_conf_section section) {
    static const char *const titles[CNK_CONF_SECTION_COUNT] = {
        "The node", "Addresses and connections", "Storage", "Topics", "Clients", "Security", "Clusters"};
    return (unsigned)section < CNK_CONF_SECTION_COUNT ? titles[section] : "";
}

/* A number's default may be "": unset. */
static int64_t default_number(const cnk_conf_option *o) {
    int64_t v = -1;
    if (o->type == CNK_CONF_TEXT || !o->fallback[0]) return -1;
    int rc = cnk_value_parse(o, o->fallback, &v);
    CNK_ASSERT(rc == 0);
    return v;
}

/* ---- life ------------------------------------------------------------------------------------------------------ */

int cnk_conf_new(cnk_conf **ret_conf) {
    cnk_conf *c = cnk_calloc(1, sizeof *c);
    if (!c) return CHRONIK_ENOMEM;
    for (size_t i = 0; i < CNK_CONF_COUNT; i++) {
        CNK_ASSERT(options[i].id == (cnk_conf_id)i);
        c->values[i].number = default_number(&options[i]);
    }
    if (cnk_part_is_left_out(CNK_PART_HTTP)) c->values[CNK_CONF_HTTP_ENABLE].number = 0;
    if (cnk_part_is_left_out(CNK_PART_SQL)) c->values[CNK_CONF_SQL_ENABLE].number = 0;
    *ret_conf = c;
    return 0;
}

void cnk_conf_free(cnk_conf *c) {
    if (!c) return;
    for (size_t i = 0; i < CNK_CONF_COUNT; i++) {
        cnk_free(c->values[i].text);
        cnk_free(c->values[i].origin);
    }
    for (size_t i = 0; i < c->note_count; i++) cnk_free(c->notes[i].text);
    cnk_free(c->notes);
    for (size_t i = 0; i < c->guard_count; i++) cnk_free((void *)(uintptr_t)c->guards[i].key);
    cnk_free(c->guards);
    for (size_t i = 0; i < c->scope_count; i++) cnk_conf_free(c->scopes[i].own);
    cnk_free(c->scopes);
    cnk_conf_links_free(&c->links);
    cnk_free(c->typed_dir);
    cnk_free(c->foreign_dir);
    cnk_free(c);
}

static int copy_text(const char *from, char **ret_to) {
    *ret_to = from ? cnk_strdup(from) : NULL;
    return from && !*ret_to ? CHRONIK_ENOMEM : 0;
}

int cnk_conf_rewrite(cnk_conf *c, cnk_conf_id id, const char *text) {
    char *copy;
    if (copy_text(text, &copy)) return CHRONIK_ENOMEM;
    cnk_free(c->values[id].text);
    c->values[id].text = copy;
    return 0;
}

int cnk_conf_assign(cnk_conf *c, cnk_conf_id id, const cnk_conf *from) {
    const value given = from ? from->values[id] : (value){.number = default_number(&options[id])};
    value *v = &c->values[id];
    v->number = given.number;
    v->source = given.source;
    cnk_free(v->origin);
    return copy_text(given.origin, &v->origin) ? CHRONIK_ENOMEM : cnk_conf_rewrite(c, id, given.text);
}

/* With a copy of `from`; NULL: without values. */
static int scope_add(cnk_conf *c, const char *name, const cnk_conf *from) {
    void *items = c->scopes;
    if (cnk_array_reserve(&items, &c->scope_capacity, c->scope_count + 1, sizeof *c->scopes)) return CHRONIK_ENOMEM;
    c->scopes = items;
    cnk_conf_scope *scope = &c->scopes[c->scope_count];
    snprintf(scope->name, sizeof scope->name, "%s", name);
    const int rc = from ? cnk_conf_copy(from, &scope->own) : cnk_conf_new(&scope->own);
    if (!rc) c->scope_count++;
    return rc;
}

const cnk_conf_scope *cnk_conf_scope_at(const cnk_conf *c, size_t index) {
    return index < c->scope_count ? &c->scopes[index] : NULL;
}

const cnk_conf_link_option *cnk_conf_link_option_at(const cnk_conf *c, size_t index) {
    return index < c->links.count ? &c->links.at[index] : NULL;
}

const cnk_conf_link_option *cnk_conf_link_option_find(const cnk_conf *c, const char *name) {
    return cnk_conf_links_find(&c->links, name);
}

int cnk_conf_copy(const cnk_conf *from, cnk_conf **ret_conf) {
    cnk_conf *c;
    int rc = cnk_conf_new(&c);
    if (rc) return rc;
    for (size_t i = 0; !rc && i < CNK_CONF_COUNT; i++) rc = cnk_conf_assign(c, (cnk_conf_id)i, from);
    for (size_t i = 0; !rc && i < from->scope_count; i++) rc = scope_add(c, from->scopes[i].name, from->scopes[i].own);
    for (size_t i = 0; !rc && i < from->guard_count; i++) rc = cnk_conf_guard_add(c, &from->guards[i]);
    c->is_of_kafka = from->is_of_kafka;
    if (!rc) rc = cnk_conf_links_copy(&from->links, &c->links);
    if (!rc) rc = copy_text(from->typed_dir, &c->typed_dir);
    if (!rc) rc = copy_text(from->foreign_dir, &c->foreign_dir);
    if (rc) {
        cnk_conf_free(c);
        return rc;
    }
    *ret_conf = c;
    return 0;
}

int cnk_conf_note(cnk_conf *c, bool quiet, const char *format, ...) {
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    void *items = c->notes;
    char *text = len >= 0 ? cnk_malloc((size_t)len + 1) : NULL;
    if (text) vsnprintf(text, (size_t)len + 1, format, again);
    va_end(again);
    if (!text || cnk_array_reserve(&items, &c->note_capacity, c->note_count + 1, sizeof *c->notes)) {
        cnk_free(text);
        return CHRONIK_ENOMEM;
    }
    c->notes = items;
    c->notes[c->note_count++] = (note){text, quiet};
    return 0;
}

void cnk_conf_note_retract(cnk_conf *c, const char *variable) {
    const size_t len = strlen(variable);
    size_t kept = 0;
    for (size_t i = 0; i < c->note_count; i++)
        if (strncmp(c->notes[i].text, variable, len) == 0 && c->notes[i].text[len] == ' ')
            cnk_free(c->notes[i].text);
        else
            c->notes[kept++] = c->notes[i];
    c->note_count = kept;
}

const char *cnk_conf_note_at(const cnk_conf *c, size_t index, bool *ret_quiet) {
    if (index >= c->note_count) return NULL;
    *ret_quiet = c->notes[index].quiet;
    return c->notes[index].text;
}

int cnk_conf_guard_add(cnk_conf *c, const cnk_conf_guard *g) {
    const size_t key_size = strlen(g->key) + 1, value_size = strlen(g->value) + 1, where_size = strlen(g->where) + 1;
    void *items = c->guards;
    char *texts = cnk_malloc(key_size + value_size + where_size);
    if (!texts || cnk_array_reserve(&items, &c->guard_capacity, c->guard_count + 1, sizeof *c->guards)) {
        cnk_free(texts);
        return CHRONIK_ENOMEM;
    }
    memcpy(texts, g->key, key_size);
    memcpy(texts + key_size, g->value, value_size);
    memcpy(texts + key_size + value_size, g->where, where_size);
    c->guards = items;
    c->guards[c->guard_count++] = (cnk_conf_guard){texts, texts + key_size, texts + key_size + value_size, g->served};
    return 0;
}

const cnk_conf_guard *cnk_conf_guard_at(const cnk_conf *c, size_t index) {
    return index < c->guard_count ? &c->guards[index] : NULL;
}

/* ---- setting --------------------------------------------------------------------------------------------------- */

/* For messages. */
static const char *shown(const cnk_conf_option *o, const char *text, char buf[CNK_TEXT_SHOWN_MAX]) {
    char open[2 * CNK_TEXT_SHOWN_MAX];
    if (o->flags & CNK_CONF_SECRET) return "(not shown)";
    (void)cnk_conf_hide(o, text, open, sizeof open);
    return cnk_text_show(open, strlen(open), buf);
}

/* "~/events" reaches us where no shell has read the word, as in --data-dir=~/events. */
static int expand_home(const char *at, const char *text, size_t len, chronik_error *err, char **ret_text) {
    char buf[CNK_TEXT_SHOWN_MAX];
    const char *home = getenv("HOME");
    if ((len > 1 && text[1] != '/') || !home || home[0] != '/')
        return cnk_error(
            err, CHRONIK_EINVAL, 0,
            "%s: '%s': it is not known whose home that is; write the whole path, or ./~ where the name begins so", at,
            cnk_text_show(text, len, buf));
    size_t n = strlen(home);
    char *path = cnk_malloc(n + len);
    if (!path) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", at);
    memcpy(path, home, n);
    memcpy(path + n, text + 1, len - 1);
    path[n + len - 1] = '\0';
    *ret_text = path;
    return 0;
}

/* The value that is meant: a program's is exact; people's come with blanks, quotes, and `~`. */
static int read_typed(const cnk_conf_option *o, const char *text, cnk_conf_source source, const char *at,
                      chronik_error *err, char **ret_text) {
    size_t len = strlen(text);
    if (source != CNK_CONF_FROM_PROGRAM) {
        text = cnk_text_trim(text, source != CNK_CONF_FROM_FILE, &len); /* a file's quotes have been read */
        if (len && text[0] == '~' && strcmp(o->unit, "path") == 0) return expand_home(at, text, len, err, ret_text);
    }
    if (o->id == CNK_CONF_BIND_ADDR && len > 2 && text[0] == '[' && text[1] != '[' && text[len - 1] == ']')
        text++, len -= 2;
    char *copy = cnk_malloc(len + 1);
    if (!copy) return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", at);
    memcpy(copy, text, len);
    copy[len] = '\0';
    *ret_text = copy;
    return 0;
}

static int refuse_value(const cnk_conf_option *o, const char *text, const char *at, chronik_error *err) {
    char wanted[128], buf[CNK_TEXT_SHOWN_MAX];
    cnk_value_describe(o, wanted, sizeof wanted);
    return cnk_error(err, CHRONIK_EINVAL, 0, "%s: '%s' is not accepted for %s; give %s", at, shown(o, text, buf),
                     o->name, wanted);
}

/* Takes `text`, and frees it where it is not kept. */
static int put_value(cnk_conf *c, const cnk_conf_option *o, char *text, int64_t number, cnk_conf_source source,
                     const char *where, const char *typed) {
    bool odd = o->id == CNK_CONF_DATA_DIR && source != CNK_CONF_FROM_PROGRAM && strcmp(text, typed) != 0;
    char *origin = NULL, *typed_dir = NULL;
    if (copy_text(where, &origin) || copy_text(odd ? typed : NULL, &typed_dir)) {
        cnk_free(text);
        cnk_free(origin);
        return CHRONIK_ENOMEM;
    }
    value *v = &c->values[o->id];
    cnk_free(v->text);
    cnk_free(v->origin);
    *v = (value){text, origin, number, source};
    if (o->id == CNK_CONF_DATA_DIR) {
        cnk_free(c->typed_dir);
        c->typed_dir = typed_dir;
    }
    return 0;
}

static int set_in_scope(cnk_conf *c, const char *name, const char *typed, cnk_conf_source source, const char *at,
                        chronik_error *err) {
    char scope[CNK_CONF_SCOPE_BYTES];
    const cnk_conf_option *o = cnk_conf_scope_split(name, scope);
    if (!o) return cnk_conf_unknown(at, name, err);
    size_t i = 0;
    while (i < c->scope_count && !cnk_conf_scope_equal(c->scopes[i].name, scope, SIZE_MAX)) i++;
    if (i == CNK_CONF_SCOPES_MAX)
        return cnk_error(err, CHRONIK_EINVAL, 0, "%s: options name more than %d listeners; remove the unused ones", at,
                         CNK_CONF_SCOPES_MAX);
    if (i == c->scope_count && scope_add(c, scope, NULL))
        return cnk_error(err, CHRONIK_ENOMEM, 0, "%s: out of memory", at);
    return cnk_conf_set(c->scopes[i].own, o->name, typed, source, at, err);
}

static int set_of_link(cnk_conf *c, const char *name, const char *typed, cnk_conf_source source, const char *where,
                       chronik_error *err) {
    char *text = NULL;
    int rc = read_typed(cnk_conf_links_row(name), typed, source, where ? where : name, err, &text);
    if (!rc) rc = cnk_conf_links_set(&c->links, name, text, source, where, err);
    cnk_free(text);
    return rc;
}

int cnk_conf_set(cnk_conf *c, const char *name, const char *typed, cnk_conf_source source, const char *where,
                 chronik_error *err) {
    const char *at = where ? where : name;
    char *text = NULL, buf[CNK_TEXT_SHOWN_MAX];
    int64_t number;
    const cnk_conf_option *o = cnk_conf_option_find(name);
    if (!o && cnk_conf_links_row(name)) return set_of_link(c, name, typed, source, where, err);
    if (!o) return set_in_scope(c, name, typed, source, at, err);
    int rc = read_typed(o, typed, source, at, err, &text);
    if (rc) return rc;
    value *v = &c->values[o->id];
    if (cnk_value_parse(o, text, &number))
        rc = refuse_value(o, text, at, err);
    else if (v->text && source == v->source && source != CNK_CONF_FROM_PROGRAM && source != CNK_CONF_FROM_AMBIENT &&
             (o->type == CNK_CONF_TEXT ? strcmp(text, v->text) != 0 : number != v->number))
        rc = cnk_error(err, CHRONIK_EINVAL, 0, "%s: %s has been given already, as '%s'; give it once", at, o->name,
                       shown(o, v->text, buf));
    if (rc || (v->text && source < v->source)) {
        cnk_free(text);
        return rc;
    }
    rc = put_value(c, o, text, number, source, where, typed);
    return rc ? cnk_error(err, rc, 0, "%s: out of memory", at) : 0;
}

int cnk_conf_set_foreign_dir(cnk_conf *c, const char *where) {
    cnk_free(c->foreign_dir);
    return copy_text(where, &c->foreign_dir);
}

void cnk_conf_mark_of_kafka(cnk_conf *c) { c->is_of_kafka = true; }

/* ---- reading --------------------------------------------------------------------------------------------------- */

const char *cnk_conf_text(const cnk_conf *c, cnk_conf_id id) {
    return c->values[id].text ? c->values[id].text : options[id].fallback;
}
int64_t cnk_conf_int(const cnk_conf *c, cnk_conf_id id) { return c->values[id].number; }
bool cnk_conf_bool(const cnk_conf *c, cnk_conf_id id) { return c->values[id].number == 1; }
cnk_conf_source cnk_conf_source_of(const cnk_conf *c, cnk_conf_id id) { return c->values[id].source; }
const char *cnk_conf_typed_dir(const cnk_conf *c) { return c->typed_dir; }
bool cnk_conf_is_of_kafka(const cnk_conf *c) { return c->is_of_kafka; }
const char *cnk_conf_foreign_dir(const cnk_conf *c) { return c->foreign_dir; }

const char *cnk_conf_origin(const cnk_conf *c, cnk_conf_id id) {
    const value *v = &c->values[id];
    return v->origin ? v->origin : v->source == CNK_CONF_FROM_DEFAULT ? "default" : "program";
}

bool cnk_conf_is_set(const cnk_conf *c, cnk_conf_id id) { return c->values[id].text || options[id].fallback[0]; }

/* In the table's spelling: a choice may be given in any case, and topics compare their defaults exactly. */
static int format_choice(const char *choices, int64_t number, char *buf, size_t size) {
    for (; number > 0; number--) choices += strcspn(choices, "|") + 1;
    return snprintf(buf, size, "%.*s", (int)strcspn(choices, "|"), choices);
}

int cnk_conf_format(const cnk_conf *c, cnk_conf_id id, char *buf, size_t size) {
    const cnk_conf_option *o = &options[id];
    int n;
    if (o->type == CNK_CONF_BOOL)
        n = snprintf(buf, size, "%s", cnk_conf_bool(c, id) ? "true" : "false");
    else if (o->type == CNK_CONF_TEXT || !cnk_conf_is_set(c, id))
        n = cnk_conf_hide(o, cnk_conf_text(c, id), buf, size);
    else if (o->type == CNK_CONF_CHOICE)
        n = format_choice(o->unit, cnk_conf_int(c, id), buf, size);
    else if (strcmp(o->unit, "N|auto") == 0 && cnk_conf_int(c, id) == 0)
        n = snprintf(buf, size, "auto");
    else
        n = snprintf(buf, size, "%" PRId64, cnk_conf_int(c, id));
    return n >= 0 && (size_t)n < size ? 0 : CHRONIK_ETOOLARGE;
}
