/* Facts only grow, and each refutation adds to them. So the runs of a statement end. */
#include "sql/engine/guess.h"

#include "platform/sql_syntax/lexer.h"
#include "sql/engine/declared.h"

enum { FACTS_MAX = 4096 };

/* Returns the fact. If there is none, `ret_slot` gets the empty child where it belongs, unless that is the root. */
static sql_fact *find_fact(const sql_table *t, cnk_text path, uint16_t **ret_slot) {
    sql_fact *it = t->fact_count > 0 && path.len > 0 ? t->facts : NULL;
    for (uint64_t hash = it ? cnk_sql_hash(0, path.p, path.len) : 0; it && !cnk_text_is(path, it->path);
         hash /= SQL_TRIE_WIDTH) {
        uint16_t *child = &it->children[hash % SQL_TRIE_WIDTH];
        if (*child == 0) *ret_slot = child;
        it = *child ? &t->facts[*child] : NULL;
    }
    return it;
}

const sql_fact *cnk_sql_fact_of(const sql_table *t, cnk_text path) { return find_fact(t, path, &(uint16_t *){NULL}); }

bool cnk_sql_has_field(const sql_table *t, const char *path) {
    const sql_fact *fact = cnk_sql_fact_of(t, cnk_text_of(path));
    return fact && !fact->is_absent;
}

static sql_fact *add_fact(sql_budget *b, sql_table *t, cnk_text path) {
    if (t->fact_count == FACTS_MAX)
        cnk_sql_fail(b, CHRONIK_EINVAL, "the query names too many fields of %s", t->about.topic);
    const char *copy = cnk_sql_ok(b) ? cnk_sql_pool_text(b, &t->pool, path) : NULL;
    sql_fact *facts = copy ? cnk_sql_resize(b, t->facts, (t->fact_count + 1) * sizeof *facts) : NULL;
    if (!facts) return NULL;
    t->facts = facts;

    uint16_t *slot = NULL;
    if (!find_fact(t, path, &slot) && slot) *slot = (uint16_t)t->fact_count;
    facts[t->fact_count] = (sql_fact){.path = copy};
    return &facts[t->fact_count++];
}

sql_fact *cnk_sql_fact_show(sql_budget *b, sql_table *t, cnk_text path) {
    const sql_fact *old = cnk_sql_fact_of(t, path);
    if (old) return &t->facts[old - t->facts];
    const bool fits = path.len > 0 && path.len <= SQL_NAME_BYTES_MAX && !memchr(path.p, 0, path.len) &&
                      t->shown_count < SQL_STAR_FIELDS_MAX;
    sql_fact *fact = fits ? add_fact(b, t, path) : NULL;
    t->lacks_fields |= !fits;
    t->shown_count += fact != NULL;
    if (fact) fact->is_shown = true;
    return fact;
}

bool cnk_sql_watch_add(sql_budget *b, sql_table *t, sql_watch watch) {
    if (!cnk_sql_work(b, 5 * t->watch_count)) return false;
    for (size_t i = 0; i < t->watch_count; i++) {
        sql_watch *old = &t->watches[i];
        if (strcmp(old->name, watch.name) != 0) continue;
        old->in_any_case |= watch.in_any_case;
        old->is_read &= watch.is_read;
        old->must_decide |= watch.must_decide;
        old->yields |= watch.yields;
        return true;
    }
    sql_watch *watches = cnk_sql_resize(b, t->watches, (t->watch_count + 1) * sizeof *watches);
    if (!watches) return false;
    t->watches = watches;
    watches[t->watch_count++] = watch;
    return true;
}

static bool concerns(const sql_watch *w, cnk_text path, bool is_nested) {
    return w->in_any_case && !is_nested ? cnk_sql_same_name(path, cnk_text_of(w->name)) : cnk_text_is(path, w->name);
}

static bool has_watch_for(const sql_table *t, cnk_text path, bool is_nested) {
    for (size_t i = 0; i < t->watch_count; i++)
        if (concerns(&t->watches[i], path, is_nested)) return true;
    return false;
}

bool cnk_sql_is_watched(const sql_table *t, cnk_text path, bool is_nested) {
    return (t->watches_star && !is_nested) || has_watch_for(t, path, is_nested);
}

bool cnk_sql_allow_search(sql_table *t, cnk_text path) {
    bool is_allowed = true;
    for (size_t i = 0; i < t->watch_count; i++) {
        sql_watch *w = &t->watches[i];
        if (!w->in_any_case || !concerns(w, path, false) || cnk_sql_has_field(t, w->name)) continue;
        w->is_read = is_allowed = false;
    }
    return is_allowed;
}

bool cnk_sql_needs_survey(const sql_table *t) {
    for (size_t i = 0; i < t->watch_count; i++)
        if (t->watches[i].must_decide) return true;
    return false;
}

static bool refutes(const sql_table *t, const sql_fact *fact) {
    for (size_t i = 0; i < t->watch_count; i++) {
        const sql_watch *w = &t->watches[i];
        if (concerns(w, cnk_text_of(fact->path), false) && !(w->is_read && cnk_sql_has_field(t, w->name))) return true;
    }
    return t->watches_star && fact->is_shown;
}

const sql_fact *cnk_sql_fact_add_traits(sql_budget *b, sql_table *t, const char *path, uint16_t traits) {
    const sql_fact *old = cnk_sql_fact_of(t, cnk_text_of(path));
    sql_fact *fact = old ? &t->facts[old - t->facts] : add_fact(b, t, cnk_text_of(path));
    if (fact) fact->traits |= traits;
    return fact;
}

static void learn_traits(sql_budget *b, sql_table *t, const sql_column *c) {
    if (c->stays_whole && c->seen & CNK_SQL_HAS_FRACTIONS)
        cnk_sql_fail(b, CHRONIK_EINVAL,
                     "the field \"%.40s\" of %.40s has a fraction now, but the view divides it as a whole number. "
                     "Cast it to decimal or integer, with CREATE OR REPLACE",
                     c->path, t->about.topic);
    const sql_fact *fact = cnk_sql_ok(b) ? cnk_sql_fact_add_traits(b, t, c->path, c->seen) : NULL;
    if (fact) t->refuter = fact->path;
}

bool cnk_sql_guesses_learn(sql_budget *b, sql_table *t, const cnk_sql_piece *piece) {
    const size_t old_count = t->fact_count;
    for (size_t at = 0; at < piece->news.len && cnk_sql_work(b, 5 * t->fact_count);) {
        const bool is_nested = piece->news.p[at] == 'n';
        const cnk_text path = cnk_text_of((const char *)piece->news.p + at + 1);
        at += path.len + 2;
        if (!is_nested && t->fixes_star) cnk_sql_declared_news(b, t, path, cnk_sql_fact_of(t, path));
        if (!is_nested && !t->fixes_star && !b->host->field) (void)cnk_sql_fact_show(b, t, path);
        if (!cnk_sql_fact_of(t, path) && has_watch_for(t, path, is_nested)) (void)add_fact(b, t, path);
    }
    for (size_t i = old_count; i < t->fact_count && !t->refuter; i++)
        if (refutes(t, &t->facts[i])) t->refuter = t->facts[i].path;
    for (size_t i = SQL_FIRST_FIELD; t->watches_traits && i < t->column_count; i++)
        if (t->columns[i].seen & t->columns[i].refuting) learn_traits(b, t, &t->columns[i]);
    return cnk_sql_ok(b);
}

void cnk_sql_guesses_fail(sql_budget *b, sql_table *t) {
    if (!cnk_sql_ok(b)) return;
    t->is_refuted = true;
    t->patience = 4 * t->patience + 1;
    cnk_sql_fail(b, CHRONIK_EINVAL,
                 "the field \"%.50s\" of %.50s changes what the query means, but came after its first rows. Name it "
                 "with its table, spell it as the records do, and cast it if it is divided",
                 t->refuter, t->about.topic);
}

bool cnk_sql_guesses_end(sql_budget *b, sql_table *t) {
    for (size_t i = 0; i < t->watch_count; i++) {
        const cnk_text name = cnk_text_of(t->watches[i].name);
        sql_fact *fact = t->watches[i].must_decide && !cnk_sql_fact_of(t, name) ? add_fact(b, t, name) : NULL;
        if (fact) fact->is_absent = true;
    }
    return cnk_sql_ok(b);
}
